//go:build !nethttp

package eventloop

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"pgregory.net/rapid"

	"stockade/internal/testutil/testseed"
)

const (
	seenTargetHeader = "seen-target"
	rejectedTarget   = "rejected"
)

// targetHandler responds with the path and the query that it has received, in seenTargetHeader.
type targetHandler struct {
	pathClasses
	usesLoop bool
}

func describeTarget(r *Request) string {
	return strconv.QuoteToASCII(r.Path) + " " + strconv.QuoteToASCII(r.RawQuery)
}

func (targetHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var request Request
	request.CopyFrom(r)
	w.Header().Set(seenTargetHeader, describeTarget(&request))
}

func (h targetHandler) ServeAsync(x *Exchange) bool {
	if h.usesLoop {
		x.Finish(func() {
			x.Response.Status = http.StatusOK
			x.Response.AddHeader(seenTargetHeader, describeTarget(&x.Request))
		})
	}
	return h.usesLoop
}

// sendTargetOverHTTP1 returns the target that the handler has seen, or rejectedTarget.
func sendTargetOverHTTP1(c io.ReadWriter, target string) (string, error) {
	if _, err := io.WriteString(c, "GET "+target+" HTTP/1.1\r\nHost: a\r\n\r\n"); err != nil {
		return "", err
	}
	response, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		return "", err
	}
	if response.StatusCode == http.StatusBadRequest {
		return rejectedTarget, nil
	}
	return response.Header.Get(seenTargetHeader), nil
}

// sendTargetOverHTTP2 is sendTargetOverHTTP1 for HTTP/2. It writes frames, because a client would escape the target.
func sendTargetOverHTTP2(c io.ReadWriter, target string) (string, error) {
	var block, output bytes.Buffer
	encoder := hpack.NewEncoder(&block)
	for name, value := range map[string]string{":method": "GET", ":scheme": "https", ":authority": "a", ":path": target} {
		_ = encoder.WriteField(hpack.HeaderField{Name: name, Value: value}) // A buffer accepts every write.
	}
	output.WriteString(http2.ClientPreface)
	framer := http2.NewFramer(&output, c)
	framer.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
	headers := http2.HeadersFrameParam{StreamID: 1, BlockFragment: block.Bytes(), EndHeaders: true, EndStream: true}
	if err := errors.Join(framer.WriteSettings(), framer.WriteHeaders(headers)); err != nil {
		return "", err
	}
	if _, err := output.WriteTo(c); err != nil {
		return "", err
	}
	for {
		frame, err := framer.ReadFrame()
		if err != nil {
			return "", err
		}
		switch frame := frame.(type) {
		case *http2.RSTStreamFrame:
			return rejectedTarget, nil
		case *http2.MetaHeadersFrame:
			if frame.PseudoValue("status") == "400" {
				return rejectedTarget, nil
			}
			for _, field := range frame.RegularFields() {
				if field.Name == seenTargetHeader {
					return field.Value, nil
				}
			}
			return "", fmt.Errorf("unexpected response %v", frame.Fields)
		}
	}
}

// requestTargets generates valid and invalid targets. They have no space or line feed, which would end a target in
// HTTP/1.1.
func requestTargets() *rapid.Generator[string] {
	start := rapid.OneOf(
		rapid.Just("/"),
		rapid.SampledFrom([]string{"", "*", "//", "http://a", "HTTPS://a:1/", "http://b@a/", "ftp://a/", "http:", "http:/"}),
	)
	anyByte := rapid.Map(rapid.Byte(), func(b byte) string { return string([]byte{b}) })
	piece := rapid.OneOf(
		rapid.StringMatching(`[!-~]`),
		rapid.SampledFrom([]string{"a", "/", "?", "..", "[", "]", "|", "#", `\`, "é", "%2F", "%5B", "%zz"}),
		anyByte.Filter(func(s string) bool { return s != " " && s != "\n" }),
	)
	return rapid.Custom(func(t *rapid.T) string {
		return start.Draw(t, "start") + strings.Join(rapid.SliceOfN(piece, 0, 6).Draw(t, "pieces"), "")
	})
}

// TestAllServersAcceptTheSameTargets also checks that their handlers see the same path and query.
func TestAllServersAcceptTheSameTargets(t *testing.T) {
	tr, _ := newTLSTransport(t, true)
	cfg := Config{MaxConns: 100, Secure: tr.secure}
	loop := tr.start(t, New(newHTTPServer(targetHandler{usesLoop: true}), cfg), nil)
	lending := tr.start(t, New(newHTTPServer(targetHandler{}), cfg), nil)
	withoutLoops := tr.start(t, NewWithoutLoops(newHTTPServer(targetHandler{}), cfg), nil)
	http2Config := tr.client.Clone()
	http2Config.NextProtos = []string{"h2"}

	seenBy := func(s *testServer, usesHTTP2 bool, target string) (string, error) {
		c := s.dial(t).tcp
		defer c.Close()
		if usesHTTP2 {
			return sendTargetOverHTTP2(tls.Client(c, http2Config), target)
		}
		return sendTargetOverHTTP1(c, target)
	}
	compare := func(t rapid.TB, target string) (seenByLoop string) {
		want, err := seenBy(loop, false, target)
		if err != nil {
			t.Fatalf("sending %q to a loop failed with %v, want a response", target, err)
		}
		for _, other := range []struct {
			name      string
			server    *testServer
			usesHTTP2 bool
		}{
			{"a lent connection", lending, false},
			{"HTTP/1.1 without loops", withoutLoops, false},
			{"HTTP/2 beside loops", loop, true},
			{"HTTP/2 without loops", withoutLoops, true},
		} {
			if other.usesHTTP2 && !strings.HasPrefix(target, "/") && want != rejectedTarget {
				continue // HTTP/2 sends the scheme and the host of a URL in other fields.
			}
			if got, err := seenBy(other.server, other.usesHTTP2, target); err != nil || got != want {
				t.Fatalf("%s: the target %q gave %s and error %v, want %s as on a loop", other.name, target, got, err, want)
			}
		}
		return want
	}

	for target, want := range map[string]string{
		"/skus/TEE[XL]?a[]=b|c": `"/skus/TEE[XL]" "a[]=b|c"`,
		"/skus/é|1":             `"/skus/%C3%A9%7C1" ""`,
		"/skus/50%":             rejectedTarget,
		"ftp://a/skus":          rejectedTarget,
	} {
		if got := compare(t, target); got != want {
			t.Fatalf("the target %q gave %s, want %s", target, got, want)
		}
	}
	testseed.Check(t, func(t *rapid.T) { compare(t, requestTargets().Draw(t, "target")) })
}
