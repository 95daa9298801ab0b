// Package peerhttp carries what nodes seldom ask of each other: HTTP requests whose bodies are JSON, as are
// the answers. Frequent requests use package peernet.
//
// Connections begin with Magic, which the client sends and whoever accepts them takes off. So no web page can
// have a browser ask a node for anything.
//
// The documents are Go types of the packages that ask. Fields that are zero are left out, and unknown ones
// are ignored, so that nodes of two versions understand each other. Whoever gets a document checks its
// values.
package peerhttp

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
)

// Magic opens every connection. Neither HTTP nor TLS begins like this.
const Magic = "STKR"

const (
	// maxRequestSize limits a request. The longest asks for 1,000 SKUs.
	maxRequestSize = 128 << 10
	// maxDocumentSize limits a document of an answer. Only the messages in transit in reports can grow;
	// everything else has less than 8 MiB.
	maxDocumentSize = 16 << 20
	// maxErrorSize limits the text of an error, maxHeaderSize what comes before a body.
	maxErrorSize, maxHeaderSize = 4 << 10, 4 << 10

	// readTimeout is how long a request may take to arrive.
	readTimeout = 10 * time.Second
	// writeTimeout is how long the sender of a request may read nothing of a document: longer than a router
	// waits for its own reader of events.
	writeTimeout = 90 * time.Second
	// dialTimeout limits one attempt to connect.
	dialTimeout = 5 * time.Second
	// idleTimeout is how long an unused connection is kept. The server keeps it longer, so that no request
	// meets its end.
	idleTimeout = 30 * time.Second
	// maxIdleConns is how many are kept: as many requests as a node usually sends another one at once.
	maxIdleConns = 64
)

// timeoutHeader has the time that is left for a request.
const timeoutHeader = "Stockade-Timeout"

// omitZeroFields leaves out what is zero.
var omitZeroFields = json.OmitZeroStructFields(true)

// Encode writes a document.
func Encode(v any) ([]byte, error) { return json.Marshal(v, omitZeroFields) }

// Decode reads a document.
func Decode(b []byte, v any) error { return json.Unmarshal(b, v) }

// NewServer makes a server for the requests of nodes. Its connections end with Close.
func NewServer(h http.Handler, log *slog.Logger) *http.Server {
	return &http.Server{
		Handler: h, ReadTimeout: readTimeout, WriteTimeout: writeTimeout, IdleTimeout: 2 * idleTimeout, MaxHeaderBytes: maxHeaderSize,
		ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelWarn),
	}
}

// Handle has answer serve the requests at a path. Its context ends when the sender leaves or gives up; its
// error is sent as text.
func Handle[Q, A any](mux *http.ServeMux, path string, handler func(context.Context, Q) (A, error)) {
	HandleEach(mux, path, func(ctx context.Context, q Q, send func(A) error) error {
		a, err := handler(ctx, q)
		if err != nil {
			return err
		}
		return send(a)
	})
}

// HandleEach is Handle for answers of several documents, which need not fit into memory together. send fails
// when the sender of the request has left, or reads nothing.
func HandleEach[Q, A any](mux *http.ServeMux, path string, handler func(ctx context.Context, q Q, send func(A) error) error) {
	mux.HandleFunc("POST "+path, func(w http.ResponseWriter, r *http.Request) {
		var q Q
		// All of it first: what it becomes may be much longer, and must not wait for a slow sender.
		body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxRequestSize))
		if err == nil {
			err = Decode(body, &q)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		connection := http.NewResponseController(w)
		_ = connection.SetReadDeadline(time.Time{}) // the request is here, and its sender may wait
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
			panic(http.ErrAbortHandler) // breaks the connection: the answer must not look complete
		case err != nil:
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	})
}

// NewClient makes a client of one node, to which dial connects. It sends nothing twice. After its last
// request CloseIdleConnections must be called.
func NewClient(dial func(context.Context) (net.Conn, error)) *http.Transport {
	return &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, dialTimeout) // ctx does not end with the request
			defer cancel()
			return dialWithMagic(ctx, dial)
		},
		MaxIdleConnsPerHost: maxIdleConns, IdleConnTimeout: idleTimeout, MaxResponseHeaderBytes: maxHeaderSize, DisableCompression: true,
	}
}

// dialWithMagic dials, and sends the magic.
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

// Call sends a request, and returns the answer.
func Call[A any](ctx context.Context, c *http.Transport, path string, request any) (a A, err error) {
	err = CallEach(ctx, c, path, request, func(document A) error {
		a = document
		return nil
	})
	return a, err
}

// CallEach is Call for answers of several documents. An error of take ends it.
func CallEach[A any](ctx context.Context, c *http.Transport, path string, request any, consume func(A) error) error {
	response, err := post(ctx, c, path, request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		text, err := io.ReadAll(io.LimitReader(response.Body, maxErrorSize))
		return errors.Join(fmt.Errorf("peer returned an error: %s", bytes.TrimSpace(text)), err)
	}
	limited := &io.LimitedReader{R: response.Body}
	documents := jsontext.NewDecoder(limited)
	for {
		limited.N = maxDocumentSize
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

// post sends a request.
func post(ctx context.Context, c *http.Transport, path string, request any) (*http.Response, error) {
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
	return c.RoundTrip(r)
}
