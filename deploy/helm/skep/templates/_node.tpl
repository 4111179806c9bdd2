{{/* The volumes of a pod, as YAML: for each name, its size, class and path. */}}
{{- define "skep.volumes" -}}
{{- $volumes := .Values.volumes -}}
state: {{ merge (dict "path" "/var/lib/skep") $volumes.state | toJson }}
disk: {{ merge (dict "path" "/srv/skep") $volumes.disk | toJson }}
{{- range untilStep 2 (int (add1 .Values.disksPerNode)) 1 }}
disk{{ . }}: {{ merge (dict "path" (printf "/srv/skep%d" .)) $volumes.disk | toJson }}
{{- end }}
{{- if $volumes.key }}
key: {{ merge (dict "path" "/var/lib/skep-key") $volumes.key | toJson }}
{{- end }}
{{- end }}

{{/* The values under `restore` as YAML, or nothing if no restore is wanted. */}}
{{- define "skep.restore" -}}
{{- if and .Values.createCluster (.Values.restore).from }}{{ toYaml .Values.restore }}{{ end -}}
{{- end }}

{{/* The settings that both containers of a pod share. */}}
{{- define "skep.container" -}}
image: {{ required "set `image`" .Values.image | quote }}
resources: {{ toJson .Values.resources }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- with (include "skep.restore" . | fromYaml).credentialsSecret }}
envFrom: [{ secretRef: { name: {{ quote . }} } }]
{{- end }}
{{- end }}

{{- define "skep.mounts" -}}
- { name: tmp, mountPath: /tmp }
- { name: join, mountPath: /run/secrets/join, readOnly: true }
{{- if .Values.backupClaim }}
- { name: off-site, mountPath: /var/backups/skep }
{{- end }}
{{- if (include "skep.restore" . | fromYaml).claim }}
- { name: backup, mountPath: /mnt/backup, readOnly: true }
{{- end }}
{{- range $name, $volume := include "skep.volumes" . | fromYaml }}
- { name: {{ $name }}, mountPath: {{ $volume.path }} }
{{- end }}
{{- end }}

{{- define "skep.env" -}}
{{- $domain := printf "%s-nodes.%s.svc" .Release.Name .Release.Namespace -}}
{{- $env := dict
  "TMPDIR" "/tmp"
  "SKEP_API_ADVERTISE" (printf "$(SKEP_NODE_NAME).%s:7000" $domain)
  "SKEP_RPC_ADVERTISE" (printf "$(SKEP_NODE_NAME).%s:7100" $domain)
  "SKEP_JOIN_SEEDS" (printf "%s:7100" $domain)
  "SKEP_METRICS_LISTEN" "0.0.0.0:7200"
  "SKEP_RPC_JOIN_SECRET_FILE" "/run/secrets/join/secret" -}}
{{- $devices := list -}}
{{- range $name, $volume := include "skep.volumes" . | fromYaml -}}
{{- if hasPrefix "disk" $name -}}
{{- $devices = append $devices (printf "%s/d1" $volume.path) -}}
{{- else if eq $name "key" -}}
{{- $_ := set $env "SKEP_NODE_MASTER_KEY_FILE" (printf "%s/master.key" $volume.path) -}}
{{- $_ := set $env "SKEP_MOVE_KEY" "1" -}}
{{- end -}}
{{- end -}}
{{- $_ := set $env "SKEP_DEVICE" (join "," $devices) -}}
- name: SKEP_NODE_NAME
  valueFrom: { fieldRef: { fieldPath: metadata.name } }
{{- /* A pod must still start after a rollback to a chart that has no such list. */}}
- name: SKEP_PEERS
  valueFrom: { configMapKeyRef: { name: {{ .Release.Name }}-peers, key: peers, optional: true } }
{{- if not (.Values.env).SKEP_NODE_ZONE }}
- name: SKEP_NODE_ZONE
  valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } }
{{- end }}
{{- range $key, $value := mergeOverwrite $env (.Values.env | default dict) }}
- name: {{ $key }}
  value: {{ kindIs "string" $value | ternary $value (toJson $value) | quote }}
{{- end }}
{{- end }}
