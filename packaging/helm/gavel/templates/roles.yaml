{{- $release := .Release.Name }}
{{- $keys := printf "%s-keys" $release }}
{{- $pods := list }}
{{- $claims := list }}
{{- range until 9 }}
{{- $pods = append $pods (printf "%s-coordinator-%d" $release .) }}
{{- $claims = append $claims (printf "data-%s" (last $pods)) }}
{{- end }}
{{- /* Each rule names its objects. That holds for create too, because gavel creates by server-side apply. */}}
{{- $keysRule := dict "apiGroups" (list "") "resources" (list "secrets") "resourceNames" (list $keys) }}
{{- $podsRule := dict "apiGroups" (list "") "resources" (list "pods") "resourceNames" $pods }}
{{- $claimsRule := dict "apiGroups" (list "") "resources" (list "persistentvolumeclaims") "resourceNames" $claims "verbs" (list "get") }}
{{- $setRule := dict "apiGroups" (list "apps") "resources" (list "statefulsets") "resourceNames" (list (printf "%s-coordinator" $release)) "verbs" (list "get") }}
{{- $rules := dict
  "coordinator" (list $claimsRule $setRule
    (merge (dict "verbs" (list "get" "create" "patch")) $keysRule)
    (merge (dict "verbs" (list "get" "patch" "delete")) $podsRule))
  "admin" (list $claimsRule $setRule
    (merge (dict "verbs" (list "get" "patch")) $keysRule)
    (merge (dict "verbs" (list "get")) $podsRule)
    (dict "apiGroups" (list "apps") "resources" (list "deployments") "resourceNames" (list (printf "%s-worker" $release)) "verbs" (list "get"))
    (dict "apiGroups" (list "") "resources" (list "secrets") "resourceNames" (list (printf "%s-invitations" $release)) "verbs" (list "get" "create" "patch")))
}}
{{- range $component, $own := $rules }}
{{- $name := printf "%s-%s" $release $component }}
{{- $labels := include "gavel.labels" (list $ $component) }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
  {{- if eq $component "coordinator" }}
  annotations: {{ dig "serviceAccount" "annotations" dict $.Values.AsMap | toJson }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
rules: {{ toJson $own }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote $.Release.Namespace }}}
{{- end }}
