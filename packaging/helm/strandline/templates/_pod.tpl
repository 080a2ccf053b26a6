{{/* What the pods of brokers and hooks have in common. Both meet the restricted security profile. */}}
{{- define "strandline.pod" -}}
enableServiceLinks: false
securityContext:
  {{- $fixed := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
  {{- toYaml (merge (deepCopy .Values.podSecurityContext) $fixed) | nindent 2 }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with pick .Values "nodeSelector" "tolerations" "priorityClassName" }}
{{- range $field, $value := . }}
{{- if $value }}
{{ toYaml (dict $field $value) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- define "strandline.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- end }}

{{/* Takes the root context, and annotations in addition to those of the values. */}}
{{- define "strandline.hookPodMetadata" -}}
{{- $ := index . 0 -}}
labels:
  {{- $labels := set (include "strandline.releaseLabels" $ | fromYaml) "app.kubernetes.io/component" "hook" }}
  {{- merge $labels ($.Values.hooks.podLabels | default dict) $.Values.podLabels | toYaml | nindent 2 }}
{{- with merge (index . 1) ($.Values.hooks.podAnnotations | default dict) $.Values.podAnnotations }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* Takes the root context, the command, its arguments, and the volumes by mount path. */}}
{{- define "strandline.hookPodSpec" -}}
{{- $ := .root -}}
{{ include "strandline.pod" $ }}
restartPolicy: Never
containers:
  - name: {{ .command }}
    {{- include "strandline.container" $ | nindent 4 }}
    args:
      {{- concat (list "kubernetes" .command) .args | toYaml | nindent 6 }}
    resources:
      requests: {cpu: 10m, memory: 64Mi}
      limits: {memory: 512Mi}
    {{- with .volumes }}
    volumeMounts:
      {{- range $index, $path := keys . | sortAlpha }}
      - {name: volume-{{ $index }}, mountPath: {{ quote $path }}, readOnly: true}
      {{- end }}
volumes:
  {{- $volumes := . }}
  {{- range $index, $path := keys . | sortAlpha }}
  - {{ merge (dict "name" (printf "volume-%d" $index)) (get $volumes $path) | toJson }}
  {{- end }}
    {{- end }}
{{- end }}
