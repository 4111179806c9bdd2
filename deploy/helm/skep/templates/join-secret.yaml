{{- if not .Values.joinSecret }}
{{- $name := printf "%s-join" .Release.Name }}
{{- $stored := lookup "v1" "Secret" .Release.Namespace $name }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "skep.labels" . | nindent 4 }}
data:
  secret: {{ dig "data" "secret" (randAlphaNum 48 | b64enc) $stored | quote }}
{{- end }}
