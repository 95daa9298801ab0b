package bench

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"stockade/router/api"
)

// conn is one connection of the driver, to one node at a time. Only one goroutine uses it.
// The HTTP client is fasthttp because it takes less processor time than net/http, which the
// driver shares with the measured cluster.
type conn struct {
	clients []*fasthttp.HostClient // one per node, each with one connection
	at      int                    // index of the current node
	token   string                 // "": none
	wait    []byte                 // value of the last request's timeout header
	body    []byte
	items   []Outcome // of the last reply

	preferred int // The first clients belong to preferred nodes, and the rest to fallback nodes.
	failures  int // The number of consecutive requests without a response.
}

const (
	// answerSlack is how much longer than the server the driver waits.
	answerSlack = 500 * time.Millisecond
	// maxAnswer fits the answer to a full batch.
	maxAnswer = 4 << 20
)

func newConn(cfg *Config, worker int) *conn {
	c := &conn{at: worker % len(cfg.Nodes), token: cfg.Token, preferred: len(cfg.Nodes)}
	for _, addr := range slices.Concat(cfg.Nodes, cfg.fallback) {
		c.clients = append(c.clients, &fasthttp.HostClient{
			Addr: addr, IsTLS: cfg.scheme() == "https://", TLSConfig: cfg.TLS, DialDualStack: true, MaxConns: 1, MaxResponseBodySize: maxAnswer, NoDefaultUserAgentHeader: true,
			// The driver must see every attempt.
			MaxIdemponentCallAttempts: 1,
			RetryIfErr:                func(*fasthttp.Request, int, error) (bool, bool) { return false, false },
		})
	}
	return c
}

// failOver selects the node for the next request, after a request got no response. It selects a fallback node only
// after all preferred nodes have failed in a row.
func (c *conn) failOver() {
	c.failures++
	position := c.failures % len(c.clients)
	if position < c.preferred {
		c.at = (c.at + 1) % c.preferred
	} else {
		c.at = position
	}
}

func (c *conn) close() {
	for _, client := range c.clients {
		client.CloseIdleConnections()
	}
}

// reply is the answer to one request.
type reply struct {
	items    []Outcome // one per reservation; valid until the next request
	id       string    // of the reservation, after a single request
	replayed bool
}

// all returns a reply in which n items have the same outcome.
func (c *conn) all(n int, o Outcome) reply {
	c.items = c.items[:0]
	for range n {
		c.items = append(c.items, o)
	}
	return reply{items: c.items}
}

// post sends c.body with the remaining time, and reads the outcomes of n reservations.
func (c *conn) post(path, key string, n int, left time.Duration) (r reply) {
	req, res := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(req)
	defer fasthttp.ReleaseResponse(res)
	client := c.clients[c.at]
	req.Header.SetMethod(fasthttp.MethodPost)
	req.SetRequestURI(path)
	req.SetHost(client.Addr)
	if client.IsTLS {
		req.URI().SetScheme("https")
	}
	req.Header.SetContentType("application/json")
	c.wait = strconv.AppendInt(c.wait[:0], max(1, left.Milliseconds()), 10)
	req.Header.SetBytesV("X-Timeout-Ms", c.wait)
	if key != "" {
		req.Header.Set("Idempotency-Key", key)
	}
	if c.token != "" {
		req.Header.Set("Authorization", "Bearer "+c.token)
	}
	req.SetBodyRaw(c.body)
	if err := client.DoTimeout(req, res, left+answerSlack); err != nil {
		c.failOver()
		return c.all(n, Unknown)
	}
	c.failures = 0
	status := res.StatusCode()
	if n > 1 && status == fasthttp.StatusOK {
		return c.readItems(res.Body(), n)
	}
	r = c.all(n, refine(outcomeOf(status), res.Body()))
	if location := res.Header.Peek("Location"); r.items[0] == Accepted && len(location) > 0 {
		r.id = strings.TrimPrefix(string(location), pathReservations+"/")
		r.replayed = string(res.Header.Peek("Idempotent-Replayed")) == "true"
	}
	return r
}

const pathReservations = "/v1/reservations"

// insufficient identifies the refusal that counts as sold out.
var insufficient = []byte(`"code":"insufficient-stock"`)

// refine distinguishes "sold out" from other refusals.
func refine(o Outcome, document []byte) Outcome {
	if o == Rejected && bytes.Contains(document, insufficient) {
		return SoldOut
	}
	return o
}

func outcomeOf(status int) Outcome {
	switch {
	case status/100 == 2:
		return Accepted
	case status == fasthttp.StatusTooManyRequests || status == fasthttp.StatusServiceUnavailable:
		return NotDone
	case status >= 500:
		return Unknown
	default:
		return Rejected
	}
}

// itemBegins starts each item in the answer to a batch. It can't occur within an item: a
// problem starts with its type, a reservation with its ID.
var itemBegins = []byte(`{"status":`)

// readItems reads the outcomes of a batch without decoding it, because that would cost the
// driver more than the batch costs the cluster. If there is not one outcome per item, all
// are unknown.
func (c *conn) readItems(body []byte, n int) reply {
	c.items = c.items[:0]
	_, rest, more := bytes.Cut(body, itemBegins)
	for more {
		var item []byte
		item, rest, more = bytes.Cut(rest, itemBegins)
		status, err := strconv.Atoi(string(item[:min(3, len(item))]))
		if err != nil {
			return c.all(n, Unknown)
		}
		c.items = append(c.items, refine(outcomeOf(status), item))
	}
	if len(c.items) != n {
		return c.all(n, Unknown)
	}
	return reply{items: c.items}
}

// writeReserve writes the body for one reservation.
func (c *conn) writeReserve(lines []api.Line, ttl time.Duration) {
	c.body = appendReserve(c.body[:0], "", lines, ttl)
}

// writeBatch writes the body for n reservations with keys.
func (c *conn) writeBatch(n int, item func(i int) (key string, lines []api.Line), ttl time.Duration) {
	c.body = append(c.body[:0], `{"reservations":[`...)
	for i := range n {
		if i > 0 {
			c.body = append(c.body, ',')
		}
		key, lines := item(i)
		c.body = appendReserve(c.body, key, lines, ttl)
	}
	c.body = append(c.body, `]}`...)
}

// appendReserve appends an api.ReserveBatchItem. The driver's SKUs and keys need no
// escapes.
func appendReserve(b []byte, key string, lines []api.Line, ttl time.Duration) []byte {
	b = append(b, '{')
	if key != "" {
		b = append(append(append(b, `"idempotency_key":"`...), key...), `",`...)
	}
	if len(lines) == 1 {
		b = appendLine(b, &lines[0])
	} else {
		b = append(b, `"lines":[`...)
		for i := range lines {
			if i > 0 {
				b = append(b, ',')
			}
			b = append(appendLine(append(b, '{'), &lines[i]), '}')
		}
		b = append(b, ']')
	}
	return fmt.Appendf(b, `,"ttl_seconds":%d}`, int64(ttl.Seconds()))
}

func appendLine(b []byte, l *api.Line) []byte {
	b = append(append(append(b, `"sku":"`...), l.SKU...), `","quantity":`...)
	return strconv.AppendInt(b, l.Quantity, 10)
}
