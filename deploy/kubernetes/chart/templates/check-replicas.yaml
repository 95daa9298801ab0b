{{- /*
This template creates nothing. It rejects an upgrade that changes the number of replicas per shard, which is fixed when
the cluster is created.
*/}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace "stockade" }}
  {{- $installed := 3 }}
  {{- range .spec.template.spec.containers }}
    {{- range .args }}
      {{- if eq . "--replicas=5" }}
        {{- $installed = 5 }}
      {{- end }}
    {{- end }}
  {{- end }}
  {{- $wanted := int $.Values.replicas }}
  {{- if ne $wanted $installed }}
    {{- fail (print
      "cannot set replicas to " $wanted ": the cluster was created with " $installed " replicas per shard. "
      "Keep that number, or restore a backup into a new installation (docs/operations/kubernetes.md#restore-a-backup)") }}
  {{- end }}
{{- end }}
