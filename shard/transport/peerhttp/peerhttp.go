// Package peerhttp carries infrequent requests between nodes over HTTP, with JSON bodies in both directions.
// Frequent requests use package peernet.
//
// The client starts each connection with Magic, and the peer port strips it. A web page therefore cannot make a
// browser send a request to a node.
//
// The calling packages define the JSON documents as Go types. Zero fields are omitted and unknown fields are
// ignored, so that nodes of different releases can work together. The receiver of a document must validate its
// values.
package peerhttp

import (
	"bytes"
	"context"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"time"
)

// Magic is the first bytes of every connection. It differs from the first bytes of HTTP and TLS.
const Magic = "STKR"

const (
	// maxRequestSize limits the body of a request, in bytes. The largest request names 1,000 SKUs.
	maxRequestSize = 128 << 10
	// MaxDocumentSize limits one JSON document in a response, in bytes. Only the in-transit messages in bucket
	// reports can grow without a bound. All other content is smaller than 8 MiB.
	MaxDocumentSize = 16 << 20
	// maxErrorTextSize limits the text of an error response, in bytes.
	maxErrorTextSize = 4 << 10
	// maxHeaderSize limits the HTTP headers of a request or response, in bytes.
	maxHeaderSize = 4 << 10

	// readTimeout is how long the body of a request may take to arrive.
	readTimeout = 10 * time.Second
	// writeTimeout is how long the server waits for the client to read one document. It is longer than a router
	// waits for its own client when it streams events.
	writeTimeout = 90 * time.Second
	// dialTimeout limits one attempt to connect.
	dialTimeout = 5 * time.Second
	// idleTimeout is how long the client keeps an idle connection.
	idleTimeout = 30 * time.Second
	// serverIdleTimeout is how long the server waits for a request. It exceeds idleTimeout, so that the server never
	// closes a connection that the client is about to use. That includes new connections: the client keeps one unused
	// if another becomes free during the dial.
	serverIdleTimeout = 2 * idleTimeout
	// maxIdleConns limits the idle connections to one node. It allows all event streams of a process to read several
	// shards of that node, without reconnecting for each read.
	maxIdleConns = 1024
)

// timeoutHeader is the HTTP header that carries the time remaining until the request's deadline.
const timeoutHeader = "Stockade-Timeout"

var omitZeroFields = json.OmitZeroStructFields(true)

// Encode marshals v to JSON, and omits struct fields that are zero.
func Encode(v any) ([]byte, error) { return json.Marshal(v, omitZeroFields) }

// Decode unmarshals JSON into v, and ignores unknown fields.
func Decode(b []byte, v any) error { return json.Unmarshal(b, v) }

// NewServer returns an HTTP server for the requests of other nodes. Its Close method closes its connections.
func NewServer(h http.Handler, log *slog.Logger) *http.Server {
	return &http.Server{
		Handler:        h,
		ReadTimeout:    serverIdleTimeout, // It includes the wait for a connection's first request.
		WriteTimeout:   writeTimeout,
		IdleTimeout:    serverIdleTimeout,
		MaxHeaderBytes: maxHeaderSize,
		ErrorLog:       slog.NewLogLogger(log.Handler(), slog.LevelWarn),
	}
}

// Handle registers handler for the requests at path. The handler's context ends when the client disconnects or its
// deadline passes. An error from the handler is sent as text.
func Handle[Q, A any](mux *http.ServeMux, path string, handler func(context.Context, Q) (A, error)) {
	HandleStreaming(mux, path, func(ctx context.Context, q Q, send func(A) error) error {
		a, err := handler(ctx, q)
		if err != nil {
			return err
		}
		return send(a)
	})
}

