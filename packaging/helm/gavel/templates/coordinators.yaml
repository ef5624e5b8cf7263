{{- $name := printf "%s-coordinator" .Release.Name }}
{{- $labels := include "gavel.labels" (list . "coordinator") }}
{{- if gt (len $name) 52 }}
{{- fail "the release's name has more than 40 characters, so Kubernetes could not label its pods" }}
{{- end }}
{{- $role := dig "serviceAccount" "annotations" dict .Values.AsMap }}
{{- if and .Values.store.url (not (or .Values.store.secret $role)) }}
{{- fail "the store has no credentials: name a Secret in store.secret, or a role in serviceAccount.annotations" }}
{{- end }}
{{- include "gavel.refuseLostFarm" . }}
{{- $certificate := get .Values "tlsSecret" }}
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
      annotations: {{ get .Values.coordinators "annotations" | default dict | toJson }}
    spec:
      {{- include "gavel.pod" (list . .Values.coordinators) | nindent 6 }}
      serviceAccountName: {{ $name }}
      securityContext: {{- include "gavel.unprivilegedPod" . | nindent 8 }}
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
            {{- if not (get .Values "restore") }}
            - --founder={{ $name }}-0
            {{- end }}
            - {{ printf "--kubernetes=%s" .Release.Name | quote }}
            - --listen=0.0.0.0:7300
            - --advertise=$(POD_NAME).{{ include "gavel.domain" . }}
            {{- with .Values.store.url }}
            - {{ printf "--store=%s" . | quote }}
            {{- end }}
            - --private={{ .Values.private }}
          env:
            - {name: HOME, value: /data}
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            # For gavel restore. A new farm has no key yet.
            - {name: GAVEL_KEY, valueFrom: {secretKeyRef: {name: {{ .Release.Name }}-keys, key: admin.key, optional: {{ not (get .Values "restore") }}}}}
          resources: {{ toJson .Values.coordinators.resources }}
          securityContext: {{ include "gavel.unprivileged" . }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
            - {{ include "gavel.accountMount" . }}
      containers:
        - name: coordinator
          image: {{ quote .Values.image }}
          args:
            - coordinator
            - --config=/data/farm/coordinator.json
            {{- with .Values.store.url }}
            - {{ printf "--store=%s" . | quote }}
            {{- end }}
            {{- range $flag, $value := dict "store-size" "size" "retain" "retain" "retain-proofs" "retainProofs" "retain-logs" "retainLogs" }}
            {{- with get $.Values.store $value }}
            - {{ printf "--%s=%s" $flag . | quote }}
            {{- end }}
            {{- end }}
            - {{ get .Values "publicAddress" | default (include "gavel.address" .) | printf "--public-address=%s" | quote }}
            {{- if get .Values "publicLog" }}
            - --public-log
            {{- end }}
            {{- if $certificate }}
            - --tls-certificate=/tls/tls.crt
            - --tls-key=/tls/tls.key
            {{- end }}
            - --log-file=-
            - --metrics-listen=0.0.0.0:9300
            - --metrics-remote
          env:
            - {name: HOME, value: /data}
            - {name: GAVEL_FARM, value: /data/farm}
            {{- include "gavel.extra" (list .Values.coordinators "env") | indent 12 }}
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
          securityContext: {{ include "gavel.unprivileged" . }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
            {{- if .Values.authorities }}
            - {name: authorities, mountPath: /etc/ssl/certs, readOnly: true}
            {{- end }}
            {{- if $certificate }}
            - {name: tls, mountPath: /tls, readOnly: true}
            {{- end }}
            {{- include "gavel.extra" (list .Values.coordinators "extraVolumeMounts") | indent 12 }}
      volumes:
        - {name: tmp, emptyDir: {}}
        - {{- include "gavel.accountVolume" . | nindent 10 }}
        {{- with $certificate }}
        - name: tls
          secret: {secretName: {{ quote . }}}
        {{- end }}
        {{- with .Values.authorities }}
        - name: authorities
          configMap: {name: {{ quote . }}}
        {{- end }}
        {{- include "gavel.extra" (list .Values.coordinators "extraVolumes") | indent 8 }}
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
