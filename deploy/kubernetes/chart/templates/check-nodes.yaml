{{- /*
This template creates nothing. It rejects an upgrade that would stop a working node, because the node's shards could
lose their quorum. A node that was removed from the cluster exits, so its pod is no longer ready.

The chart does not remove the node itself. Removal is irreversible, and a forgotten value must not cause it.
*/}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace "stockade" }}
  {{- range untilStep (int $.Values.nodes) (int .spec.replicas) 1 }}
    {{- $node := printf "stockade-%d" . }}
    {{- with lookup "v1" "Pod" $.Release.Namespace $node }}
      {{- range .status.conditions }}
        {{- if and (eq .type "Ready") (eq .status "True") }}
          {{- fail (print
            "cannot set nodes to " $.Values.nodes ": " $node " is still serving. "
            "Keep the current number, or remove the node from the cluster and wait until its pod is no longer ready:\n"
            "kubectl -n " $.Release.Namespace " exec stockade-0 -- /stockade cluster remove " $node " --wait --certs /certs") }}
        {{- end }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
