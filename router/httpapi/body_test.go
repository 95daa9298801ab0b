package httpapi

import (
	"archive/zip"
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"stockade/internal/overload"
	"stockade/internal/testutil/overloadtest"
	"stockade/internal/testutil/simtime"
	"stockade/router/eventloop"
	"stockade/router/httpapi/budget"
	"stockade/router/problems"
)

const batchOfOne = `{"reservations":[` + reserveOneDemo + `]}`

// padded returns a JSON document with spaces appended up to the given size.
func padded(document string, size int) string {
	return document + strings.Repeat(" ", size-len(document))
}

// limitBodyMemory gives both ports a budget that the largest body exceeds. The returned claim has used up the budget
// for large requests.
func (h *harness) limitBodyMemory() *budget.Claim {
	b := budget.New(64 << 20)
	h.data.(*portHandler).BodyBudget = b
	h.admin.(*portHandler).BodyBudget = b
	claim := b.NewClaim()
	claim.Resize(1 << 30)
	return &claim
}

// TestBodyBudget checks that large requests of every kind are rejected while the budget is used up, that smaller ones
// are still served, and that each large request fits when it is alone.
func TestBodyBudget(t *testing.T) {
	var workbook bytes.Buffer
	archive := zip.NewWriter(&workbook)
	sheet, _ := archive.Create("sheet.xml")
	_, _ = sheet.Write(make([]byte, 1<<20))
	_ = archive.Close()

	h := newHarness(t)
	other := h.limitBodyMemory()
	for _, tc := range []struct {
		name, path, body string
		wantAlone        int
	}{
		{"batch", "/v1/reservations/batch", padded(batchOfOne, maxBatchBodyBytes), http.StatusOK},
		{"short rows", "/v1/skus/import?dry_run=1", "sku,on_hand\nhat,1" + strings.Repeat("\n", 5000), http.StatusOK},
		{"compressed file", "/v1/skus/import", workbook.String(), http.StatusBadRequest},
	} {
		for _, isChunked := range []bool{false, true} {
			send := func() *testResponse {
				r := newRequest("POST", tc.path, tc.body)
				if isChunked {
					r.ContentLength = -1
				}
				return h.send(r)
			}
			t.Logf("%s, chunked: %t", tc.name, isChunked)
			before := h.stateFingerprint()
			rejected := send()
			rejected.wantProblem(http.StatusServiceUnavailable, problems.Overloaded)
			if rejected.Header.Get("Retry-After") == "" || h.stateFingerprint() != before {
				t.Error("the rejection has no Retry-After, or the request changed the state")
			}
			h.do("POST", "/v1/reservations", reserveOneDemo).wantStatus(http.StatusCreated)
			h.do("POST", "/v1/reservations", padded(reserveOneDemo, maxCartBodyBytes)).wantStatus(http.StatusCreated)
			h.do("POST", "/v1/reservations/batch", padded(batchOfOne, 400<<10)).wantStatus(http.StatusOK)

			other.Release()
			send().wantStatus(tc.wantAlone)
			if !other.Resize(1 << 30) {
				t.Fatal("the request did not release its memory")
			}
		}
	}
}

// TestBodyBudgetCoversBatchesOnLoops uses a batch that is small enough for an event loop, but too large to go uncounted.
func TestBodyBudgetCoversBatchesOnLoops(t *testing.T) {
	h := newHarness(t)
	other := h.limitBodyMemory()
	other.Resize(8 << 20) // It now fills the budget for medium requests.
	batch := padded(batchOfOne, maxUnclaimedLoopBodyBytes+1)
	h.do("POST", "/v1/reservations/batch", batch).wantProblem(http.StatusServiceUnavailable, problems.Overloaded)
	if usesEventLoops(t) {
		h.do("POST", "/v1/reservations/batch", padded(batchOfOne, maxUnclaimedLoopBodyBytes)).wantStatus(http.StatusOK)
	}

	other.Release()
	h.do("POST", "/v1/reservations/batch", batch).wantStatus(http.StatusOK)
	if !other.Resize(8 << 20) {
		t.Error("the request did not release its memory")
	}
}

