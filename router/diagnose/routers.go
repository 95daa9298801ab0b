package diagnose

import (
	"fmt"

	"stockade/router/api"
)

// failedRouterFindings reports standalone routers that stopped responding without shutting down.
func failedRouterFindings(cluster *api.Cluster) (findings []api.Trouble) {
	for _, r := range cluster.Routers {
		if r.Alive {
			continue
		}
		findings = append(findings, api.Trouble{
			Check: checkNameRouters, Since: r.Seen, Nodes: []string{r.ID},
			Command: "systemctl start stockade@router", Runbook: "StockadeDown",
			What: fmt.Sprintf("Router %s is down.", r.ID),
			Do:   "Clients must use another router or a node. If the router was replaced, this warning ends after 10 minutes.",
		})
	}
	return findings
}
