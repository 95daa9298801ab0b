package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"

	"stockade/router/api"
	"stockade/router/problems"
)

// This file finds the nodes for a backup or a restore, which a standalone router cannot serve.

// IsPathNotFound reports whether a process has responded that it lacks the requested endpoint.
func IsPathNotFound(err error) bool {
	problem, ok := errors.AsType[*Problem](err)
	return ok && problem.Code == problems.PathNotFound
}

// AvoidRouters returns a client whose requests reach a node. If the responding process is a standalone router, the
// result is that of FindNodes.
func (c *Client) AvoidRouters(ctx context.Context) (*Client, error) {
	if c.isRouter(ctx) {
		return c.FindNodes(ctx)
	}
	return c, nil
}

// isRouter reports whether a standalone router responds. A node rejects the method of this request, and a router
// its path.
func (c *Client) isRouter(ctx context.Context) bool {
	_, err := c.Do(ctx, Request{Method: http.MethodGet, Path: "/v1/cluster/restore"})
	return IsPathNotFound(err)
}

// FindNodes asks a standalone router for its cluster's nodes, and returns a client for those that this machine can reach.
func (c *Client) FindNodes(ctx context.Context) (*Client, error) {
	const advice = "set --ops-url to the admin port of a node, because a standalone router cannot create or restore backups"
	cluster, err := c.FetchCluster(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot list the nodes through %s (%s): %w", c, advice, err)
	}
	scheme, _, _ := strings.Cut(c.baseURLs[0], "//")
	nodes := slices.DeleteFunc(cluster.Nodes, func(n api.Node) bool { return n.Ops == "" })
	errs := make([]error, len(nodes))
	var checks sync.WaitGroup
	for i := range nodes {
		checks.Go(func() { errs[i] = New(scheme+"//"+nodes[i].Ops, c.http).checkIsNodeOf(ctx, cluster.ClusterID) })
	}
	checks.Wait()
	found := &Client{http: c.http}
	cause := errors.New("the router knows the address of no node")
	for i := range nodes {
		if errs[i] == nil {
			found.baseURLs = append(found.baseURLs, scheme+"//"+nodes[i].Ops)
		} else {
			cause = errs[i]
		}
	}
	if len(found.baseURLs) == 0 {
		return nil, fmt.Errorf("cannot use any node that %s lists (%s): %w", c, advice, cause)
	}
	return found, nil
}

// checkIsNodeOf returns an error unless a node of the given cluster responds. A node can advertise an address that
// leads elsewhere from this machine, such as a loopback address.
func (c *Client) checkIsNodeOf(ctx context.Context, clusterID string) error {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	cluster, err := c.FetchCluster(ctx)
	if err != nil {
		return err
	}
	if cluster.ClusterID != clusterID || c.isRouter(ctx) {
		return fmt.Errorf("%s is not a node of cluster %s", c, clusterID)
	}
	return nil
}

// FetchCluster returns the status of the cluster.
func (c *Client) FetchCluster(ctx context.Context) (cluster api.Cluster, err error) {
	body, err := c.Do(ctx, Request{Method: http.MethodGet, Path: "/v1/cluster"})
	if err == nil {
		err = json.Unmarshal(body, &cluster)
	}
	return cluster, err
}
