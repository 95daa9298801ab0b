package clusterconfig

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"stockade/allocator"
	"stockade/raftfsm/format"
	"stockade/shard/shardrpc"
)

// MaxTokens bounds the tokens of a cluster, whose record every node and router has: a few hundred KB.
const MaxTokens = 1000

// Role says what a token is good for. Each may do what the one before may.
type Role string

// The roles.
const (
	RoleRead  Role = "read"
	RoleSell  Role = "sell"
	RoleStock Role = "stock" // since format 4
	RoleAdmin Role = "admin"
)

// stockRoleFormat is the first in which nodes know RoleStock.
const stockRoleFormat format.Version = 4

// Token is a bearer token of the HTTP API, without its secret.
type Token struct {
	Name      string `json:"name"`
	Role      Role   `json:"role"`
	SKUPrefix string `json:"sku_prefix,omitempty"` // it is good for SKUs that begin with this, and nothing else
	Limit     int    `json:"limit,omitempty"`      // requests a second, at each node and router; 0: no limit
	Ends      int64  `json:"ends,omitzero"`        // in milliseconds since 1970; 0: never. From format 5 on
	Hash      []byte `json:"hash"`                 // SHA-256 of the whole token
}

// valid checks a token that comes from elsewhere.
func (t *Token) valid() bool {
	return validNodeID(shardrpc.NodeID(t.Name)) && slices.Contains([]Role{RoleRead, RoleSell, RoleStock, RoleAdmin}, t.Role) &&
		(t.SKUPrefix == "" || allocator.ValidSKU(allocator.SKU(t.SKUPrefix))) && t.Limit >= 0 && len(t.Hash) == sha256.Size
}

func (t *Token) equal(o *Token) bool {
	return t.Name == o.Name && t.Role == o.Role && t.SKUPrefix == o.SKUPrefix && t.Limit == o.Limit && t.Ends == o.Ends && bytes.Equal(t.Hash, o.Hash)
}

// validTokens checks the tokens of a cluster.
func validTokens(tokens []Token) bool {
	for i := range tokens {
		if !tokens[i].valid() || i > 0 && tokens[i-1].Name >= tokens[i].Name {
			return false
		}
	}
	return len(tokens) <= MaxTokens
}

// findToken gives the place of a token, or where it belongs.
func findToken(tokens []Token, name string) (index int, found bool) {
	return slices.BinarySearchFunc(tokens, name, func(t Token, name string) int { return strings.Compare(t.Name, name) })
}

// withTokenChange gives the cluster after a change of a token. One without a hash keeps its secret.
func (c *Cluster) withTokenChange(op Op, t Token) (*Cluster, error) {
	i, found := findToken(c.Tokens, t.Name)
	switch {
	case !found && (op == RevokeToken || op == SetToken && len(t.Hash) == 0):
		return nil, &RefusedError{Unknown: true, Reason: fmt.Sprintf("API token %q does not exist", t.Name)}
	case found && op == SetToken && len(t.Hash) == 0:
		t.Hash = c.Tokens[i].Hash
	}
	tokens := slices.Clone(c.Tokens)
	switch {
	case op == RevokeToken:
		tokens = slices.Delete(tokens, i, i+1)
	case t.Role == RoleStock && c.Format < stockRoleFormat:
		return nil, Refuse("the role %s is not available until the cluster upgrade is finalized: run stockade cluster upgrade", t.Role)
	case t.Ends != 0 && c.Format < format.Facts:
		return nil, Refuse("token expiry is not available until the cluster upgrade is finalized: run stockade cluster upgrade")
	case !t.valid():
		return nil, Refuse("API token %q is incomplete: a role and a secret are required", t.Name)
	case found && c.Tokens[i].equal(&t):
		return c, nil
	case found && op == NewToken:
		return nil, Refuse("API token %q already exists: change it, revoke it, or choose another name", t.Name)
	case found:
		tokens[i] = t
	case len(tokens) >= MaxTokens:
		return nil, Refuse("the limit of %d API tokens has been reached: revoke unused tokens first", len(tokens))
	default:
		tokens = slices.Insert(tokens, i, t)
	}
	// From the first administrator's token on requests need one, so that nobody could take this back.
	admin := func(t Token) bool { return t.Role == RoleAdmin }
	if (slices.ContainsFunc(c.Tokens, admin) || slices.ContainsFunc(tokens, admin)) &&
		!slices.ContainsFunc(tokens, func(t Token) bool { return admin(t) && t.SKUPrefix == "" && t.Ends == 0 }) {
		return nil, Refuse("the cluster needs at least one admin token without a SKU prefix or an expiry: create such a token first")
	}
	next := c.nextRevision(c.Members)
	next.Tokens = tokens
	return next, nil
}
