package plan

import (
	"testing"

	"stockade/router/api"
)

func TestOpeningOf(t *testing.T) {
	const now = api.Time(1_790_000_000_000)
	at := func(seconds api.Time) api.Time { return now + 1000*seconds }
	sale := func(start api.Time, drawSeconds int64) State {
		return State{Settings: api.PatchSKURequest{PolicyRequest: api.PolicyRequest{SaleStartsAt: at(start), DrawSeconds: drawSeconds}}}
	}
	paused := func(s State) State {
		s.Paused = true
		return s
	}
	pausedAt := func(s State, since api.Time) State {
		s.PausedSince = at(since)
		return paused(s)
	}
	withToken := func(s State) State {
		s.Settings.RequireToken = true
		return s
	}
	stopped := func(s State, since api.Time) State {
		s.StoppedSince = at(since)
		return s
	}
	ending := func(s State, end api.Time) State {
		s.Settings.SaleEndsAt = at(end)
		return s
	}
	stocked := func(s State, stock Stock) State {
		s.Stock = &stock
		return s
	}
	scheduled := sale(100, 60)
	running := sale(-30, 60)
	withBackorders, untracked := running, running
	withBackorders.Settings.BackorderLimit = 1
	untracked.Settings.Tracked = new(false)
	finished := sale(-100, 60)
	mistyped := sale(-9999, 60)
	for name, test := range map[string]struct {
		before, after State
		want          Opening
	}{
		"schedule":                       {State{}, scheduled, AdmitsNobody},
		"start earlier":                  {scheduled, sale(50, 60), AdmitsNobody},
		"start now":                      {scheduled, sale(0, 60), OpensEarly},
		"past start":                     {scheduled, mistyped, OpensEarly},
		"past start during a pause":      {pausedAt(finished, -10), paused(mistyped), OpensEarly},
		"past start during a stop":       {stopped(finished, -70), stopped(mistyped, -70), OpensEarly},
		"past start of the next drop":    {ending(finished, -10), mistyped, OpensEarly},
		"past start of an open sale":     {finished, mistyped, AdmitsNobody},
		"no start":                       {sale(100, 0), State{}, OpensEarly},
		"remove a scheduled draw":        {scheduled, sale(100, 0), RemovesDraw},
		"remove a running draw":          {running, sale(-30, 0), OpensEarly},
		"remove a finished draw":         {finished, State{}, AdmitsNobody},
		"next drop without a draw":       {ending(running, -10), sale(100, 0), AdmitsNobody},
		"shorten a scheduled draw":       {scheduled, sale(100, 30), AdmitsNobody},
		"shorten a running draw":         {running, sale(-30, 59), OpensEarly},
		"lengthen a running draw":        {running, sale(-30, 61), AdmitsNobody},
		"postpone":                       {running, scheduled, AdmitsNobody},
		"unrelated change":               {paused(running), paused(running), AdmitsNobody},
		"end and remove the draw":        {running, ending(sale(-30, 0), 0), AdmitsNobody},
		"reopen a draw":                  {ending(finished, -70), finished, InterruptedDraw},
		"reopen a sale after its draw":   {ending(finished, -10), ending(finished, 999), InterruptedDraw},
		"reopen and remove the draw":     {ending(finished, -10), sale(-100, 0), InterruptedDraw},
		"reopen with a future start":     {ending(finished, -10), scheduled, AdmitsNobody},
		"reopen a sale without a draw":   {ending(State{}, -10), State{}, Reopens},
		"extend an open sale":            {ending(finished, 10), finished, AdmitsNobody},
		"pause":                          {running, paused(running), AdmitsNobody},
		"resume without a draw":          {paused(State{}), State{}, AdmitsNobody},
		"resume before the draw":         {paused(scheduled), scheduled, AdmitsNobody},
		"resume during the draw":         {paused(running), running, InterruptedDraw},
		"end a pause that hit the draw":  {pausedAt(finished, -41), finished, InterruptedDraw},
		"end a pause after the draw":     {pausedAt(finished, -40), finished, AdmitsNobody},
		"require a token":                {running, withToken(running), AdmitsNobody},
		"remove the token":               {withToken(State{}), State{}, SkipsWaitingRoom},
		"end and remove the token":       {withToken(running), ending(running, 0), AdmitsNobody},
		"resume with available units":    {paused(running), stocked(running, Stock{OnHand: 2, Committed: 1}), InterruptedDraw},
		"resume with reserved units":     {paused(running), stocked(running, Stock{OnHand: 1, Reserved: 1}), InterruptedDraw},
		"resume with backorders":         {paused(running), stocked(withBackorders, Stock{}), InterruptedDraw},
		"resume an untracked SKU":        {paused(running), stocked(untracked, Stock{}), InterruptedDraw},
		"resume a sold-out SKU":          {paused(running), stocked(running, Stock{OnHand: 2, Committed: 1, SafetyStock: 1}), AdmitsNobody},
		"end a stop that hit the draw":   {stopped(finished, -70), finished, InterruptedDraw},
		"end a stop from after the draw": {stopped(finished, -10), finished, AdmitsNobody},
		"end a stop of a paused SKU":     {stopped(paused(running), -10), paused(running), AdmitsNobody},
	} {
		if got := openingOf(&test.before, &test.after, now); got != test.want {
			t.Errorf("%s: openingOf returned %d, want %d", name, got, test.want)
		}
	}
}
