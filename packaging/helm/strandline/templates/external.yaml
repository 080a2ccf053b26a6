{{- $external := .Values.external }}
{{- $name := include "strandline.name" . }}
{{- $isRoute := eq $external.type "TLSRoute" }}
{{- if ne $external.type "none" }}
{{- /* One service for all brokers, to bootstrap from, and one for each. */}}
{{- $suffixes := list "" }}
{{- range until (int .Values.brokers) }}{{ $suffixes = append $suffixes (printf "-%d" .) }}{{ end }}
{{- range $suffix := $suffixes }}
{{- $host := printf "%s%s.%s" $name $suffix $external.domain }}
{{- $annotations := deepCopy $external.annotations }}
{{- if and $external.domain (not $isRoute) }}
{{- $_ := set $annotations "external-dns.alpha.kubernetes.io/hostname" $host }}
{{- end }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "strandline.metadata" (list $ (printf "%s-external" $suffix)) | nindent 2 }}
  {{- with $annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- if not $isRoute }}
  type: {{ $external.type }}
  # Keeps the addresses of clients, for ACLs and quotas.
  externalTrafficPolicy: Local
  {{- end }}
  {{- if and (eq $external.type "LoadBalancer") $external.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson $external.loadBalancerSourceRanges }}
  {{- end }}
  # A broker leads partitions before it has caught up in all of them.
  publishNotReadyAddresses: {{ not (empty $suffix) }}
  selector:
    {{- include "strandline.brokerLabels" $ | nindent 4 }}
    {{- if $suffix }}
    statefulset.kubernetes.io/pod-name: {{ $name }}{{ $suffix }}
    {{- end }}
  ports:
    - {name: external, port: {{ $external.port }}, targetPort: external}
{{- if $isRoute }}
---
apiVersion: {{ $external.tlsRouteApiVersion }}
kind: TLSRoute
metadata:
  {{- include "strandline.metadata" (list $ $suffix) | nindent 2 }}
spec:
  parentRefs:
    {{- toYaml $external.parentRefs | nindent 4 }}
  hostnames: [{{ quote $host }}]
  rules:
    - backendRefs:
        - {name: {{ $name }}{{ $suffix }}-external, port: {{ $external.port }}}
{{- end }}
{{- end }}
{{- end }}
