{{- /* Rules between values, which the schema cannot explain. */ -}}
{{- $external := .Values.external -}}
{{- $tls := .Values.tls -}}
{{- $hasCertificate := or $tls.existingSecret $tls.issuerRef.name -}}
{{- if not .Values.image.repository -}}
{{- fail "image.repository is required: push the image that packaging/build makes to your registry" -}}
{{- else if eq (eq (.Values.bucket.scheme | default "s3") "az") (empty .Values.bucket.account) -}}
{{- fail "bucket.account and bucket.scheme=az need each other" -}}
{{- else if and .Values.bucket.region (ne (.Values.bucket.scheme | default "s3") "s3") -}}
{{- fail "bucket.region is only for bucket.scheme=s3" -}}
{{- else if not .Values.bucket.name -}}
{{- fail "bucket.name is required: brokers find each other in a bucket, and keep their history there" -}}
{{- else if eq .Values.bucket.name (.Values.bucket.replicationName | default "") -}}
{{- fail "bucket.replicationName must be another bucket than bucket.name" -}}
{{- else if and .Values.bucket.replicationName (not .Values.racks.label) -}}
{{- fail "bucket.replicationName needs racks.label: only replication between zones uses it" -}}
{{- else if eq (int .Values.brokers) 2 -}}
{{- fail "brokers must be 1, or at least 3: two brokers survive no failure" -}}
{{- else if gt (len (include "strandline.name" .)) 45 -}}
{{- fail "the release name is too long: with -strandline, it may have 45 characters" -}}
{{- else if and $hasCertificate (not $tls.enabled) -}}
{{- fail "a certificate is named, but tls.enabled is false" -}}
{{- else if and $tls.existingSecret $tls.issuerRef.name -}}
{{- fail "set tls.existingSecret or tls.issuerRef.name, not both" -}}
{{- else if and (not .Values.restore.id) (or .Values.restore.at .Values.restore.allowIncomplete) -}}
{{- fail "restore.id is required for a restore: choose any name that you have not used before" -}}
{{- else if and .Values.restore.oldAccess (not .Values.restore.at) -}}
{{- fail "restore.oldAccess needs restore.at" -}}
{{- else if eq (include "strandline.httpPort" .) (include "strandline.registryPort" .) -}}
{{- fail "http.enabled needs another port than the schema registry: set config.http.listener" -}}
{{- else if eq $external.type "none" -}}
{{- else if not (or .Values.auth.enabled $external.allowAnonymous) -}}
{{- fail "access from outside needs auth.enabled, or else external.allowAnonymous" -}}
{{- else if and $tls.enabled (not (and $hasCertificate $external.domain)) -}}
{{- fail "TLS from outside needs external.domain, and a certificate for it in tls.existingSecret or from tls.issuerRef" -}}
{{- else if and (eq $external.type "TLSRoute") (not (and $tls.enabled $external.parentRefs)) -}}
{{- fail "TLSRoute needs tls.enabled and external.parentRefs" -}}
{{- end -}}
