{{- if (.Values.podMonitor).enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "skep.labels" . | nindent 4 }}
    {{- with .Values.podMonitor.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels: {{- include "skep.labels" . | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
      relabelings:
        # The alert rules expect "skep" in the name of the job.
        - { targetLabel: job, replacement: "skep/{{ .Release.Namespace }}/{{ .Release.Name }}" }
        - { targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name] }
{{- end }}