// HandleStreaming is like Handle for a response of several documents, which need not fit into memory together. The
// send function fails if the client has disconnected or stops reading.
func HandleStreaming[Q, A any](mux *http.ServeMux, path string, handler func(ctx context.Context, q Q, send func(A) error) error) {
	mux.HandleFunc("POST "+path, func(w http.ResponseWriter, r *http.Request) {
		connection := http.NewResponseController(w)
		_ = connection.SetReadDeadline(time.Now().Add(readTimeout))
		var q Q
		// Read the whole body before decoding. The decoded value can be much larger, and must not stay in memory
		// while a slow client sends the rest.
		body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxRequestSize))
		if err == nil {
			err = Decode(body, &q)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		// The request has arrived, and the handler may take longer than readTimeout.
		_ = connection.SetReadDeadline(time.Time{})
		ctx := r.Context()
		if timeout, err := time.ParseDuration(r.Header.Get(timeoutHeader)); err == nil {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, timeout)
			defer cancel()
		}
		begun := false
		err = handler(ctx, q, func(a A) error {
			b, err := Encode(a)
			if err != nil {
				return err
			}
			begun = true
			_ = connection.SetWriteDeadline(time.Now().Add(writeTimeout))
			_, err = w.Write(b)
			return err
		})
		switch {
		case err != nil && begun:
			panic(http.ErrAbortHandler) // Break the connection, so that the response does not look complete.
		case err != nil:
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	})
}

// NewTransport returns an HTTP transport for the single node to which dial connects. The transport never sends a
// request twice. The caller must call CloseIdleConnections after the last request.
func NewTransport(dial func(context.Context) (net.Conn, error)) *http.Transport {
	return &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, dialTimeout) // The transport's ctx does not end with the request.
			defer cancel()
			return dialWithMagic(ctx, dial)
		},
		MaxIdleConnsPerHost:    maxIdleConns,
		IdleConnTimeout:        idleTimeout,
		MaxResponseHeaderBytes: maxHeaderSize,
		DisableCompression:     true,
	}
}

// dialWithMagic opens a connection and sends Magic.
func dialWithMagic(ctx context.Context, dial func(context.Context) (net.Conn, error)) (net.Conn, error) {
	c, err := dial(ctx)
	if err != nil {
		return nil, err
	}
	deadline, _ := ctx.Deadline()
	_ = c.SetWriteDeadline(deadline)
	if _, err := io.WriteString(c, Magic); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, c.SetWriteDeadline(time.Time{})
}

// Call sends a request to path and returns the decoded response.
func Call[A any](ctx context.Context, c *http.Transport, path string, request any) (a A, err error) {
	err = CallStreaming(ctx, c, path, request, func(document A) error {
		a = document
		return nil
	})
	return a, err
}

// CallStreaming is like Call for a response of several documents, and calls consume for each. If consume returns an
// error, CallStreaming stops and returns it.
func CallStreaming[A any](ctx context.Context, c *http.Transport, path string, request any, consume func(A) error) error {
	r, err := newRequest(ctx, path, request)
	if err != nil {
		return err
	}
	response, err := c.RoundTrip(r)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		text, err := io.ReadAll(io.LimitReader(response.Body, maxErrorTextSize))
		return errors.Join(fmt.Errorf("peer returned an error: %s", bytes.TrimSpace(text)), err)
	}
	limited := &io.LimitedReader{R: response.Body}
	documents := jsontext.NewDecoder(limited)
	for {
		limited.N = MaxDocumentSize
		var a A
		switch err := json.UnmarshalDecode(documents, &a); {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return fmt.Errorf("read response: %w", err)
		}
		if err := consume(a); err != nil {
			return err
		}
	}
}

// newRequest encodes request as JSON, with the deadline of ctx in timeoutHeader.
func newRequest(ctx context.Context, path string, request any) (*http.Request, error) {
	body, err := Encode(request)
	if err != nil {
		return nil, err
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://node"+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	if deadline, ok := ctx.Deadline(); ok {
		r.Header.Set(timeoutHeader, time.Until(deadline).String())
	}
	return r, nil
}
