# The first pod creates a cluster only if all of these are empty. In the pods' template, the list
# would restart every pod when the number of replicas changes.
{{- $peers := list }}
{{- range until (int .Values.replicas) }}
{{- $pod := printf "%s-%d" $.Release.Name . }}
{{- $peers = append $peers (printf "%s.%s-nodes.%s.svc:7100" $pod $.Release.Name $.Release.Namespace) }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-peers
  labels: {{- include "skep.labels" . | nindent 4 }}
data:
  peers: {{ join "," $peers | quote }}
