package bench

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/valyala/fasthttp"

	"stockade/router/api"
)

// conn is one connection of the driver, to one node at a time. Only one goroutine uses it. It uses fasthttp, which
// needs less CPU time than net/http, because the driver may share its cores with the measured cluster.
type conn struct {
	clients       []*fasthttp.HostClient // One client per node, each with one connection.
	currentClient int                    // The index of the current node in clients.
	token         string                 // The API token, which may be empty.
	timeoutHeader []byte                 // The value of the last request's timeout header.
	requestBody   []byte
	responseBody  []byte    // The body of the last response, unless it was a successful batch.
	outcomes      []Outcome // The outcomes in the last response.

	sockets    []net.Conn // The connection that each client opened last, or nil.
	lastSentAt time.Time

	preferredClientCount int // The first clients belong to preferred nodes, and the rest to fallback nodes.
	consecutiveFailures  int // The number of consecutive requests without a response.
}

const (
	// responseGracePeriod is how long the driver keeps waiting for a response after the server's deadline.
	responseGracePeriod = 500 * time.Millisecond
	// maxResponseBytes is large enough for the response to a full batch.
	maxResponseBytes = 4 << 20
	// idleConnectionTimeout is just below a node's own. With the default of fasthttp, all workers of a crowd would
	// disconnect at once, ten seconds after the peak.
	idleConnectionTimeout = 10 * time.Minute
	// minIdleTimeToCheck is half the time after which a stopping process closes an idle connection. A busy connection
	// thus needs no check.
	minIdleTimeToCheck = 500 * time.Millisecond
)

func newConn(cfg *Config, worker int) *conn {
	c := &conn{currentClient: worker % len(cfg.Nodes), token: cfg.Token, preferredClientCount: len(cfg.Nodes)}
	addrs := slices.Concat(cfg.Nodes, cfg.fallbackNodes)
	c.sockets = make([]net.Conn, len(addrs))
	for i, addr := range addrs {
		dial := func(addr string, timeout time.Duration) (net.Conn, error) {
			opened, err := cfg.dial(addr, timeout)
			c.sockets[i] = opened
			return opened, err
		}
		c.clients = append(c.clients, &fasthttp.HostClient{
			Addr:                     addr,
			IsTLS:                    cfg.urlScheme() == "https://",
			TLSConfig:                cfg.TLS,
			DialTimeout:              dial,
			MaxConns:                 1,
			MaxIdleConnDuration:      idleConnectionTimeout,
			MaxResponseBodySize:      maxResponseBytes,
			NoDefaultUserAgentHeader: true,
			// The driver must see every attempt.
			MaxIdemponentCallAttempts: 1,
			RetryIfErr:                func(*fasthttp.Request, int, error) (bool, bool) { return false, false },
		})
	}
	return c
}

// errNotConnected means that a request was not sent, because its connection could not be opened.
var errNotConnected = errors.New("cannot connect")

// dial opens a connection to a data port. It includes the TLS handshake, to which fasthttp would apply no timeout.
func (c *Config) dial(addr string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	dial := new(net.Dialer).DialContext
	if c.urlScheme() == "https://" {
		dial = (&tls.Dialer{Config: c.TLS}).DialContext
	}
	opened, err := dial(ctx, "tcp", addr)
	if err != nil {
		return nil, errors.Join(errNotConnected, err)
	}
	return opened, nil
}

// failOver selects the node for the next request, after a request got no response. It selects a fallback node only
// after all preferred nodes have failed in a row.
func (c *conn) failOver() {
	c.consecutiveFailures++
	position := c.consecutiveFailures % len(c.clients)
	if position < c.preferredClientCount {
		c.currentClient = (c.currentClient + 1) % c.preferredClientCount
	} else {
		c.currentClient = position
	}
}

// discardIfClosed discards the current connection if the server has closed it during a pause. Unlike other HTTP clients,
// fasthttp would send the next request into it, and that request would have an unknown outcome.
func (c *conn) discardIfClosed() {
	now := time.Now()
	wasIdle := now.Sub(c.lastSentAt) >= minIdleTimeToCheck
	c.lastSentAt = now
	if wasIdle && isClosedByServer(c.sockets[c.currentClient]) {
		c.clients[c.currentClient].CloseIdleConnections()
	}
}

func (c *conn) close() {
	for _, client := range c.clients {
		client.CloseIdleConnections()
	}
}

// response is the parsed response to one request.
type response struct {
	outcomes      []Outcome // One per reservation. Valid until the next request.
	reservationID string    // The reservation's ID, if the request was not a batch.
	replayed      bool

	status       int   // It is 0 for a successful batch, and if there was no response.
	err          error // Why there was no response.
	notConnected bool
	retryAfter   time.Duration
}

// uniformResponse returns a response in which all n items have the same outcome.
func (c *conn) uniformResponse(n int, o Outcome) response {
	c.outcomes = c.outcomes[:0]
	for range n {
		c.outcomes = append(c.outcomes, o)
	}
	return response{outcomes: c.outcomes}
}

func (c *conn) post(path, key string, n int, timeout time.Duration) response {
	return c.send(fasthttp.MethodPost, path, key, n, timeout)
}

