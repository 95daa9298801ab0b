package httpapi

import (
	"errors"
	"iter"
	"math"
	"strconv"
	"strings"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/access"
	"stockade/router/api"
	"stockade/router/history"
	"stockade/router/httpapi/problems"
	"stockade/shard/cluster/clusterconfig"
)

// Who may do what. A request shows who sends it by a bearer token, or by a certificate of the cluster,
// which only its own machines have: that may do everything. So may everybody while no token is required.

const (
	missingTokenDetail = "the request requires an API token: send the header Authorization: Bearer TOKEN. An administrator can create a token with stockade token create"
	invalidTokenDetail = "the API token is not valid: it is mistyped or was revoked"
)

// authorize tells why the sender may not do what the request asks for. It takes memory only once a second, unless the
// token has a limit.
func (c *call) authorize() error {
	err := c.authenticate()
	if err == nil && c.token != nil {
		if at := c.record.startedAt.Unix(); c.History != nil && c.token.FirstUse(at) {
			c.History.Used(access.Mark(&c.token.Token), history.Use{At: at, From: strings.Clone(c.clientAddress())})
		}
		err = c.applyRateLimit(c.token)
	}
	if err == nil {
		err = c.checkTokenPermissions()
	}
	return err
}

// isStillAuthorized reports whether the sender may go on with a stream. Its token may have been changed or revoked since, or
// is needed only now.
func (c *call) isStillAuthorized() bool {
	return c.authenticate() == nil && c.checkTokenPermissions() == nil
}

// authenticate finds the sender's token. There is none if none is needed.
func (c *call) authenticate() error {
	c.token = nil
	if c.route.role == rolePublic || c.Access == nil || !c.Access.Required() || c.hasClusterCertificate() {
		return nil
	}
	c.token = c.Access.Find(c.head.Header.Only(headerAuthorization))
	if c.token == nil {
		c.setHeader("Www-Authenticate", "Bearer")
		if !c.head.Header.Has(headerAuthorization) {
			return &problems.Error{Code: problems.Unauthorized, Detail: missingTokenDetail}
		}
		return &problems.Error{Code: problems.Unauthorized, Detail: invalidTokenDetail}
	}
	if c.token.Ended() {
		c.setHeader("Www-Authenticate", "Bearer")
		return &problems.Error{Code: problems.Unauthorized, Detail: "token " + c.token.Name + " expired at " + api.Time(c.token.Ends).String() + ". An administrator can extend it with stockade token change"}
	}
	return nil
}

// checkTokenPermissions tells why the sender's token is not good for the operation.
func (c *call) checkTokenPermissions() error {
	if c.token == nil {
		return nil
	}
	if err := c.requireRole(c.route.role); err != nil {
		return err
	}
	switch {
	case len(c.route.pathParams) > 0 && c.route.pathParams[0] == "sku":
		return c.authorizeSKU(c.pathArgs[0])
	case c.token.SKUPrefix != "" && !c.route.checksSKUPrefix:
		return forbiddenError("token " + c.token.Name + " is restricted to SKUs with the prefix " + c.token.SKUPrefix + ", and this operation requires an unrestricted token")
	}
	return nil
}

// requireRole refuses a token that lacks a role.
func (p principal) requireRole(role clusterconfig.Role) error {
	if p.token == nil || p.token.Has(role) {
		return nil
	}
	return forbiddenError("this operation requires the role " + string(role) + ", but token " + p.token.Name + " has the role " + string(p.token.Role))
}

// requireTLSIfAvailable tells why the sender may not change who has access for longer than clients without TLS are let in.
func (c *call) requireTLSIfAvailable() error {
	if !c.Plain || c.head.TLS != nil {
		return nil
	}
	return forbiddenError("this node has TLS certificates, so it accepts token changes and restores only over TLS: use https")
}

func forbiddenError(detail string) error {
	return &problems.Error{Code: problems.Forbidden, Detail: detail}
}

// hasClusterCertificate reports whether the sender has a certificate of the cluster.
func (q *request) hasClusterCertificate() bool {
	return q.head.TLS != nil && len(q.head.TLS.VerifiedChains) > 0
}

