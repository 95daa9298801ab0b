package clustersim

import (
	"fmt"
	"net/http"
	"slices"
	"time"

	"stockade/router/api"
)

const (
	// batchedSKU is so scarce that it often sells out in the middle of a batch.
	batchedSKU   = "badge"
	batchedUnits = 8

	itemsPerBatch = 12
)

// A batcher sends batches whose items travel to their shards in groups. Each item's key is also its reference.
type batcher struct {
	*swarm
	confirmed map[string]string // reservation IDs by key
}

func (s *swarm) newBatcher() *batcher {
	s.createSKU(batchedSKU, jsonObject{"on_hand": batchedUnits})
	return &batcher{swarm: s, confirmed: map[string]string{}}
}

// start starts the batcher, who ends when the simulation stops.
func (b *batcher) start() { b.repeatUntilStopped(time.Second, b.sell) }

// sell reserves a batch, confirms one of its reservations, and cancels the others. It then replaces the sold unit.
func (b *batcher) sell(round int) {
	var items []jsonObject
	for i := range itemsPerBatch {
		key := fmt.Sprintf("badge-%d-%d", round, i%(itemsPerBatch-1)) // The last item is a retry of the first.
		items = append(items, jsonObject{"idempotency_key": key, "reference": key, "sku": batchedSKU, "quantity": 1})
	}
	var actions []jsonObject
	for i, reservation := range b.sendUntilDecided("/v1/reservations/batch", "reservations", items, "reference") {
		switch {
		case reservation == nil:
			b.occurred.add("rejected item")
		case i < itemsPerBatch-1:
			actions = append(actions, jsonObject{"op": "cancel", "id": reservation.ID})
		}
	}
	if len(actions) == 0 {
		return
	}
	actions[0]["op"] = "confirm"
	if sold := b.sendUntilDecided("/v1/actions/batch", "actions", actions, "id")[0]; sold != nil {
		b.occurred.add("confirmed item")
		b.confirmed[sold.Reference] = sold.ID
		path := "/v1/skus/" + batchedSKU + "/restock"
		b.send(httpRequest{admin: true, method: http.MethodPost, path: path, key: sold.Reference, body: jsonObject{"quantity": 1}})
	}
}

// sendUntilDecided repeats a batch until no item needs a retry. It returns each item's reservation, or nil for a rejection. The
// field that identifies an item must match its reservation, and a retry must get the same reservation.
func (b *batcher) sendUntilDecided(path, list string, items []jsonObject, identifyingField string) []*api.Reservation {
	reservations := make([]*api.Reservation, len(items))
	for deadline := time.Now().Add(retryTimeout); !b.t.Failed(); sleepUpTo(b.rand, 200*time.Millisecond) {
		var answer api.BatchAnswer
		b.decode(b.send(httpRequest{method: http.MethodPost, path: path, body: jsonObject{list: items}}), &answer)
		if len(answer.Results) != len(items) || time.Now().After(deadline) {
			b.t.Errorf("%s returned %+v for %d items, want a final result for each within %v", path, answer, len(items), retryTimeout)
			break
		}
		for i, result := range answer.Results {
			got, earlier := result.Reservation, reservations[i]
			if got == nil {
				if earlier != nil && !needsRetry(result) {
					b.t.Errorf("the item %v was rejected with %+v after it got %+v, want a replay", items[i], result.Problem, earlier)
				}
				continue
			}
			if name := items[i][identifyingField]; name != got.ID && name != got.Reference || earlier != nil && earlier.ID != got.ID {
				b.t.Errorf("the item %v got the reservation %+v after %+v, want its own and only one", items[i], got, earlier)
			}
			reservations[i] = got
		}
		if !slices.ContainsFunc(answer.Results, needsRetry) {
			break
		}
		b.occurred.add("item that needs a retry")
	}
	return reservations
}

func needsRetry(r api.BatchResult) bool {
	return r.Status >= http.StatusInternalServerError || r.Status == http.StatusTooManyRequests
}

// check checks that no key has two reservations, that no confirmation is lost, and that the stock matches the reservations.
func (b *batcher) check() {
	idByKey := map[string]string{}
	for _, reservation := range b.searchBySKU(batchedSKU) {
		if other, ok := idByKey[reservation.Reference]; ok {
			b.t.Errorf("the key %s has the reservations %s and %s, want one", reservation.Reference, other, reservation.ID)
		}
		idByKey[reservation.Reference] = reservation.ID
	}
	for key, id := range b.confirmed {
		if idByKey[key] != id {
			b.t.Errorf("the key %s has the reservation %q, want the confirmed %s", key, idByKey[key], id)
		}
	}
	if got := b.readReconciliation(batchedSKU); !got.Balanced || got.Reserved+got.Committed != len(idByKey) {
		b.t.Errorf("the stock reconciliation of %s is %+v, want it balanced with %d units", batchedSKU, got, len(idByKey))
	}
}
