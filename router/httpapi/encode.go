package httpapi

import (
	"strconv"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"stockade/allocator"
	"stockade/router/api"
)

// The documents that most answers consist of are written by hand, in a sixth of the time that the
// json package takes: a reservation, and the refusal for lack of stock. A test compares the two.

// appendString appends a JSON string. Bytes that are not UTF-8, which the
// decoder lets nobody send, are replaced.
func appendString(b []byte, s string) []byte {
	b, _ = jsontext.AppendQuote(b, s)
	return b
}

// appendReservation appends a reservation as api.Reservation has it.
func appendReservation(b []byte, ids allocator.IDMark, r *allocator.Reservation) []byte {
	b = append(b, `{"id":"`...)
	b = ids.AppendFormat(b, r.ID)
	b = append(b, `","status":"`...)
	b = append(b, r.Status.String()...)
	b = appendLines(append(b, `","lines":`...), r.Lines)
	b = appendOptionalString(b, `,"buyer_id":`, r.BuyerID)
	b = appendOptionalString(b, `,"reference":`, r.Reference)
	if r.Created != 0 { // else see api.LateReturn
		b = appendTime(b, `,"created_at":`, r.Created)
		b = appendTime(b, `,"expires_at":`, r.Expires)
	}
	if r.Ended != 0 {
		b = appendTime(b, `,"ended_at":`, r.Ended)
	}
	if r.Place != 0 {
		b = strconv.AppendInt(append(b, `,"place":`...), int64(r.Place), 10)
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
	if len(r.Backordered) > 0 {
		b = appendLines(append(b, `,"backordered":`...), r.Backordered)
	}
	if readyAt := r.ReadyAt(); readyAt != 0 {
		b = appendTime(b, `,"ready_at":`, readyAt)
	}
	if r.StatusNow != 0 {
		b = appendString(append(b, `,"status_now":`...), r.StatusNow.String())
	}
	return append(b, '}')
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

// appendOptionalString appends a string field unless it is empty.
func appendOptionalString(b []byte, name, value string) []byte {
	if value == "" {
		return b
	}
	return appendString(append(b, name...), value)
}

// appendTime appends a time field.
func appendTime(b []byte, name string, at allocator.Millis) []byte {
	b = append(append(b, name...), '"')
	b, _ = api.Time(at).AppendText(b)
	return append(b, '"')
}

// appendOptionalNumber appends a number field unless there is none.
func appendOptionalNumber(b []byte, name string, n *int64) []byte {
	if n == nil {
		return b
	}
	return strconv.AppendInt(append(b, name...), *n, 10)
}

// appendProblem appends a problem as api.Problem has it. By hand it writes those of refusals for
// lack of stock: at the end of a sale nearly every request gets one.
func appendProblem(b []byte, p *api.Problem) []byte {
	if p.Shard != nil || p.Since != 0 || p.Reservation != nil || len(p.Errors)+len(p.Shortages)+len(p.Shards) > 0 {
		return appendJSON(b, p)
	}
	b = appendString(append(b, `{"type":`...), p.Type)
	b = appendString(append(b, `,"title":`...), p.Title)
	b = strconv.AppendInt(append(b, `,"status":`...), int64(p.Status), 10)
	b = appendString(append(b, `,"detail":`...), p.Detail)
	b = appendString(append(b, `,"code":`...), p.Code)
	b = strconv.AppendBool(append(b, `,"retryable":`...), p.Retryable)
	b = appendOptionalString(b, `,"sku":`, p.SKU)
	b = appendOptionalNumber(b, `,"requested":`, p.Requested)
	b = appendOptionalNumber(b, `,"available":`, p.Available)
	b = appendOptionalNumber(b, `,"limit":`, p.Limit)
	return append(b, '}')
}

// appendJSON appends any other document of package api. These types can
// always be written, so that a failure is a fault of the program.
func appendJSON(b []byte, v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return append(b, text...)
}

// appendBatchSuccess appends the result of a batch's item that went well.
func appendBatchSuccess(b []byte, status int, ids allocator.IDMark, res *allocator.Result) []byte {
	b = strconv.AppendInt(append(b, `{"status":`...), int64(status), 10)
	if res.Replayed {
		b = append(b, `,"replayed":true`...)
	}
	b = appendReservation(append(b, `,"reservation":`...), ids, &res.Reservation)
	return append(b, '}')
}

// appendBatchFailure appends the result of a batch's item that did not.
func appendBatchFailure(b []byte, p *api.Problem) []byte {
	b = strconv.AppendInt(append(b, `{"status":`...), int64(p.Status), 10)
	b = appendProblem(append(b, `,"problem":`...), p)
	return append(b, '}')
}
