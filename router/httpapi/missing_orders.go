package httpapi

import (
	"stockade/router"
	"stockade/router/api"
	"stockade/shard/cluster/clusterconfig"
)

// After a restore, sales resume only once a re-entry is complete, or an administrator accepts that orders are missing.
// The cluster configuration enforces that rule. This file has its routes and its response.

// errMissingOrders rejects a request to resume sales.
var errMissingOrders = &router.Objected{Objections: []api.Objection{{
	Code: api.ObjectionMissingOrders,
	Detail: "Sales stay stopped, because the restored backup may lack orders, whose units would sell twice. " +
		`Run "stockade reenter" with all sources of later changes, until it reports no gap. ` +
		"If no source has those changes, an administrator must accept their loss.",
}}}

// checkMissingOrders returns an error if a request to resume sales must wait for a re-entry. It lets the handler reject
// the request before it changes anything. It also reports whether the request overrides the objection.
func (c *call) checkMissingOrders() (isAllowed bool, err error) {
	if !c.Router.ClusterConfig().Sales.AwaitsReentry {
		return false, nil
	}
	if !c.allowed().Has(api.ObjectionMissingOrders) {
		return false, errMissingOrders
	}
	return true, c.requireRole(roleAdmin)
}

// setReentryStatus handles PUT /v1/cluster/reenter/status.
func setReentryStatus(c *call, body *api.ReentryStatus) error {
	c.record.auditDetail = *body
	state := clusterconfig.SalesState{AwaitsReentry: !body.Complete, HasReentryGap: body.HasGap}
	change := clusterconfig.Change{Op: clusterconfig.SetReentryState, Sales: state}
	return c.writeNoContentOrFail(c.Router.ChangeCluster(c.ctx, change))
}