// TestImportBeyondMemoryIsRejected checks that a preview is rejected if it does not fit even when it is alone.
func TestImportBeyondMemoryIsRejected(t *testing.T) {
	h := newHarness(t)
	h.limitBodyMemory().Release()
	response := h.do("POST", "/v1/skus/import?dry_run=1", "sku,on_hand\n"+strings.Repeat("hat,0\n", 10_000))
	response.wantProblem(http.StatusBadRequest, problems.InvalidRequest)
	if !bytes.Contains(response.body, []byte("split the file")) {
		t.Errorf("the response is %s, want advice to split the file", response.body)
	}
}

// TestRejectionReachesSendingClient checks that a client gets the 503 both before it sends its body, and if it reads
// only after it has sent the whole body.
func TestRejectionReachesSendingClient(t *testing.T) {
	h := newHarness(t)
	h.limitBodyMemory()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := eventloop.New(&http.Server{Handler: h.data}, eventloop.Config{MaxConns: 100})
	defer server.Close()
	go server.Serve(listener) //nolint:errcheck // It ends with the test.
	for _, body := range []string{"", padded(batchOfOne, maxBatchBodyBytes)} {
		conn, err := net.Dial("tcp", listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		_ = conn.(*net.TCPConn).SetWriteBuffer(64 << 10) // The kernel must not absorb the body.
		const head = "POST /v1/reservations/batch HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n%s"
		if _, err := fmt.Fprintf(conn, head, maxBatchBodyBytes, body); err != nil {
			t.Fatalf("sending %d bytes failed: %v", len(body), err)
		}
		response, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatal(err)
		}
		problem, err := io.ReadAll(response.Body)
		if err != nil || !bytes.Contains(problem, []byte(problems.Overloaded)) {
			t.Errorf("after %d bytes, the response is %s with error %v, want overloaded", len(body), problem, err)
		}
	}
	overloadtest.ExpectOnly(t, overload.SharedCounter(h.reg), overload.BodyMemory, 2)
}

// TestRejectedHTTP2BodyIsDiscarded checks that an HTTP/2 stream is not reset while the client is still sending.
func TestRejectedHTTP2BodyIsDiscarded(t *testing.T) {
	h := newHarness(t)
	h.limitBodyMemory()
	body := strings.NewReader(padded(batchOfOne, maxBatchBodyBytes))
	r := httptest.NewRequest(http.MethodPost, "/v1/reservations/batch", body)
	r.ProtoMajor = 2
	a := h.send(r)
	a.wantProblem(http.StatusServiceUnavailable, problems.Overloaded)
	if body.Len() > 0 || a.Header.Get("Connection") != "" {
		t.Errorf("%d bytes are unread and the headers are %v, want none and an open connection", body.Len(), a.Header)
	}
}

// slowUpload is a request body that pauses before each read, and a response writer that applies read deadlines to it.
type slowUpload struct {
	*httptest.ResponseRecorder
	body     io.Reader
	pause    time.Duration
	onRead   func()
	deadline time.Time

	writeDeadline time.Time
}

func (u *slowUpload) SetWriteDeadline(at time.Time) error {
	u.writeDeadline = at
	return nil
}

func (u *slowUpload) SetReadDeadline(at time.Time) error {
	u.deadline = at
	return nil
}

func (u *slowUpload) Read(p []byte) (int, error) {
	if time.Until(u.deadline) < u.pause {
		time.Sleep(time.Until(u.deadline))
		return 0, os.ErrDeadlineExceeded
	}
	time.Sleep(u.pause)
	u.onRead()
	return u.body.Read(p)
}

