{{- $name := printf "%s-coordinator" .Release.Name }}
{{- $labels := include "gavel.labels" (list . "coordinator") }}
{{- if gt (len $name) 52 }}
{{- fail "the release's name has more than 40 characters, so Kubernetes could not label its pods" }}
{{- end }}
{{- /* helm upgrade --reuse-values brings no new defaults. */}}
{{- $annotations := get (.Values.serviceAccount | default dict) "annotations" }}
{{- if not (or .Values.store.secret $annotations) }}
{{- fail "the store has no credentials: name a Secret in store.secret, or a role in serviceAccount.annotations" }}
{{- end }}
{{- with $annotations }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
  annotations: {{ toJson . }}
---
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
spec:
  replicas: {{ .Values.coordinators.replicas }}
  serviceName: {{ $name }}
  # No coordinator is ready before a majority runs, so none may wait for another.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels: {{- $labels | nindent 6 }}
  template:
    metadata:
      labels: {{- $labels | nindent 8 }}
    spec:
      {{- include "gavel.pod" (list . .Values.coordinators) | nindent 6 }}
      {{- if $annotations }}
      serviceAccountName: {{ $name }}
      {{- end }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        # Otherwise each start would make the keys readable for the group.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- $labels | nindent 20 }}
      initContainers:
        - name: prepare
          image: {{ quote .Values.image }}
          args:
            - cluster
            - prepare
            - --dir=/data/farm
            - --name=$(POD_NAME)
            - --founder={{ $name }}-0
            - --invitations=/invitations
            - --listen=0.0.0.0:7300
            - --advertise=$(POD_NAME).{{ include "gavel.domain" . }}
            - {{ printf "--store=%s" .Values.store.url | quote }}
            - --private={{ .Values.private }}
          env:
            - {name: HOME, value: /data}
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
          resources: {{ toJson .Values.coordinators.resources }}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: invitations, mountPath: /invitations, readOnly: true}
      containers:
        - name: coordinator
          image: {{ quote .Values.image }}
          args:
            - coordinator
            - --config=/data/farm/coordinator.json
            - {{ printf "--store=%s" .Values.store.url | quote }}
            {{- range $flag, $value := dict "store-size" "size" "retain" "retain" "retain-proofs" "retainProofs" "retain-logs" "retainLogs" }}
            {{- with get $.Values.store $value }}
            - {{ printf "--%s=%s" $flag . | quote }}
            {{- end }}
            {{- end }}
            - --log-file=-
            - --metrics-listen=0.0.0.0:9300
            - --metrics-remote
          env:
            - {name: HOME, value: /data}
            - {name: GAVEL_FARM, value: /data/farm}
          {{- with .Values.store.secret }}
          envFrom:
            - secretRef: {name: {{ quote . }}}
          {{- end }}
          ports:
            - {name: grpc, containerPort: 7300}
            - {name: raft, containerPort: 7401}
            - {name: log, containerPort: 7501}
            - {name: metrics, containerPort: 9300}
          {{- include "gavel.probes" . | nindent 10 }}
          resources: {{ toJson .Values.coordinators.resources }}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
            {{- if .Values.authorities }}
            - {name: authorities, mountPath: /etc/ssl/certs, readOnly: true}
            {{- end }}
      volumes:
        - {name: tmp, emptyDir: {}}
        - name: invitations
          secret: {secretName: {{ .Release.Name }}-invitations, optional: true}
        {{- with .Values.authorities }}
        - name: authorities
          configMap: {name: {{ quote . }}}
        {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.coordinators.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote .Values.coordinators.disk }}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- $labels | nindent 6 }}
---
# It gives each coordinator its name in DNS. They must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- $labels | nindent 4 }}
  ports:
    - {name: grpc, port: 7300, targetPort: grpc}
    - {name: raft, port: 7401, targetPort: raft}
    - {name: log, port: 7501, targetPort: log}
---
# The farm's address for clients and workers. It leads to a coordinator that is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ quote .Release.Name }}
  labels: {{- $labels | nindent 4 }}
spec:
  selector: {{- $labels | nindent 4 }}
  ports:
    - {name: grpc, port: 7300, targetPort: grpc}
    - {name: log, port: 7501, targetPort: log}
