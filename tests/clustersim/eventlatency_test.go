package clustersim

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"

	"stockade/router/api"
)

// maxEventDelay is how soon after a change its event must reach a reader on any node.
const maxEventDelay = 100 * time.Millisecond

// TestEventLatency reads events on the leader, on two followers and on a node without a replica.
func TestEventLatency(t *testing.T) {
	withQuietShop(t, func(shop *quietShop) {
		var streams []*eventStream
		for range 2 { // Readers on the same node share pages, although they poll at different times.
			for _, h := range shop.hosts {
				streams = append(streams, shop.openStream(h, ""))
			}
			<-time.After(45 * time.Millisecond)
		}
		due := map[string]time.Time{}
		for i := range 60 {
			pause := 7 * time.Millisecond
			if i%15 == 0 {
				pause = 5*time.Second + time.Duration(i)*time.Millisecond
			}
			<-time.After(pause)
			reservation := shop.reserve(1)
			due["reservation.reserved "+reservation.ID] = time.Now()
			due["reservation.expired "+reservation.ID] = reservation.ExpiresAt.Time()
		}
		<-time.After(10 * time.Second)

		for _, stream := range streams {
			received := stream.close()
			if len(received) != len(due) {
				shop.t.Errorf("%s: expected %d events, got %d", stream.host, len(due), len(received))
			}
			for _, event := range received {
				if delay := event.at.Sub(due[event.name]); delay > maxEventDelay {
					shop.t.Errorf("%s: expected %s within %v, got it after %v", stream.host, event.name, maxEventDelay, delay)
					break
				}
			}
		}
	})
}

// TestStreamStartsAfterAcknowledgedWrites opens streams on a follower that has not applied the last confirmation.
func TestStreamStartsAfterAcknowledgedWrites(t *testing.T) {
	for name, lag := range map[string]time.Duration{"healthy follower": 0, "lagging follower": 300 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			withQuietShop(t, func(shop *quietShop) {
				reservation := shop.reserve(600)
				<-time.After(5 * time.Second)
				shop.follower.disk.StallSyncs(lag > 0)
				shop.post("/v1/reservations/"+reservation.ID+"/confirm", nil, http.StatusOK)
				fromSnapshot := shop.openStream(shop.follower, "0")
				fromNow := shop.openStream(shop.follower, "")
				<-time.After(lag)
				shop.follower.disk.StallSyncs(false)
				<-time.After(5 * time.Second)

				got := fromSnapshot.close()
				if len(got) != 1 || got[0].name != "reservation.present "+reservation.ID || got[0].status != "confirmed" {
					shop.t.Errorf("after=0: expected the reservation once, as present and confirmed, got %v", got)
				}
				if got := fromNow.close(); len(got) != 0 {
					shop.t.Errorf("without after: expected no events of earlier changes, got %v", got)
				}
			})
		})
	}
}

// quietShop is a cluster of four nodes and one shard, without background traffic.
type quietShop struct {
	*cluster
	leader   *host
	follower *host
}

// withQuietShop runs a test in virtual time, on a cluster that has the SKU "cup".
func withQuietShop(t *testing.T, test func(*quietShop)) {
	inVirtualTime(t, func(t *testing.T) {
		shop := &quietShop{cluster: newCluster(t, 1, 4, 1)}
		shop.setMaxDelays(defaultMaxNetworkDelay, 5*time.Millisecond)
		defer shop.close()
		if err := shop.openAll(); err != nil {
			t.Fatal(err)
		}
		<-time.After(20 * time.Second) // The preferred host takes over the leadership.
		replicas := shop.hosts[0].runningNode().Cluster().Hosts[0]
		if len(replicas) != 3 {
			t.Fatalf("expected 3 replicas, got %v", replicas)
		}
		named := func(name string) *host {
			return shop.hosts[slices.IndexFunc(shop.hosts, func(h *host) bool { return h.name == name })]
		}
		shop.leader = named(replicas[0])
		shop.follower = named(replicas[1])
		response, err := shop.leader.call(true, http.MethodPut, "/v1/skus/cup", "", map[string]any{"on_hand": 1000})
		if err != nil || response.status != http.StatusCreated {
			t.Fatalf("expected the SKU to be created, got %d %s, %v", response.status, response.body, err)
		}
		test(shop)
	})
}

func (s *quietShop) post(path string, body any, wantStatus int) (reservation api.Reservation) {
	response, err := s.leader.call(false, http.MethodPost, path, "", body)
	if err != nil || response.status != wantStatus || json.Unmarshal(response.body, &reservation) != nil {
		s.t.Fatalf("POST %s: expected status %d, got %d %s, %v", path, wantStatus, response.status, response.body, err)
	}
	return reservation
}

func (s *quietShop) reserve(ttlSeconds int) api.Reservation {
	body := map[string]any{"sku": "cup", "quantity": 1, "ttl_seconds": ttlSeconds}
	return s.post("/v1/reservations", body, http.StatusCreated)
}

// eventStream records the reservation events of a response to GET /v1/events.
type eventStream struct {
	*httptest.ResponseRecorder
	host     string
	cancel   context.CancelFunc
	serving  sync.WaitGroup
	received []receivedEvent
}

type receivedEvent struct {
	name   string // The event type and the reservation ID.
	status string
	at     time.Time
}

func (e receivedEvent) String() string { return e.name + " (" + e.status + ")" }

// openStream starts reading events. The reader runs until it is closed or the test ends.
func (s *quietShop) openStream(h *host, after string) *eventStream {
	ctx, cancel := context.WithCancel(s.t.Context())
	stream := &eventStream{ResponseRecorder: httptest.NewRecorder(), host: h.name, cancel: cancel}
	request := httptest.NewRequestWithContext(ctx, http.MethodGet, "http://"+h.name+"/v1/events?after="+after, nil)
	stream.serving.Go(func() { h.dataHandler.ServeHTTP(stream, request) })
	return stream
}

// Write implements http.ResponseWriter. The handler writes only whole lines.
func (s *eventStream) Write(lines []byte) (int, error) {
	for line := range bytes.Lines(lines) {
		var event api.Event
		if err := json.Unmarshal(line, &event); err != nil {
			return 0, err
		}
		if r := event.Data.Reservation; r != nil {
			s.received = append(s.received, receivedEvent{fmt.Sprint(event.Type, " ", r.ID), string(r.Status), time.Now()})
		}
	}
	return len(lines), nil
}

func (s *eventStream) close() []receivedEvent {
	s.cancel()
	s.serving.Wait()
	return s.received
}