// TestSlowBodyGivesUpItsMemory checks in virtual time when a slow body is interrupted. A pause of 250 ms before each
// read amounts to 1 Mbit/s.
func TestSlowBodyGivesUpItsMemory(t *testing.T) {
	const always = time.Hour
	cart, stockFile := route{acceptsLines: true}, route{body: bodyStockFile}
	for _, tc := range []struct {
		name         string
		route        route
		pause        time.Duration
		competingFor time.Duration // How long other requests ask for the same memory.
		want         error
		wantWithin   time.Duration
	}{
		{"slow and alone", cart, time.Second, 0, nil, ReadTimeout},
		{"slow and in the way", cart, time.Second, always, errBodyTooSlow, 8 * time.Second},
		{"slow and no longer in the way", cart, time.Second, 2 * time.Second, nil, ReadTimeout},
		{"fast enough and in the way", stockFile, 250 * time.Millisecond, always, nil, ReadTimeout},
		{"stalled", cart, time.Hour, 0, errBodyTooSlow, slowBodyTimeout},
		{"endless", cart, 4 * time.Second, 0, errBodyTooSlow, ReadTimeout},
		{"very slow stock file", stockFile, 4 * time.Second, 0, nil, time.Hour},
	} {
		simtime.Test(t, func(t *testing.T) {
			const size = maxCartBodyBytes
			b := budget.New(64 << 20)
			startedAt := time.Now()
			upload := &slowUpload{body: bytes.NewReader(make([]byte, size)), pause: tc.pause}
			upload.writeDeadline = startedAt.Add(90 * time.Second)
			upload.onRead = func() {
				if competitor := b.NewClaim(); time.Since(startedAt) <= tc.competingFor {
					competitor.Resize(tc.route.body.estimateFromSize(size))
				}
			}
			c := newCall(&portHandler{Config: Config{BodyBudget: b, Metrics: NewMetrics(newRegistry())}})
			c.route = &endpoint{route: tc.route}
			c.w, c.r = upload, httptest.NewRequest(http.MethodPost, "/", upload)
			c.r.ContentLength = size
			c.receiveBody()
			took := time.Since(startedAt)
			if !errors.Is(c.bodyRejection, tc.want) || took > tc.wantWithin {
				t.Errorf("%s: got %v after %v, want %v within %v", tc.name, c.bodyRejection, took, tc.want, tc.wantWithin)
			}
			if time.Now().After(upload.writeDeadline) {
				t.Errorf("%s: the write deadline passed during the upload, want time for a response", tc.name)
			}
		})
	}
}

// TestErrorsDoNotGrowWithTheRequest sends requests whose errors could repeat large parts of them.
func TestErrorsDoNotGrowWithTheRequest(t *testing.T) {
	long := strings.Repeat("x", 15_000)
	var parameters, fields []string
	for i := range 1000 {
		parameters = append(parameters, fmt.Sprintf("p%d=1", i))
		fields = append(fields, fmt.Sprintf(`"f%d":1`, i))
	}
	badItem := "{" + strings.Join(fields[:20], ",") + "}"
	h := newHarness(t)
	for _, tc := range []struct {
		name, path, body string
		maxBytes         int
	}{
		{"deep nesting", "/v1/reservations", `{"lines":` + strings.Repeat("[", 60_000), 700},
		{"long field name", "/v1/reservations", `{"sku":"demo","quantity":1,"` + long + `":1}`, 1000},
		{"repeated field", "/v1/reservations", `{"` + long + `":1,"` + long + `":1}`, 700},
		{"long parameter", "/v1/reservations?" + long, reserveOneDemo, 700},
		{"many parameters", "/v1/reservations?" + strings.Join(parameters, "&"), reserveOneDemo, 4000},
		{"long path", "/v1/" + long, "", 2500},
		{"long cell", "/v1/skus/import", "sku,on_hand\nhat," + long + "\n", 5000},
		{"invalid items", "/v1/reservations/batch", `{"reservations":[` + strings.Repeat(badItem+",", 999) + "1]}", 700_000},
	} {
		if a := h.do("POST", tc.path, tc.body); len(a.body) > tc.maxBytes {
			t.Errorf("%s: the response has %d bytes, want at most %d: %.300s", tc.name, len(a.body), tc.maxBytes, a.body)
		}
	}
}
