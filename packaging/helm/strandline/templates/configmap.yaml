apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "strandline.metadata" (list . "") | nindent 2 }}
data:
  strandline.toml: |
    {{- include "strandline.settings" . | trim | nindent 4 }}
  {{- /* The pod that an upgrade restarts first. It is here so that scaling restarts nothing. */}}
  last-pod: {{ include "strandline.name" . }}-{{ sub (int .Values.brokers) 1 }}
  {{- with .Values.apply.file }}
  apply.yaml: {{ toJson . }}
  {{- end }}
