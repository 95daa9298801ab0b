package leader

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/shard/leader/waitqueue"
	"stockade/shard/shardrpc"
)

// proposeGroup proposes commands together, and returns their results. It fails the test if a command ends twice.
func (s *simShard) proposeGroup(t *testing.T, commands ...allocator.Command) []allocator.Result {
	t.Helper()
	responses := make([]chan shardrpc.Response, len(commands))
	p := &shardrpc.Proposal{Shard: s.shard, Deadline: time.Now().Add(time.Minute)}
	for i, command := range commands {
		p.Commands = append(p.Commands, command.AppendTo(nil))
		responses[i] = make(chan shardrpc.Response, 1)
	}
	p.Done = func(index int, r shardrpc.Response) {
		responses[index] <- r
		close(responses[index])
	}
	s.frontend.Propose(p)
	var results []allocator.Result
	for _, response := range responses {
		results = append(results, decodeApplied(t, <-response))
	}
	return results
}

// TestGroupsSellToZero sends each key twice in one group, while messages between shards are lost.
func TestGroupsSellToZero(t *testing.T) {
	const units, groups, keysPerGroup = 150, 10, 20
	for seed := range uint64(12) {
		shards := 1 + int(seed)%4
		runCluster(t, shards, seed, func(t *testing.T, c *simCluster) {
			c.setLoss(float64(seed%3) / 20)
			c.createSKU(t, "hot", units)
			var sold sync.Map // the key for each reservation ID
			var wg sync.WaitGroup
			for group := range groups {
				var commands []allocator.Command
				for i := range 2 * keysPerGroup {
					key := group*keysPerGroup + i%keysPerGroup
					reserve := newReserve(key, "hot", 1)
					reserve.Reference = fmt.Sprint(key)
					commands = append(commands, reserve)
				}
				wg.Go(func() {
					results := c.shards[group%shards].proposeGroup(t, commands...)
					for i, first := range results[:keysPerGroup] {
						retry, reference := results[keysPerGroup+i], commands[i].(*allocator.Reserve).Reference
						isOwn := first.Code == allocator.CodeOK && first.Reservation.Reference == reference
						if !isOwn && first.Code != allocator.CodeInsufficientStock || retry.Reservation.ID != first.Reservation.ID {
							t.Errorf("seed %d: key %s returned %+v and %+v, want one reservation or none", seed, reference, first, retry)
						}
						if isOwn {
							sold.Store(first.Reservation.ID, reference)
						}
					}
				})
			}
			wg.Wait()
			count := 0
			for range sold.Range {
				count++
			}
			if _, reserved, _ := c.totalLevels("hot"); count != units || reserved != units {
				t.Errorf("seed %d: the groups got %d reservations and %d units are reserved, want %d", seed, count, reserved, units)
			}
		})
	}
}

// TestSoldOutRejectionIsSharedOnlyByEqualRequests puts requests with other results between the rejections of one group.
func TestSoldOutRejectionIsSharedOnlyByEqualRequests(t *testing.T) {
	for _, shards := range []int{1, 2} {
		runCluster(t, shards, 1, func(t *testing.T, c *simCluster) {
			home := c.shards[0]
			sku, stocked := skuAnchoredAt(0, shards, "cup"), skuAnchoredAt(0, shards, "mug")
			c.placeUnits(sku, 0, 1)
			c.placeUnits(stocked, allocator.ShardID(shards-1), 1)
			home.expectCode(t, newReserve(1, sku, 1), allocator.CodeOK)
			newFlood(home).rejectFromRefreshedView(t, sku)

			different := newReserve(1, sku, 1)
			different.Fingerprint++
			results := home.proposeGroup(t,
				newReserve(2, sku, 1), newReserve(1, sku, 1), newReserve(3, sku, 1), different,
				newReserve(4, sku, 5), newReserve(5, stocked, 1), newReserve(6, sku, 1))
			var got []string
			for _, r := range results {
				got = append(got, fmt.Sprint(r.Code, " ", r.Requested))
			}
			const want = "[insufficient-stock 1 ok 0 insufficient-stock 1 idempotency-key-reused 0 insufficient-stock 5 ok 0 insufficient-stock 1]"
			if fmt.Sprint(got) != want {
				t.Errorf("with %d shards, the results are %v, want %s", shards, got, want)
			}
		})
	}
}

// TestSoldOutProofEndsWithItsGroup restocks another shard, so that the state of the rejecting shard does not change.
func TestSoldOutProofEndsWithItsGroup(t *testing.T) {
	runCluster(t, 2, 1, func(t *testing.T, c *simCluster) {
		home := c.shards[0]
		sku := skuAnchoredAt(1, 2, "cup")
		c.placeUnits(sku, 1, 0)
		time.Sleep(time.Second)
		for key := range 3 {
			home.expectCode(t, newReserve(key, sku, 1), allocator.CodeInsufficientStock)
		}
		c.shards[1].apply((&allocator.Restock{Key: allocator.Key{9}, SKU: sku, Quantity: 1}).AppendTo(nil))
		time.Sleep(2 * waitqueue.MaxViewAgeToReject)
		home.expectCode(t, newReserve(3, sku, 1), allocator.CodeOK)
	})
}

func TestSoldOutProofNeedsTheSameStateAndNoBundle(t *testing.T) {
	plain, bundle := newReserve(1, "mug", 1), newBundleReserve(2)
	for name, tc := range map[string]struct {
		first, second *allocator.Reserve
		appliedSince  uint64
		want          bool
	}{
		"an equal request":       {plain, plain, 0, true},
		"an applied command":     {plain, plain, 1, false},
		"a bundle in the first":  {bundle, plain, 0, false},
		"a bundle in the second": {plain, bundle, 0, false},
	} {
		var p predictor
		p.DecodeReserve(tc.first.AppendTo(nil))
		p.rememberSoldOut(&prediction{appliedCommands: 5}, shardrpc.Response{})
		p.DecodeReserve(tc.second.AppendTo(nil))
		if got := p.repeatsSoldOut(&prediction{appliedCommands: 5 + tc.appliedSince}); got != tc.want {
			t.Errorf("with %s, repeatsSoldOut returned %t, want %t", name, got, tc.want)
		}
	}
}
