package client

import (
	"net/url"

	"github.com/go-json-experiment/json"

	"stockade/router/api"
)

// batchable is a write that can be sent either in a batch or as its own request.
type batchable interface {
	// batchItem returns the JSON of the write as an item of a batch. It returns nil if the write is too large to share
	// a request, or if a batch cannot express the write exactly.
	batchItem() []byte
	// ownRequest returns the request that contains only this write.
	ownRequest() (*request, error)
	// lineCount returns the number of lines in all lists of the write.
	lineCount() int
}

// writeBatchable sends a write with retries, and returns the reservation in the response. An attempt joins a batch
// of the given lane if it has to wait for a slot.
func (k *call) writeBatchable(l *lane, write batchable) (*api.Reservation, error) {
	var item []byte
	if !k.client.disableBatching {
		item = write.batchItem()
	}
	if item != nil {
		k.client.batchableCalls.Add(1)
		defer k.client.batchableCalls.Add(-1)
	}
	var reservation *api.Reservation
	err := k.runWithRetries(func(k *call) (result attemptResult) {
		var s *slot
		if item != nil && k.client.maxBatchSize() > 0 {
			a := l.admit(k.ctx, k, item)
			if a.slot == nil && !a.needsOwnRequest {
				reservation = a.reservation
				return a.result
			}
			if a.needsOwnRequest {
				item = nil
				k.hasLargeResponse = a.reservation != nil // The batch has truncated the reservation.
				k.mayHaveTakenEffect = k.mayHaveTakenEffect || a.reservation != nil || a.result.fromProxy
			}
			s = a.slot
		}
		result, reservation = k.sendOwnRequest(write, s)
		return result
	})
	if err != nil {
		return nil, err
	}
	return reservation, nil
}

// sendOwnRequest makes one attempt of a write without a batch. It releases the slot s, which can be nil.
func (k *call) sendOwnRequest(write batchable, s *slot) (result attemptResult, reservation *api.Reservation) {
	if s != nil {
		defer s.release()
	}
	r, err := write.ownRequest()
	if err != nil {
		return attemptResult{outcome: outcomeUnencodable, err: err}, nil
	}
	var body []byte
	if s != nil {
		r.slot = s
		result, body = k.sendUnbatched(r)
	} else {
		isLarge := k.hasLargeResponse || write.lineCount() > maxBatchedLines || len(r.body) > maxBatchedBytes
		result, body = k.sendInLane(r, isLarge)
	}
	if result.outcome == outcomeSucceeded {
		reservation = decodeResponse[api.Reservation](&result, body)
	}
	return result, reservation
}

// encodeBatchItem returns the JSON of an item. It returns nil if the item is too large or cannot be encoded.
func encodeBatchItem(document any) []byte {
	item, err := json.Marshal(document)
	if err != nil || len(item) > maxBatchedBytes {
		return nil
	}
	return item
}

// reserveWrite is a reserve request with its idempotency key.
type reserveWrite api.ReserveBatchItem

func (w *reserveWrite) lineCount() int { return len(w.Lines) }

func (w *reserveWrite) batchItem() []byte {
	key, isKeyEquivalent := parseKey(w.IdempotencyKey)
	// A request that waits for units would delay its whole batch.
	if !isKeyEquivalent || w.WaitMS > 0 || w.lineCount() > maxBatchedLines {
		return nil
	}
	if key == w.IdempotencyKey { // The usual case needs no copy.
		return encodeBatchItem(w)
	}
	return encodeBatchItem(&api.ReserveBatchItem{IdempotencyKey: key, ReserveRequest: w.ReserveRequest})
}

func (w *reserveWrite) ownRequest() (*request, error) {
	return newPost(reservationsPath, w.IdempotencyKey, &w.ReserveRequest)
}

// actionWrite is an action on a reservation.
type actionWrite api.Action

func (a *actionWrite) lineCount() int { return len(a.Lines) + len(a.InsteadOf) }

func (a *actionWrite) batchItem() []byte {
	key, isKeyEquivalent := parseKey(a.IdempotencyKey)
	if !isKeyEquivalent || a.lineCount() > maxBatchedLines {
		return nil
	}
	if key == a.IdempotencyKey { // The usual case needs no copy.
		return encodeBatchItem(a)
	}
	item := api.Action(*a)
	item.IdempotencyKey = key
	return encodeBatchItem(&item)
}

func (a *actionWrite) ownRequest() (*request, error) {
	var document any
	endpoint := string(a.Op)
	switch {
	case a.Op == api.ActionExtend:
		document = &api.ExtendRequest{TTLSeconds: a.TTLSeconds}
	case a.Op == api.ActionChange:
		document = &api.ChangeRequest{Lines: a.Lines, BuyerID: a.BuyerID, Reference: a.Reference, TTLSeconds: a.TTLSeconds}
	case a.Op == api.ActionExchange:
		document = &api.ExchangeRequest{Lines: a.Lines, InsteadOf: a.InsteadOf, WithinLimitGroup: a.WithinLimitGroup}
	case a.Op == api.ActionReturn:
		document = &api.ReturnRequest{
			Lines: a.Lines, BuyerID: a.BuyerID, From: a.From, Disposition: a.Disposition, HappenedAt: a.HappenedAt,
		}
	case a.Op == api.ActionShip:
		document = &api.ShipRequest{Lines: a.Lines, HappenedAt: a.HappenedAt}
	case a.Op == api.ActionCancelShipment:
		endpoint = "cancel-shipment"
		document = &cancelShipmentBody{Lines: a.Lines, HappenedAt: a.HappenedAt}
	case len(a.Lines) > 0:
		document = &api.ConfirmRequest{Lines: a.Lines}
	}
	r, err := newPost(reservationsPath+"/"+url.PathEscape(a.ID)+"/"+endpoint, a.IdempotencyKey, document)
	if err == nil {
		r.ifMatch = a.Revision
	}
	return r, err
}

// cancelShipmentBody is an [api.CancelShipmentRequest] that omits a zero time. The server then reports the time as
// missing, as it does in a batch, instead of taking it for a time in 1970.
type cancelShipmentBody struct {
	Lines      []api.Line `json:"lines,omitempty"`
	HappenedAt api.Time   `json:"happened_at,omitzero"`
}
