package httpapi

import (
	"fmt"
	"slices"

	"stockade/router"
	"stockade/router/api"
	"stockade/shard/cluster/clusterconfig"
)

// checkPrefixStays objects to a change that removes the SKU prefix of a token. It tries the change on the known configuration,
// because a token can inherit its prefix from a backup.
func (c *call) checkPrefixStays(op clusterconfig.Op, t clusterconfig.Token) error {
	before := c.Router.ClusterConfig()
	prefix := prefixOfToken(before, t.Name)
	if prefix == "" || c.allowed().Has(api.ObjectionAllSKUs) {
		return nil
	}
	after, _ := before.ApplyChange(clusterconfig.Change{Op: op, Token: t, IdempotencyKey: c.idempotencyKey})
	if after == nil || prefixOfToken(after, t.Name) != "" { // The leader rejects an invalid change.
		return nil
	}
	return &router.Objected{Objections: []api.Objection{{
		Code:   api.ObjectionAllSKUs,
		Detail: fmt.Sprintf("The token %s would lose its SKU prefix %q, and get access to all SKUs. Send that prefix to keep it.", t.Name, prefix),
	}}}
}

// prefixOfToken returns the SKU prefix of a token, or "" if the token does not exist.
func prefixOfToken(config *clusterconfig.Cluster, name string) string {
	i := slices.IndexFunc(config.Tokens, func(t clusterconfig.Token) bool { return t.Name == name })
	if i < 0 {
		return ""
	}
	return config.Tokens[i].SKUPrefix
}