// applyRateLimit counts a request against the limit of its token.
func (c *call) applyRateLimit(t *access.Token) error {
	quota, limited := t.Take()
	if !limited {
		return nil
	}
	c.setHeader("Ratelimit-Policy", quota.Policy)
	c.setHeader("Ratelimit", `"requests";r=`+strconv.Itoa(quota.Remaining))
	if quota.Wait == 0 {
		return nil
	}
	c.retryAfterSeconds = int(math.Ceil(quota.Wait.Seconds()))
	return &problems.Error{
		Code:   problems.RateLimited,
		Detail: "token " + t.Name + " is limited to " + strconv.Itoa(t.Limit) + " requests per second on each node. Each batch item and each imported row counts as one request",
	}
}

// principal is who sends a request.
type principal struct {
	token *access.Token // nil: the sender may do everything
}

// authorizeSKU refuses SKUs that the token is not good for.
func (p principal) authorizeSKU(sku string) error {
	if p.token == nil || p.token.For(sku) {
		return nil
	}
	return forbiddenError("token " + p.token.Name + " is restricted to SKUs with the prefix " + p.token.SKUPrefix)
}

// authorizeSKUs is permit for a list, which it gives as names.
func (p principal) authorizeSKUs(skus []string) ([]allocator.SKU, error) {
	names := make([]allocator.SKU, len(skus))
	for i, sku := range skus {
		if err := p.authorizeSKU(sku); err != nil {
			return nil, err
		}
		names[i] = allocator.SKU(sku)
	}
	return names, nil
}

// authorizeLines is permit for what a request is about: one SKU, or all of its lines.
func (p principal) authorizeLines(sku string, lines []api.Line) error {
	for i := range lines {
		for sku := range skusOfLine(&lines[i]) {
			if err := p.authorizeSKU(sku); err != nil {
				return err
			}
		}
	}
	if len(lines) > 0 {
		return nil
	}
	return p.authorizeSKU(sku)
}

// authorizeComponents is permit for what a SKU shall consist of.
func (p principal) authorizeComponents(components []api.Component) error {
	for i := range components {
		if err := p.authorizeSKU(components[i].SKU); err != nil {
			return err
		}
	}
	return nil
}

// skusOfLine iterates over the SKUs that a line of a request speaks of.
func skusOfLine(l *api.Line) iter.Seq[string] {
	return func(yield func(string) bool) {
		if l.AnyOf == nil {
			yield(l.SKU)
			return
		}
		for _, sku := range *l.AnyOf {
			if !yield(sku) {
				return
			}
		}
	}
}

// authorizeReservation is permit for a reservation.
func (p principal) authorizeReservation(r *allocator.Reservation) error {
	for i := range r.Lines {
		if err := p.authorizeSKU(string(r.Lines[i].SKU)); err != nil {
			return err
		}
	}
	return nil
}

// authorizeAction is permit for what an action is about: what its reservation holds and, with a change or an exchange, shall hold. Of a sale
// before format 4 that has no record any more, a return names the SKUs itself. It waits for the shard.
func (c *call) authorizeAction(a *api.Action) error {
	r, err := c.Router.Sale(c.ctx, a.ID)
	rejection, _ := errors.AsType[*router.Refusal](err)
	switch {
	case err == nil:
		if err = c.authorizeReservation(&r); err == nil && (a.Op == api.ActionChange || a.Op == api.ActionExchange) && len(a.Lines) > 0 {
			err = c.authorizeLines("", a.Lines)
		}
		return err
	case rejection != nil && rejection.Code == allocator.CodeReservationNotFound && a.Op == api.ActionReturn && len(a.Lines) > 0:
		return c.authorizeLines("", a.Lines)
	}
	return err
}

// maxParallelLookups is how many reservations of a batch are looked up at the same time.
const maxParallelLookups = 32

// authorizeBatchActions refuses those actions of a batch that the token is not good for.
func (c *call) authorizeBatchActions(items []api.Action) {
	if !c.isRestrictedToPrefix() {
		return
	}
	denials := make([]error, len(items))
	_ = router.InParallel(maxParallelLookups, len(items), func(i int) error {
		if c.decoder.Refused[i] == nil {
			denials[i] = c.authorizeAction(&items[i])
		}
		return nil
	})
	for i, err := range denials {
		if err != nil {
			c.decoder.Refused[i] = err
		}
	}
}

// isRestrictedToPrefix reports whether the token is good for some SKUs only.
func (p principal) isRestrictedToPrefix() bool { return p.token != nil && p.token.SKUPrefix != "" }
