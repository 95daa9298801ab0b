package httpapi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strconv"
	"time"

	"stockade/internal/trace"
	"stockade/router"
	"stockade/router/api"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// Who did what: a request that needs an administrator or a warehouse leaves one line in the log when it has been answered, unless it
// was refused. The route says what is compared before and after it, so that no handler logs by itself. Who may not do
// what he asks for leaves a line too, once an hour.

// requestRecord is what the log, the metrics, the history and a trace are told of a request when it has been answered, beside
// the request itself.
type requestRecord struct {
	startedAt      time.Time
	span           *trace.Span         // nil: it is not traced
	panicked       bool                // and nobody knows who still holds the call
	reserveRequest *api.ReserveRequest // nil: it is no reservation, or can't be read

	stateBefore, stateAfter any // what route.readState gave; nil: nothing was there
	auditDetail             any // set by the handler: what before and after don't tell
}

// recordStateAround makes a change, and reads what it is about before and after it.
func (c *call) recordStateAround(change func() error) error {
	c.record.stateBefore = c.readAuditState()
	err := change()
	if err == nil {
		c.record.stateAfter = c.readAuditState()
	}
	return err
}

// readAuditState gives nil if nothing is there, and if it can't be read in time: the change matters more.
func (c *call) readAuditState() any {
	ctx, cancel := context.WithTimeout(c.ctx, readBackTimeout)
	defer cancel()
	if state, err := c.route.readState(ctx, c); err == nil {
		return state
	}
	return nil
}

// logForAudit logs a request that has been answered, if it is one to log.
func (c *call) logForAudit() {
	if c.status == http.StatusUnauthorized || c.status == http.StatusForbidden {
		if c.deniedClients.First(c.clientAddress() + " " + c.clientName()) {
			c.logRequest("request denied; further denials for this client are counted but not logged")
		}
		return
	}
	if c.route == nil || c.route.role != roleAdmin && c.route.role != roleStock || c.status/100 == 4 {
		return
	}
	before, after := differingFields(c.record.stateBefore, c.record.stateAfter)
	_, isSKU := c.record.stateAfter.(skuState)
	_, isSales := c.record.stateAfter.(salesState)
	if c.belongsInAuditLog() && !((isSKU || isSales) && before == nil && after == nil && c.record.auditDetail == nil) {
		c.appendToAuditLog(before, after)
	}
	c.logRequest("administration", jsonLogAttr("before", before), jsonLogAttr("after", after), jsonLogAttr("detail", c.record.auditDetail))
}

// maxLoggedSKUs is how many SKUs the log and the diary name of those that a request has changed at once.
const maxLoggedSKUs = 100

// changedSKUs are part of the detail of such a request. history.Note finds them there.
type changedSKUs struct {
	SKUs []string `json:"skus,omitempty"`
	More int      `json:"more_skus,omitzero"`
}

func (s *changedSKUs) add(sku string) {
	if len(s.SKUs) < maxLoggedSKUs {
		s.SKUs = append(s.SKUs, sku)
	} else {
		s.More++
	}
}

// belongsInAuditLog reports whether the request has changed something, or may have: without a known outcome. Who takes a backup is
// remembered too.
func (c *call) belongsInAuditLog() bool {
	mayBeApplied := c.status/100 == 2 || c.status == http.StatusGatewayTimeout
	if l, ok := c.record.auditDetail.(*importAuditDetail); ok && len(l.SKUs) == 0 {
		return false
	}
	if l, ok := c.record.auditDetail.(*bulkAuditDetail); ok && len(l.SKUs) == 0 {
		return false
	}
	return mayBeApplied && (c.route.method != http.MethodGet || c.route.op == opBackup) && !c.boolParam("dry_run")
}

// logRequest writes a line about the request.
func (c *call) logRequest(message string, attrs ...slog.Attr) {
	var target []any
	if c.route != nil {
		for i, name := range c.route.pathParams {
			target = append(target, slog.String(name, c.pathArgs[i]))
		}
	}
	c.Log.LogAttrs(context.Background(), slog.LevelInfo, message, append([]slog.Attr{
		slog.String("operation", c.operationName()), slog.Group("target", target...), slog.String("who", c.clientName()), slog.String("from", c.clientAddress()),
		slog.String("request_id", c.requestID()), slog.String("code", c.code),
	}, attrs...)...)
}

