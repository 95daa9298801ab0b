package bench

import (
	"slices"

	"stockade/router/api"
)

// splitPreferredAndFallback separates the addresses of the cluster's fallback nodes from the other addresses. If there
// are no other addresses, it returns all of them as preferred.
func splitPreferredAndFallback(addresses []string, nodes []api.Node) (preferred, fallback []string) {
	for _, address := range addresses {
		if slices.ContainsFunc(nodes, func(node api.Node) bool { return node.Fallback && node.HTTP == address }) {
			fallback = append(fallback, address)
		} else {
			preferred = append(preferred, address)
		}
	}
	if len(preferred) == 0 {
		return fallback, nil
	}
	return preferred, fallback
}
