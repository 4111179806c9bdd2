{{/* Refuses values that would stop the cluster or expose its key. */}}
{{- define "skep.checks" -}}
{{- $stored := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name -}}
{{- $lowest := sub (dig "spec" "replicas" 0 $stored) 1 -}}
{{- if lt (int64 .Values.replicas) $lowest -}}
{{- $advice := printf "run `skep node remove` for the last pod, and set it to %d" $lowest -}}
{{- fail (print "`replicas` may only fall by one at a time: " $advice) -}}
{{- end -}}
{{- if and (or .Values.encrypt (include "skep.restore" .)) (not .Values.volumes.key) -}}
{{- fail "`encrypt` and `restore` need `volumes.key`, to keep the master key from the data" -}}
{{- end -}}
{{- end }}
