{{/*
What the cluster has of this release's farm, as JSON. The pod RELEASE-admin writes the annotations.
helm template sees no cluster, and so no farm. The pods then make the same checks.
*/}}
{{- define "gavel.farm" -}}
{{- $keys := lookup "v1" "Secret" .Release.Namespace (printf "%s-keys" .Release.Name) }}
{{- $notes := dig "metadata" "annotations" dict $keys }}
{{- $hasKeys := not (empty (dig "data" "admin.key" "" $keys)) }}
{{- $hasClaims := false }}
{{- range until 9 }}
{{- $hasClaims = or $hasClaims (not (empty (lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-coordinator-%d" $.Release.Name .)))) }}
{{- end }}
{{- $lost := and $hasKeys (or (not $hasClaims) (eq (get $notes "gavel/lost") "true")) }}
{{- dict "founded" $hasKeys "hasClaims" $hasClaims "lost" $lost "prices" (get $notes "gavel/prices") "lacks" (get $notes "gavel/lacks") | toJson }}
{{- end }}

{{/* It ends an install that would wait for ever, because helm install --atomic shows neither notes nor logs. */}}
{{- define "gavel.refuseLostFarm" -}}
{{- if and .Release.IsInstall (not (get .Values "restore")) (include "gavel.farm" . | fromJson).lost }}
{{- fail (include "gavel.lostFarm" .) }}
{{- end }}
{{- end }}

{{- define "gavel.lostFarm" -}}
{{- $name := .Release.Name }}
{{- $kubectl := printf "kubectl --namespace %s" .Release.Namespace -}}
this farm is lost: the Secret {{ $name }}-keys has its keys, but no volume has the farm. Nothing was installed.

To restore it from a backup, repeat your command without --atomic and --wait, and add --set restore=true. Helm then prints the steps.

To begin anew with an empty farm, type the following, and repeat your command. Backups of the lost farm need the keys that it saves:

  (umask 077; set -C; {{ $kubectl }} get secret {{ $name }}-keys -o yaml >lost-keys-$(date +%s).yaml) && {{ $kubectl }} delete secret {{ $name }}-keys {{ $name }}-invitations --ignore-not-found
{{ end }}
