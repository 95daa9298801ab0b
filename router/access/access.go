// Package access knows the bearer tokens of a cluster: it finds that of a request, and counts what is sent
// with it. What a token may do is decided where the operations are, in package httpapi.
package access

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"stockade/shard/cluster/clusterconfig"
)

// A token is the mark, its name and a random secret, as in stk_shop_L3KJ…; the name finds it in the table.
const (
	mark   = "stk_"
	scheme = "Bearer "
)

// NewSecret makes the secret of a token: all of the text that its owner sends. The cluster gets the hash.
func NewSecret(name string) (token string, hash []byte) {
	token = mark + name + "_" + rand.Text()
	sum := sha256.Sum256([]byte(token))
	return token, sum[:]
}

// Control has the tokens of a cluster. It is safe for concurrent use.
type Control struct {
	cluster func() *clusterconfig.Cluster
	always  bool
	now     atomic.Pointer[table]
}

// table is the tokens of a cluster by name. It does not change.
type table struct {
	of       *clusterconfig.Cluster
	tokens   map[string]*Token
	required bool // there is an administrator's
}

// New makes a control. cluster gives the newest cluster that the process knows, the same pointer until there
// is a newer one. With always, requests need a token in any case.
func New(cluster func() *clusterconfig.Cluster, always bool) *Control {
	return &Control{cluster: cluster, always: always}
}

// Required reports whether requests need a token: always, or once there is an administrator's. So a cluster that
// turns secure can give its clients their tokens before they need them.
func (c *Control) Required() bool { return c.always || c.table().required }

// Token is a token with what was sent lately.
type Token struct {
	clusterconfig.Token
	policy string // value of the header RateLimit-Policy
	sent   *rate.Limiter
	used   atomic.Int64 // the last second
}

// Mark tells a token from earlier ones of its name.
func Mark(t *clusterconfig.Token) string { return t.Name + " " + hex.EncodeToString(t.Hash[:4]) }

// Ended reports whether the token's time is over.
func (t *Token) Ended() bool { return t.Ends != 0 && time.Now().UnixMilli() >= t.Ends }

// FirstUse reports whether nobody has used the token in this second before.
func (t *Token) FirstUse(second int64) bool {
	return t.used.Load() < second && t.used.Swap(second) < second
}

// Find returns the token in the value of an Authorization header. It returns nil if the token is unknown.
func (c *Control) Find(authorization string) *Token {
	if len(authorization) < len(scheme) || !strings.EqualFold(authorization[:len(scheme)], scheme) {
		return nil
	}
	text := authorization[len(scheme):]
	var room [128]byte // more than any token has
	hash := sha256.Sum256(append(room[:0], text...))
	name, _ := strings.CutPrefix(text[:max(0, strings.LastIndexByte(text, '_'))], mark)
	t := c.table().tokens[name]
	if t == nil || subtle.ConstantTimeCompare(hash[:], t.Hash) == 0 {
		return nil
	}
	return t
}

// table gives the newest table, made anew when the cluster has changed.
func (c *Control) table() *table {
	cluster, old := c.cluster(), c.now.Load()
	if old != nil && old.of == cluster {
		return old
	}
	next := &table{of: cluster, tokens: make(map[string]*Token, len(cluster.Tokens))}
	for _, t := range cluster.Tokens {
		added := &Token{Token: t}
		if t.Limit > 0 {
			added.policy = `"requests";q=` + strconv.Itoa(t.Limit) + `;w=1`
			added.sent = rate.NewLimiter(rate.Limit(t.Limit), t.Limit)
			if old != nil && old.tokens[t.Name] != nil && old.tokens[t.Name].Limit == t.Limit {
				added.sent = old.tokens[t.Name].sent
			}
		}
		next.tokens[t.Name] = added
		next.required = next.required || t.Role == clusterconfig.RoleAdmin
	}
	c.now.CompareAndSwap(old, next) // another request may have been faster
	return next
}

// Quota is what is left to a token with a limit.
type Quota struct {
	Policy    string        // value of the header RateLimit-Policy
	Remaining int           // requests that may follow at once
	Wait      time.Duration // until the next one is taken; 0: this one was
}

// Take counts a request; false: the token has no limit.
func (t *Token) Take() (q Quota, limited bool) {
	if t.sent == nil {
		return q, false
	}
	now := time.Now()
	taken := t.sent.AllowN(now, 1)
	left := t.sent.TokensAt(now)
	q = Quota{Policy: t.policy, Remaining: int(max(0, left))}
	if !taken {
		q.Wait = time.Duration(math.Ceil((1 - left) / float64(t.Limit) * float64(time.Second)))
	}
	return q, true
}

// Charge counts further requests that came with one that was taken: the items of a batch. They may be more
// than are left; then the next request has to wait longer.
func (t *Token) Charge(n int) {
	for ; t.sent != nil && n > 0; n -= t.Limit {
		t.sent.ReserveN(time.Now(), min(n, t.Limit))
	}
}

// For reports whether the token is good for a SKU.
func (t *Token) For(sku string) bool { return strings.HasPrefix(sku, t.SKUPrefix) }

// roles are in the order in which each may do what the one before may.
var roles = []clusterconfig.Role{clusterconfig.RoleRead, clusterconfig.RoleSell, clusterconfig.RoleStock, clusterconfig.RoleAdmin}

// Has reports whether the token has a role or one that may do more.
func (t *Token) Has(role clusterconfig.Role) bool {
	return slices.Index(roles, t.Role) >= slices.Index(roles, role)
}
