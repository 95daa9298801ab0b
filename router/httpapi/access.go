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
	noToken = "the request requires an API token: send the header Authorization: Bearer TOKEN. An administrator can create a token with stockade token create"
	unknown = "the API token is not valid: it is mistyped or was revoked"
)

// authorize tells why the sender may not do what the request asks for. It takes memory only once a second, unless the
// token has a limit.
func (c *call) authorize() error {
	err := c.identify()
	if err == nil && c.token != nil {
		if at := c.seen.began.Unix(); c.History != nil && c.token.FirstUse(at) {
			c.History.Used(access.Mark(&c.token.Token), history.Use{At: at, From: strings.Clone(c.from())})
		}
		err = c.count(c.token)
	}
	if err == nil {
		err = c.entitle()
	}
	return err
}

// still reports whether the sender may go on with a stream. Its token may have been changed or revoked since, or
// is needed only now.
func (c *call) still() bool { return c.identify() == nil && c.entitle() == nil }

// identify finds the sender's token. There is none if none is needed.
func (c *call) identify() error {
	c.token = nil
	if c.route.role == everybody || c.Access == nil || !c.Access.Required() || c.certified() {
		return nil
	}
	c.token = c.Access.Find(c.head.Header.Only(headerAuthorization))
	if c.token == nil {
		c.setHeader("Www-Authenticate", "Bearer")
		if !c.head.Header.Has(headerAuthorization) {
			return &problems.Error{Code: problems.Unauthorized, Detail: noToken}
		}
		return &problems.Error{Code: problems.Unauthorized, Detail: unknown}
	}
	if c.token.Ended() {
		c.setHeader("Www-Authenticate", "Bearer")
		return &problems.Error{Code: problems.Unauthorized, Detail: "token " + c.token.Name + " expired at " + api.Time(c.token.Ends).String() + ". An administrator can extend it with stockade token change"}
	}
	return nil
}

// entitle tells why the sender's token is not good for the operation.
func (c *call) entitle() error {
	if c.token == nil {
		return nil
	}
	if err := c.needs(c.route.role); err != nil {
		return err
	}
	switch {
	case len(c.route.params) > 0 && c.route.params[0] == "sku":
		return c.permit(c.args[0])
	case c.token.SKUPrefix != "" && !c.route.sees:
		return forbidden("token " + c.token.Name + " is restricted to SKUs with the prefix " + c.token.SKUPrefix + ", and this operation requires an unrestricted token")
	}
	return nil
}

// needs refuses a token that lacks a role.
func (s sender) needs(role clusterconfig.Role) error {
	if s.token == nil || s.token.Has(role) {
		return nil
	}
	return forbidden("this operation requires the role " + string(role) + ", but token " + s.token.Name + " has the role " + string(s.token.Role))
}

// lasting tells why the sender may not change who has access for longer than clients without TLS are let in.
func (c *call) lasting() error {
	if !c.Plain || c.head.TLS != nil {
		return nil
	}
	return forbidden("this node has TLS certificates, so it accepts token changes and restores only over TLS: use https")
}

func forbidden(detail string) error { return &problems.Error{Code: problems.Forbidden, Detail: detail} }

// certified reports whether the sender has a certificate of the cluster.
func (q *request) certified() bool { return q.head.TLS != nil && len(q.head.TLS.VerifiedChains) > 0 }

// count counts a request against the limit of its token.
func (c *call) count(t *access.Token) error {
	quota, limited := t.Take()
	if !limited {
		return nil
	}
	c.setHeader("Ratelimit-Policy", quota.Policy)
	c.setHeader("Ratelimit", `"requests";r=`+strconv.Itoa(quota.Remaining))
	if quota.Wait == 0 {
		return nil
	}
	c.retryAfter = int(math.Ceil(quota.Wait.Seconds()))
	return &problems.Error{
		Code:   problems.RateLimited,
		Detail: "token " + t.Name + " is limited to " + strconv.Itoa(t.Limit) + " requests per second on each node. Each batch item and each imported row counts as one request",
	}
}

// sender is who sends a request.
type sender struct {
	token *access.Token // nil: the sender may do everything
}

// permit refuses SKUs that the token is not good for.
func (s sender) permit(sku string) error {
	if s.token == nil || s.token.For(sku) {
		return nil
	}
	return forbidden("token " + s.token.Name + " is restricted to SKUs with the prefix " + s.token.SKUPrefix)
}

// permitAll is permit for a list, which it gives as names.
func (s sender) permitAll(skus []string) ([]allocator.SKU, error) {
	names := make([]allocator.SKU, len(skus))
	for i, sku := range skus {
		if err := s.permit(sku); err != nil {
			return nil, err
		}
		names[i] = allocator.SKU(sku)
	}
	return names, nil
}

// permitLines is permit for what a request is about: one SKU, or all of its lines.
func (s sender) permitLines(sku string, lines []api.Line) error {
	for i := range lines {
		for sku := range named(&lines[i]) {
			if err := s.permit(sku); err != nil {
				return err
			}
		}
	}
	if len(lines) > 0 {
		return nil
	}
	return s.permit(sku)
}

// permitComponents is permit for what a SKU shall consist of.
func (s sender) permitComponents(parts []api.Component) error {
	for i := range parts {
		if err := s.permit(parts[i].SKU); err != nil {
			return err
		}
	}
	return nil
}

// named iterates over the SKUs that a line of a request speaks of.
func named(l *api.Line) iter.Seq[string] {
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

// permitReservation is permit for a reservation.
func (s sender) permitReservation(r *allocator.Reservation) error {
	for i := range r.Lines {
		if err := s.permit(string(r.Lines[i].SKU)); err != nil {
			return err
		}
	}
	return nil
}

// permitAction is permit for what an action is about: what its reservation holds and, with a change or an exchange, shall hold. Of a sale
// before format 4 that has no record any more, a return names the SKUs itself. It waits for the shard.
func (c *call) permitAction(a *api.Action) error {
	r, err := c.Router.Sale(c.ctx, a.ID)
	refused, _ := errors.AsType[*router.Refusal](err)
	switch {
	case err == nil:
		if err = c.permitReservation(&r); err == nil && (a.Op == api.ActionChange || a.Op == api.ActionExchange) && len(a.Lines) > 0 {
			err = c.permitLines("", a.Lines)
		}
		return err
	case refused != nil && refused.Code == allocator.CodeReservationNotFound && a.Op == api.ActionReturn && len(a.Lines) > 0:
		return c.permitLines("", a.Lines)
	}
	return err
}

// parallelLooks is how many reservations of a batch are looked up at the same time.
const parallelLooks = 32

// permitActions refuses those actions of a batch that the token is not good for.
func (c *call) permitActions(items []api.Action) {
	if !c.scoped() {
		return
	}
	refused := make([]error, len(items))
	_ = router.InParallel(parallelLooks, len(items), func(i int) error {
		if c.doc.Refused[i] == nil {
			refused[i] = c.permitAction(&items[i])
		}
		return nil
	})
	for i, err := range refused {
		if err != nil {
			c.doc.Refused[i] = err
		}
	}
}

// scoped reports whether the token is good for some SKUs only.
func (s sender) scoped() bool { return s.token != nil && s.token.SKUPrefix != "" }
