package gossip

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
)

// This file resolves the addresses of members, and queries members for a process that has not joined the gossip yet.

// attempt is the result of one attempt to resolve or contact an address.
type attempt struct {
	addr string
	resp handshakeMessage // Set only by queryAll.
	err  error
}

// DiscoverClusterID asks the members at the given addresses for their cluster ID. It fails if no member responds,
// or if the members belong to different clusters.
func DiscoverClusterID(ctx context.Context, join []string) (string, error) {
	responses, err := queryAll(ctx, join)
	if err != nil {
		return "", err
	}
	cluster := responses[0].resp.ClusterID
	var where []string
	for _, r := range responses {
		if r.resp.ClusterID != cluster {
			return "", fmt.Errorf("the addresses belong to different clusters: %s in cluster %s, %s in cluster %s",
				strings.Join(where, " and "), cluster, r.addr, r.resp.ClusterID)
		}
		where = append(where, r.addr)
	}
	return cluster, nil
}

// FindNodes contacts the members at the given addresses. It returns the metadata of those that are nodes, and of the
// nodes to which the routers among them refer.
func FindNodes(ctx context.Context, join []string) (nodes []Meta, err error) {
	responses, err := queryAll(ctx, join)
	for _, r := range responses {
		for _, meta := range []*Meta{r.resp.Meta, r.resp.LiveNode} {
			if meta != nil && meta.Role == Node {
				nodes = append(nodes, *meta)
			}
		}
	}
	return nodes, err
}

// queryAll performs a handshake with every address that the targets resolve to, and returns the successful attempts. It
// fails if no member responds.
func queryAll(ctx context.Context, targets []string) (responses []attempt, err error) {
	addrs, failedLookups := resolveAll(ctx, targets)
	queries := mapConcurrently(addrs, func(addr string) attempt {
		resp, err := dialHandshake(ctx, addr, handshakeMessage{})
		return attempt{addr: addr, resp: resp, err: err}
	})
	var errs []string
	for _, a := range append(failedLookups, queries...) {
		if a.err != nil {
			errs = append(errs, a.addr+": "+a.err.Error())
		} else {
			responses = append(responses, a)
		}
	}
	if len(responses) == 0 {
		return nil, fmt.Errorf("no cluster member responded: %s", strings.Join(errs, "; "))
	}
	return responses, nil
}

// resolveAll looks up targets of the form HOST:PORT. It returns each resulting IP:PORT once, and the failed lookups.
func resolveAll(ctx context.Context, targets []string) (addrs []string, failed []attempt) {
	type lookup struct {
		addrs []string
		err   error
	}
	lookups := mapConcurrently(targets, func(target string) lookup {
		found, err := resolve(ctx, target)
		return lookup{found, err}
	})
	for i, l := range lookups {
		if l.err != nil {
			failed = append(failed, attempt{addr: targets[i], err: l.err})
		}
		for _, addr := range l.addrs {
			if !slices.Contains(addrs, addr) {
				addrs = append(addrs, addr)
			}
		}
	}
	return addrs, failed
}

// resolve looks up the host in a HOST:PORT address, and returns one IP:PORT for each result.
func resolve(ctx context.Context, target string) ([]string, error) {
	host, port, err := net.SplitHostPort(target)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	ips, err := net.DefaultResolver.LookupHost(ctx, host)
	if err != nil {
		return nil, err
	}
	addrs := make([]string, len(ips))
	for i, ip := range ips {
		addrs[i] = net.JoinHostPort(ip, port)
	}
	return addrs, nil
}

// mapConcurrently calls f for all addresses at once, and returns the results in the order of the addresses.
func mapConcurrently[R any](addrs []string, f func(addr string) R) []R {
	results := make([]R, len(addrs))
	var calls sync.WaitGroup
	for i, addr := range addrs {
		calls.Go(func() { results[i] = f(addr) })
	}
	calls.Wait()
	return results
}
