package shardrpc

import (
	"bytes"
	"context"
	"errors"
	"math"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"

	"stockade/allocator"
	"stockade/internal/testutil/fuzzing"
	"stockade/raftfsm/events"
	"stockade/raftfsm/format/formattest"
	"stockade/shard/transport/peerhttp"
	"stockade/shard/transport/peernet"
)

var fullReport = allocator.BucketReport{
	Shard: 3, SKU: "sku-1", Known: true, Anchor: true, Policy: allocator.Policy{Version: 7, MaxPerBuyer: 3, LateConfirm: allocator.LateConfirmReject},
	Adjusted: -4, Available: 5, Flows: []allocator.Flow{{Peer: 1, Sent: 2, Acked: 1, Received: 3}},
	Outbox: []allocator.InTransit{{To: 1, Seq: 9, Quantity: 4}}, Metadata: []byte(`{"a":1}`),
	Vector: allocator.Vector{Sent: []uint64{1, 2, 0, 4}, Acked: []uint64{1, 1, 0, 4}, Received: []uint64{0, 5, 0, 6}},
	Hash:   math.MaxUint64, Shards: 4, Rate: 2.5,
}

var fullReservation = allocator.Reservation{
	ID: allocator.ReservationID{Shard: 3, Seq: 99}, Status: allocator.StatusConfirmed,
	Lines: []allocator.Line{{SKU: "a", Quantity: 1}, {SKU: "b"}}, BuyerID: "buyer", Reference: "ref", Created: 1, Expires: 2, Ended: 3,
}

// TestDocumentFixtures checks that nodes of other releases understand every request and response.
func TestDocumentFixtures(t *testing.T) {
	type documents struct {
		Buckets          BucketsRequest
		BucketsAnswer    []BucketAnswer
		Reservation      ReservationRequest
		ReservationFound ReservationAnswer
		SKUs             SKUsRequest
		SKUsAnswer       SKUsAnswer
		Exist            ExistRequest
		ExistAnswer      ExistAnswer
		Open             OpenRequest
		OpenAnswer       OpenAnswer
		Events           EventsRequest
		EventsPart       eventsChunk
		Status           statusRequest
		StatusAnswer     Status
		Levels           levelsStreamRequest
		LevelsReply      LevelsReply
		BulkJob          BulkJobRequest
		BulkJobAnswer    BulkJobAnswer
	}
	formattest.Documents[documents](t, "documents")
	// Format 5 gained fields after its fixture was written. This fixture has all fields of the release.
	formattest.Documents[documents](t, "released")
}

