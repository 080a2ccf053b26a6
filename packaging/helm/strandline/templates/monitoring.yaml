{{- if .Values.monitoring.enabled }}
{{- $secret := include "strandline.credentialsSecret" . }}
{{- $job := printf "%s/%s" .Release.Namespace (include "strandline.name" .) }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "strandline.metadata" (list . "") | nindent 2 }}
    {{- with .Values.monitoring.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "strandline.brokerLabels" . | nindent 6 }}
  endpoints:
    - port: admin
      scheme: https
      tlsConfig:
        serverName: {{ include "strandline.host" . }}
        ca:
          secret: {name: {{ quote $secret }}, key: ca.crt}
      basicAuth:
        username: {name: {{ quote $secret }}, key: prometheus-username}
        password: {name: {{ quote $secret }}, key: prometheus-password}
      relabelings:
        - {action: replace, targetLabel: job, replacement: {{ quote $job }}}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
---
{{- /* The rules sum over all brokers, so each release limits them to its own job. */}}
{{- $alerts := .Files.Get "files/alerts.yml" | fromYaml }}
{{- $selector := printf "job=%q" $job }}
{{- range $alerts.groups }}
{{- range .rules }}
{{- $expression := replace `job="strandline"` $selector .expr }}
{{- $expression = regexReplaceAll `(strandline_\w+)` $expression (printf "${1}{%s}" $selector) }}
{{- $_ := set . "expr" (replace (printf "{%s}{" $selector) (printf "{%s," $selector) $expression) }}
{{- $_ := set .labels "job" $job }}
{{- end }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "strandline.metadata" (list . "") | nindent 2 }}
    {{- with .Values.monitoring.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- toYaml $alerts | nindent 2 }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "strandline.metadata" (list . "-dashboard") | nindent 2 }}
    grafana_dashboard: "1"
data:
  strandline.json: {{ .Files.Get "files/dashboard.json" | fromJson | toJson | quote }}
{{- end }}
