package httpapi

import (
	"errors"
	"iter"
	"math"
	"strconv"
	"strings"

	"stockade/allocator"
	"stockade/internal/certs"
	"stockade/internal/wording"
	"stockade/router"
	"stockade/router/access"
	"stockade/router/api"
	"stockade/router/history"
	"stockade/router/problems"
	"stockade/shard/cluster/clusterconfig"
)

// This file implements authentication and authorization. A client authenticates with a bearer token or with a
// certificate of the cluster, which is that of a node or a router and permits every operation. Any other certificate
// counts as absent. While the cluster requires no token, every client may perform every operation.

// These are the errors of 401 responses.
var (
	errMissingToken = &problems.Error{
		Code:   problems.Unauthorized,
		Detail: "the request requires an API token",
		Advice: ": send the header Authorization: Bearer TOKEN. An administrator can create a token with stockade token create",
	}
	errInvalidToken = &problems.Error{Code: problems.Unauthorized, Detail: "the API token is not valid: it is mistyped or was revoked"}
	// errUnregisteredToken replaces errInvalidToken after a restore.
	errUnregisteredToken = &problems.Error{
		Code:   problems.Unauthorized,
		Detail: "the API token is not valid: it is mistyped, was revoked, or has not been registered since the restore",
		Advice: ". An administrator can register a token that is still in use with stockade token create --from-file",
	}
)

// authorize authenticates the client, applies its rate limit and checks that it may perform the operation. It
// allocates at most once per second, unless the token has a rate limit.
func (c *call) authorize() error {
	err := c.authenticate()
	if err == nil && c.token != nil {
		if at := c.record.startedAt.Unix(); c.History != nil && c.token.RecordFirstUseInSecond(at) {
			c.History.RecordTokenUse(access.TokenID(&c.token.Token), history.TokenUse{At: at, ClientAddress: strings.Clone(c.clientAddress())})
		}
		err = c.applyRateLimit(c.token)
	}
	if err == nil {
		err = c.checkTokenPermissions()
	}
	return err
}

// isStillAuthorized reports whether the client may continue to read a stream. Since the stream began, its token may
// have been changed or revoked, or the cluster may have started to require tokens.
func (c *call) isStillAuthorized() bool {
	return c.authenticate() == nil && c.checkTokenPermissions() == nil
}

// authenticate sets c.token to the client's token, or to nil if the request needs none. It returns an error if a
// required token is missing, invalid or expired.
func (c *call) authenticate() error {
	c.token = nil
	if c.route.role == rolePublic || c.Access == nil || !c.Access.TokensRequired() || c.hasClusterCertificate() {
		return nil
	}
	c.token = c.Access.FindToken(c.head.Header.GetUnique(headerAuthorization))
	if c.token == nil {
		c.setHeader("Www-Authenticate", "Bearer")
		if !c.head.Header.Has(headerAuthorization) {
			return errMissingToken
		}
		if c.Router != nil && c.Router.RestoredBackupAt() != 0 {
			return errUnregisteredToken
		}
		return errInvalidToken
	}
	if c.token.IsExpired() {
		c.setHeader("Www-Authenticate", "Bearer")
		return &problems.Error{
			Code: problems.Unauthorized,
			Detail: "token " + c.token.Name + " expired at " + api.Time(c.token.ExpiresAtMS).String() +
				". An administrator can extend it with stockade token change",
		}
	}
	return nil
}

// checkTokenPermissions returns an error if the token's role or SKU prefix does not permit the operation.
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
	case c.token.SKUPrefix != "" && !c.route.handlerChecksSKUPrefix:
		return forbiddenError("token " + c.token.Name + " is restricted to SKUs with the prefix " + c.token.SKUPrefix + ", and this operation requires an unrestricted token")
	}
	return nil
}

// wouldSuffice reports whether a token that was not checked is certain to permit the request. A token with a SKU prefix
// is not, because the handlers compare their SKUs only with a token that was required.
func (c *call) wouldSuffice(token *access.Token) bool {
	if token == nil || token.IsExpired() || token.SKUPrefix != "" || c.route == nil {
		return false
	}
	return token.Role.Includes(c.route.role) && (!c.record.needsStaffRole || token.Role.Includes(roleStaff))
}

// requireRole returns an error if the client's token lacks the role.
func (p principal) requireRole(role clusterconfig.Role) error {
	if p.token == nil || p.token.Role.Includes(role) {
		return nil
	}
	return forbiddenError("this operation requires the role " + string(role) + ", but token " + p.token.Name + " has the role " + string(p.token.Role))
}

// requireTLSIfAvailable returns an error for a plaintext request to a node that accepts both TLS and plaintext. It
// guards the operations that grant access, because their effect would outlast the period in which plaintext is
// accepted.
func (c *call) requireTLSIfAvailable() error {
	if !c.AllowsPlaintext || c.head.TLS != nil {
		return nil
	}
	return forbiddenError("this node has TLS certificates, so it accepts token changes and restores only over TLS: use https")
}

func forbiddenError(detail string) error {
	return &problems.Error{Code: problems.Forbidden, Detail: detail}
}

// hasClusterCertificate reports whether the client has presented the verified certificate of a node or a router.
func (q *request) hasClusterCertificate() bool { return certs.IsFromMember(q.head.TLS) }

// applyRateLimit counts the request against the token's quota for the route, and sets the RateLimit headers. It
// returns an error if the quota is used up.
func (c *call) applyRateLimit(t *access.Token) error {
	quota, limited := t.TakeQuota(c.route.quota())
	if !limited {
		return nil
	}
	c.setHeader("Ratelimit-Policy", quota.PolicyHeader)
	c.setHeader("Ratelimit", `"requests";r=`+strconv.Itoa(quota.Remaining))
	if quota.RetryAfter == 0 {
		return nil
	}
	c.retryAfterSeconds = int(math.Ceil(quota.RetryAfter.Seconds()))
	return &problems.Error{
		Code: problems.RateLimited,
		Detail: "token " + t.Name + " is limited to " + wording.Count(t.RateLimit, "request") +
			" per second on each node. Each batch item and each imported row counts as one request",
	}
}

