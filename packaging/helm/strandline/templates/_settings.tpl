{{/* Takes a prefix and a mapping, which `--set config.a.b=1` nests. Returns it flat, as YAML. */}}
{{- define "strandline.flatten" -}}
{{- $prefix := index . 0 -}}
{{- range $key, $value := index . 1 }}
{{- if kindIs "map" $value }}
{{- include "strandline.flatten" (list (printf "%s%s." $prefix $key) $value) }}
{{- else if not (kindIs "invalid" $value) }}
{{ printf "%s%s" $prefix $key | quote }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{/* Takes the root context, the name of a bucket and a directory in it. */}}
{{- define "strandline.bucketUrl" -}}
{{- $ := index . 0 -}}
{{- $bucket := $.Values.bucket -}}
{{- $prefix := trimAll "/" $bucket.prefix | default (printf "%s/%s" $.Release.Namespace (include "strandline.name" $)) -}}
{{- $query := list -}}
{{- with $bucket.endpoint }}{{ $query = append $query (printf "endpoint=%s" .) }}{{ end -}}
{{- with $bucket.region }}{{ $query = append $query (printf "region=%s" .) }}{{ end -}}
{{- with $bucket.account }}{{ $query = append $query (printf "account=%s" .) }}{{ end -}}
{{ $bucket.scheme | default "s3" }}://{{ index . 1 }}/{{ $prefix }}/{{ index . 2 }}{{ with $query }}?{{ join "&" . }}{{ end }}
{{- end }}

{{/* The port of the schema registry and the table catalog. */}}
{{- define "strandline.registryPort" -}}
{{- $config := include "strandline.flatten" (list "" .Values.config) | fromYaml -}}
{{ get $config "schema.registry.listener" | default "8081" | splitList ":" | last | int }}
{{- end }}

{{/* The port for records over HTTP, or nothing. An older release has no value `http`. */}}
{{- define "strandline.httpPort" -}}
{{- if (.Values.http | default dict).enabled -}}
{{- $config := include "strandline.flatten" (list "" .Values.config) | fromYaml -}}
{{ get $config "http.listener" | default "8082" | splitList ":" | last | int }}
{{- end -}}
{{- end }}

{{/*
The configuration file. Beyond three brokers it does not depend on their number, so that scaling
restarts nothing.
*/}}
{{- define "strandline.settings" -}}
{{- $protocol := include "strandline.protocol" . -}}
{{- $listeners := "CLIENT://:9092,TOOLS://:9094" -}}
{{- $protocols := printf "CLIENT:%s,TOOLS:SASL_SSL,ADMIN:SASL_SSL" $protocol -}}
{{- if ne .Values.external.type "none" -}}
{{- $listeners = printf "%s,EXTERNAL://:9095" $listeners -}}
{{- $protocols = printf "%s,EXTERNAL:%s" $protocols $protocol -}}
{{- end -}}
{{- $httpPort := include "strandline.httpPort" . -}}
{{- if $httpPort }}{{ $protocols = printf "%s,HTTP:SASL_SSL" $protocols }}{{ end -}}
{{- $fixed := dict
  "listeners" $listeners
  "listener.security.protocol.map" $protocols
  "listener.name.admin.ssl.keystore.location" "/etc/strandline/credentials"
  "listener.name.tools.ssl.keystore.location" "/etc/strandline/credentials"
  "listener.name.tools.sasl.enabled.mechanisms" "PLAIN"
  "admin.listener" "0.0.0.0:9644"
  "cluster.listener" ":9192"
  "cluster.join" (include "strandline.bucketUrl" (list . .Values.bucket.name "cluster"))
  "tier.url" (include "strandline.bucketUrl" (list . .Values.bucket.name "tier"))
-}}
{{- with .Values.bucket.replicationName }}{{ $_ := set $fixed "replication.store.url" (include "strandline.bucketUrl" (list $ . "replication")) }}{{ end -}}
{{- $config := include "strandline.flatten" (list "" .Values.config) | fromYaml -}}
{{- $perPod := list "advertised.listeners" "broker.id" "broker.rack" "cluster.advertised.listener" "cluster.slot" "data.dir" "log.dir" "log.dirs" "node.id" -}}
{{- range $name := concat (keys $fixed | sortAlpha) $perPod -}}
{{- if hasKey $config $name }}{{ fail (printf "config: the chart sets %s itself; remove it" $name) }}{{ end -}}
{{- end -}}
{{- $isCluster := ge (int .Values.brokers) 3 -}}
{{- $defaults := ternary (dict "default.replication.factor" 3 "min.insync.replicas" 2) (dict) $isCluster -}}
{{- $_ := set $defaults "schema.registry.listener" (printf "0.0.0.0:%s" (include "strandline.registryPort" .)) -}}
{{- if $httpPort -}}
{{- $_ := set $defaults "http.listener" (printf "0.0.0.0:%s" $httpPort) -}}
{{- if not .Values.tls.enabled }}{{ $_ := set $defaults "listener.name.http.ssl.keystore.location" "/etc/strandline/credentials" }}{{ end -}}
{{- end -}}
{{- if and .Values.racks.label .Values.racks.localReads }}{{ $_ := set $defaults "replica.selector.class" "org.apache.kafka.common.replica.RackAwareReplicaSelector" }}{{ end -}}
{{- with .Values.external.proxyNetworks }}{{ $_ := set $defaults "listener.name.external.proxy.protocol.networks" (join "," .) }}{{ end -}}
{{- if and .Values.auth.enabled (eq (toString (get $config "tenant.users")) "true") -}}
{{- $external := .Values.external -}}
{{- $_ := set $defaults "tenant.listener" (ternary "CLIENT" "EXTERNAL" (eq $external.type "none")) -}}
{{- if not (hasKey $config "advertised.bootstrap") -}}
{{- $_ := set $defaults "listener.name.client.advertised.bootstrap" (printf "%s:9092" (include "strandline.host" .)) -}}
{{- /* Kubernetes chooses the numbers of node ports later. */ -}}
{{- if and $external.domain (has $external.type (list "LoadBalancer" "TLSRoute")) -}}
{{- $_ := set $defaults "listener.name.external.advertised.bootstrap" (printf "%s.%s:%d" (include "strandline.name" .) $external.domain (int $external.port)) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- if .Values.tls.enabled }}{{ $_ := set $defaults "ssl.keystore.location" "/etc/strandline/tls" }}{{ end -}}
{{- if .Values.auth.enabled }}{{ $_ := set $defaults "authorizer.class.name" "acl" }}{{ end -}}
{{- $_ := set $fixed "super.users" (list "User:admin" (get $config "super.users") | compact | join ";") -}}
{{- range $layer := list $config $fixed }}{{ range $name, $value := $layer }}{{ $_ := set $defaults $name $value }}{{ end }}{{ end -}}
{{- range $name, $value := $defaults -}}
{{ quote $name }} = {{ toJson $value }}
{{ end -}}
{{- end }}
