{{- $name := .Release.Name -}}
{{- $domain := printf "%s-nodes.%s.svc" $name .Release.Namespace -}}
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
      # Service links would add SKEP_… variables, which a node reads as settings.
      enableServiceLinks: false
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: {{ add 60 (int .Values.stopWaitSeconds) }}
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
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: skep
          image: {{ required "set `image`" .Values.image | quote }}
          env:
            - name: SKEP_NODE_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: SKEP_API_ADVERTISE
              value: $(SKEP_NODE_NAME).{{ $domain }}:7000
            - name: SKEP_RPC_ADVERTISE
              value: $(SKEP_NODE_NAME).{{ $domain }}:7100
            - name: SKEP_SEEDS
              value: http://{{ $domain }}:7000
            - name: SKEP_ADMIN_PASSWORD_FILE
              value: /run/secrets/admin/password
            {{- if .Values.createCluster }}
            - name: SKEP_FOUNDER
              value: {{ $name }}-0
            {{- end }}
            {{- range $key, $value := .Values.env }}
            - name: {{ $key }}
              value: {{ kindIs "string" $value | ternary $value (toJson $value) | quote }}
            {{- end }}
          ports:
            - { name: http, containerPort: 7000 }
            - { name: rpc, containerPort: 7100 }
          # There is no liveness probe: a node that cannot continue exits by itself.
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 5
            timeoutSeconds: 4
          {{- if and (ge (int .Values.replicas) 3) .Values.stopWaitSeconds }}
          lifecycle:
            preStop:
              exec:
                command: [skep, node, ok-to-stop, --wait, "{{ int .Values.stopWaitSeconds }}"]
          {{- end }}
          resources: {{ toJson .Values.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: state, mountPath: /var/lib/skep }
            - { name: disk, mountPath: /srv/skep }
            - { name: tmp, mountPath: /tmp }
            - { name: admin, mountPath: /run/secrets/admin, readOnly: true }
      volumes:
        - { name: tmp, emptyDir: {} }
        - name: admin
          secret:
            secretName: {{ required "set `adminSecret`" .Values.adminSecret | quote }}
  volumeClaimTemplates:
    {{- range $volume, $claim := .Values.volumes }}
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
