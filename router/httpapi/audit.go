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
	"stockade/router/policy"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// This file logs administrative requests. A request that needs the stock, staff or admin role writes one log line
// after its response, unless it was rejected. The route names the state to compare before and after the request, so
// handlers do not log anything themselves. A denied request is logged too, at most once per hour for each client.

// requestRecord collects the data about a request that the log, the metrics, the sales history and the trace need
// when the request ends.
type requestRecord struct {
	startedAt        time.Time
	span             *trace.Span         // span is nil if the request is not traced.
	panicked         bool                // The handler panicked, so another goroutine may still use the call.
	reserveRequest   *api.ReserveRequest // reserveRequest is set only for a valid reserve request.
	purchaseTokenSKU string              // purchaseTokenSKU is set only for a valid request for the purchase token of a SKU.
	batchSize        int                 // batchSize is set only for a batch whose items have been read.

	// These are the results of route.readAuditState. They are nil if the object does not exist.
	stateBefore, stateAfter any
	auditDetail             any // The handler sets it to data that the two states do not show.
}

// recordStateBeforeAndAfter runs change, and records the route's state before it and, if it succeeds, after it.
func (c *call) recordStateBeforeAndAfter(change func() error) error {
	c.record.stateBefore = c.readAuditState()
	err := change()
	if err == nil {
		c.record.stateAfter = c.readAuditState()
	}
	return err
}

// readAuditState returns the state of the object that the route changes. It returns nil if the object does not
// exist or cannot be read in time, because a failed read must not prevent the change.
func (c *call) readAuditState() any {
	ctx, cancel := context.WithTimeout(c.ctx, c.readBackTimeout())
	defer cancel()
	if state, err := c.route.readAuditState(ctx, c); err == nil {
		return state
	}
	return nil
}

// logForAudit writes the log line and the audit log entry for a finished request, if the request needs them.
func (c *call) logForAudit() {
	if c.status == http.StatusUnauthorized || c.status == http.StatusForbidden {
		if c.deniedClients.ShouldLog(c.clientAddress() + " " + c.clientName()) {
			c.logRequest("request denied; further denials for this client are counted but not logged")
		}
		return
	}
	if c.route == nil || !c.route.isAdministrative() || c.status/100 == 4 {
		return
	}
	before, after := differingFields(c.record.stateBefore, c.record.stateAfter)
	_, isSKU := c.record.stateAfter.(skuState)
	_, isSales := c.record.stateAfter.(salesState)
	hadNoEffect := (isSKU || isSales) && before == nil && after == nil && c.record.auditDetail == nil
	if c.belongsInAuditLog() && !hadNoEffect {
		c.appendToAuditLog(before, after)
	}
	c.logRequest("administration",
		jsonLogAttr("before", before), jsonLogAttr("after", after), jsonLogAttr("detail", c.record.auditDetail))
}

// belongsInAuditLog reports whether the request has changed something, or may have done so because its outcome is
// unknown. A backup changes nothing, but is included too.
func (c *call) belongsInAuditLog() bool {
	mayBeApplied := c.status/100 == 2 || c.status == http.StatusGatewayTimeout
	if detail, ok := c.record.auditDetail.(skuChanger); ok && len(detail.skuChanges()) == 0 {
		return false
	}
	return mayBeApplied && (c.route.method != http.MethodGet || c.route.op == opBackup) && !c.boolParam("dry_run")
}

// logRequest writes a log line that identifies the request and its client.
func (c *call) logRequest(message string, attrs ...slog.Attr) {
	var target []any
	if c.route != nil {
		for i, name := range c.route.pathParams {
			target = append(target, slog.String(name, c.pathArgs[i]))
		}
	}
	c.Log.LogAttrs(context.Background(), slog.LevelInfo, message, append([]slog.Attr{
		slog.String("operation", c.operationName()),
		slog.Group("target", target...),
		slog.String("who", c.clientName()),
		slog.String("from", c.clientAddress()),
		slog.String("request_id", c.requestID()),
		slog.String("code", c.problemCodeOrOK),
	}, attrs...)...)
}

// clientName identifies the client by its token or, if it has none, by its certificate.
func (c *call) clientName() string {
	token := c.token
	if token == nil && c.Access != nil { // The client may have sent a token that was not required.
		token = c.Access.FindToken(c.head.Header.GetUnique(headerAuthorization))
	}
	switch {
	case token != nil:
		return "token " + token.Name
	case c.hasClusterCertificate():
		return "certificate " + c.head.TLS.VerifiedChains[0][0].Subject.CommonName
	}
	return "unknown"
}

