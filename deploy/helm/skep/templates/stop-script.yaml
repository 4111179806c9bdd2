# This script depends on the number of replicas. In the pods' template, it would restart one pod
# just as another is removed.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-stop
  labels: {{- include "skep.labels" . | nindent 4 }}
data:
  script: |
    sleep {{ int .Values.stopPauseSeconds }}
    {{- if and (ge (int .Values.replicas) 3) .Values.stopWaitSeconds }}
    skep node ok-to-stop --wait {{ int .Values.stopWaitSeconds }}
    {{- end }}
