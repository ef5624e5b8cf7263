{{/* The labels that select the pods of one component. It takes (list . COMPONENT). */}}
{{- define "gavel.labels" -}}
app.kubernetes.io/name: gavel
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{/* What follows a coordinator's name in DNS. */}}
{{- define "gavel.domain" -}}
{{ .Release.Name }}-coordinator.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The fields that both kinds of pods have. It takes (list . VALUES-OF-THE-COMPONENT). */}}
{{- define "gavel.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
imagePullSecrets: {{ toJson (first .).Values.imagePullSecrets }}
nodeSelector: {{ toJson (last .).nodeSelector }}
tolerations: {{ toJson (last .).tolerations }}
{{- end }}

{{/* The bytes of a quantity of Kubernetes, such as 40Gi. */}}
{{- define "gavel.bytes" -}}
{{- $text := toString . }}
{{- $unit := regexFind "[kMGT]i?$|Ki$" $text }}
{{- $units := dict "" 1 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 }}
{{- $bytes := mulf (trimSuffix $unit $text | float64) (get $units $unit) | int64 }}
{{- if lt $bytes 1073741824 }}
{{- fail (printf "the workers' ephemeral-storage is %s: want at least 1Gi, such as 40Gi" $text) }}
{{- end }}
{{- $bytes }}
{{- end }}

{{/* A coordinator answers only after it has read its snapshot and its log, so a start may take 20 minutes. */}}
{{- define "gavel.probes" -}}
startupProbe:
  httpGet: {path: /healthz, port: metrics}
  periodSeconds: 2
  failureThreshold: 600
livenessProbe:
  httpGet: {path: /healthz, port: metrics}
  periodSeconds: 10
  timeoutSeconds: 5
  failureThreshold: 6
readinessProbe:
  httpGet: {path: "/readyz?balancer", port: metrics}
  periodSeconds: 2
  timeoutSeconds: 2
{{- end }}
