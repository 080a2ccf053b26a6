apiVersion: v1
kind: Service
metadata:
  {{- include "strandline.metadata" (list . "") | nindent 2 }}
spec:
  selector:
    {{- include "strandline.brokerLabels" . | nindent 4 }}
  ports:
    - {name: kafka, port: 9092, targetPort: kafka}
    - {name: admin, port: 9644, targetPort: admin}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "strandline.metadata" (list . "-brokers") | nindent 2 }}
    app.kubernetes.io/component: broker
spec:
  clusterIP: None
  # Brokers must find each other before any of them is ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "strandline.brokerLabels" . | nindent 4 }}
  ports:
    - {name: kafka, port: 9092, targetPort: kafka}
    - {name: admin, port: 9644, targetPort: admin}
