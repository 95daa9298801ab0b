package client

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"
)

// This file chooses the node for each request. DESIGN.md describes the rules.

// backlogStep is the unit in which the backlogs of nodes are compared. Exact numbers would favor the fastest node, which
// may be fast only because it sheds its requests.
const backlogStep = 4

// node is the address of a node, and what the client has observed there. nodeList.mu guards all fields except baseURL.
type node struct {
	baseURL string // The scheme, host and port.
	nodeHealth
	latestResponsivenessCheck *responsivenessCheck // It may be nil.
}

// nodeList chooses nodes for requests. It is safe for concurrent use.
type nodeList struct {
	mu              sync.Mutex
	seeds           []*node // The configured addresses. The list never changes.
	discovered      []*node // The nodes that the cluster has reported. The list is empty at first.
	roundRobinIndex int

	regular   []*node // The discovered nodes that the cluster does not report as fallback nodes.
	preferred *node   // The node that the cluster has last named for writes, or nil.

	// routers is empty until a standalone router has responded at a configured address. From then on, it has all configured
	// addresses except fallback nodes, because a router that is down cannot identify itself.
	routers []*node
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

// pick returns the node for an attempt. A retry passes the node of the previous attempt as avoid.
//
// A client with routers uses other addresses only while all routers are down. Its first attempts then try each router
// whose pause has ended, so that the client returns to the routers.
//
// A first attempt goes to a fallback node only if all regular nodes are paused. A retry can go to any node, because the
// regular nodes may all be shedding load.
func (l *nodeList) pick(now time.Time, avoid *node) *node {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.roundRobinIndex++
	switch {
	case slices.ContainsFunc(l.routers, func(n *node) bool { return !n.isDown }):
		return l.pickFrom(now, avoid, l.routers)
	case avoid == nil:
		return l.pickFrom(now, nil, l.routers, l.regular, l.discovered, l.seeds)
	}
	return l.pickFrom(now, avoid, l.discovered, l.seeds)
}

// pickFrom returns the next node that is not paused, from the first list that has one. It returns avoid only if all other
// nodes are paused. If avoid is paused too, it returns the other node that is most likely to work again. The caller must
// hold l.mu.
func (l *nodeList) pickFrom(now time.Time, avoid *node, lists ...[]*node) *node {
	for _, list := range lists {
		if n := l.nextInTurn(list, now, avoid); n != nil {
			return n
		}
	}
	others := slices.DeleteFunc(slices.Concat(lists...), func(n *node) bool { return n == avoid })
	if len(others) == 0 || avoid != nil && !avoid.isPaused(now) {
		return avoid
	}
	return slices.MinFunc(others, func(a, b *node) int { return a.lastResortTime().Compare(b.lastResortTime()) })
}

// nextInTurn returns the next usable node of a list, or nil. It passes over a node whose backlog is larger than that of
// another, because a node that has just been cut off holds each request until its timeout. The caller must hold l.mu.
func (l *nodeList) nextInTurn(list []*node, now time.Time, avoid *node) (next *node) {
	for i := range list {
		n := list[(l.roundRobinIndex+i)%len(list)]
		isUsable := n != avoid && !n.isPaused(now)
		if isUsable && (next == nil || n.backlog/backlogStep < next.backlog/backlogStep) {
			next = n
		}
	}
	return next
}

// pickAfterFailedStreams is like pick, but turns to the nodes after one attempt per router. A router that fails only
// event streams never counts as down.
func (l *nodeList) pickAfterFailedStreams(now time.Time, avoid *node, attempts int) *node {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.roundRobinIndex++
	if attempts < len(l.routers) {
		return l.pickFrom(now, avoid, l.routers, l.discovered)
	}
	return l.pickFrom(now, avoid, l.discovered, l.seeds)
}

// pickForWrite is like pick, but returns the preferred node for a first attempt, unless the client has routers.
func (l *nodeList) pickForWrite(now time.Time, avoid *node) *node {
	l.mu.Lock()
	preferred := l.preferred
	isUsable := preferred != nil && avoid == nil && len(l.routers) == 0 && now.Sub(preferred.failedAt) >= failureMemory
	l.mu.Unlock()
	if isUsable {
		return preferred
	}
	return l.pick(now, avoid)
}

// setPreferred prefers the known node with the given HOST:PORT. Any other address ends the preference.
func (l *nodeList) setPreferred(address string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.preferred = nil
	for _, list := range [][]*node{l.discovered, l.seeds} {
		for _, n := range list {
			if _, host, _ := strings.Cut(n.baseURL, "://"); strings.EqualFold(host, address) {
				l.preferred = n
				return
			}
		}
	}
}

// hasAlternative reports whether there is a node with another address than n.
func (l *nodeList) hasAlternative(n *node) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.containsNode(func(other *node) bool { return other.baseURL != n.baseURL })
}

// hasUnpausedAlternative is like hasAlternative, but ignores the nodes that have failed recently.
func (l *nodeList) hasUnpausedAlternative(n *node) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	return l.containsNode(func(other *node) bool { return other.baseURL != n.baseURL && !other.isPaused(now) })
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
	return max(len(l.routers)+len(l.discovered), len(l.seeds))
}

// baseURLs returns the URLs of the routers and the discovered nodes, or the configured ones if there are none.
func (l *nodeList) baseURLs() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	list := slices.Concat(l.routers, l.discovered)
	if len(list) == 0 {
		list = l.seeds
	}
	var bases []string
	for _, n := range list {
		if !slices.Contains(bases, n.baseURL) {
			bases = append(bases, n.baseURL)
		}
	}
	return bases
}

// setDiscovered replaces the lists of discovered and regular nodes.
func (l *nodeList) setDiscovered(found, regular []*node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.discovered = found
	l.regular = regular
	if len(l.routers) > 0 {
		l.updateRouters()
	}
}

// recordRouter records that a standalone router has responded at the address of n. No later response undoes that, because
// the same load balancer can also lead to nodes.
func (l *nodeList) recordRouter(n *node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if slices.Contains(l.seeds, n) {
		l.updateRouters()
	}
}

// updateRouters derives the routers from the other lists. The caller must hold l.mu.
func (l *nodeList) updateRouters() {
	isFallback := func(n *node) bool { return slices.Contains(l.discovered, n) && !slices.Contains(l.regular, n) }
	l.routers = slices.DeleteFunc(slices.Clone(l.seeds), isFallback)
}

// bypassedSeeds returns the configured addresses that the client has replaced with discovered nodes.
func (l *nodeList) bypassedSeeds() []*node {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.routers) > 0 || len(l.discovered) == 0 {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(l.seeds), func(n *node) bool { return slices.Contains(l.discovered, n) })
}
