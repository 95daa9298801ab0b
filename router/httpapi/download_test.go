package httpapi

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"net/http/httptest"
	"strings"
	"testing"
)

// TestExportMarksItsEndInHTTP10 checks that an export is sent as gzip exactly if the protocol cannot mark the end of
// the response and the client accepts gzip.
func TestExportMarksItsEndInHTTP10(t *testing.T) {
	h := newHarness(t)
	for _, tc := range []struct {
		protoMinor     int
		acceptEncoding string
		wantGzip       bool
	}{
		{0, "gzip", true},
		{0, "br, GZIP; q=0.5", true},
		{0, "gzip;q=0", false},
		{0, "identity", false},
		{1, "gzip", false},
	} {
		request := newRequest("GET", "/v1/skus", "", "Accept: "+csvType, "Accept-Encoding: "+tc.acceptEncoding)
		request.ProtoMinor = tc.protoMinor
		response := httptest.NewRecorder()
		h.admin.ServeHTTP(response, request)
		if isGzip := response.Header().Get("Content-Encoding") == "gzip"; isGzip != tc.wantGzip {
			t.Errorf("%+v: the response has the headers %v", tc, response.Header())
			continue
		}
		file := response.Body.Bytes()
		var err error
		if tc.wantGzip {
			file, err = gunzip(file)
		}
		if err != nil || !strings.Contains(string(file), "\nmug,") {
			t.Errorf("%+v: got %q and the error %v, want the whole export", tc, file, err)
		}
	}
}

func TestFailedExportHasNoGzipTrailer(t *testing.T) {
	failure := errors.New("a shard is unavailable")
	var sent bytes.Buffer
	err := writeAsGzip(&sent, func(out io.Writer) error {
		_, err := io.WriteString(out, "sku\nmug\n")
		return errors.Join(err, failure)
	})
	if !errors.Is(err, failure) {
		t.Errorf("writeAsGzip returned %v, want %v", err, failure)
	}
	if _, err := gunzip(sent.Bytes()); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("reading the response returned %v, want io.ErrUnexpectedEOF", err)
	}
}

func gunzip(data []byte) ([]byte, error) {
	r, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}
