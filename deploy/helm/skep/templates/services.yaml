apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "skep.labels" . | nindent 4 }}
spec:
  selector: {{- include "skep.labels" . | nindent 4 }}
  ports:
    - { name: http, port: 7000, targetPort: http }
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-nodes
  labels: {{- include "skep.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # A node is ready only with a quorum, so the nodes must find each other before that.
  publishNotReadyAddresses: true
  selector: {{- include "skep.labels" . | nindent 4 }}
  ports:
    - { name: http, port: 7000, targetPort: http }
    - { name: rpc, port: 7100, targetPort: rpc }
