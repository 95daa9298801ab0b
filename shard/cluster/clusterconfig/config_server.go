package clusterconfig

import (
	"context"
	"errors"
	"sync"
)

// configServer holds the current cluster configuration, and serves it to other processes for as long as the node runs.
// Its methods are safe for concurrent use.
type configServer struct {
	describeSelf func() response // It returns the node's hello message and its configuration.

	mu             sync.Mutex
	cluster        *Cluster      // nil until the cluster has formed.
	clusterChanged chan struct{} // Closed when cluster is replaced.
	changeHandler  func(context.Context, Change) (Transition, error)
	fetchConfig    func(context.Context, Member) // nil until the node has started its replicas.
	peerAddresses  func() []Peer                 // nil until the node has connected to the other members.
}

// response is the response to every request of this package. Only responses carry the cluster configuration,
// because it can be large.
type response struct {
	helloMessage
	Cluster   *Cluster       `json:"Cluster"` // The configuration of the responding node.
	Rejection *RejectedError `json:"Refused"` // If set, the other fields are empty.
	// Peers holds the addresses at which the responding node currently dials the other members. It is set only in the
	// response to a clusterRequest.
	Peers []Peer `json:"Peers,omitzero"`
	// Previous is the configuration to which a Change was applied.
	Previous *Cluster `json:"Previous,omitzero"`
}

// fetchIfNewer fetches the configuration of a node of the same cluster whose hello announces a newer revision.
//
// An unknown node must be contacted at the address in its hello. While a cluster is migrating to TLS, a process without a
// certificate must not supply that address, because the configuration contains the API tokens.
func (s *configServer) fetchIfNewer(ctx context.Context, hello *helloMessage) {
	s.mu.Lock()
	fetch, own := s.fetchConfig, s.cluster
	s.mu.Unlock()
	if fetch == nil || own == nil || hello.ClusterID != own.ID || hello.Revision <= own.Revision {
		return
	}
	from, ok := ctx.Value(peerConnKey{}).(PeerConn)
	isUnauthenticated := ok && from.IsUnauthenticated()
	isWellFormed := validNodeID(hello.ID) && validIncarnation(hello.Incarnation)
	if own.hasMember(hello.Member) || isWellFormed && !isUnauthenticated {
		fetch(ctx, hello.Member)
	}
}

// clusterRequest requests the cluster configuration. If the node has an older revision than the awaited one, it waits
// up to revisionWaitTimeout for a newer one before it responds.
type clusterRequest struct {
	AwaitedRevision uint64 `json:"Revision"`
}

// revisionWaitTimeout limits the wait for a revision. It leaves time to respond before the request times out.
const revisionWaitTimeout = requestTimeout / 2

// handleClusterRequest returns the cluster configuration to any process that may connect to the peer port.
func (s *configServer) handleClusterRequest(ctx context.Context, req clusterRequest) (response, error) {
	s.awaitRevision(ctx, req.AwaitedRevision)
	r := s.describeSelf()
	if r.Cluster == nil {
		return r, errors.New("the cluster has not formed yet")
	}
	s.mu.Lock()
	peerAddresses := s.peerAddresses
	s.mu.Unlock()
	if peerAddresses != nil {
		r.Peers = peerAddresses()
	}
	return r, nil
}

// awaitRevision waits until the node has at least the given revision, for up to revisionWaitTimeout. It returns
// immediately if the cluster has not formed.
func (s *configServer) awaitRevision(ctx context.Context, revision uint64) {
	ctx, cancel := context.WithTimeout(ctx, revisionWaitTimeout)
	defer cancel()
	for {
		s.mu.Lock()
		c, changed := s.cluster, s.clusterChanged
		s.mu.Unlock()
		if c == nil || c.Revision >= revision {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// setCluster replaces the configuration with a newer one, and wakes the requests that wait for a revision.
func (s *configServer) setCluster(c *Cluster) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cluster = c
	close(s.clusterChanged)
	s.clusterChanged = make(chan struct{})
}
