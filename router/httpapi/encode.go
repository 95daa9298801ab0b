package httpapi

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"strconv"

	"stockade/allocator"
	"stockade/router/api"
)

// This file encodes the most frequent responses by hand: a reservation, availabilities, and the rejection for
// insufficient stock. That takes a sixth of the time that the json package needs. Tests check that both produce the
// same bytes.

// appendString appends a JSON string. It replaces invalid UTF-8, which the decoder does not accept in requests
// anyway.
func appendString(b []byte, s string) []byte {
	b, _ = jsontext.AppendQuote(b, s)
	return b
}

// appendReservation appends a reservation in the JSON form of api.Reservation. warning may be empty.
func appendReservation(b []byte, ids allocator.IDSalt, r *allocator.Reservation, warning string) []byte {
	b = append(b, `{"id":"`...)
	b = ids.AppendFormat(b, r.ID)
	b = append(b, `","status":"`...)
	b = append(b, r.Status.String()...)
	b = appendLines(append(b, `","lines":`...), r.Lines)
	b = appendOptionalString(b, `,"buyer_id":`, r.BuyerID)
	b = appendOptionalString(b, `,"reference":`, r.Reference)
	if r.Created != 0 { // A purged reservation has no times (see api.LateReturn).
		b = appendTime(b, `,"created_at":`, r.Created)
		b = appendTime(b, `,"expires_at":`, r.Expires)
	}
	if r.Ended != 0 {
		b = appendTime(b, `,"ended_at":`, r.Ended)
	}
	if r.WaitlistPosition != 0 {
		b = strconv.AppendInt(append(b, `,"place":`...), int64(r.WaitlistPosition), 10)
	}
	if r.NeverOffered {
		b = append(b, `,"never_offered":true`...)
	}
	if r.Revision != 0 {
		b = strconv.AppendInt(append(b, `,"revision":`...), int64(r.Revision), 10)
	}
	if len(r.Shipped) > 0 {
		b = appendLines(append(b, `,"shipped":`...), r.Shipped)
	}
	if len(r.Returned) > 0 {
		b = appendLines(append(b, `,"returned":`...), r.Returned)
	}
	if r.UnshippedKnown {
		b = appendLines(append(b, `,"unshipped":`...), r.Unshipped)
	}
	if len(r.Untracked) > 0 {
		b = appendSKUs(append(b, `,"untracked":`...), r.Untracked)
	}
	if len(r.Backordered) > 0 {
		b = appendLines(append(b, `,"backordered":`...), r.Backordered)
	}
	if readyAt := r.PreorderReadyToShipAt(); readyAt != 0 {
		b = appendTime(b, `,"ready_at":`, readyAt)
	}
	if r.CurrentStatus != 0 {
		b = appendString(append(b, `,"status_now":`...), r.CurrentStatus.String())
	}
	b = appendOptionalString(b, `,"warning":`, warning)
	return append(b, '}')
}

func appendSKUs[Name ~string](b []byte, skus []Name) []byte {
	b = append(b, '[')
	for i, sku := range skus {
		if i > 0 {
			b = append(b, ',')
		}
		b = appendString(b, string(sku))
	}
	return append(b, ']')
}

func appendLines(b []byte, lines []allocator.Line) []byte {
	b = append(b, '[')
	for i := range lines {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(b, `{"sku":`...)
		b = appendString(b, string(lines[i].SKU))
		b = append(b, `,"quantity":`...)
		b = strconv.AppendInt(b, int64(lines[i].Quantity), 10)
		b = append(b, '}')
	}
	return append(b, ']')
}

// appendAvailability appends an availability in the JSON form of api.Availability.
func appendAvailability(b []byte, a *api.Availability) []byte {
	if len(a.Shards) > 0 {
		return appendJSON(b, a)
	}
	b = appendString(append(b, `{"sku":`...), a.SKU)
	b = appendString(append(b, `,"status":`...), string(a.Status))
	b = strconv.AppendInt(append(b, `,"available":`...), a.Available, 10)
	b = strconv.AppendInt(append(b, `,"in_stock":`...), a.InStock, 10)
	b = strconv.AppendBool(append(b, `,"sold_out":`...), a.SoldOut)
	b = strconv.AppendBool(append(b, `,"may_return":`...), a.MayReturn)
	if a.Waiting != 0 {
		b = strconv.AppendInt(append(b, `,"waiting":`...), a.Waiting, 10)
	}
	b = appendOptionalTime(b, `,"opens_at":`, a.OpensAt)
	b = appendOptionalTime(b, `,"draw_ends_at":`, a.DrawEndsAt)
	b = appendOptionalTime(b, `,"ends_at":`, a.EndsAt)
	b = appendOptionalTime(b, `,"expected_at":`, a.ExpectedAt)
	b = appendTime(b, `,"as_of":`, allocator.Millis(a.AsOf))
	if a.Tracked != nil {
		b = strconv.AppendBool(append(b, `,"tracked":`...), *a.Tracked)
	}
	return append(b, '}')
}

