package clustersim

import (
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"strings"
	"testing"
	"time"

	"stockade/router/api"
)

const advanceTimeRequest = "POST /v1/cluster/advance-time"

// mustAdminister sends a request such as "GET /v1/cluster" to the admin port, and decodes the response.
func (h *host) mustAdminister(t *testing.T, want int, request string, body, into any) {
	t.Helper()
	method, path, _ := strings.Cut(request, " ")
	resp, err := h.call(true, method, path, "", body)
	if err != nil || resp.status != want || json.Unmarshal(resp.body, into) != nil {
		t.Fatalf("%v: error %v, status %d, want status %d: %s", request, err, resp.status, want, resp.body)
	}
}

func (h *host) clusterStatus(t *testing.T) (status api.Cluster) {
	t.Helper()
	h.mustAdminister(t, http.StatusOK, "GET /v1/cluster", nil, &status)
	return status
}

func (h *host) advanceTime(t *testing.T, query string) (advance api.TimeAdvance) {
	t.Helper()
	h.mustAdminister(t, http.StatusOK, advanceTimeRequest+query, nil, &advance)
	return advance
}

// wantTimeLag checks the lag of every shard, to the second.
func (h *host) wantTimeLag(t *testing.T, want time.Duration) {
	t.Helper()
	for _, s := range h.clusterStatus(t).Shards {
		if s.TimeLagSeconds == nil {
			t.Fatalf("the lag of shard %d is unknown, want %v", s.Shard, want)
		}
		if math.Abs(*s.TimeLagSeconds-want.Seconds()) > 1 {
			t.Fatalf("shard %d lags by %v s, want %v", s.Shard, *s.TimeLagSeconds, want)
		}
	}
}

// shiftWallClocks sets the offset of each host's wall clock.
func (c *cluster) shiftWallClocks(offsets ...time.Duration) {
	for i, offset := range offsets {
		c.hosts[i].clock.wallOffset.Store(int64(offset))
	}
}

// openSettledCluster starts a cluster with one active shard, and waits until its leaders are in place.
func openSettledCluster(t *testing.T) *cluster {
	c := newCluster(t, 1, defaultHosts, defaultShards)
	c.baseConfig.InUse = 1
	c.mustOpenAll(t)
	return c
}

// mustOpenAll starts the stopped nodes, and waits until the cluster has settled.
func (c *cluster) mustOpenAll(t *testing.T) {
	t.Helper()
	if err := c.openAll(); err != nil {
		t.Fatal(err)
	}
	time.Sleep(15 * time.Second)
}

// TestAdvanceTime removes a lag of ten minutes while one clock is a day ahead. The lag must stay away after a failover.
func TestAdvanceTime(t *testing.T) {
	const lag = 10 * time.Minute
	inVirtualTime(t, func(t *testing.T) {
		c := openSettledCluster(t)
		defer c.close()
		admin := c.hosts[0]
		shop := apiClient{t, admin}
		shop.mustCall(http.StatusCreated, "PUT", "/v1/skus/shoe", "", scheduleDraw(5), nil)
		shop.mustCall(http.StatusCreated, "PUT", "/v1/skus/mug", "", jsonObject{"on_hand": 5}, nil)
		reserve := func(ttl time.Duration) (r api.Reservation) {
			request := jsonObject{"sku": "mug", "quantity": 1, "ttl_seconds": ttl.Seconds()}
			shop.mustCall(http.StatusCreated, "POST", "/v1/reservations", fmt.Sprint("order-", ttl), request, &r)
			return r
		}
		short, long := reserve(lag-time.Minute), reserve(lag+time.Minute)
		admin.wantTimeLag(t, 0)

		c.shiftWallClocks(24*time.Hour, lag, lag)
		preview := admin.advanceTime(t, "?dry_run=1")
		want := api.TimeAdvance{To: preview.To, Seconds: preview.Seconds, ExpiringReservations: 1, OpeningSales: 1, ShortenedDraws: 1}
		if preview != want || math.Abs(preview.Seconds-lag.Seconds()) > 1 {
			t.Errorf("the dry run returned %+v, want %+v with a lag of %v", preview, want, lag)
		}
		admin.wantTimeLag(t, lag)

		advance := admin.advanceTime(t, "")
		for _, h := range c.hosts {
			if now := (apiClient{t, h}).shoeAvailability("").AsOf; now < advance.To {
				t.Errorf("the router of %s uses the time %s, want at least %s", h.name, now, advance.To)
			}
		}
		admin.wantTimeLag(t, 0)
		for id, status := range map[string]api.Status{short.ID: "expired", long.ID: long.Status} {
			var got api.Reservation
			if shop.mustCall(http.StatusOK, "GET", "/v1/reservations/"+id, "", nil, &got); got.Status != status {
				t.Errorf("reservation %s is %s, want %s", id, got.Status, status)
			}
		}

		c.shiftWallClocks(lag)
		for i, h := range c.hosts {
			if err := h.kill(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(5 * time.Second)
			survivor := c.hosts[(i+1)%len(c.hosts)]
			survivor.wantTimeLag(t, 0)
			if repeated := survivor.advanceTime(t, ""); repeated.Seconds != 0 {
				t.Errorf("without %s, a repeated request returned %+v, want no change", h.name, repeated)
			}
			h.reconnect()
			c.mustOpenAll(t)
		}
	})
}

// TestAdvanceTimeNeedsAgreeingClocks leaves two nodes running, one of which has a wrong clock.
func TestAdvanceTimeNeedsAgreeingClocks(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := openSettledCluster(t)
		defer c.close()
		admin := c.hosts[0]
		c.hosts[2].stop(t)
		c.shiftWallClocks(time.Hour, time.Minute)
		time.Sleep(5 * time.Second)
		for _, s := range admin.clusterStatus(t).Shards {
			if s.TimeLagSeconds != nil {
				t.Errorf("shard %d lags by %v s, want an unknown lag", s.Shard, *s.TimeLagSeconds)
			}
		}
		admin.mustAdminister(t, http.StatusConflict, advanceTimeRequest, nil, new(api.Problem))

		c.shiftWallClocks(time.Minute, time.Minute, time.Minute)
		admin.wantTimeLag(t, time.Minute)
		admin.advanceTime(t, "")
		c.mustOpenAll(t) // The node that missed the change leads shards again.
		admin.wantTimeLag(t, 0)
	})
}
