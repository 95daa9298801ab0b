package httpapi

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"stockade/internal/trace"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/history"
	"stockade/router/httpapi/audittext"
	"stockade/router/problems"
)

// This file records administrative requests, which are those that need the stock, staff or admin role. A request that
// may have changed something is stored in the audit log after the change and before the response. Every request that was
// not rejected also writes one log line when it ends. A denied request is logged at most once per hour for each client.

// requestRecord collects the data about a request that the log, the metrics, the sales history and the trace need
// when the request ends.
type requestRecord struct {
	startedAt        time.Time
	span             *trace.Span         // span is nil if the request is not traced.
	panicked         bool                // The handler panicked, so another goroutine may still use the call.
	reserveRequest   *api.ReserveRequest // reserveRequest is set only for a valid reserve request.
	purchaseTokenSKU string              // purchaseTokenSKU is set only for a valid request for the purchase token of a SKU.
	batchSize        int                 // batchSize is set only for a batch whose items have been read.

	// The handler of an administrative request sets the following fields before it responds.
	before, after any  // The old and new values that this request has changed, as JSON objects. See audit_values.go.
	auditDetail   any  // The data that those values do not show.
	isReplay      bool // The change had already been made, so this request changed nothing.
	hadNoEffect   bool // The request changed nothing, and needs no entry in the audit log.

	needsStaffRole bool // The request needs the staff role, although its route does not.
}

// beginAudit makes the response wait for the request's entry in the audit log. It returns an error if the process is
// about to close the connections that the entry needs.
func (c *call) beginAudit() error {
	end, ok := c.History.BeginChange()
	if !ok {
		return &problems.Error{
			Code:   problems.NotReady,
			Detail: "nothing was changed, because this process is shutting down: send the request to another node or router",
		}
	}
	c.ctx = router.WithConfigChangeObserver(c.ctx, c.noteConfigChange)
	c.onOutcome = func(status int) {
		defer end()
		if c.belongsInAuditLog(status) {
			c.storeInAuditLog(status)
		}
	}
	return nil
}

// belongsInAuditLog reports whether the request has changed something, or may have done so because its outcome is
// unknown. A replay is included, because the process that handled the first attempt may have failed.
func (c *call) belongsInAuditLog(status int) bool {
	if detail, ok := c.record.auditDetail.(skuChanger); ok && len(detail.skuChanges()) == 0 {
		return false
	}
	mayBeApplied := status/100 == 2 || status == http.StatusGatewayTimeout
	return mayBeApplied && !c.record.hadNoEffect && !c.boolParam("dry_run")
}

// storeInAuditLog adds the request to the audit log, and waits for the nodes within the request's deadline.
func (c *call) storeInAuditLog(status int) {
	target := make(map[string]string)
	for i, name := range c.route.pathParams {
		target[name] = c.pathArgs[i]
	}
	var changes []history.SKUChange
	if detail, ok := c.record.auditDetail.(skuChanger); ok {
		changes = detail.skuChanges()
	}
	// If the outcome is unknown, attemptKey identifies the attempts of the same request.
	attemptKey := ""
	if status == http.StatusGatewayTimeout {
		attemptKey = fmt.Sprint(c.operationName(), target, cmp.Or(c.idempotencyKey, c.requestID()))
	}
	write := c.History.AddAuditRecord(history.AuditRecord{
		ID:                       c.requestID(),
		At:                       c.History.TimeAt(c.record.startedAt).UnixMilli(),
		Op:                       c.operationName(),
		Target:                   target,
		Actor:                    c.clientName(),
		Before:                   jsonOrNil(c.record.before),
		After:                    jsonOrNil(c.record.after),
		Detail:                   c.encodeAuditDetail(),
		UnknownOutcomeAttemptKey: attemptKey,
	}, changes...)

	ctx := context.WithoutCancel(c.ctx) // An error is written after the handler has canceled its context.
	if deadline, ok := c.ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline)
		defer cancel()
	}
	write.Wait(ctx)
}

