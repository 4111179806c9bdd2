# The first pod creates a cluster only if all of these are empty. In the pods' template, the list
# would restart every pod when the number of replicas changes.
{{- $domain := printf "%s-nodes.%s.svc" .Release.Name .Release.Namespace }}
{{- $peers := list }}
{{- range until (int .Values.replicas) }}
{{- $peers = append $peers (printf "%s-%d.%s:7100" $.Release.Name . $domain) }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-peers
  labels: {{- include "skep.labels" . | nindent 4 }}
data:
  peers: {{ join "," $peers | quote }}
