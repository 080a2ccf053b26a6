{{- $name := include "strandline.name" . }}
{{- $external := .Values.external }}
{{- $pod := printf "$(POD).%s" (include "strandline.podDomain" .) }}
{{- $advertised := printf "CLIENT://%s:9092,TOOLS://%s:9094" $pod $pod }}
{{- $asksForAddress := or (eq $external.type "NodePort") (and (eq $external.type "LoadBalancer") (not $external.domain)) }}
{{- if and (ne $external.type "none") (not $asksForAddress) }}
{{- $advertised = printf "%s,EXTERNAL://$(POD).%s:%d" $advertised $external.domain (int $external.port) }}
{{- end }}
{{- /* `helm upgrade --reuse-values` omits the values that an older chart did not have. */}}
{{- $stopWait := ternary .Values.stopWaitSeconds 120 (hasKey .Values "stopWaitSeconds") | int }}
{{- $hasFixedAddresses := ne (toString .Values.fixedAddresses) "false" }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "strandline.metadata" (list . "") | nindent 2 }}
spec:
  replicas: {{ .Values.brokers }}
  serviceName: {{ $name }}-brokers
  # No broker is ready without a majority, so they must start together. Updates are still one by one.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  selector:
    matchLabels:
      {{- include "strandline.brokerLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- merge (include "strandline.brokerLabels" . | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
      annotations:
        {{- merge (dict "checksum/settings" (include "strandline.settings" . | sha256sum)) .Values.podAnnotations | toYaml | nindent 8 }}
    spec:
      {{- include "strandline.pod" . | nindent 6 }}
      serviceAccountName: {{ $name }}
      automountServiceAccountToken: {{ or (not (empty .Values.racks.label)) $asksForAddress }}
      terminationGracePeriodSeconds: {{ add $stopWait 60 }}
      {{- if .Values.racks.strict }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  {{- include "strandline.brokerLabels" . | nindent 18 }}
      {{- end }}
      topologySpreadConstraints:
        {{- range list .Values.racks.label "kubernetes.io/hostname" | compact | uniq }}
        - topologyKey: {{ quote . }}
          maxSkew: 1
          whenUnsatisfiable: {{ ternary "DoNotSchedule" "ScheduleAnyway" $.Values.racks.strict }}
          labelSelector:
            matchLabels:
              {{- include "strandline.brokerLabels" $ | nindent 14 }}
        {{- end }}
      containers:
        - name: broker
          {{- include "strandline.container" . | nindent 10 }}
          args:
            - kubernetes
            - broker
            - --config=/etc/strandline/config/strandline.toml
            - --credentials=/etc/strandline/credentials
            - --node=$(NODE)
            - --admin={{ include "strandline.host" . }}:9644
            {{- if $hasFixedAddresses }}
            - --client-host=$(POD).{{ include "strandline.serviceDomain" . }}
            {{- end }}
            {{- with .Values.racks.label }}
            - {{ printf "--rack-label=%s" . | quote }}
            {{- end }}
            {{- if $asksForAddress }}
            - --external-service=$(POD)-external
            {{- with $external.domain }}
            - --external-host=$(POD).{{ . }}
            {{- end }}
            {{- end }}
            {{- with .Values.restore.id }}
            - --restore={{ . }}
            - --restoring-slot=$(LAST_POD)
            {{- end }}
            {{- with .Values.restore.at }}
            - {{ printf "--restore-at=%s" . | quote }}
            {{- end }}
            {{- if .Values.restore.oldAccess }}
            - --restore-old-access
            {{- end }}
            {{- if .Values.restore.allowIncomplete }}
            - --restore-incomplete
            {{- end }}
          env:
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: NODE
              valueFrom:
                fieldRef: {fieldPath: spec.nodeName}
            - name: LAST_POD
              valueFrom:
                configMapKeyRef: {name: {{ $name }}, key: last-pod}
            - {name: STRANDLINE_CLUSTER_SLOT, value: $(POD)}
            - {name: STRANDLINE_CLUSTER_ADVERTISED_LISTENER, value: "{{ $pod }}:9192"}
            - {name: STRANDLINE_ADVERTISED_LISTENERS, value: {{ quote $advertised }}}
            - {name: STRANDLINE_DATA_DIR, value: /var/lib/strandline/data}
            - {name: STRANDLINE_KAFKA_VARIABLES, value: "false"}
            # For the profile with which commands in the pod log in.
            - {name: XDG_CONFIG_HOME, value: /run/strandline}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- with .Values.bucket.existingSecret }}
          envFrom:
            - secretRef: {name: {{ quote . }}}
          {{- end }}
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: admin, containerPort: 9644}
            - {name: registry, containerPort: {{ include "strandline.registryPort" . }}}
            {{- with include "strandline.httpPort" . }}
            - {name: records, containerPort: {{ . }}}
            {{- end }}
            {{- if ne $external.type "none" }}
            - {name: external, containerPort: 9095}
            {{- end }}
          # There is no liveness probe: a broker exits when it cannot continue, and a restart would
          # not help one that waits for its disk or for a majority.
          readinessProbe:
            httpGet: {path: /readyz/synced, port: admin, scheme: HTTPS}
            periodSeconds: 2
            timeoutSeconds: 3
          # An update replaces a pod even while another is down. The broker stops after this wait,
          # whatever its result.
          lifecycle:
            preStop:
              exec:
                command: [strandline, cluster, can-stop, --allow-unreplicated, --wait={{ $stopWait }}s]
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          # Without subPath, so that renewed certificates arrive.
          volumeMounts:
            - {name: data, mountPath: /var/lib/strandline}
            - {name: config, mountPath: /etc/strandline/config, readOnly: true}
            - {name: credentials, mountPath: /etc/strandline/credentials, readOnly: true}
            {{- if .Values.tls.enabled }}
            - {name: tls, mountPath: /etc/strandline/tls, readOnly: true}
            {{- end }}
            - {name: run, mountPath: /run/strandline}
            - {name: tmp, mountPath: /tmp}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: config
          configMap: {name: {{ $name }}}
        - name: credentials
          secret: {secretName: {{ include "strandline.credentialsSecret" . | quote }}}
        {{- if .Values.tls.enabled }}
        - name: tls
          secret: {secretName: {{ include "strandline.tlsSecret" . | quote }}}
        {{- end }}
        - name: run
          emptyDir: {medium: Memory}
        - name: tmp
          emptyDir: {}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "strandline.metadata" (list . "") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "strandline.brokerLabels" . | nindent 6 }}