// TestReports: a report arrives as it is, unless nobody could compute with it.
func TestReports(t *testing.T) {
	report := fullReport
	node := &fakeNode{
		status:  leads("n1", 1, 0),
		buckets: func(BucketsRequest) ([]BucketAnswer, error) { return []BucketAnswer{{Shard: 3, Report: &report}}, nil },
		levels:  func() (LevelStream, error) { return levelsOf{&report}, nil },
	}
	c := connected(t, serve(t, node).client(t, "n1"))
	read := func() (allocator.BucketReport, error) {
		stream, err := c.Levels(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		levels, levelsErr := stream.Poll(t.Context(), LevelsRequest{Probe: 1})
		a, err := c.Buckets(t.Context(), BucketsRequest{SKU: "sku-1"})
		if (levelsErr == nil) != (err == nil) {
			t.Fatalf("of the bucket: %v, of the level: %v", err, levelsErr)
		}
		if err != nil {
			return allocator.BucketReport{}, err
		}
		if !reflect.DeepEqual(levels.Shards[0].Changed[0], *a[0].Report) {
			t.Errorf("as a level it is %+v", levels)
		}
		return *a[0].Report, nil
	}
	if got, err := read(); err != nil || !reflect.DeepEqual(got, fullReport) {
		t.Errorf("got  %+v (%v)\nwant %+v", got, err, fullReport)
	}
	for _, change := range []func(){
		func() { report.Rate = -1 }, func() { report.Rate = 1e300 }, func() { report.Vector.Received = []uint64{1} },
	} {
		report = fullReport
		change()
		if _, err := read(); !errors.Is(err, errInvalidReport) {
			t.Errorf("%+v was taken: %v", report, err)
		}
	}
}

// levelsOf is a LevelStream that has one report.
type levelsOf struct{ report *allocator.BucketReport }

func (l levelsOf) Poll(context.Context, LevelsRequest) (LevelsReply, error) {
	return LevelsReply{Shards: []ShardLevels{{Changed: []allocator.BucketReport{*l.report}}}}, nil
}

// TestEventsTravel: events arrive in parts, until there are no more, the node fails, or nobody wants them.
func TestEventsTravel(t *testing.T) {
	broken := errors.New("it broke")
	parts := []string{"one", strings.Repeat("two", 50_000), "three"}
	var fails error
	node := &fakeNode{status: leads("n1", 1, 0), events: func(r EventsRequest, consume func([]byte) error) (EventsAnswer, error) {
		for _, p := range parts {
			if err := consume([]byte(p)); err != nil {
				return EventsAnswer{}, err
			}
		}
		return EventsAnswer{Next: r.From}, fails
	}}
	c := connected(t, serve(t, node).client(t, "n1"))
	var got []string
	read := func(refuse error) (EventsAnswer, error) {
		got = nil
		return c.Events(t.Context(), EventsRequest{Shard: 1, From: events.Now}, func(entries []byte) error {
			got = append(got, string(entries))
			return refuse
		})
	}
	if a, err := read(nil); err != nil || a.Next != events.Now || !reflect.DeepEqual(got, parts) {
		t.Errorf("%d parts, %+v, %v", len(got), a, err)
	}
	if _, err := read(broken); !errors.Is(err, broken) || len(got) != 1 {
		t.Errorf("%d parts were refused: %v", len(got), err)
	}
	fails = broken
	if _, err := read(nil); err == nil {
		t.Error("what the node broke off looks complete")
	}
}

// strict fails the test when it is asked for more than the limits.
func strict(t *testing.T) *fakeNode {
	return &fakeNode{
		buckets: func(r BucketsRequest) ([]BucketAnswer, error) {
			if len(r.Shards) > MaxBucketsPerRequest || !allocator.ValidSKU(r.SKU) {
				t.Errorf("asked for %d buckets of %q", len(r.Shards), r.SKU)
			}
			return nil, nil
		},
		skus: func(r SKUsRequest) (SKUsAnswer, error) {
			if r.Limit > MaxSKUsPerRequest {
				t.Errorf("asked for %d SKUs", r.Limit)
			}
			return SKUsAnswer{}, nil
		},
		levels: func() (LevelStream, error) { return new(countedLevels), nil },
	}
}

// Memory limits for decoding: an empty object is three bytes with its comma, and becomes a struct in a list that
// grows.
const requestPerByte, levelsPerByte, always = 256, 1024, 128 << 10

// FuzzRequests sends anything to the peer port, as strangers can.
func FuzzRequests(f *testing.F) {
	paths := []string{"/buckets", "/reservation", "/skus", "/exist", "/open", "/samples", "/status", "/events"}
	for i, r := range []any{
		BucketsRequest{SKU: "a", Shards: make([]allocator.ShardID, MaxBucketsPerRequest+1)}, ReservationRequest{ID: fullReservation.ID},
		SKUsRequest{Limit: MaxSKUsPerRequest + 1}, ExistRequest{SKUs: make([]allocator.SKU, 5000)}, OpenRequest{Limit: 3}, 7,
		statusRequest{Node: "n1"}, EventsRequest{From: events.Now}, levelsStreamRequest{1, LevelsRequest{Probe: 1, Add: []allocator.SKU{"a"}}},
	} {
		b, err := peerhttp.Encode(r)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(byte(i), b)
	}
	f.Fuzz(func(t *testing.T, which byte, body []byte) {
		node := strict(t)
		if which %= byte(len(paths) + 1); int(which) == len(paths) {
			s := levelServer{node: node, streams: make(map[*peernet.Conn][]*serverLevelStream)}
			fuzzing.InProportion(t, body, requestPerByte, always, func() { _, _ = s.handlePoll(t.Context(), nil, body) })
			return
		}
		mux := http.NewServeMux()
		Register(mux, node)
		r, w := httptest.NewRequest(http.MethodPost, paths[which], bytes.NewReader(body)), httptest.NewRecorder()
		fuzzing.InProportion(t, body, requestPerByte, always, func() { mux.ServeHTTP(w, r) })
	})
}

// FuzzLevels reads what may be the levels of another node.
func FuzzLevels(f *testing.F) {
	b, err := peerhttp.Encode(LevelsReply{Shards: []ShardLevels{{Shard: 3, AsOf: 2, Changed: []allocator.BucketReport{fullReport}}}, Terms: []ShardTerm{{3, 8}}})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(b)
	f.Add([]byte(`{"Shards":[{"Changed":[` + strings.Repeat("{},", 5000) + `{}]}]}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		fuzzing.InProportion(t, data, levelsPerByte, always, func() { _, _ = decodeLevels(data) })
	})
}
