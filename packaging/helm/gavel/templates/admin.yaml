{{- $labels := include "gavel.labels" (list . "admin") }}
{{- $atOnce := .Values.workers.replicas }}
{{- if ne .Values.autoscaler.kind "none" }}
{{- $atOnce = .Values.autoscaler.max }}
{{- end }}
# It makes and renews the workers' invitation, and writes down for Helm's notes what the farm lacks.
# It is logged in as the admin, so kubectl exec runs the admin's commands in it.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}-admin
  labels: {{- $labels | nindent 4 }}
spec:
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: {{- $labels | nindent 6 }}
  template:
    metadata:
      labels: {{- $labels | nindent 8 }}
    spec:
      {{- include "gavel.pod" (list . .Values.coordinators) | nindent 6 }}
      serviceAccountName: {{ .Release.Name }}-admin
      securityContext: {{- include "gavel.unprivilegedPod" . | nindent 8 }}
      containers:
        - name: admin
          image: {{ quote .Values.image }}
          args:
            - cluster
            - invite
            - {{ printf "--kubernetes=%s" .Release.Name | quote }}
            - --worker
            - --operator=cluster
            - {{ printf "--pool=%s" .Values.autoscaler.pool | quote }}
            - --reusable
            {{- /* A worker that is stopped keeps its place while it ends its builds. */}}
            - --at-once={{ min (max (mul $atOnce 2) 1) 512 }}
            - --expires=2160h
          env:
            - {name: HOME, value: /data}
            - {name: GAVEL_FARM, value: {{ include "gavel.address" . | quote }}}
            - {name: GAVEL_KUBERNETES, value: {{ quote .Release.Name }}}
          resources:
            requests: {cpu: 10m, memory: 64Mi}
          securityContext: {{ include "gavel.unprivileged" . }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
            - {{ include "gavel.accountMount" . }}
      volumes:
        - {name: data, emptyDir: {medium: Memory}}
        - {name: tmp, emptyDir: {}}
        - {{- include "gavel.accountVolume" . | nindent 10 }}
