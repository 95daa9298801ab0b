package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-json-experiment/json"

	"stockade/router/api"
)

const (
	discoveryInterval = 10 * time.Second
	discoveryTimeout  = 2 * time.Second
	minNodePause      = 100 * time.Millisecond // How long a node is paused after its first failure.
	maxNodePause      = 5 * time.Second        // The longest pause after repeated failures.
	// congestedRequests is the number of requests in flight from which other nodes are chosen first.
	congestedRequests = maxRequestsInFlight / 2
)

// node is the address of a node, and its health as the client has observed it.
type node struct {
	baseURL                   string // The scheme, host and port.
	consecutiveFailures       int    // The number of consecutive failures.
	pausedUntil               time.Time
	respondedAt               time.Time // When the node last responded to an attempt.
	leaderAccess              leaderAccess
	notPreferredUntil         time.Time
	latestResponsivenessCheck *responsivenessCheck // The latest check, or nil. It is guarded by nodeList.mu.

	requestsInFlight int       // Requests that wait for units do not count.
	busySince        time.Time // When requestsInFlight last rose from 0.

	isMisconfigured atomic.Bool // The latest attempt on the node had outcomeUnsendable.
}

// isCongested reports whether many requests wait for the node, or whether it has stopped getting results for them. A
// node that has just been cut off holds each request until its timeout, and responds to probes meanwhile.
func (n *node) isCongested(now time.Time) bool {
	timeWithoutResult := min(now.Sub(n.busySince), now.Sub(n.leaderAccess.provenAt))
	isStalled := n.requestsInFlight > 0 && timeWithoutResult > maxProbeDelay
	return isStalled || n.requestsInFlight >= congestedRequests
}

// isHealthy reports whether the node has responded to its last attempt, and is not cut off.
func (n *node) isHealthy() bool { return n.consecutiveFailures == 0 && !n.leaderAccess.isCutOff() }

// nodeList chooses nodes for requests. It is safe for concurrent use.
type nodeList struct {
	mu              sync.Mutex
	seeds           []*node // The configured nodes, which are used if no discovered node works.
	discovered      []*node // The nodes that the cluster has reported. The list is empty at first.
	roundRobinIndex int

	regular   []*node // The discovered nodes that the cluster does not report as fallback nodes.
	preferred *node   // The node that the cluster has last named for writes, or nil.
}

func newNodeList(cfg *Config) (*nodeList, error) {
	if len(cfg.Nodes) == 0 {
		return nil, errors.New("at least one node address is required")
	}
	l := &nodeList{}
	for _, a := range cfg.Nodes {
		if cfg.TLS != nil && !strings.Contains(a, "://") {
			a = "https://" + a
		}
		base, err := parseBaseURL(a)
		if err != nil {
			return nil, err
		}
		l.seeds = append(l.seeds, &node{baseURL: base})
	}
	return l, nil
}

// parseBaseURL converts an address to a base URL. The address is HOST:PORT, or a URL without a path.
func parseBaseURL(address string) (string, error) {
	if !strings.Contains(address, "://") {
		address = "http://" + address
	}
	u, err := url.Parse(address)
	if err != nil {
		return "", fmt.Errorf("invalid node address: %w", err)
	}
	if u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || strings.Trim(u.Path, "/") != "" || u.RawQuery != "" {
		return "", fmt.Errorf("invalid node address %q: expected HOST:PORT or http(s)://HOST:PORT", address)
	}
	return u.Scheme + "://" + u.Host, nil
}

// pick returns the next node that is not paused, in round-robin order. Nodes that are cut off come last. It returns
// avoid only if all other nodes are paused. If every node is paused, it returns the node whose pause ends first.
//
// A first attempt, which has no node to avoid, goes to a fallback node only if all regular nodes are paused. A retry
// can go to any node, because the regular nodes may all be responding with errors that do not pause them.
func (l *nodeList) pick(now time.Time, avoid *node) *node {
	l.mu.Lock()
	defer l.mu.Unlock()
	if avoid == nil {
		if n := l.takeDueTrial(now); n != nil {
			return n
		}
	}
	return l.pickLocked(now, avoid)
}

// pickWithoutTrial is like pick, for a request whose response does not show whether the node is still cut off.
func (l *nodeList) pickWithoutTrial(now time.Time) *node {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.pickLocked(now, nil)
}

func (l *nodeList) pickLocked(now time.Time, avoid *node) *node {
	l.roundRobinIndex++
	lists := [][]*node{l.regular, l.discovered, l.seeds}
	if avoid != nil {
		lists = lists[1:]
	}
	// During an election, the surviving nodes seem to be cut off. The failed leader must not rank above them.
	isUsable := func(n *node) bool { return n != avoid && !now.Before(n.pausedUntil) }
	skipsCutOff := l.containsNode(func(n *node) bool { return isUsable(n) && n.isHealthy() })
	isCandidate := func(n *node) bool { return isUsable(n) && (!skipsCutOff || !n.leaderAccess.isCutOff()) }
	for _, list := range lists {
		if n := nextInTurn(list, l.roundRobinIndex, now, isCandidate); n != nil {
			return n
		}
	}
	if avoid != nil && !now.Before(avoid.pausedUntil) {
		return avoid
	}
	all := slices.Concat(l.discovered, l.seeds)
	return slices.MinFunc(all, func(a, b *node) int { return a.pausedUntil.Compare(b.pausedUntil) })
}

