// Package access authenticates API tokens and enforces their rate limits. Package httpapi decides which operations
// a token may use.
package access

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"fmt"
	"math"
	"regexp"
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
	tokenPrefix  = "stk_"
	bearerScheme = "Bearer "
)

// GenerateToken generates the full text of a token, which its owner sends, and the hash that the cluster stores.
func GenerateToken(name string) (token string, hash []byte) {
	token = tokenPrefix + name + "_" + rand.Text()
	sum := sha256.Sum256([]byte(token))
	return token, sum[:]
}

// TokenName returns the name in the full text of a token.
func TokenName(token string) string {
	return strings.TrimPrefix(token[:max(0, strings.LastIndexByte(token, '_'))], tokenPrefix)
}

// secretPattern matches the secret of a token, as the API's description of tokens defines it.
var secretPattern = regexp.MustCompile(`^[0-9A-Za-z]{26,}$`)

// HashExistingToken validates the full text of a token with the given name, and returns the hash that the cluster
// stores. Its errors contain no part of the text.
func HashExistingToken(name, token string) ([]byte, error) {
	prefix := tokenPrefix + name + "_"
	secret, hasPrefix := strings.CutPrefix(token, prefix)
	if !hasPrefix {
		return nil, fmt.Errorf("the token does not start with %s, and works only under its original name", prefix)
	}
	if !secretPattern.MatchString(secret) {
		return nil, fmt.Errorf("the token must have at least 26 letters and digits after %s, and nothing else", prefix)
	}
	sum := sha256.Sum256([]byte(token))
	return sum[:], nil
}

// Authenticator looks up the API tokens of a cluster. It is safe for concurrent use.
type Authenticator struct {
	cluster        func() *clusterconfig.Cluster
	alwaysRequired bool
	cachedTable    atomic.Pointer[tokenTable]
}

// tokenTable indexes the tokens of one cluster configuration by name. It is immutable.
type tokenTable struct {
	config        *clusterconfig.Cluster
	tokens        map[string]*Token
	hasAdminToken bool // A token with the admin role exists.
}

// New returns an Authenticator. cluster must return the latest configuration that the process knows, as the same
// pointer until the configuration changes. If alwaysRequired is true, requests need a token even before an admin
// token exists.
func New(cluster func() *clusterconfig.Cluster, alwaysRequired bool) *Authenticator {
	return &Authenticator{cluster: cluster, alwaysRequired: alwaysRequired}
}

// TokensRequired reports whether requests need a token. Unless tokens are always required, that is the case once an
// admin token exists. An operator can therefore give clients their tokens before enabling authentication.
func (c *Authenticator) TokensRequired() bool {
	return c.alwaysRequired || c.currentTable().hasAdminToken
}

// QuotaClass selects one of a token's quotas. Each quota has the size of the token's rate limit, so that polling and
// new reservations cannot use up the requests that paid orders need.
type QuotaClass uint8

// These constants are the quotas of a token.
const (
	GeneralQuota QuotaClass = iota // Every request that does not belong to ActionQuota.
	ActionQuota                    // Actions on existing reservations.
	numQuotaClasses
)

// Token is an API token together with its recent usage in this process.
type Token struct {
	clusterconfig.Token
	rateLimitPolicyHeader string                         // The value of the RateLimit-Policy header.
	limiters              [numQuotaClasses]*rate.Limiter // They are nil if the token has no rate limit.
	lastUsedSecond        atomic.Int64                   // The latest second that was passed to RecordFirstUseInSecond.
}

// TokenID returns an identifier that distinguishes a token from earlier tokens with the same name.
func TokenID(t *clusterconfig.Token) string { return t.Name + " " + hex.EncodeToString(t.Hash[:4]) }

// IsExpired reports whether the token's expiry time has passed.
func (t *Token) IsExpired() bool {
	return t.ExpiresAtMS != 0 && time.Now().UnixMilli() >= t.ExpiresAtMS
}

// RecordFirstUseInSecond records a use of the token, and reports whether it is the first one in the given second.
func (t *Token) RecordFirstUseInSecond(second int64) bool {
	return t.lastUsedSecond.Load() < second && t.lastUsedSecond.Swap(second) < second
}

// FindToken returns the token in the value of an Authorization header. It returns nil if the token is unknown.
func (c *Authenticator) FindToken(authorization string) *Token {
	if len(authorization) < len(bearerScheme) || !strings.EqualFold(authorization[:len(bearerScheme)], bearerScheme) {
		return nil
	}
	text := authorization[len(bearerScheme):]
	var buf [128]byte // It is larger than any valid token, which avoids an allocation.
	hash := sha256.Sum256(append(buf[:0], text...))
	t := c.currentTable().tokens[TokenName(text)]
	if t == nil || subtle.ConstantTimeCompare(hash[:], t.Hash) == 0 {
		return nil
	}
	return t
}

// currentTable returns the token table, and rebuilds it if the cluster configuration has changed. A token keeps its
// rate limiters if its limit is unchanged.
func (c *Authenticator) currentTable() *tokenTable {
	cluster, old := c.cluster(), c.cachedTable.Load()
	if old != nil && old.config == cluster {
		return old
	}
	next := &tokenTable{config: cluster, tokens: make(map[string]*Token, len(cluster.Tokens))}
	for _, t := range cluster.Tokens {
		added := &Token{Token: t}
		if t.RateLimit > 0 {
			added.rateLimitPolicyHeader = `"requests";q=` + strconv.Itoa(t.RateLimit) + `;w=1`
			for class := range added.limiters {
				added.limiters[class] = rate.NewLimiter(rate.Limit(t.RateLimit), t.RateLimit)
			}
			if old != nil && old.tokens[t.Name] != nil && old.tokens[t.Name].RateLimit == t.RateLimit {
				added.limiters = old.tokens[t.Name].limiters
			}
		}
		next.tokens[t.Name] = added
		next.hasAdminToken = next.hasAdminToken || t.Role == clusterconfig.RoleAdmin
	}
	c.cachedTable.CompareAndSwap(old, next) // Another request may have stored a table first.
	return next
}

// Quota is the state of one of a token's quotas after a request.
type Quota struct {
	PolicyHeader string        // The value of the RateLimit-Policy header.
	Remaining    int           // The number of requests that may follow immediately.
	RetryAfter   time.Duration // The time until a request is allowed. It is 0 if this one was allowed.
}

// TakeQuota counts a request against one of the token's quotas. It returns false if the token has no rate limit.
func (t *Token) TakeQuota(class QuotaClass) (q Quota, limited bool) {
	limiter := t.limiters[class]
	if limiter == nil {
		return q, false
	}
	now := time.Now()
	allowed := limiter.AllowN(now, 1)
	remaining := limiter.TokensAt(now)
	q = Quota{PolicyHeader: t.rateLimitPolicyHeader, Remaining: int(max(0, remaining))}
	if !allowed {
		q.RetryAfter = time.Duration(math.Ceil((1 - remaining) / float64(t.RateLimit) * float64(time.Second)))
	}
	return q, true
}

// ChargeExtraQuota counts the additional items of an admitted batch against one of the quotas. If they exceed the
// remaining quota, the next request has to wait longer.
func (t *Token) ChargeExtraQuota(class QuotaClass, n int) {
	limiter := t.limiters[class]
	for ; limiter != nil && n > 0; n -= t.RateLimit {
		limiter.ReserveN(time.Now(), min(n, t.RateLimit))
	}
}

// AllowsSKU reports whether the SKU has the prefix to which the token is restricted.
func (t *Token) AllowsSKU(sku string) bool { return strings.HasPrefix(sku, t.SKUPrefix) }