// appendAvailabilityList appends a list in the JSON form of api.AvailabilityList.
func appendAvailabilityList(b []byte, list *api.AvailabilityList) []byte {
	b = append(b, `{"data":[`...)
	for i := range list.Data {
		if i > 0 {
			b = append(b, ',')
		}
		b = appendAvailability(b, &list.Data[i])
	}
	b = appendSKUs(append(b, `],"unknown":`...), list.Unknown)
	b = strconv.AppendInt(append(b, `,"total":{"available":`...), list.Total.Available, 10)
	b = strconv.AppendInt(append(b, `,"in_stock":`...), list.Total.InStock, 10)
	return append(b, "}}"...)
}

// appendPurchaseToken appends the JSON of a purchase token.
func appendPurchaseToken(b []byte, t *api.PurchaseToken) []byte {
	b = appendString(append(b, `{"token":`...), t.Token)
	b = appendTime(b, `,"expires_at":`, allocator.Millis(t.ExpiresAt))
	return append(b, '}')
}

// appendOptionalTime is like appendTime, but omits a time that is not set.
func appendOptionalTime(b []byte, name string, at api.Time) []byte {
	if at == 0 {
		return b
	}
	return appendTime(b, name, allocator.Millis(at))
}

// appendOptionalString appends a string field unless its value is empty. name includes the comma, quotes and colon.
func appendOptionalString(b []byte, name, value string) []byte {
	if value == "" {
		return b
	}
	return appendString(append(b, name...), value)
}

// appendTime appends a timestamp field. name includes the comma, quotes and colon.
func appendTime(b []byte, name string, at allocator.Millis) []byte {
	b = append(append(b, name...), '"')
	b, _ = api.Time(at).AppendText(b)
	return append(b, '"')
}

// appendOptionalNumber appends a number field unless n is nil. name includes the comma, quotes and colon.
func appendOptionalNumber(b []byte, name string, n *int64) []byte {
	if n == nil {
		return b
	}
	return strconv.AppendInt(append(b, name...), *n, 10)
}

// appendProblem appends a problem in the JSON form of api.Problem. It encodes simple problems by hand, because
// nearly every request at the end of a flash sale is rejected for insufficient stock.
func appendProblem(b []byte, p *api.Problem) []byte {
	if p.Shard != nil || p.Since != 0 || p.Reservation != nil || p.RecoveryCursor != "" || p.Hint != nil ||
		len(p.Errors)+len(p.Objections)+len(p.Shortages)+len(p.Shards) > 0 {
		return appendJSON(b, p)
	}
	b = appendString(append(b, `{"type":`...), p.Type)
	b = appendString(append(b, `,"title":`...), p.Title)
	b = strconv.AppendInt(append(b, `,"status":`...), int64(p.Status), 10)
	b = appendOptionalString(b, `,"summary":`, p.Summary)
	b = appendString(append(b, `,"detail":`...), p.Detail)
	b = appendString(append(b, `,"code":`...), p.Code)
	b = strconv.AppendBool(append(b, `,"retryable":`...), p.Retryable)
	b = appendOptionalString(b, `,"kind":`, string(p.Kind))
	b = appendOptionalString(b, `,"sku":`, p.SKU)
	b = appendOptionalNumber(b, `,"requested":`, p.Requested)
	b = appendOptionalNumber(b, `,"available":`, p.Available)
	b = appendOptionalNumber(b, `,"limit":`, p.Limit)
	b = appendOptionalTime(b, `,"opens_at":`, p.OpensAt)
	return append(b, '}')
}

// appendJSON appends v, encoded by the json package. It panics if that fails, because all response types can be
// encoded.
func appendJSON(b []byte, v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return append(b, text...)
}
