package diagnose

import (
	"fmt"

	"stockade/router/api"
)

// failedRouterFindings reports standalone routers that stopped responding without shutting down.
func failedRouterFindings(cluster *api.Cluster) (findings []finding) {
	for _, r := range cluster.Routers {
		if r.Alive {
			continue
		}
		findings = append(findings, finding{
			Check: checkNameRouters, Since: r.Seen, Nodes: []string{r.ID},
			Command: "systemctl start stockade@router", Runbook: "StockadeDown", Link: linkNone,
			Condition: fmt.Sprintf("router %s is down", r.ID),
			Do:        "Clients must use another router or a node. If the router was replaced, this warning ends after 10 minutes.",
		})
	}
	return findings
}
