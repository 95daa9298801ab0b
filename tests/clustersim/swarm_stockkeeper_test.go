package clustersim

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"stockade/router/api"
)

// These are the ages of the stockkeeper's documents, in minutes. They are far enough apart for any skew of the clocks.
const (
	beforeFirstCount = 180
	firstCount       = 120
	afterFirstCount  = 60
	secondCount      = 30
)

// receivingSKU gets deliveries under the previous format too.
const receivingSKU = "crate"

const movementsPath = "/v1/movements/batch"

// A stockkeeper reports movements that happened before their SKUs were created. Nobody else uses those SKUs, so their stock can
// be predicted.
type stockkeeper struct {
	*swarm
	onHand     map[string]int // by SKU; a negative number is a shortfall
	deliveries []jsonObject   // of receivingSKU
}

func (s *swarm) newStockkeeper() *stockkeeper {
	s.createSKU(receivingSKU, jsonObject{"on_hand": 0})
	return &stockkeeper{swarm: s, onHand: map[string]int{}}
}

func minutesAgo(minutes int) string {
	return time.Now().Add(-time.Duration(minutes) * time.Minute).UTC().Format(time.RFC3339Nano)
}

// start starts the stockkeeper, who ends when the simulation stops. Most paperwork needs the newest format.
func (k *stockkeeper) start() {
	k.repeatUntilStopped(4*time.Second, func(round int) {
		k.receiveDelivery(round)
		if !k.plan.upgrades {
			k.openStore(fmt.Sprint(round))
		}
	})
}

// check repeats the deliveries, which may precede an upgrade, and compares the stock of all SKUs with the predictions.
func (k *stockkeeper) check() {
	if !k.plan.upgrades || k.isFinalizingUpgrade.Load() {
		k.openStore("last")
	}
	if len(k.deliveries) > 0 {
		if slices.ContainsFunc(k.recordBatch(k.deliveries...), func(r api.MovementResult) bool { return !r.Replayed }) {
			k.t.Errorf("a repeated delivery of %s was accepted as new, want only replays", receivingSKU)
		}
		if k.isFinalizingUpgrade.Load() {
			k.occurred.add("delivery across the upgrade")
		}
	}
	for _, sku := range slices.Sorted(maps.Keys(k.onHand)) {
		want := reconciliation{Available: max(0, k.onHand[sku]), Short: max(0, -k.onHand[sku]), Balanced: true}
		k.eventually("the stock of "+sku+" matches its paperwork", recoveryTimeout, func() error {
			if got := k.readReconciliation(sku); got != want {
				return fmt.Errorf("the stock reconciliation is %+v, want %+v", got, want)
			}
			return nil
		})
	}
}

func (k *stockkeeper) receiveDelivery(round int) {
	delivery := newMovement(api.MovementRestock, receivingSKU, fmt.Sprint("note-", round), 0, jsonObject{"quantity": 1})
	k.recordBatch(delivery)
	k.deliveries = append(k.deliveries, delivery)
	k.onHand[receivingSKU]++
}

// openStore creates a counted warehouse and a store, and then reports their earlier movements.
func (k *stockkeeper) openStore(name string) {
	warehouse, store := "warehouse-"+name, "store-"+name
	k.create(warehouse, 12, true)
	storeIsCounted := k.rand.IntN(3) == 0
	k.create(store, pick(k.rand, 0, 5), storeIsCounted)
	storeHasInitialStock := !storeIsCounted && k.onHand[store] > 0

	deliveryAge, saleAge, moveAge := k.drawAge(), k.drawAge(), k.drawAge()
	moved := pick(k.rand, 2, 11, 20) // The larger moves need the units of other shards, or more than exist.
	k.recordBatch(
		newMovement(api.MovementRestock, warehouse, "Note", deliveryAge, jsonObject{"quantity": 3}),
		newMovement(api.MovementAdjust, warehouse, "till", saleAge, jsonObject{"delta": -1, "reason": "sale"}),
		newMovement(api.MovementMove, warehouse, "van", moveAge, jsonObject{"quantity": moved, "to_sku": store}),
	)
	k.predict(warehouse, 3, deliveryAge == beforeFirstCount)
	k.predict(warehouse, -1, saleAge == beforeFirstCount)
	k.predict(warehouse, -moved, moveAge == beforeFirstCount)
	k.predict(store, moved, storeHasInitialStock || storeIsCounted && moveAge == beforeFirstCount)
	k.occurred.add("dated move")
	if k.onHand[warehouse] < 0 {
		k.occurred.add("shortfall after a move")
	}
	k.repeatDelivery(warehouse, pick(k.rand, strings.ToLower, strings.ToUpper)("Note"), 3)
	k.undoWrongDelivery(pick(k.rand, warehouse, store))
}

