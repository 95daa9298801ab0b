package eventloop

import (
	"bytes"
	"crypto/tls"
	"io"
	"net"
	"net/http/httptest"
	"slices"
	"testing"

	"golang.org/x/net/http2"
)

func TestAdvanceGoAwayKeepsOrderOfFrames(t *testing.T) {
	settings := encodeFrame(t, func(f *http2.Framer) error { return f.WriteSettings() })
	data := encodeFrame(t, func(f *http2.Framer) error { return f.WriteData(1, true, []byte("a")) })
	finalGoAway := encodeFrame(t, func(f *http2.Framer) error { return f.WriteGoAway(1, http2.ErrCodeNo, nil) })
	for name, tc := range map[string]struct{ beforeEnd, afterEnd, want [][]byte }{
		"SETTINGS comes first": {
			afterEnd: [][]byte{settings, data, data},
			want:     [][]byte{settings, ping, ping, advanceGoAway, data, data},
		},
		"the last stream never rises": {
			beforeEnd: [][]byte{settings, finalGoAway},
			afterEnd:  [][]byte{data},
			want:      [][]byte{settings, finalGoAway, data},
		},
	} {
		if got, want := outputAroundEnd(t, tc.beforeEnd, tc.afterEnd), slices.Concat(tc.want...); !bytes.Equal(got, want) {
			t.Errorf("%s: the client received %x, want %x", name, got, want)
		}
	}
}

func encodeFrame(t *testing.T, write func(*http2.Framer) error) []byte {
	var frame bytes.Buffer
	if err := write(http2.NewFramer(&frame, nil)); err != nil {
		t.Fatal(err)
	}
	return frame.Bytes()
}

// outputAroundEnd writes frames before and after announceEnd, and returns the bytes that the client receives.
func outputAroundEnd(t *testing.T, beforeEnd, afterEnd [][]byte) []byte {
	certified := httptest.NewTLSServer(nil)
	certified.Close()
	serverSide, clientSide := net.Pipe()
	defer clientSide.Close()
	c := &http2Conn{Conn: tls.Server(serverSide, certified.TLS), setCork: func(bool) {}, pingAcks: make(chan struct{}, 1)}
	c.pingAcks <- struct{}{}
	go func() { // It ends after its writes, which fail once the client has closed the pipe.
		defer c.Close()
		for _, frame := range beforeEnd {
			_, _ = c.Write(frame)
		}
		c.announceEnd()
		for _, frame := range afterEnd {
			_, _ = c.Write(frame)
		}
	}()
	received, err := io.ReadAll(tls.Client(clientSide, &tls.Config{InsecureSkipVerify: true}))
	if err != nil {
		t.Fatal(err)
	}
	return received
}
