package diagnose

import (
	"fmt"

	"stockade/router/api"
)

const cannotConnectAdvice = "Allow outgoing connections from its machine to the peer ports, and check its DNS and certificates. " +
	"The node does not need a restart."

// cannotConnectFindings reports the nodes that accept connections, but cannot open any.
func cannotConnectFindings(cluster *api.Cluster) (findings []finding) {
	for i := range cluster.Nodes {
		if n := &cluster.Nodes[i]; n.Alive && n.CannotConnect {
			condition := fmt.Sprintf("node %s cannot open connections to the other nodes, so it receives no leadership", n.ID)
			findings = append(findings, newCannotConnectFinding(n.ID, condition, cannotConnectAdvice))
		}
	}
	return findings
}

// UnknownStateFinding returns a finding if the status comes from a node that cannot open connections. Such a status
// shows all other nodes as down, although some of them are connected to the node. It returns nil for any other status.
func UnknownStateFinding(cluster *api.Cluster) *api.Trouble {
	return describeIfFound(cluster, unknownStateFinding(cluster))
}

func unknownStateFinding(cluster *api.Cluster) *finding {
	var responding []*api.Node
	for i := range cluster.Nodes {
		if cluster.Nodes[i].Alive {
			responding = append(responding, &cluster.Nodes[i])
		}
	}
	if len(responding) != 1 || !responding[0].CannotConnect {
		return nil
	}
	id := responding[0].ID
	condition := fmt.Sprintf("the state of the cluster is unknown: node %s, which reported this status, cannot open connections to the other nodes", id)
	do := fmt.Sprintf("Ask another node, because sales may be working. Then repair node %s. %s", id, cannotConnectAdvice)
	return new(newCannotConnectFinding(id, condition, do))
}

func newCannotConnectFinding(node, condition, do string) finding {
	return finding{
		Check: checkNameNodes, Severe: true, Nodes: []string{node}, Command: "journalctl -u stockade@node -n 100", Runbook: "StockadeCannotConnect",
		Condition: condition, Do: do,
	}
}