// send sends c.requestBody with the given timeout, and returns the outcomes of the n items in the request.
func (c *conn) send(method, path, key string, n int, timeout time.Duration) (r response) {
	req, res := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(req)
	defer fasthttp.ReleaseResponse(res)
	client := c.clients[c.currentClient]
	req.Header.SetMethod(method)
	req.SetRequestURI(path)
	req.SetHost(client.Addr)
	if client.IsTLS {
		req.URI().SetScheme("https")
	}
	req.Header.SetContentType("application/json")
	c.timeoutHeader = strconv.AppendInt(c.timeoutHeader[:0], max(1, timeout.Milliseconds()), 10)
	req.Header.SetBytesV("X-Timeout-Ms", c.timeoutHeader)
	if key != "" {
		req.Header.Set("Idempotency-Key", key)
	}
	if c.token != "" {
		req.Header.Set("Authorization", "Bearer "+c.token)
	}
	req.SetBodyRaw(c.requestBody)
	c.discardIfClosed()
	if err := client.DoTimeout(req, res, timeout+responseGracePeriod); err != nil {
		c.failOver()
		r = c.uniformResponse(n, Unknown)
		r.err = err
		r.notConnected = errors.Is(err, errNotConnected)
		return r
	}
	c.consecutiveFailures = 0
	status := res.StatusCode()
	if n > 1 && status == fasthttp.StatusOK {
		return c.parseBatchOutcomes(res.Body(), n)
	}
	r = c.uniformResponse(n, detectSoldOut(outcomeOfStatus(status), res.Body()))
	r.status = status
	c.responseBody = append(c.responseBody[:0], res.Body()...)
	if r.outcomes[0] == NotExecuted {
		seconds, _ := strconv.Atoi(string(res.Header.Peek("Retry-After"))) // It is 0 without the header.
		r.retryAfter = time.Duration(seconds) * time.Second
	}
	if location := res.Header.Peek("Location"); r.outcomes[0] == Accepted && len(location) > 0 {
		r.reservationID = string(location[bytes.LastIndexByte(location, '/')+1:]) // A proxy may have rewritten the rest.
		r.replayed = string(res.Header.Peek("Idempotent-Replayed")) == "true"
	}
	return r
}

const pathReservations = "/v1/reservations"

// insufficientStockCode identifies the rejection that counts as sold out.
var insufficientStockCode = []byte(`"code":"insufficient-stock"`)

// detectSoldOut returns SoldOut for a rejection because of insufficient stock. It returns any other outcome
// unchanged.
func detectSoldOut(o Outcome, document []byte) Outcome {
	if o == Rejected && bytes.Contains(document, insufficientStockCode) {
		return SoldOut
	}
	return o
}

func outcomeOfStatus(status int) Outcome {
	switch {
	case status/100 == 2:
		return Accepted
	case status == fasthttp.StatusTooManyRequests || status == fasthttp.StatusServiceUnavailable:
		return NotExecuted
	case status >= 500:
		return Unknown
	default:
		return Rejected
	}
}

// batchItemPrefix starts each item in the response to a batch. It cannot occur inside an item, because a problem
// starts with its type, and a reservation starts with its ID.
var batchItemPrefix = []byte(`{"status":`)

// parseBatchOutcomes extracts the outcomes from a batch response without decoding the JSON, because decoding would
// cost the driver more than the batch costs the cluster. If the body does not have exactly n outcomes, all outcomes
// are Unknown.
func (c *conn) parseBatchOutcomes(body []byte, n int) response {
	c.outcomes = c.outcomes[:0]
	_, rest, more := bytes.Cut(body, batchItemPrefix)
	for more {
		var item []byte
		item, rest, more = bytes.Cut(rest, batchItemPrefix)
		status, err := strconv.Atoi(string(item[:min(3, len(item))]))
		if err != nil {
			return c.uniformResponse(n, Unknown)
		}
		c.outcomes = append(c.outcomes, detectSoldOut(outcomeOfStatus(status), item))
	}
	if len(c.outcomes) != n {
		return c.uniformResponse(n, Unknown)
	}
	return response{outcomes: c.outcomes}
}

// encodeReserve sets c.body to a request for one reservation.
func (c *conn) encodeReserve(lines []api.Line, ttl time.Duration) {
	c.requestBody = appendReserve(c.requestBody[:0], "", lines, ttl)
}

// encodeBatch sets c.body to a request for n reservations. It calls item for the key and the lines of each.
func (c *conn) encodeBatch(n int, item func(i int) (key string, lines []api.Line), ttl time.Duration) {
	c.requestBody = append(c.requestBody[:0], `{"reservations":[`...)
	for i := range n {
		if i > 0 {
			c.requestBody = append(c.requestBody, ',')
		}
		key, lines := item(i)
		c.requestBody = appendReserve(c.requestBody, key, lines, ttl)
	}
	c.requestBody = append(c.requestBody, `]}`...)
}

// appendReserve appends the JSON of an api.ReserveBatchItem. The driver's SKUs and keys need no escaping.
func appendReserve(b []byte, key string, lines []api.Line, ttl time.Duration) []byte {
	b = append(b, '{')
	if key != "" {
		b = append(b, `"idempotency_key":"`...)
		b = append(b, key...)
		b = append(b, `",`...)
	}
	if len(lines) == 1 {
		b = appendLine(b, &lines[0])
	} else {
		b = append(b, `"lines":[`...)
		for i := range lines {
			if i > 0 {
				b = append(b, ',')
			}
			b = append(b, '{')
			b = appendLine(b, &lines[i])
			b = append(b, '}')
		}
		b = append(b, ']')
	}
	return fmt.Appendf(b, `,"ttl_seconds":%d}`, int64(ttl.Seconds()))
}

func appendLine(b []byte, l *api.Line) []byte {
	b = append(b, `"sku":"`...)
	b = append(b, l.SKU...)
	b = append(b, `","quantity":`...)
	return strconv.AppendInt(b, l.Quantity, 10)
}
