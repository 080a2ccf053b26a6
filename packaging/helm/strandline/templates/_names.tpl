{{- define "strandline.name" -}}
{{- ternary .Release.Name (printf "%s-strandline" .Release.Name) (contains "strandline" .Release.Name) -}}
{{- end }}

{{/* The host name of the service for all ready brokers. */}}
{{- define "strandline.host" -}}
{{ include "strandline.name" . }}.{{ include "strandline.serviceDomain" . }}
{{- end }}

{{/* The domain in which each pod has a name. */}}
{{- define "strandline.podDomain" -}}
{{ include "strandline.name" . }}-brokers.{{ include "strandline.serviceDomain" . }}
{{- end }}

{{/* The domain in which each service has a name. */}}
{{- define "strandline.serviceDomain" -}}
{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The host names within the cluster, other than those of each broker's service, as a YAML list. */}}
{{- define "strandline.hosts" -}}
{{- $name := include "strandline.name" . -}}
- {{ $name }}
- {{ $name }}.{{ .Release.Namespace }}
- {{ $name }}.{{ .Release.Namespace }}.svc
- {{ include "strandline.host" . }}
- "*.{{ include "strandline.podDomain" . }}"
{{- end }}

{{- define "strandline.credentialsSecret" -}}
{{ .Values.credentials.existingSecret | default (printf "%s-credentials" (include "strandline.name" .)) }}
{{- end }}

{{- define "strandline.tlsSecret" -}}
{{- if .Values.tls.existingSecret -}}
{{ .Values.tls.existingSecret }}
{{- else if .Values.tls.issuerRef.name -}}
{{ include "strandline.name" . }}-tls
{{- else -}}
{{ include "strandline.credentialsSecret" . }}
{{- end -}}
{{- end }}

{{/* The security protocol of clients. */}}
{{- define "strandline.protocol" -}}
{{ ternary "SASL_" "" .Values.auth.enabled }}{{ ternary "SSL" "PLAINTEXT" .Values.tls.enabled }}
{{- end }}

{{- define "strandline.releaseLabels" -}}
app.kubernetes.io/name: strandline
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "strandline.brokerLabels" -}}
{{ include "strandline.releaseLabels" . }}
app.kubernetes.io/component: broker
{{- end }}

{{/* Takes the root context and a suffix for the name. */}}
{{- define "strandline.metadata" -}}
{{- $ := index . 0 -}}
name: {{ include "strandline.name" $ }}{{ index . 1 }}
namespace: {{ $.Release.Namespace | quote }}
labels:
  {{- include "strandline.releaseLabels" $ | nindent 2 }}
{{- end }}
