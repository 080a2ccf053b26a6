{{- if .Values.tls.issuerRef.name }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "strandline.metadata" (list . "") | nindent 2 }}
spec:
  secretName: {{ include "strandline.tlsSecret" . }}
  issuerRef:
    {{- toYaml .Values.tls.issuerRef | nindent 4 }}
  privateKey: {algorithm: ECDSA, encoding: PKCS8}
  dnsNames:
    {{- include "strandline.hosts" . | nindent 4 }}
    {{- range until (int .Values.brokers) }}
    - {{ include "strandline.name" $ }}-{{ . }}.{{ include "strandline.serviceDomain" $ }}
    {{- end }}
    {{- with .Values.external.domain }}
    - "*.{{ . }}"
    {{- end }}
{{- end }}
