{{- $name := include "strandline.name" . }}
{{- $brokers := list }}
{{- range until (int .Values.brokers) }}
{{- $brokers = append $brokers (printf "%s-%d.%s:9094" $name . (include "strandline.podDomain" $)) }}
{{- end }}
{{- $args := list (printf "--bootstrap=%s" (join "," $brokers)) "--credentials=/etc/strandline/credentials" }}
{{- $volumes := dict "/etc/strandline/credentials" (dict "secret" (dict "secretName" (include "strandline.credentialsSecret" .))) }}
{{- /* It is a pod that stays, because `helm test --logs` finds no other. */}}
apiVersion: v1
kind: Pod
metadata:
  name: {{ $name }}-test
  namespace: {{ quote .Release.Namespace }}
  {{- $annotations := dict "helm.sh/hook" "test" "helm.sh/hook-delete-policy" "before-hook-creation" }}
  {{- include "strandline.hookPodMetadata" (list . $annotations) | nindent 2 }}
spec:
  automountServiceAccountToken: false
  {{- include "strandline.hookPodSpec" (dict "root" . "command" "test" "args" $args "volumes" $volumes) | nindent 2 }}
