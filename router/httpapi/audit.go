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

// observed is what the log, the metrics, the history and a trace are told of a request when it has been answered, beside
// the request itself.
type observed struct {
	began    time.Time
	span     *trace.Span         // nil: it is not traced
	panicked bool                // and nobody knows who still holds the call
	wanted   *api.ReserveRequest // nil: it is no reservation, or can't be read

	before, after any // what route.state gave; nil: nothing was there
	detail        any // set by the handler: what before and after don't tell
}

// observe makes a change, and reads what it is about before and after it.
func (c *call) observe(change func() error) error {
	c.seen.before = c.look()
	err := change()
	if err == nil {
		c.seen.after = c.look()
	}
	return err
}

// look gives nil if nothing is there, and if it can't be read in time: the change matters more.
func (c *call) look() any {
	ctx, cancel := context.WithTimeout(c.ctx, readBack)
	defer cancel()
	if state, err := c.route.state(ctx, c); err == nil {
		return state
	}
	return nil
}

// audit logs a request that has been answered, if it is one to log.
func (c *call) audit() {
	if c.status == http.StatusUnauthorized || c.status == http.StatusForbidden {
		if c.strangers.First(c.from() + " " + c.who()) {
			c.log("request denied; further denials for this client are counted but not logged")
		}
		return
	}
	if c.route == nil || c.route.role != admin && c.route.role != stock || c.status/100 == 4 {
		return
	}
	before, after := differences(c.seen.before, c.seen.after)
	_, ofSKU := c.seen.after.(skuState)
	_, ofSales := c.seen.after.(salesState)
	if c.changes() && !((ofSKU || ofSales) && before == nil && after == nil && c.seen.detail == nil) {
		c.note(before, after)
	}
	c.log("administration", attribute("before", before), attribute("after", after), attribute("detail", c.seen.detail))
}

// mostNamed is how many SKUs the log and the diary name of those that a request has changed at once.
const mostNamed = 100

// changedSKUs are part of the detail of such a request. history.Note finds them there.
type changedSKUs struct {
	SKUs []string `json:"skus,omitempty"`
	More int      `json:"more_skus,omitzero"`
}

func (s *changedSKUs) add(sku string) {
	if len(s.SKUs) < mostNamed {
		s.SKUs = append(s.SKUs, sku)
	} else {
		s.More++
	}
}

// changes reports whether the request has changed something, or may have: without a known outcome. Who takes a backup is
// remembered too.
func (c *call) changes() bool {
	done := c.status/100 == 2 || c.status == http.StatusGatewayTimeout
	if l, ok := c.seen.detail.(*importLog); ok && len(l.SKUs) == 0 {
		return false
	}
	if l, ok := c.seen.detail.(*bulkLog); ok && len(l.SKUs) == 0 {
		return false
	}
	return done && (c.route.method != http.MethodGet || c.route.op == opBackup) && !c.yes("dry_run")
}

// log writes a line about the request.
func (c *call) log(message string, more ...slog.Attr) {
	var target []any
	if c.route != nil {
		for i, name := range c.route.params {
			target = append(target, slog.String(name, c.args[i]))
		}
	}
	c.Log.LogAttrs(context.Background(), slog.LevelInfo, message, append([]slog.Attr{
		slog.String("operation", c.op()), slog.Group("target", target...), slog.String("who", c.who()), slog.String("from", c.from()),
		slog.String("request_id", c.requestID()), slog.String("code", c.code),
	}, more...)...)
}

// who names the sender: by the token or, without one, by the certificate.
func (c *call) who() string {
	token := c.token
	if token == nil && c.Access != nil { // it was not needed
		token = c.Access.Find(c.head.Header.Only(headerAuthorization))
	}
	switch {
	case token != nil:
		return "token " + token.Name
	case c.certified():
		return "certificate " + c.head.TLS.VerifiedChains[0][0].Subject.CommonName
	}
	return "unknown"
}

// from is the address that the request came from.
func (c *call) from() string {
	host, _, _ := net.SplitHostPort(c.head.RemoteAddr)
	return cmp.Or(host, c.head.RemoteAddr)
}

// attribute is a document as a part of a line; without one there is none.
func attribute(name string, document any) slog.Attr {
	if document == nil {
		return slog.Attr{} // which is left out
	}
	return slog.Any(name, json.RawMessage(appendDocument(nil, document)))
}

// differences gives the fields in which two documents differ. If one is missing, they are all of the other.
func differences(before, after any) (was, is any) {
	var fields [2]map[string]json.RawMessage
	for i, document := range []any{before, after} {
		if document != nil {
			_ = json.Unmarshal(appendDocument(nil, document), &fields[i]) // it is an object
		}
	}
	for name, value := range fields[0] {
		if bytes.Equal(value, fields[1][name]) {
			delete(fields[0], name)
			delete(fields[1], name)
		}
	}
	return sorted(fields[0]), sorted(fields[1])
}

// sorted is an object with its fields by name, so that lines can be compared; nil: it has none.
func sorted(fields map[string]json.RawMessage) any {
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
	at, err := c.Router.AtAnchor(ctx, c.args[0])
	p := &at.Policy
	components, metadata := router.Described(&at)
	return skuState{
		OnHand: int64(at.Stocked() - at.Elsewhere), Paused: p.Paused, Version: p.PublicVersion(), SafetyStock: int64(p.SafetyStock),
		Policy: router.Policy(p), Components: components, Metadata: metadata,
	}, err
}

func stateOfBuyer(ctx context.Context, c *call) (any, error) {
	return c.Router.Buyer(ctx, c.args[0], c.args[1], false)
}

func stateOfReservation(ctx context.Context, c *call) (any, error) {
	r, err := c.Router.Reservation(ctx, c.args[1])
	return router.Document(c.ids, &r), err
}

func stateOfToken(_ context.Context, c *call) (any, error) {
	all := c.Router.Agreed().Tokens
	i := slices.IndexFunc(all, func(t clusterconfig.Token) bool { return t.Name == c.args[0] })
	if i < 0 {
		return nil, nil
	}
	return tokenDocument(&all[i]), nil
}

func stateOfNode(_ context.Context, c *call) (any, error) {
	m, ok := c.Router.Agreed().Member(shardrpc.NodeID(c.args[0]))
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
	shard, _ := strconv.Atoi(c.args[0]) // it is a number, but there may be no such shard
	if shard >= len(hosts) {
		return nil, nil
	}
	return map[string]string{"leader": hosts[shard][0]}, nil
}
