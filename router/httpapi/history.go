package httpapi

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/history"
)

const (
	historySpan = 24 * time.Hour // that is told when nothing else is asked for
	historyRows = 4000           // at most, by the choice of the step
	maxHistory  = 100_000        // rows, whatever is asked for: the seconds of a day
	diarySpan   = 60 * 24 * time.Hour
	maxNotes    = 1000 // of the diary that a history has: the newest
)

// historySteps are the steps of which one is chosen when none is asked for.
var historySteps = []time.Duration{time.Second, 10 * time.Second, time.Minute, 10 * time.Minute, time.Hour}

// period reads the parameters since and until.
func (c *call) period(long time.Duration) (s history.Span, err error) {
	now := api.TimeOf(time.Now().Add(time.Second))
	to, from := now, api.Time(0)
	for name, at := range map[string]*api.Time{"since": &from, "until": &to} {
		if c.query.Has(name) {
			_ = at.UnmarshalText([]byte(c.query.Get(name))) // it was checked
		}
	}
	if from == 0 {
		from = to - api.Time(long.Milliseconds())
	}
	if from >= to {
		c.badParam("since", "must be before until")
	}
	return history.Span{From: int64(from) / 1000, To: (int64(to) + 999) / 1000}, c.faults()
}

// getHistory is GET /v1/skus/{sku}/history.
func getHistory(c *call) error {
	span, err := c.period(historySpan)
	if err != nil {
		return err
	}
	long := time.Duration(span.To-span.From) * time.Second
	if span.Step, _ = time.ParseDuration(c.query.Get("step") + "s"); span.Step == 0 {
		at := slices.IndexFunc(historySteps, func(step time.Duration) bool { return long/step <= historyRows })
		span.Step = historySteps[max(at, 0)]
	} else if long/span.Step > maxHistory {
		c.badParam("step", "is too small for this time range: the response would exceed "+strconv.Itoa(maxHistory)+" rows")
		return c.faults()
	}
	stock, err := c.Router.Stock(c.ctx, c.args[0], false)
	if err != nil {
		return err
	}
	now, asked := stock.SKU(), span
	if asked.SKU = now.SKU; long/time.Second <= maxHistory {
		asked.Step = time.Second // in which it was sold out
	}
	rows, silent := c.History.Levels(c.ctx, asked, now)
	notes, _ := c.History.Notes(c.ctx, history.Notes{From: span.From, Before: history.MarkAt(span.To * 1000), SKU: now.SKU, Wide: !c.scoped(), Most: maxNotes})
	if c.scoped() { // others may be about further SKUs
		notes = slices.DeleteFunc(notes, func(n history.Note) bool { return n.Target["sku"] != now.SKU })
	}
	h := api.History{
		SKU: now.SKU, Since: api.Time(span.From * 1000), Until: api.Time(span.To * 1000), StepSeconds: int64(span.Step / time.Second),
		Data: append([]api.HistoryRow{}, rows...), Notes: noteDocuments(notes), Silent: append([]string{}, silent...),
	}
	h.SoldOutAt, h.Data = soldOutAt(h.Data), history.Sum(h.Data, span.Step)
	return c.answer(&h, nil)
}

// getDiary is GET /v1/diary.
func getDiary(c *call) error {
	span, err := c.period(diarySpan)
	if err != nil {
		return err
	}
	limit := c.page()
	asked := history.Notes{From: span.From, Before: history.MarkAt(span.To * 1000), SKU: c.query.Get("sku"), Most: limit + 1}
	if cursor := c.query.Get("cursor"); cursor != "" {
		if asked.Before, err = base64.RawURLEncoding.DecodeString(cursor); err != nil || len(asked.Before) < len(history.MarkAt(0)) {
			c.badParam("cursor", "must be the next_cursor value of a previous page")
			return c.faults()
		}
	}
	notes, silent := c.History.Notes(c.ctx, asked)
	all := api.Notes{Silent: append([]string{}, silent...)}
	if len(notes) > limit {
		notes = notes[:limit]
		all.NextCursor = next(base64.RawURLEncoding.EncodeToString(notes[limit-1].Mark()))
	}
	all.Data = noteDocuments(notes)
	slices.Reverse(all.Data)
	return c.answer(&all, nil)
}

// noteDocuments has the oldest note first. Of the attempts of a request that nobody knows the outcome of it has the first.
func noteDocuments(notes []history.Note) []api.Note {
	all, told := make([]api.Note, 0, len(notes)), make(map[string]bool)
	for i := range slices.Backward(notes) {
		if request := notes[i].Unknown; request == "" || !told[request] {
			told[request] = true
			all = append(all, noteDocument(&notes[i]))
		}
	}
	return all
}

func noteDocument(n *history.Note) api.Note {
	d := api.Note{At: api.Time(n.At), Operation: n.Op, Target: n.Target, Who: n.Who, RequestID: n.ID, Before: n.Before, After: n.After, Detail: n.Detail, Unknown: n.Unknown != ""}
	if d.Target == nil {
		d.Target = map[string]string{}
	}
	return d
}

// note keeps what an administrator has done, and what is another one after it.
func (c *call) note(before, after any) {
	target := make(map[string]string)
	for i, name := range c.route.params {
		target[name] = c.args[i]
	}
	text := func(document any) json.RawMessage {
		if document == nil {
			return nil
		}
		return appendDocument(nil, document)
	}
	unknown := ""
	if c.status == http.StatusGatewayTimeout {
		unknown = fmt.Sprint(c.op(), target, cmp.Or(c.key, c.requestID()))
	}
	c.History.Note(history.Note{
		ID: c.requestID(), At: c.seen.began.UnixMilli(), Op: c.op(), Target: target, Who: c.who(), Before: text(before), After: text(after), Detail: text(c.seen.detail), Unknown: unknown,
	})
}

// answered counts the answer to a request for some SKUs. A refusal that names one of them counts for that one, and a
// reservation for what it took. wanted is nil if it was another request.
func (c *call) answered(wanted *api.ReserveRequest, code string, outcome *router.Outcome) {
	if wanted == nil || code == allocator.CodeSKUNotFound.String() {
		return
	}
	if refusal, ok := errors.AsType[*router.Refusal](outcome.Err); ok && refusal.SKU != "" {
		c.History.Answered(string(refusal.SKU), code, c.seen.began)
		return
	}
	for _, l := range outcome.Reservation.Lines {
		c.History.Answered(string(l.SKU), code, c.seen.began)
	}
	if len(outcome.Reservation.Lines) > 0 {
		return
	}
	if wanted.SKU != "" {
		c.History.Answered(wanted.SKU, code, c.seen.began)
	}
	for i := range wanted.Lines {
		for sku := range named(&wanted.Lines[i]) {
			c.History.Answered(sku, code, c.seen.began)
		}
	}
}
