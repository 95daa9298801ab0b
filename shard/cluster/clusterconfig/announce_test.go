package clusterconfig

import (
	"context"
	"testing"
)

// TestWhichAnnouncementsAreFetched sends hello messages with a newer revision.
func TestWhichAnnouncementsAreFetched(t *testing.T) {
	self := Member{ID: "a", Incarnation: newIncarnation()}
	known := Member{ID: "b", Incarnation: newIncarnation()}
	stranger := Member{ID: "c", Incarnation: newIncarnation(), Address: "c"}
	cluster := newCluster(twoNodeConfig(), []Member{self, known})
	withoutCertificate := WithPeerConn(t.Context(), unauthenticatedConn{})
	for _, tc := range []struct {
		name      string
		ctx       context.Context
		from      Member
		clusterID string
		want      bool
	}{
		{"unknown member", t.Context(), stranger, cluster.ID, true},
		{"another cluster", t.Context(), stranger, "other", false},
		{"unknown member without a certificate", withoutCertificate, stranger, cluster.ID, false},
		{"known member without a certificate", withoutCertificate, known, cluster.ID, true},
	} {
		f := newClusterFormation(twoNodeConfig(), self, cluster)
		fetched := false
		f.fetchConfig = func(context.Context, Member) { fetched = true }
		_, _ = f.handleHello(tc.ctx, helloMessage{Member: tc.from, ClusterID: tc.clusterID, HasCluster: true, Revision: 1})
		if fetched != tc.want {
			t.Errorf("%s: the node fetched the configuration: %v, want %v", tc.name, fetched, tc.want)
		}
	}
}