// encodeAuditDetail returns the detail as a JSON object, or nil. The detail also has the overridden objections, and the mark
// of a replay, because that is where stored records have it.
func (c *call) encodeAuditDetail() json.RawMessage {
	r := &c.record
	changer, changesSKUs := r.auditDetail.(skuChanger)
	isReplay := r.isReplay || changesSKUs && changer.hasOnlyReplays()
	allowed := c.allowed()
	if !isReplay && len(allowed) == 0 {
		return jsonOrNil(r.auditDetail)
	}
	fields := jsonFields(r.auditDetail)
	if isReplay {
		fields[audittext.ReplayMark] = json.RawMessage("true")
	}
	if len(allowed) > 0 {
		fields["allow"] = jsonOrNil(allowed.String())
	}
	return jsonOrNil(sortedJSONObject(fields))
}

// markReplay marks the response as the replay of an earlier attempt. Without an idempotency key, that attempt was the
// router's own, whose result was lost, so the request has still made the change itself.
func (c *call) markReplay() {
	c.setHeader(headerReplayed, "true")
	c.record.isReplay = c.idempotencyKey != ""
}

// markIfRetry marks the entry of a route that stores no idempotency key. A request that has a key, and whose change was
// already in effect, may be the retry of one whose process failed before it stored its entry.
func (c *call) markIfRetry(wasInEffect bool) {
	c.record.isReplay = wasInEffect && c.idempotencyKey != ""
}

// noteNoEffect records that the requested state was already in effect. Only a possible retry then gets an entry.
func (c *call) noteNoEffect() {
	c.markIfRetry(true)
	c.record.hadNoEffect = !c.record.isReplay
}

// logIfAdministrative writes the log line for a finished request, if the request needs one.
func (c *call) logIfAdministrative() {
	if c.status == http.StatusUnauthorized || c.status == http.StatusForbidden {
		if c.deniedClients.ShouldLog(c.clientAddress() + " " + c.clientName()) {
			c.logRequest("request denied; further denials for this client are counted but not logged")
		}
		return
	}
	if c.route == nil || !c.route.isAdministrative() || c.status/100 == 4 {
		return
	}
	c.logRequest("administration", jsonLogAttr("before", jsonOrNil(c.record.before)),
		jsonLogAttr("after", jsonOrNil(c.record.after)), jsonLogAttr("detail", c.encodeAuditDetail()))
}

// logRequest writes a log line that identifies the request and its client. It ignores the level of the log, because
// these lines are the long-term record of who did what.
func (c *call) logRequest(message string, attrs ...slog.Attr) {
	if c.OmitsAdministrationLines {
		return
	}
	var target []any
	if c.route != nil {
		for i, name := range c.route.pathParams {
			target = append(target, slog.String(name, c.pathArgs[i]))
		}
	}
	line := slog.NewRecord(time.Now(), slog.LevelInfo, message, 0)
	line.AddAttrs(
		slog.String("operation", c.operationName()),
		slog.Group("target", target...),
		slog.String("who", c.clientName()),
		slog.String("from", c.clientAddress()),
		slog.String("request_id", c.requestID()),
		slog.String("code", c.problemCodeOrOK),
	)
	line.AddAttrs(attrs...)
	_ = c.Log.Handler().Handle(context.Background(), line) // Like slog.Logger, ignore a failed write.
}

// clientName identifies the client by its token. It names the client's certificate instead if there is no token, or if
// the token alone might not have been accepted.
func (c *call) clientName() string {
	token := c.token
	if token == nil && c.Access != nil { // The client may have sent a token that was not required.
		token = c.Access.FindToken(c.head.Header.GetUnique(headerAuthorization))
	}
	switch {
	case c.hasClusterCertificate() && !c.wouldSuffice(token):
		return "certificate " + c.head.TLS.VerifiedChains[0][0].Subject.CommonName
	case token != nil:
		return "token " + token.Name
	}
	return "unknown"
}

// clientAddress returns the client's IP address, without the port.
func (c *call) clientAddress() string {
	host, _, _ := net.SplitHostPort(c.head.RemoteAddr)
	return cmp.Or(host, c.head.RemoteAddr)
}

// jsonLogAttr returns a log attribute that contains a JSON document. The log omits the attribute if document is nil.
func jsonLogAttr(name string, document json.RawMessage) slog.Attr {
	if document == nil {
		return slog.Attr{} // slog ignores an empty attribute.
	}
	return slog.Any(name, document)
}