// nextInTurn returns the first candidate from the given position on, or nil. It passes over congested nodes if it can,
// so that one slow node does not take all slots of a requestLimit.
func nextInTurn(list []*node, position int, now time.Time, isCandidate func(*node) bool) (congested *node) {
	for i := range list {
		n := list[(position+i)%len(list)]
		switch {
		case !isCandidate(n):
		case !n.isCongested(now):
			return n
		case congested == nil:
			congested = n
		}
	}
	return congested
}

func (l *nodeList) recordRequestStart(n *node, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n.requestsInFlight == 0 {
		n.busySince = now
	}
	n.requestsInFlight++
}

func (l *nodeList) recordRequestEnd(n *node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n.requestsInFlight--
}

// recordFailure pauses a node. The pause doubles with each consecutive failure.
func (l *nodeList) recordFailure(n *node, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	pause := maxNodePause
	if n.consecutiveFailures < 6 {
		pause = min(pause, minNodePause<<n.consecutiveFailures)
	}
	n.consecutiveFailures++
	if until := now.Add(pause); until.After(n.pausedUntil) { // A failure must not shorten a longer pause.
		n.pausedUntil = until
	}
}

// pauseUnresponsive pauses an unresponsive node for maxNodePause, because each attempt on that node delays a call.
func (l *nodeList) pauseUnresponsive(n *node, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n.pausedUntil = now.Add(maxNodePause)
}

// hasAlternative reports whether there is a node with another address than n.
func (l *nodeList) hasAlternative(n *node) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.containsNode(func(other *node) bool { return other.baseURL != n.baseURL })
}

// areAllMisconfigured reports whether the latest attempt on every node has found it misconfigured.
func (l *nodeList) areAllMisconfigured() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.containsNode(func(n *node) bool { return !n.isMisconfigured.Load() })
}

// containsNode reports whether a discovered or configured node matches. The caller must hold l.mu.
func (l *nodeList) containsNode(matches func(*node) bool) bool {
	return slices.ContainsFunc(l.discovered, matches) || slices.ContainsFunc(l.seeds, matches)
}

// alternatives returns the nodes with another address than n.
func (l *nodeList) alternatives(n *node) []*node {
	l.mu.Lock()
	defer l.mu.Unlock()
	var others []*node
	for _, other := range slices.Concat(l.discovered, l.seeds) {
		if other.baseURL != n.baseURL && !slices.Contains(others, other) {
			others = append(others, other)
		}
	}
	return others
}

// recordSuccess resets a node's failure count and ends its pause.
func (l *nodeList) recordSuccess(n *node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n.consecutiveFailures, n.pausedUntil = 0, time.Time{}
	n.respondedAt = time.Now()
}

// lastResponseTime returns when a node last responded to an attempt.
func (l *nodeList) lastResponseTime(n *node) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return n.respondedAt
}

// find returns the discovered or configured node with the given base URL, or nil if there is none.
func (l *nodeList) find(base string) *node {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, n := range slices.Concat(l.discovered, l.seeds) {
		if n.baseURL == base {
			return n
		}
	}
	return nil
}

func (l *nodeList) size() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return max(len(l.discovered), len(l.seeds))
}

// inUse returns the discovered nodes, or the configured ones if there are none. The caller must hold l.mu.
func (l *nodeList) inUse() []*node {
	if len(l.discovered) == 0 {
		return l.seeds
	}
	return l.discovered
}

func (l *nodeList) baseURLs() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	list := l.inUse()
	bases := make([]string, len(list))
	for i, n := range list {
		bases[i] = n.baseURL
	}
	return bases
}

// setDiscovered replaces the lists of discovered and regular nodes.
func (l *nodeList) setDiscovered(found, regular []*node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.discovered = found
	l.regular = regular
}

// runDiscovery refreshes the list of nodes periodically until ctx ends. It refreshes the list sooner after a node
// could not be reached.
func (c *Client) runDiscovery(ctx context.Context) {
	defer close(c.discoveryDone)
	tick := time.NewTicker(discoveryInterval)
	defer tick.Stop()
	for {
		c.discoverNodes(ctx)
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
func (c *Client) discoverNodes(ctx context.Context) {
	from := c.nodes.pickWithoutTrial(time.Now())
	list, err := c.fetchNodeList(ctx, from)
	if err != nil {
		c.nodes.recordFailure(from, time.Now()) // The next refresh asks another node.
		return
	}
	if !c.nodes.trustsNodeList(from, &list) {
		if c.nodes.recordLeaderMissed(from, time.Now()) {
			c.triggerDiscovery() // The next refresh asks another node.
		}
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

// sleep waits for d. It returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}
