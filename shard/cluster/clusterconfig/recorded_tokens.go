package clusterconfig

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
)

// A backup records the name and the limits of each API token, but no hash. A restore therefore activates no token. It keeps
// the records, so that a token which is registered again does not lose its limits. A record ends when its token is changed, or
// its name is revoked. It outlives the registration itself, because a retry of that request must have the same result.

// RecordedToken is an API token in a backup.
type RecordedToken struct {
	Name        string `json:"name"`
	Role        Role   `json:"role"`
	SKUPrefix   string `json:"sku_prefix,omitempty"`
	RateLimit   int    `json:"limit,omitempty"`
	ExpiresAtMS int64  `json:"ends,omitzero"`
}

// restrict returns a token with the recorded limits in place of those that it lacks.
func (r RecordedToken) restrict(t Token) Token {
	t.SKUPrefix = cmp.Or(t.SKUPrefix, r.SKUPrefix)
	t.RateLimit = cmp.Or(t.RateLimit, r.RateLimit)
	t.ExpiresAtMS = cmp.Or(t.ExpiresAtMS, r.ExpiresAtMS)
	return t
}

// EncodeTokensForBackup returns the records of all tokens, including those of an earlier restore that have not been
// registered again. It returns nil if there are none.
func (c *Cluster) EncodeTokensForBackup() []byte {
	var all []RecordedToken
	for _, t := range c.Tokens {
		all = append(all, RecordedToken{Name: t.Name, Role: t.Role, SKUPrefix: t.SKUPrefix, RateLimit: t.RateLimit, ExpiresAtMS: t.ExpiresAtMS})
	}
	for _, r := range c.RecordedTokens {
		if _, isRegistered := findToken(c.Tokens, r.Name); !isRegistered {
			all = append(all, r)
		}
	}
	if all == nil {
		return nil
	}
	encoded, _ := json.Marshal(all) // All fields can be marshaled.
	return encoded
}

// ParseRecordedTokens decodes and validates the result of EncodeTokensForBackup.
func ParseRecordedTokens(encoded []byte) (all []RecordedToken, err error) {
	if len(encoded) == 0 {
		return nil, nil
	}
	if err := json.Unmarshal(encoded, &all); err != nil {
		return nil, fmt.Errorf("cannot read the backup's list of API tokens: %w", err)
	}
	for _, r := range all {
		if t := r.restrict(Token{Name: r.Name, Role: RoleRead, Hash: make([]byte, sha256.Size)}); !t.valid() {
			return nil, fmt.Errorf("the backup's API token %q is invalid", r.Name)
		}
	}
	return all, nil
}

// RecordedToken returns the record that the restored backup has under a name, and reports whether there is one.
func (c *Cluster) RecordedToken(name string) (RecordedToken, bool) {
	if i := slices.IndexFunc(c.RecordedTokens, func(r RecordedToken) bool { return r.Name == name }); i >= 0 {
		return c.RecordedTokens[i], true
	}
	return RecordedToken{}, false
}

// withRecordedLimits returns a token with the limits that the restored backup has under its name, if any.
func (c *Cluster) withRecordedLimits(t Token) Token {
	record, _ := c.RecordedToken(t.Name)
	return record.restrict(t)
}

// recordsWithout returns the recorded tokens other than the named one.
func (c *Cluster) recordsWithout(name string) []RecordedToken {
	return slices.DeleteFunc(slices.Clone(c.RecordedTokens), func(r RecordedToken) bool { return r.Name == name })
}

// restrictedTokens returns the tokens with their recorded limits, for those that were registered before the restore. An
// admin token stays unchanged, because a limit could lock out the operator who is restoring the cluster.
func (c *Cluster) restrictedTokens() []Token {
	tokens := slices.Clone(c.Tokens)
	for i, t := range tokens {
		if t.Role != RoleAdmin {
			tokens[i] = c.withRecordedLimits(t)
		}
	}
	return tokens
}
