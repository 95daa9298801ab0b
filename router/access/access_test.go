package access

import (
	"strings"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
	"stockade/shard/cluster/clusterconfig"
)

// newTestCluster returns a cluster configuration with three kinds of token, and their secrets by name.
func newTestCluster() (cluster *clusterconfig.Cluster, secrets map[string]string) {
	cluster, secrets = &clusterconfig.Cluster{}, make(map[string]string)
	for _, t := range []clusterconfig.Token{
		{Name: "a_b", Role: clusterconfig.RoleAdmin}, {Name: "shop", Role: clusterconfig.RoleSell, RateLimit: 10}, {Name: "watch", Role: clusterconfig.RoleRead, SKUPrefix: "w:"},
	} {
		secrets[t.Name], t.Hash = GenerateToken(t.Name)
		cluster.Tokens = append(cluster.Tokens, t)
	}
	return cluster, secrets
}

func TestFind(t *testing.T) {
	cluster, secrets := newTestCluster()
	c := New(func() *clusterconfig.Cluster { return cluster }, false)
	for name, secret := range secrets {
		for _, scheme := range []string{"Bearer ", "bearer "} {
			if got := c.FindToken(scheme + secret); got == nil || got.Name != name {
				t.Errorf("Find(%q) returned %+v, want the token %s", scheme+secret, got, name)
			}
		}
	}
	shop := secrets["shop"]
	for name, header := range map[string]string{
		"empty": "", "no scheme": shop, "another scheme": "Basic " + shop, "no token": "Bearer ",
		"only the name": "Bearer stk_shop_", "cut": "Bearer " + shop[:len(shop)-1], "long": "Bearer " + shop + "A",
		"of another name": "Bearer " + strings.Replace(shop, "shop", "watch", 1),
		"unknown":         "Bearer " + strings.Replace(shop, "shop", "shap", 1), "garbage": "Bearer _",
	} {
		if got := c.FindToken(header); got != nil {
			t.Errorf("%s: Find returned the token %s, want nil", name, got.Name)
		}
	}
	header := "Bearer " + shop
	if n := testing.AllocsPerRun(100, func() { c.FindToken(header) }); n != 0 {
		t.Errorf("Find makes %v allocations, want 0", n)
	}
	cluster = &clusterconfig.Cluster{Tokens: cluster.Tokens[:1]}
	if c.FindToken(header) != nil || c.FindToken("Bearer "+secrets["a_b"]) == nil {
		t.Error("after a token was deleted, Find must return only the remaining token, but did not")
	}
	if !c.TokensRequired() {
		t.Error("Required returned false although an admin token exists, want true")
	}
	cluster = &clusterconfig.Cluster{Tokens: []clusterconfig.Token{{Name: "shop", Role: clusterconfig.RoleSell}}}
	if c.TokensRequired() || !New(func() *clusterconfig.Cluster { return cluster }, true).TokensRequired() {
		t.Error("without an admin token, Required must equal the alwaysRequired argument, but did not")
	}
}

func TestRolesAndSKUs(t *testing.T) {
	may := map[clusterconfig.Role]string{clusterconfig.RoleRead: "read", clusterconfig.RoleSell: "read sell", clusterconfig.RoleStock: "read sell stock", clusterconfig.RoleAdmin: "read sell stock admin"}
	for has, all := range may {
		for need := range may {
			if got := has.Includes(need); got != strings.Contains(all, string(need)) {
				t.Errorf("the role %s includes %s: %v, want %v", has, need, got, !got)
			}
		}
	}
	scoped := &Token{Token: clusterconfig.Token{SKUPrefix: "w:"}}
	if !scoped.AllowsSKU("w:1") || scoped.AllowsSKU("w") || scoped.AllowsSKU("") || !new(Token).AllowsSKU("w") {
		t.Error("a token must allow exactly the SKUs that have its prefix, but did not")
	}
}

// TestRateLimit checks that a token may use one second's quota in a burst, and that each item of a batch counts.
func TestRateLimit(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		cluster, secrets := newTestCluster()
		c := New(func() *clusterconfig.Cluster { return cluster }, false)
		take := func() (q Quota) {
			q, _ = c.FindToken("Bearer " + secrets["shop"]).TakeQuota(GeneralQuota)
			return q
		}
		for left := 9; left >= 0; left-- {
			if q := take(); q.Remaining != left || q.RetryAfter != 0 || q.PolicyHeader != `"requests";q=10;w=1` {
				t.Fatalf("the quota is %+v, want %d remaining and no wait", q, left)
			}
		}
		if q := take(); q.Remaining != 0 || q.RetryAfter != 100*time.Millisecond {
			t.Errorf("above the limit, the quota is %+v, want a wait of 100ms", q)
		}
		changed := *cluster
		cluster = &changed // The used quota must survive a configuration change.
		time.Sleep(100 * time.Millisecond)
		if q := take(); q.RetryAfter != 0 {
			t.Errorf("after the wait, the quota is %+v, want no wait", q)
		}
		c.FindToken("Bearer "+secrets["shop"]).ChargeExtraQuota(GeneralQuota, 24)
		if q := take(); q.RetryAfter != 2500*time.Millisecond {
			t.Errorf("after a batch, the quota is %+v, want a wait of 2.5s", q)
		}
		if _, limited := c.FindToken("Bearer " + secrets["watch"]).TakeQuota(GeneralQuota); limited {
			t.Error("a token without a rate limit is reported as limited")
		}
	})
}

// BenchmarkFind measures the cost of authenticating a request.
func BenchmarkFind(b *testing.B) {
	cluster, secrets := newTestCluster()
	c, header := New(func() *clusterconfig.Cluster { return cluster }, false), "Bearer "+secrets["watch"]
	b.ReportAllocs()
	for b.Loop() {
		c.FindToken(header)
	}
}
