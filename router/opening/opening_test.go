package opening

import (
	"testing"

	"stockade/router/api"
)

func TestCheck(t *testing.T) {
	const now = api.Time(1_790_000_000_000)
	at := func(seconds api.Time) api.Time { return now + 1000*seconds }
	sale := func(start api.Time, drawSeconds int64) Sale {
		return Sale{PolicyRequest: api.PolicyRequest{SaleStartsAt: at(start), DrawSeconds: drawSeconds}}
	}
	paused := func(s Sale) Sale {
		s.Paused = true
		return s
	}
	pausedAt := func(s Sale, since api.Time) Sale {
		s.PausedSince = at(since)
		return paused(s)
	}
	withToken := func(s Sale) Sale {
		s.RequireToken = true
		return s
	}
	stopped := func(s Sale, since api.Time) Sale {
		s.StoppedSince = at(since)
		return s
	}
	ending := func(s Sale, end api.Time) Sale {
		s.SaleEndsAt = at(end)
		return s
	}
	scheduled := sale(100, 60)
	running := sale(-30, 60)
	finished := sale(-100, 60)
	mistyped := sale(-9999, 60)
	for name, test := range map[string]struct {
		before, after Sale
		want          Cause
	}{
		"schedule":                       {Sale{}, scheduled, None},
		"start earlier":                  {scheduled, sale(50, 60), None},
		"start now":                      {scheduled, sale(0, 60), OpensEarly},
		"past start":                     {scheduled, mistyped, OpensEarly},
		"past start during a pause":      {pausedAt(finished, -10), paused(mistyped), OpensEarly},
		"past start during a stop":       {stopped(finished, -70), stopped(mistyped, -70), OpensEarly},
		"past start of the next drop":    {ending(finished, -10), mistyped, OpensEarly},
		"past start of an open sale":     {finished, mistyped, None},
		"no start":                       {sale(100, 0), Sale{}, OpensEarly},
		"remove a scheduled draw":        {scheduled, sale(100, 0), RemovesDraw},
		"remove a running draw":          {running, sale(-30, 0), OpensEarly},
		"remove a finished draw":         {finished, Sale{}, None},
		"next drop without a draw":       {ending(running, -10), sale(100, 0), None},
		"shorten a scheduled draw":       {scheduled, sale(100, 30), None},
		"shorten a running draw":         {running, sale(-30, 59), OpensEarly},
		"lengthen a running draw":        {running, sale(-30, 61), None},
		"postpone":                       {running, scheduled, None},
		"unrelated change":               {paused(running), paused(running), None},
		"end and remove the draw":        {running, ending(sale(-30, 0), 0), None},
		"reopen a draw":                  {ending(finished, -70), finished, InterruptedDraw},
		"reopen a sale after its draw":   {ending(finished, -10), ending(finished, 999), InterruptedDraw},
		"reopen and remove the draw":     {ending(finished, -10), sale(-100, 0), InterruptedDraw},
		"reopen with a future start":     {ending(finished, -10), scheduled, None},
		"reopen a sale without a draw":   {ending(Sale{}, -10), Sale{}, Reopens},
		"extend an open sale":            {ending(finished, 10), finished, None},
		"pause":                          {running, paused(running), None},
		"resume without a draw":          {paused(Sale{}), Sale{}, None},
		"resume before the draw":         {paused(scheduled), scheduled, None},
		"resume during the draw":         {paused(running), running, InterruptedDraw},
		"end a pause that hit the draw":  {pausedAt(finished, -41), finished, InterruptedDraw},
		"end a pause after the draw":     {pausedAt(finished, -40), finished, None},
		"require a token":                {running, withToken(running), None},
		"remove the token":               {withToken(Sale{}), Sale{}, SkipsWaitingRoom},
		"end and remove the token":       {withToken(running), ending(running, 0), None},
		"end a pause of unknown length":  {paused(finished), finished, InterruptedDraw},
		"end a stop that hit the draw":   {stopped(finished, -70), finished, InterruptedDraw},
		"end a stop from after the draw": {stopped(finished, -10), finished, None},
		"end a stop of a paused SKU":     {stopped(paused(running), -10), paused(running), None},
	} {
		if got := Check(&test.before, &test.after, now); got != test.want {
			t.Errorf("%s: Check returned %d, want %d", name, got, test.want)
		}
	}
}