// principal is the authenticated client of a request.
type principal struct {
	token *access.Token // token is nil if the client may perform every operation.
}

// authorizeSKU returns an error if the SKU is outside the token's SKU prefix.
func (p principal) authorizeSKU(sku string) error {
	if p.token == nil || p.token.AllowsSKU(sku) {
		return nil
	}
	return p.outsidePrefixError()
}

func (p principal) outsidePrefixError() error {
	return forbiddenError("token " + p.token.Name + " is restricted to SKUs with the prefix " + p.token.SKUPrefix)
}

// authorizeLimitGroup returns an error if the token has a SKU prefix, because any SKU can belong to a limit group.
func (p principal) authorizeLimitGroup(group string) error {
	if !p.isRestrictedToPrefix() {
		return nil
	}
	return forbiddenError("token " + p.token.Name + " is restricted to SKUs with the prefix " + p.token.SKUPrefix +
		", and the limit group " + group + " can contain other SKUs. Use a token without a prefix")
}

// authorizeSKUs calls authorizeSKU for each SKU, and returns the SKUs converted to allocator.SKU.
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

// authorizeLines calls authorizeSKU for every SKU that the lines name. If there are no lines, it checks sku
// instead.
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

// authorizeRestockSKUs calls authorizeSKU for each SKU that receives the units of a returned line.
func (p principal) authorizeRestockSKUs(lines []api.Line) error {
	for i := range lines {
		if lines[i].RestockSKU == "" {
			continue
		}
		if err := p.authorizeSKU(lines[i].RestockSKU); err != nil {
			return err
		}
	}
	return nil
}

// authorizeComponents calls authorizeSKU for each component of a bundle.
func (p principal) authorizeComponents(components []api.Component) error {
	for i := range components {
		if err := p.authorizeSKU(components[i].SKU); err != nil {
			return err
		}
	}
	return nil
}

// skusOfLine iterates over the SKUs that a cart line names: its any_of list if it has one, and otherwise its SKU.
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

// authorizeReservation calls authorizeSKU for each line of a reservation.
func (p principal) authorizeReservation(r *allocator.Reservation) error {
	// In some events, Lines has only the affected units, while the other lists describe the whole order.
	// Unshipped does not hide such an event, because eventWriter.adaptEventJSON omits that list instead.
	for _, lines := range [...][]allocator.Line{r.Lines, r.Shipped, r.Returned, r.Backordered} {
		if err := p.authorizeReservationLines(lines); err != nil {
			return err
		}
	}
	return nil
}

// authorizeReservationLines calls authorizeSKU for each entry in one of a reservation's lists.
func (p principal) authorizeReservationLines(lines []allocator.Line) error {
	for i := range lines {
		if err := p.authorizeSKU(string(lines[i].SKU)); err != nil {
			return err
		}
	}
	return nil
}

// authorizeAction is rejectUnauthorizedActions for a single action, and returns the rejection.
func (c *call) authorizeAction(a *api.Action) error {
	if err := c.authorizeRestockSKUs(a.Lines); err != nil {
		return err
	}
	return c.authorizeCheckedAction(a, c.Router.CheckSKUPrefix(c.ctx, c.token.SKUPrefix, []string{a.ID})[0])
}

// rejectUnauthorizedActions marks each action that the token does not permit as a rejected item of the batch. The token
// must cover the SKUs of the action's reservation, any SKUs that a change or an exchange adds, and any SKUs that a return
// restocks. It blocks while the shards check the reservations.
func (c *call) rejectUnauthorizedActions(items []api.Action) {
	rejections := c.decoder.BatchItemErrors
	ids := make([]string, 0, len(items))
	for i := range items {
		if rejections[i] != nil {
			continue
		}
		if err := c.authorizeRestockSKUs(items[i].Lines); err != nil {
			rejections[i] = err
			continue
		}
		ids = append(ids, items[i].ID)
	}
	results := c.Router.CheckSKUPrefix(c.ctx, c.token.SKUPrefix, ids)
	for i := range items {
		if rejections[i] != nil {
			continue
		}
		if err := c.authorizeCheckedAction(&items[i], results[0]); err != nil {
			rejections[i] = err
		}
		results = results[1:]
	}
}

// authorizeCheckedAction decides on an action, given the result of Router.CheckSKUPrefix for its reservation.
//
// A sale leaves no record after the return window, or after the retention period if it is from before format 4. A
// shipment or a return of such a sale changes only the SKUs in the lines of the request, so only those are checked.
func (p principal) authorizeCheckedAction(a *api.Action, result error) error {
	rejection, _ := errors.AsType[*router.Rejection](result)
	isPurged := rejection != nil && rejection.Code == allocator.CodeReservationNotFound
	switch {
	case result == nil && (a.Op == api.ActionChange || a.Op == api.ActionExchange) && len(a.Lines) > 0:
		return p.authorizeLines("", a.Lines)
	case isPurged && (a.Op == api.ActionReturn || a.Op == api.ActionShip) && len(a.Lines) > 0:
		return p.authorizeLines("", a.Lines)
	case errors.Is(result, router.ErrOutsidePrefix):
		return p.outsidePrefixError()
	}
	return result
}

// isRestrictedToPrefix reports whether the token is valid only for SKUs with a certain prefix.
func (p principal) isRestrictedToPrefix() bool { return p.token != nil && p.token.SKUPrefix != "" }
