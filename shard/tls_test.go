package shard

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/certs"
	"stockade/internal/testutil/simtime"
	"stockade/raftfsm/format"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
	"stockade/shard/transport/peerhttp"
	"stockade/shard/transport/peernet"
	"stockade/shard/transport/peerport"
)

// tlsNetwork is a network whose connections use TLS.
type tlsNetwork struct {
	peerport.Network
	certs *certs.Certs
}

// Listen implements Network.
func (s tlsNetwork) Listen(addr string) (net.Listener, error) {
	l, err := s.Network.Listen(addr)
	if err != nil {
		return nil, err
	}
	return s.certs.Listen(l, certs.PeerPort, nil), nil
}

// Dial implements Network.
func (s tlsNetwork) Dial(ctx context.Context, node, addr string) (net.Conn, error) {
	c, err := s.Network.Dial(ctx, node, addr)
	if err != nil {
		return nil, err
	}
	return s.certs.ClientHandshake(ctx, c, node)
}

// peerRequests maps paths of the peer port to sample requests. Only a node may send /hello.
var peerRequests = map[string]any{
	"/hello":          nil,
	"/cluster":        struct{}{},
	"/change":         clusterconfig.Change{Op: clusterconfig.Undrain, Node: "n1"},
	"/status":         struct{}{},
	"/samples":        0,
	"/router-samples": []byte("[]"),
	"/buckets":        shardrpc.BucketsRequest{SKU: "a", Shards: []allocator.ShardID{0}},
	"/skus":           shardrpc.ListSKUsRequest{Limit: 1},
	"/exist":          shardrpc.SKULookupRequest{},
	"/open":           shardrpc.SearchRequest{Limit: 1},
	"/reservation":    shardrpc.ReservationRequest{},
	"/events":         shardrpc.EventsRequest{},
}

// checkPeerPortAuthorization sends each request to target without a certificate, with a router's certificate, and
// with the other node's certificate. It checks which requests are rejected.
func checkPeerPortAuthorization(t *testing.T, c *testCluster, certsByName map[string]*certs.Certs, target *Node) {
	t.Helper()
	self, _ := target.Cluster().Member(c.otherNode(target).ID())
	for path, question := range peerRequests {
		if path == "/hello" {
			question = self
		}
		for _, from := range []string{"", "r", string(self.ID)} {
			client := peerhttp.NewTransport(func(ctx context.Context) (net.Conn, error) {
				if from != "" {
					return tlsNetwork{c.net.Host("r"), certsByName[from]}.Dial(ctx, string(target.ID()), string(target.ID()))
				}
				raw, err := c.net.Host("r").Dial(ctx, "", string(target.ID()))
				return tls.Client(raw, &tls.Config{InsecureSkipVerify: true}), err
			})
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			answer, err := peerhttp.Call[any](ctx, client, path, question)
			cancel()
			client.CloseIdleConnections()
			waits := path == "/events" && from != "" && errors.Is(err, context.DeadlineExceeded)
			// The leader may change meanwhile.
			answered := err == nil || waits || strings.Contains(err.Error(), "is not the leader of shard 0")
			refused := !answered || strings.Contains(fmt.Sprint(answer), "has a different name")
			if want := from == "" || path == "/hello" && from == "r"; refused != want {
				t.Errorf("%s with the certificate %q returned %v and error %v, want rejected to be %v",
					path, from, answer, err, want)
			}
		}
	}
}

// TestNodeIdentityRequiresMatchingCertificate runs a cluster over TLS. No process may act as a node without that
// node's certificate, either while the cluster forms or afterwards.
func TestNodeIdentityRequiresMatchingCertificate(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "certs")
		ca, err := certs.CreateAuthority(dir)
		must(t, err)
		certsByName := make(map[string]*certs.Certs)
		for _, m := range []certs.Member{{Name: "n1"}, {Name: "n2"}, {Name: "r", IsRouter: true}} {
			_, err := ca.Issue(m, time.Hour)
			must(t, err)
			certsByName[m.Name], err = certs.Open(filepath.Join(dir, m.Name), false)
			must(t, err)
		}
		c := newTestCluster(t, 2, 1, nil)
		c.configureNode = func(cfg *Config) { cfg.Network = tlsNetwork{cfg.Network, certsByName[string(cfg.NodeID)]} }
		wrong := c.config("n2")
		wrong.Network = tlsNetwork{c.net.Host("n2"), certsByName["n1"]}
		errs := mustFailToOpen(t, time.Minute, c.config("n1"), wrong)
		assertContains(t, errs[0], "the cluster has not formed")
		assertContains(t, errs[1], `node "n2", but its certificate has a different name`)

		c.startAll()
		defer c.stopAll()
		leader := c.waitForLeader(0)
		c.createSKU(c.otherNode(leader), 0, "a")

		checkPeerPortAuthorization(t, c, certsByName, leader)

		network := tlsNetwork{c.net.Host("r"), certsByName["r"]}
		for _, serverID := range []string{"n2.00000000", ""} {
			router := peernet.New(peernet.Config{
				Cluster: leader.Cluster().ID, Self: serverID, Log: testLogger(t),
				Format: func() format.Version { return format.Newest }, NewestFormat: format.Newest,
				Dial: func(ctx context.Context, to string) (net.Conn, error) { return network.Dial(ctx, to, to) },
			})
			_, err := router.OpenStream(t.Context(), "n1", peernet.PurposeBackup, 0)
			if err == nil {
				t.Fatalf("a router opened a backup stream as %q, want an error", serverID)
			}
			assertContains(t, err.Error(), "the certificate does not match the node")
			if _, err := router.Peer("n1").Conn(t.Context()); (err == nil) != (serverID == "") {
				t.Errorf("connecting with a router's certificate as %q returned %v, want success only without a node ID",
					serverID, err)
			}
			router.Close()
		}
	})
}
