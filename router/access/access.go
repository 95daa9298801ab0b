// Package access authenticates API tokens and enforces their rate limits. Package httpapi decides which operations
// a token may use.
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

// A token consists of a prefix, its name and a random secret, as in stk_shop_L3KJ…. The name is the key for the
// lookup.
const (
	mark   = "stk_"
	scheme = "Bearer "
)

// NewSecret generates the full text of a token, which its owner sends, and the hash that the cluster stores.
func NewSecret(name string) (token string, hash []byte) {
	token = mark + name + "_" + rand.Text()
	sum := sha256.Sum256([]byte(token))
	return token, sum[:]
}

// Authenticator looks up the API tokens of a cluster. It is safe for concurrent use.
type Control struct {
	cluster func() *clusterconfig.Cluster
	always  bool
	now     atomic.Pointer[table]
}

// tokenTable indexes the tokens of one cluster configuration by name. It is immutable.
type table struct {
	of       *clusterconfig.Cluster
	tokens   map[string]*Token
	required bool // A token with the admin role exists.
}

// New returns an Authenticator. cluster must return the latest configuration that the process knows, as the same
// pointer until the configuration changes. If alwaysRequired is true, requests need a token even before an admin
// token exists.
func New(cluster func() *clusterconfig.Cluster, always bool) *Control {
	return &Control{cluster: cluster, always: always}
}

// Required reports whether requests need a token. Unless tokens are always required, that is the case once an admin
// token exists. An operator can therefore give clients their tokens before enabling authentication.
func (c *Control) Required() bool { return c.always || c.table().required }

// Token is an API token together with its recent usage in this process.
type Token struct {
	clusterconfig.Token
	policy string        // The value of the RateLimit-Policy header.
	sent   *rate.Limiter // It is nil if the token has no rate limit.
	used   atomic.Int64  // The latest second that was passed to FirstUseInSecond.
}

// TokenID returns an identifier that distinguishes a token from earlier tokens with the same name.
func Mark(t *clusterconfig.Token) string { return t.Name + " " + hex.EncodeToString(t.Hash[:4]) }

// IsExpired reports whether the token's expiry time has passed.
func (t *Token) Ended() bool { return t.Ends != 0 && time.Now().UnixMilli() >= t.Ends }

// FirstUseInSecond records a use of the token, and reports whether it is the first one in the given second.
func (t *Token) FirstUse(second int64) bool {
	return t.used.Load() < second && t.used.Swap(second) < second
}

// Find returns the token in the value of an Authorization header. It returns nil if the token is unknown.
func (c *Control) Find(authorization string) *Token {
	if len(authorization) < len(scheme) || !strings.EqualFold(authorization[:len(scheme)], scheme) {
		return nil
	}
	text := authorization[len(scheme):]
	var room [128]byte // It is larger than any valid token, which avoids an allocation.
	hash := sha256.Sum256(append(room[:0], text...))
	name, _ := strings.CutPrefix(text[:max(0, strings.LastIndexByte(text, '_'))], mark)
	t := c.table().tokens[name]
	if t == nil || subtle.ConstantTimeCompare(hash[:], t.Hash) == 0 {
		return nil
	}
	return t
}

// currentTable returns the token table, and rebuilds it if the cluster configuration has changed. A token keeps its
// rate limiter if its limit is unchanged.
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
	c.now.CompareAndSwap(old, next) // Another request may have stored a table first.
	return next
}

// Quota is the state of a token's rate limit after a request.
type Quota struct {
	Policy    string        // The value of the RateLimit-Policy header.
	Remaining int           // The number of requests that may follow immediately.
	Wait      time.Duration // The time until a request is allowed. It is 0 if this one was allowed.
}

// TakeQuota counts a request against the token's rate limit. It returns false if the token has no limit.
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

// Charge counts the additional items of an admitted batch against the rate limit. If they exceed the remaining
// quota, the next request has to wait longer.
func (t *Token) Charge(n int) {
	for ; t.sent != nil && n > 0; n -= t.Limit {
		t.sent.ReserveN(time.Now(), min(n, t.Limit))
	}
}

// AllowsSKU reports whether the SKU has the prefix to which the token is restricted.
func (t *Token) For(sku string) bool { return strings.HasPrefix(sku, t.SKUPrefix) }

// rolesByPrivilege lists the roles in ascending order. Each role includes the permissions of those before it.
var roles = []clusterconfig.Role{clusterconfig.RoleRead, clusterconfig.RoleSell, clusterconfig.RoleStock, clusterconfig.RoleAdmin}

// HasRole reports whether the token has the given role or a more privileged one.
func (t *Token) Has(role clusterconfig.Role) bool {
	return slices.Index(roles, t.Role) >= slices.Index(roles, role)
}
