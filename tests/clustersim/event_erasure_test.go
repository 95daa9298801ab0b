package clustersim

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testseed"
	"stockade/raftfsm/events"
	"stockade/router/api"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
	"stockade/shard/storage/eventstore"
	"stockade/shard/storage/wal"
)

const erasureSKU = "personal"

// TestErasureCoversEventHistory erases buyers while all replicas run, while one is down briefly, and while one is down
// until the others have forgotten the erasure. No read may return an erased ID, and no disk may keep one.
func TestErasureCoversEventHistory(t *testing.T) {
	suite.Require(t, suite.Full)
	const eraseEvery = 5 * time.Second
	simulate(t, testseed.Seed(t), func(sim *simulation) {
		takeSnapshotsOften(sim)
		sim.baseConfig.Storage.EraseEvery = eraseEvery
	}, func(sim *simulation, _ *rand.Rand) {
		live, stop := sim.followEvents()
		defer stop()
		sim.mustCall(true, http.MethodPut, "/v1/skus/"+erasureSKU, "", map[string]any{"on_hand": 100})
		remaining := []string{"ann", "bob", "cem", "dee", "eve"}
		for _, buyer := range remaining {
			sim.buy(buyer)
		}
		sim.waitForBuyersOnDisk(remaining)
		sim.checkBuyersInReads(remaining) // This also fills the routers' caches.
		erase := func() {
			sim.mustCall(true, http.MethodPost, "/v1/buyers/erase", "", api.EraseBuyerRequest{BuyerID: remaining[0]})
			remaining = remaining[1:]
		}

		erase()
		sim.checkBuyersInReads(remaining)
		sim.waitForBuyersOnDisk(remaining)

		for _, downtime := range []time.Duration{timeToFallBehind, 6 * eraseEvery} {
			sim.hosts[1].stop(t)
			erase()
			<-time.After(downtime)
			sim.restartStoppedNodes()
			sim.checkReplicaNeverServesOthers(sim.hosts[1], remaining)
			sim.checkBuyersInReads(remaining)
			sim.waitForBuyersOnDisk(remaining)
		}

		erase()
		sim.powerCycleAll()
		sim.checkBuyersInReads(remaining)
		sim.waitForBuyersOnDisk(remaining)
		sim.waitForCompleteHistories()
		sim.checkReplay(live, sim.hosts[1], "the erasures")
	})
}

// mustCall repeats a request to the first host until it succeeds, and returns the body of the response.
func (sim *simulation) mustCall(admin bool, method, path, key string, body any) (response []byte) {
	sim.eventually(method+" "+path+" succeeds", recoveryTimeout, func() error {
		resp, err := sim.hosts[0].call(admin, method, path, key, body)
		if err != nil || resp.status >= http.StatusMultipleChoices {
			return fmt.Errorf("%d %s %w", resp.status, resp.body, err)
		}
		response = resp.body
		return nil
	})
	return response
}

// buy reserves and confirms one unit for a buyer.
func (sim *simulation) buy(buyer string) {
	request := map[string]any{"buyer_id": buyer, "lines": []map[string]any{{"sku": erasureSKU, "quantity": 1}}}
	var reservation api.Reservation
	if err := json.Unmarshal(sim.mustCall(false, http.MethodPost, "/v1/reservations", "order-of-"+buyer, request), &reservation); err != nil {
		sim.t.Fatal(err)
	}
	sim.mustCall(false, http.MethodPost, "/v1/reservations/"+reservation.ID+"/confirm", "", nil)
}

// checkBuyersInReads checks that a replay from each host contains the given buyers, and never any other.
func (sim *simulation) checkBuyersInReads(want []string) {
	sim.t.Helper()
	for _, h := range sim.hosts {
		sim.eventually(h.name+" replays all buyers", recoveryTimeout, func() error {
			got := sim.replay(h).buyerIDs
			sim.checkNoOtherBuyers(h, got, want)
			if slices.ContainsFunc(want, func(buyer string) bool { return !slices.Contains(got, buyer) }) {
				return fmt.Errorf("the events contain the buyers %v, want %v", got, want)
			}
			return nil
		})
	}
}

