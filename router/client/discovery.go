package client

import (
	"context"
	"encoding/json/v2"
	"errors"
	"net"
	"net/http"
	"net/url"
	"time"

	"stockade/router/api"
)

// This file keeps the list of nodes in step with the cluster.

const (
	discoveryInterval = 10 * time.Second
	discoveryTimeout  = 2 * time.Second
)

// runDiscovery refreshes the list of nodes periodically until ctx ends. It refreshes the list sooner after a node
// could not be reached.
func (c *Client) runDiscovery(ctx context.Context) {
	defer close(c.discoveryDone)
	tick := time.NewTicker(discoveryInterval)
	defer tick.Stop()
	for round := 0; ; round++ {
		c.discoverNodes(ctx, round)
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		case <-c.nodeFailed:
			if !sleep(ctx, time.Second) { // This delay limits the refreshes while many calls fail.
				return
			}
		}
	}
}

// discoverNodes gets the list of nodes from one node. It adopts a new address only if that address responds with
// the same cluster ID, because an address may be valid only in the cluster's own network. If no address is usable,
// the list stays unchanged.
func (c *Client) discoverNodes(ctx context.Context, round int) {
	askedAt := time.Now()
	from := c.nodes.pick(askedAt, nil)
	list, err := c.fetchNodeList(ctx, from)
	if err != nil {
		c.nodes.recordFailure(from, askedAt, pauseAfterRefusal)
		return
	}
	if list.FromRouter {
		c.nodes.recordRouter(from)
	}
	if !hasLivingQuorum(&list) {
		c.recordFailure(from, askedAt, pauseAfterError) // The next refresh asks another node.
		return
	}
	var found, regular []*node
	for _, n := range list.Nodes {
		base, err := discoveredBaseURL(from.baseURL, n)
		if err != nil {
			continue
		}
		member := c.nodes.find(base)
		if member == nil {
			member = &node{baseURL: base}
			if memberList, err := c.fetchNodeList(ctx, member); err != nil || memberList.ClusterID != list.ClusterID {
				continue
			}
		}
		found = append(found, member)
		if !n.Fallback {
			regular = append(regular, member)
		}
	}
	if len(found) > 0 {
		c.nodes.setDiscovered(found, regular)
	}
	c.lookForRouter(ctx, list.ClusterID, round)
}

// lookForRouter asks one bypassed address in each round whether it leads to a router of the cluster. Such a router may
// have been down when the client moved to the nodes.
func (c *Client) lookForRouter(ctx context.Context, clusterID string, round int) {
	bypassed := c.nodes.bypassedSeeds()
	if len(bypassed) == 0 {
		return
	}
	seed := bypassed[round%len(bypassed)]
	if list, err := c.fetchNodeList(ctx, seed); err == nil && list.FromRouter && list.ClusterID == clusterID {
		c.nodes.recordRouter(seed)
	}
}

// hasLivingQuorum reports whether most nodes of a list are alive. A node that is cut off reports the others as down.
func hasLivingQuorum(list *api.NodeList) bool {
	alive := 0
	for _, member := range list.Nodes {
		if member.Alive {
			alive++
		}
	}
	return alive == len(list.Nodes) || 2*alive > len(list.Nodes)
}

var errUnusableAddress = errors.New("node address is not reachable from this client")

// discoveredBaseURL returns the base URL of a node that the node at reporterURL has listed. It returns an error if
// the node is not alive, or if this client cannot use its address.
func discoveredBaseURL(reporterURL string, n api.NodeAddress) (string, error) {
	from, err := url.Parse(reporterURL)
	if err != nil || !n.Alive {
		return "", errUnusableAddress
	}
	host, _, err := net.SplitHostPort(n.HTTP)
	ip := net.ParseIP(host)
	reporterIP := net.ParseIP(from.Hostname())
	local := from.Hostname() == "localhost" || reporterIP != nil && reporterIP.IsLoopback()
	if err != nil || ip != nil && (ip.IsUnspecified() || ip.IsLoopback() && !local) {
		return "", errUnusableAddress
	}
	return parseBaseURL(from.Scheme + "://" + n.HTTP)
}

// fetchNodeList requests the list of all nodes from one node.
func (c *Client) fetchNodeList(ctx context.Context, n *node) (list api.NodeList, err error) {
	ctx, cancel := context.WithTimeout(ctx, discoveryTimeout)
	defer cancel()
	// This uses roundTrip instead of send, so that an unreachable address does not trigger another discovery.
	response := c.roundTrip(ctx, n, &request{method: http.MethodGet, path: "/v1/nodes", timeout: discoveryTimeout})
	if response.status != http.StatusOK {
		return list, errUnusableAddress
	}
	return list, json.Unmarshal(response.body, &list)
}
