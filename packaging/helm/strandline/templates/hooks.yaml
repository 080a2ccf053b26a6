{{- /* Takes the events of a hook, and its weight. */}}
{{- define "strandline.hook" -}}
annotations:
  helm.sh/hook: {{ index . 0 }}
  helm.sh/hook-weight: {{ index . 1 | quote }}
  helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
  helm.sh/hook-output-log-policy: hook-failed
{{- end }}

{{- /* Takes the root context, the command, its events, its arguments, and the volumes by mount path. */}}
{{- define "strandline.job" -}}
{{- $ := .root -}}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "strandline.metadata" (list $ (printf "-%s" .command)) | nindent 2 }}
  {{- include "strandline.hook" (list .events .weight) | nindent 2 }}
spec:
  backoffLimit: 0
  activeDeadlineSeconds: {{ $.Values.hooks.deadlineSeconds | default 3600 | int }}
  template:
    metadata:
      {{- include "strandline.hookPodMetadata" (list $ dict) | nindent 6 }}
    spec:
      serviceAccountName: {{ include "strandline.name" $ }}-hooks
      {{- include "strandline.hookPodSpec" . | nindent 6 }}
{{- end }}

{{- $name := include "strandline.name" . }}
{{- $secret := include "strandline.credentialsSecret" . }}
{{- $always := "pre-install,pre-upgrade,pre-rollback,post-install,post-upgrade,post-rollback" }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "strandline.metadata" (list . "-hooks") | nindent 2 }}
  {{- include "strandline.hook" (list $always "-2") | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "strandline.metadata" (list . "-hooks") | nindent 2 }}
  {{- include "strandline.hook" (list $always "-2") | nindent 2 }}
rules:
  # The patch gives the number of replicas back to Helm after a `kubectl scale`.
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ $name }}], verbs: [get, patch]}
  {{- if not .Values.credentials.existingSecret }}
  - {apiGroups: [""], resources: [secrets], verbs: [create]}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "strandline.metadata" (list . "-hooks") | nindent 2 }}
  {{- include "strandline.hook" (list $always "-2") | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-hooks}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}-hooks, namespace: {{ quote .Release.Namespace }}}

{{- if not .Values.credentials.existingSecret }}
{{- $args := list $secret "--host=localhost" "--host=127.0.0.1" (printf "--host=*.%s" (include "strandline.serviceDomain" .)) }}
{{- range include "strandline.hosts" . | fromYamlArray }}{{ $args = append $args (printf "--host=%s" .) }}{{ end }}
---
{{ include "strandline.job" (dict "root" . "command" "credentials" "events" "pre-install,pre-upgrade" "weight" "-1" "args" $args) }}
{{- end }}

{{- $args := list
  $name
  (printf "--brokers=%d" (int .Values.brokers))
  (printf "--admin=%s:9644" (include "strandline.host" .))
  (printf "--timeout=%s" .Values.hooks.timeout)
  "--credentials=/etc/strandline/credentials"
}}
{{- /* Argo CD also runs this hook before its first sync, which may be what creates the Secret. */}}
{{- $volumes := dict "/etc/strandline/credentials" (dict "secret" (dict "secretName" $secret "optional" true)) }}
---
{{ include "strandline.job" (dict "root" . "command" "prepare" "events" "pre-upgrade,pre-rollback" "weight" "0" "args" $args "volumes" $volumes) }}

{{- if .Values.apply.file }}
{{- $args = append $args "--resources=/etc/strandline/config/apply.yaml" }}
{{- if .Values.apply.prune }}{{ $args = append $args "--prune" }}{{ end }}
{{- $_ := set $volumes "/etc/strandline/config" (dict "configMap" (dict "name" $name)) }}
{{- range .Values.apply.secrets }}
{{- $_ := set $volumes (printf "/secrets/%s" .) (dict "secret" (dict "secretName" .)) }}
{{- end }}
{{- end }}
---
{{ include "strandline.job" (dict "root" . "command" "finish" "events" "post-install,post-upgrade,post-rollback" "weight" "0" "args" $args "volumes" $volumes) }}
