{{- $name := .Release.Name -}}
{{- $restore := include "skep.restore" . | fromYaml -}}
{{- include "skep.checks" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "skep.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ .Values.replicas }}
  # After a full stop, the first pod cannot become ready until a majority is running.
  podManagementPolicy: Parallel
  minReadySeconds: {{ int .Values.minReadySeconds }}
  selector:
    matchLabels: {{- include "skep.labels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "skep.labels" . | nindent 8 }}
    spec:
      enableServiceLinks: false
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: {{ add 60 .Values.stopPauseSeconds .Values.stopWaitSeconds }}
      imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      {{- if .Values.onePerMachine }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "skep.labels" . | nindent 18 }}
      {{- end }}
      securityContext:
        runAsNonRoot: true
        {{- range $field := list "runAsUser" "runAsGroup" "fsGroup" }}
        {{- $id := dig $field 10001 ($.Values.ids | default dict) }}
        {{- if ne (toString $id) "auto" }}
        {{ $field }}: {{ int64 $id }}
        {{- end }}
        {{- end }}
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "skep.labels" . | nindent 14 }}
      initContainers:
        - name: set-up
          {{- include "skep.container" . | nindent 10 }}
          env:
            {{- include "skep.env" . | nindent 12 }}
            - { name: SKEP_SET_UP_ONLY, value: "1" }
            - name: SKEP_MACHINE
              valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
            - name: SKEP_ZONES
              value: "{{ range $on, $zone := .Values.zoneOfMachine }}{{ $on }}={{ $zone }} {{end}}"
            {{- if .Values.createCluster }}
            - { name: SKEP_FOUNDER, value: {{ $name }}-0 }
            {{- end }}
            {{- if .Values.encrypt }}
            - { name: SKEP_ENCRYPT, value: "1" }
            {{- end }}
            {{- if $restore }}
            - { name: SKEP_RESTORE_FROM, value: {{ quote $restore.from }} }
            - { name: SKEP_RESTORE_FLAGS, value: {{ $restore.flags | default "" | quote }} }
            - { name: SKEP_SHEET_FILE, value: /run/secrets/restore/sheet }
            {{- else if .Values.createCluster }}
            - { name: SKEP_ADMIN_PASSWORD_FILE, value: /run/secrets/admin/password }
            {{- end }}
          volumeMounts:
            {{- include "skep.mounts" . | nindent 12 }}
            {{- if $restore }}
            - { name: sheet, mountPath: /run/secrets/restore, readOnly: true }
            {{- else if .Values.createCluster }}
            - { name: admin, mountPath: /run/secrets/admin, readOnly: true }
            {{- end }}
      containers:
        - name: skep
          {{- include "skep.container" . | nindent 10 }}
          env: {{- include "skep.env" . | nindent 12 }}
          volumeMounts:
            {{- include "skep.mounts" . | nindent 12 }}
            - { name: stop, mountPath: /run/skep-stop, readOnly: true }
          ports:
            - { name: http, containerPort: 7000 }
            - { name: rpc, containerPort: 7100 }
            - { name: metrics, containerPort: 7200 }
          # There is no liveness probe: a node that cannot continue exits by itself.
          readinessProbe:
            exec: { command: [skep, node, ready] }
            periodSeconds: 5
            timeoutSeconds: 4
          lifecycle:
            preStop:
              exec: { command: [sh, /run/skep-stop/script] }
      volumes:
        - { name: tmp, emptyDir: {} }
        - { name: stop, configMap: { name: {{ $name }}-stop } }
        - name: join
          secret:
            secretName: {{ .Values.joinSecret | default (printf "%s-join" $name) | quote }}
        {{- with .Values.backupClaim }}
        - name: off-site
          persistentVolumeClaim: { claimName: {{ quote . }} }
        {{- end }}
        {{- with $restore.claim }}
        - name: backup
          persistentVolumeClaim: { claimName: {{ quote . }}, readOnly: true }
        {{- end }}
        {{- if $restore }}
        - name: sheet
          secret:
            secretName: {{ required "set `restore.sheetSecret`" $restore.sheetSecret | quote }}
        {{- else if .Values.createCluster }}
        - name: admin
          secret:
            secretName: {{ required "set `adminSecret`" .Values.adminSecret | quote }}
        {{- end }}
  volumeClaimTemplates:
    {{- range $volume, $claim := include "skep.volumes" . | fromYaml }}
    - metadata:
        name: {{ $volume }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $claim.class }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ $claim.size }}
    {{- end }}