func (sim *simulation) checkNoOtherBuyers(h *host, got, want []string) {
	sim.t.Helper()
	if slices.ContainsFunc(got, func(buyer string) bool { return !slices.Contains(want, buyer) }) {
		sim.t.Fatalf("%s returned events with the buyers %v, want only %v", h.name, got, want)
	}
}

// checkReplicaNeverServesOthers reads from the replicas of a host while they catch up, as a new stream would.
func (sim *simulation) checkReplicaNeverServesOthers(h *host, want []string) {
	for range 100 {
		for shard := range allocator.ShardID(defaultShards) {
			request := shardrpc.EventsRequest{Shard: shard, From: events.EndOfLog}
			end, err := h.runningNode().Dispatcher().ReadEvents(sim.t.Context(), request, nil)
			if err != nil {
				continue
			}
			request = shardrpc.EventsRequest{Shard: shard, From: events.Position{Index: 1}, MinReplicaPosition: end}
			_, _ = h.runningNode().LocalRPC().ReadEvents(sim.t.Context(), request, func(entries []byte) error {
				sim.checkNoOtherBuyers(h, sim.buyersIn(entries), want)
				return nil
			})
		}
		<-time.After(20 * time.Millisecond)
	}
}

// buyersIn returns the buyer IDs in encoded entries, except for those in the events that announce an erasure.
func (sim *simulation) buyersIn(entries []byte) (buyers []string) {
	for e, err := range events.Decode(entries, events.Position{}) {
		if err != nil {
			sim.t.Fatal(err)
		}
		if e.Kind != allocator.EventBuyerErased && e.Reservation.BuyerID != "" {
			buyers = append(buyers, e.Reservation.BuyerID)
		}
	}
	return buyers
}

// waitForBuyersOnDisk waits until the files of each host contain exactly the given buyers, which must be sorted.
func (sim *simulation) waitForBuyersOnDisk(want []string) {
	sim.t.Helper()
	sim.eventually("the files contain the right buyers", 2*sim.baseConfig.Storage.EraseEvery, func() error {
		<-time.After(time.Second)
		for _, h := range sim.hosts {
			var got []string
			for shard := range defaultShards {
				got = append(got, sim.buyersOnDisk(clusterconfig.EventHistoryDir(h.dir(), shard))...)
			}
			slices.Sort(got)
			if got = slices.Compact(got); !slices.Equal(got, want) {
				return fmt.Errorf("%s stores %v, want %v", h.name, got, want)
			}
		}
		return nil
	})
}

// buyersOnDisk decompresses a copy of a history's files without any filter, and returns the buyer IDs in it.
func (sim *simulation) buyersOnDisk(dir string) (buyers []string) {
	copied := sim.t.TempDir()
	synctest.Wait() // No goroutine is in the middle of a write.
	if err := os.CopyFS(copied, os.DirFS(dir)); err != nil && !errors.Is(err, os.ErrNotExist) {
		sim.t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	buffer := events.NewLog(0)
	buffer.Reset(math.MaxUint32)
	store := eventstore.New(eventstore.Config{Limits: eventstore.DefaultLimits(), Files: wal.OS{}, Now: time.Now, Log: log})
	history := store.NewHistory(eventstore.HistoryConfig{
		Dir: copied, Buffer: buffer, Enabled: func() bool { return false }, ReplayUntil: math.MaxUint32, Log: log,
	})
	history.Start()
	defer history.Close()
	for at := history.Oldest(); at.Index < math.MaxUint32; {
		page, err := history.Read(at)
		if missing, ok := errors.AsType[*eventstore.MissingError](err); ok {
			page.Next = missing.Next
		} else if err != nil {
			sim.t.Fatal(err)
		}
		buyers = append(buyers, sim.buyersIn(page.Entries)...)
		at = page.Next
	}
	return buyers
}
