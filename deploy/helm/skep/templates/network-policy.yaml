{{- if (.Values.networkPolicy).enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "skep.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "skep.labels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{ port: 7000 }, { port: 7100 }]
      from:
        - podSelector:
            matchLabels: {{- include "skep.labels" . | nindent 14 }}
    - ports: [{ port: 7000 }]
      from: {{ .Values.networkPolicy.clients | default list | toJson }}
    - ports: [{ port: 7200 }]
      from: {{ .Values.networkPolicy.scrapers | default list | toJson }}
{{- end }}