// clientAddress returns the client's IP address, without the port.
func (c *call) clientAddress() string {
	host, _, _ := net.SplitHostPort(c.head.RemoteAddr)
	return cmp.Or(host, c.head.RemoteAddr)
}

// jsonLogAttr returns a log attribute that contains document as JSON. The log omits the attribute if document is
// nil.
func jsonLogAttr(name string, document any) slog.Attr {
	if document == nil {
		return slog.Attr{} // slog ignores an empty attribute.
	}
	return slog.Any(name, json.RawMessage(appendJSON(nil, document)))
}

// differingFields returns the old and the new values of the JSON fields that differ between two documents. If one
// document is nil, it returns all fields of the other.
func differingFields(before, after any) (oldFields, newFields any) {
	var fields [2]map[string]json.RawMessage
	for i, document := range []any{before, after} {
		if document != nil {
			_ = json.Unmarshal(appendJSON(nil, document), &fields[i]) // Every state is a JSON object.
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

// sortedJSONObject encodes the fields in the order of their names, so that log lines can be compared. It returns
// nil if there are no fields.
func sortedJSONObject(fields map[string]json.RawMessage) any {
	if len(fields) == 0 {
		return nil
	}
	text, _ := json.Marshal(fields) // The values are valid JSON.
	return json.RawMessage(text)
}

// The rest of this file contains the functions for route.readAuditState.

// skuState is the part of a SKU that administrators change. Reservations and confirmations do not affect it.
type skuState struct {
	OnHand      int64  `json:"on_hand"`
	Paused      bool   `json:"paused"`
	Version     uint64 `json:"version"`
	SafetyStock int64  `json:"safety_stock"`
	api.Policy
	Tracked    *bool           `json:"tracked,omitzero"`
	Components []api.Component `json:"components,omitempty"`
	Metadata   json.RawMessage `json:"metadata,omitempty"`
}

func stateOfSKU(ctx context.Context, c *call) (any, error) {
	at, err := c.Router.ReadAtAnchor(ctx, c.pathArgs[0])
	p := &at.Policy
	components, metadata := router.ComponentsAndMetadata(&at)
	var onHand int64
	if !p.Untracked {
		onHand = int64(max(0, at.NetInflow()-at.ShippedElsewhere-at.NotInWarehouse))
	}
	return skuState{
		OnHand:      onHand,
		Paused:      p.Paused,
		Version:     p.PublicVersion(),
		SafetyStock: int64(p.SafetyStock),
		Policy:      policy.Document(p),
		Tracked:     router.TrackedField(p),
		Components:  components,
		Metadata:    metadata,
	}, err
}

func stateOfBuyer(ctx context.Context, c *call) (any, error) {
	return c.Router.ReadOrResetBuyerUsage(ctx, c.pathArgs[0], c.pathArgs[1], false)
}

func stateOfReservation(ctx context.Context, c *call) (any, error) {
	r, err := c.Router.Reservation(ctx, c.pathArgs[1])
	return router.ReservationDocument(c.idSalt, &r), err
}

func stateOfToken(_ context.Context, c *call) (any, error) {
	tokens := c.Router.ClusterConfig().Tokens
	i := slices.IndexFunc(tokens, func(t clusterconfig.Token) bool { return t.Name == c.pathArgs[0] })
	if i < 0 {
		return nil, nil
	}
	return toAPIToken(&tokens[i]), nil
}

func stateOfNode(_ context.Context, c *call) (any, error) {
	m, ok := c.Router.ClusterConfig().Member(shardrpc.NodeID(c.pathArgs[0]))
	if !ok {
		return nil, nil
	}
	return map[string]string{"state": cmp.Or(string(m.State), "serving")}, nil
}

func stateOfActiveShards(_ context.Context, c *call) (any, error) {
	return map[string]int{"shards": c.Router.ClusterConfig().ActiveShards()}, nil
}

func stateOfFormat(_ context.Context, c *call) (any, error) {
	return map[string]int{"format": int(c.Router.ClusterConfig().Format)}, nil
}

func stateOfShardLeader(_ context.Context, c *call) (any, error) {
	hosts := c.Router.ClusterConfig().Hosts
	shard, _ := strconv.Atoi(c.pathArgs[0]) // The parameter is a valid number, but the shard may not exist.
	if shard >= len(hosts) {
		return nil, nil
	}
	return map[string]string{"leader": hosts[shard][0]}, nil
}