func (k *stockkeeper) drawAge() int {
	return pick(k.rand, beforeFirstCount, afterFirstCount, afterFirstCount)
}

func (k *stockkeeper) create(sku string, units int, isCounted bool) {
	body := jsonObject{"on_hand": units}
	if isCounted {
		body["counted_at"] = minutesAgo(firstCount)
	}
	k.write(http.MethodPut, "/v1/skus/"+sku, "create", body)
	k.onHand[sku] = units
}

// predict adds a movement to the expected stock, unless that stock already includes it.
func (k *stockkeeper) predict(sku string, units int, isIncluded bool) {
	if isIncluded {
		k.occurred.add("included movement")
	} else {
		k.onHand[sku] += units
	}
}

// repeatDelivery sends a delivery of a batch to the route for single restocks.
func (k *stockkeeper) repeatDelivery(sku, key string, units int) {
	if resp := k.write(http.MethodPost, "/v1/skus/"+sku+"/restock", key, jsonObject{"quantity": units}); !resp.replayed {
		k.t.Errorf("the delivery of %s with the key %s was accepted as new, want a replay", sku, key)
	}
	k.occurred.add("key in another case")
}

// undoWrongDelivery enters a dated delivery that never happened, and undoes it, sometimes after another count.
func (k *stockkeeper) undoWrongDelivery(sku string) {
	job := "wrong-" + sku
	k.finishBulkRequest("/v1/bulk", job, jsonObject{"skus": []string{sku}, "delta": 4, "happened_at": minutesAgo(k.drawAge())})
	if k.rand.IntN(3) == 0 {
		k.onHand[sku] = 7
		k.write(http.MethodPost, "/v1/skus/"+sku+"/count", "count", jsonObject{"counted": 7, "counted_at": minutesAgo(secondCount)})
		k.occurred.add("undo after a count")
	} else {
		k.occurred.add("undo without a count")
	}
	k.finishBulkRequest("/v1/bulk/undo", "", jsonObject{"id": job})
}

// write sends a request that must succeed.
func (k *stockkeeper) write(method, path, key string, body jsonObject) httpResponse {
	resp := k.send(httpRequest{admin: true, method: method, path: path, key: key, body: body})
	if !resp.succeeded() && !k.t.Failed() {
		k.t.Errorf("%s %s with %v returned %d, want success: %s", method, path, body, resp.status, resp.body)
	}
	return resp
}

// repeatUntilDecided posts a request until its response is final.
func (k *stockkeeper) repeatUntilDecided(path, key string, body jsonObject, isUndecided func(httpResponse) bool) {
	for deadline := time.Now().Add(retryTimeout); ; sleepUpTo(k.rand, 200*time.Millisecond) {
		resp := k.write(http.MethodPost, path, key, body)
		if k.t.Failed() || !isUndecided(resp) {
			return
		}
		if time.Now().After(deadline) {
			k.t.Errorf("%s still returns %s after %v, want a final result", path, resp.body, retryTimeout)
		}
	}
}

func (k *stockkeeper) finishBulkRequest(path, key string, body jsonObject) {
	k.repeatUntilDecided(path, key, body, func(resp httpResponse) bool {
		var result api.BulkResult
		k.decode(resp, &result)
		if result.Refused > result.Retryable {
			k.t.Errorf("%s with %v returned %s, want no rejection", path, body, resp.body)
		}
		return result.Retryable > 0
	})
}

// recordBatch repeats a batch of movements until all of them have succeeded, and returns the last results.
func (k *stockkeeper) recordBatch(movements ...jsonObject) (results []api.MovementResult) {
	k.repeatUntilDecided(movementsPath, "", jsonObject{"movements": movements}, func(resp httpResponse) (isUndecided bool) {
		var answer api.MovementsAnswer
		k.decode(resp, &answer)
		results = answer.Results
		for i, result := range results {
			if needsRetry(api.BatchResult{Status: result.Status}) {
				k.occurred.add("movement that needs a retry")
				isUndecided = true
			} else if result.Problem != nil {
				k.t.Errorf("the movement %v was rejected with %+v, want success", movements[i], result.Problem)
			}
		}
		return isUndecided
	})
	return results
}

// newMovement completes the fields of an item of a batch.
func newMovement(op api.MovementOp, sku, key string, ageInMinutes int, fields jsonObject) jsonObject {
	maps.Copy(fields, jsonObject{"op": op, "sku": sku, "idempotency_key": key, "happened_at": minutesAgo(ageInMinutes)})
	return fields
}