// clientName names the sender: by the token or, without one, by the certificate.
func (c *call) clientName() string {
	token := c.token
	if token == nil && c.Access != nil { // it was not needed
		token = c.Access.Find(c.head.Header.Only(headerAuthorization))
	}
	switch {
	case token != nil:
		return "token " + token.Name
	case c.hasClusterCertificate():
		return "certificate " + c.head.TLS.VerifiedChains[0][0].Subject.CommonName
	}
	return "unknown"
}

// clientAddress is the address that the request came from.
func (c *call) clientAddress() string {
	host, _, _ := net.SplitHostPort(c.head.RemoteAddr)
	return cmp.Or(host, c.head.RemoteAddr)
}

// jsonLogAttr is a document as a part of a line; without one there is none.
func jsonLogAttr(name string, document any) slog.Attr {
	if document == nil {
		return slog.Attr{} // which is left out
	}
	return slog.Any(name, json.RawMessage(appendJSON(nil, document)))
}

// differingFields gives the fields in which two documents differ. If one is missing, they are all of the other.
func differingFields(before, after any) (oldFields, newFields any) {
	var fields [2]map[string]json.RawMessage
	for i, document := range []any{before, after} {
		if document != nil {
			_ = json.Unmarshal(appendJSON(nil, document), &fields[i]) // it is an object
		}
	}
	for name, value := range fields[0] {
		if bytes.Equal(value, fields[1][name]) {
			delete(fields[0], name)
			delete(fields[1], name)
		}
	}
	return sortedJSONObject(fields[0]), sortedJSONObject(fields[1])
}

// sortedJSONObject is an object with its fields by name, so that lines can be compared; nil: it has none.
func sortedJSONObject(fields map[string]json.RawMessage) any {
	if len(fields) == 0 {
		return nil
	}
	text, _ := json.Marshal(fields) // the values are JSON
	return json.RawMessage(text)
}

// What the routes compare.

// skuState is what administrators change of a SKU. Sales don't change it.
type skuState struct {
	OnHand      int64  `json:"on_hand"`
	Paused      bool   `json:"paused"`
	Version     uint64 `json:"version"`
	SafetyStock int64  `json:"safety_stock"`
	api.Policy
	Components []api.Component `json:"components,omitempty"`
	Metadata   json.RawMessage `json:"metadata,omitempty"`
}

func stateOfSKU(ctx context.Context, c *call) (any, error) {
	at, err := c.Router.AtAnchor(ctx, c.pathArgs[0])
	p := &at.Policy
	components, metadata := router.Described(&at)
	return skuState{
		OnHand: int64(at.Stocked() - at.Elsewhere), Paused: p.Paused, Version: p.PublicVersion(), SafetyStock: int64(p.SafetyStock),
		Policy: router.Policy(p), Components: components, Metadata: metadata,
	}, err
}

func stateOfBuyer(ctx context.Context, c *call) (any, error) {
	return c.Router.Buyer(ctx, c.pathArgs[0], c.pathArgs[1], false)
}

func stateOfReservation(ctx context.Context, c *call) (any, error) {
	r, err := c.Router.Reservation(ctx, c.pathArgs[1])
	return router.Document(c.idCodec, &r), err
}

func stateOfToken(_ context.Context, c *call) (any, error) {
	tokens := c.Router.Agreed().Tokens
	i := slices.IndexFunc(tokens, func(t clusterconfig.Token) bool { return t.Name == c.pathArgs[0] })
	if i < 0 {
		return nil, nil
	}
	return toAPIToken(&tokens[i]), nil
}

func stateOfNode(_ context.Context, c *call) (any, error) {
	m, ok := c.Router.Agreed().Member(shardrpc.NodeID(c.pathArgs[0]))
	if !ok {
		return nil, nil
	}
	return map[string]string{"state": cmp.Or(string(m.State), "serving")}, nil
}

func stateOfSplit(_ context.Context, c *call) (any, error) {
	return map[string]int{"shards": c.Router.Agreed().Selling()}, nil
}

func stateOfFormat(_ context.Context, c *call) (any, error) {
	return map[string]int{"format": int(c.Router.Agreed().Format)}, nil
}

func stateOfShard(_ context.Context, c *call) (any, error) {
	hosts := c.Router.Agreed().Hosts
	shard, _ := strconv.Atoi(c.pathArgs[0]) // it is a number, but there may be no such shard
	if shard >= len(hosts) {
		return nil, nil
	}
	return map[string]string{"leader": hosts[shard][0]}, nil
}
