package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"stockade/internal/testutil/apitest"
)

// Kinds of troubles, by what people should be told.
const (
	briefly      = "restarts"
	away         = "away"
	cut          = "cut off"
	oneLink      = "one link is cut"
	littleDisk   = "little room on the disk"
	fullDisk     = "no room on the disk"
	littleMemory = "little memory"
)

// trouble is what some processes had for a time.
type trouble struct {
	kind     string
	of       []*process
	from, to time.Time
}

// truth reports whether people should be told.
type truth int

const (
	fine truth = iota
	doubtful
	wrong
)

func when(is bool, then truth) truth {
	if is {
		return then
	}
	return fine
}

const (
	pageStep = 5 * time.Second // Prometheus looks so often, and evaluates its rules so often
	// pageSlack is how late an alert may be, and how long it may go on: two scrapes, one evaluation, and the time
	// that machines need to find each other.
	pageSlack = 30 * time.Second
)

// page is an alert that should fire when its truth has been wrong for some time.
type page struct {
	after time.Duration
	truth func(p *pages, at time.Time, instance string) truth
}

// expected are the alerts that may fire at all. All others never may.
var expected = map[string]page{
	"StockadeDown": {time.Minute, of(away)},
	"StockadeCutOff": {30 * time.Second, func(p *pages, at time.Time, instance string) truth {
		return max(of(cut)(p, at, instance), when(p.suffers(at, instance, oneLink), doubtful)) // if the other one leads
	}},
	"StockadeDiskFilling": {time.Minute, func(p *pages, at time.Time, instance string) truth {
		return max(of(littleDisk)(p, at, instance), when(p.suffers(at, instance, fullDisk), doubtful)) // until it ends
	}},
	"StockadeMemoryFilling": {time.Minute, of(littleMemory)},
	"StockadeNoneMayFail":   {5 * time.Minute, func(p *pages, at time.Time, _ string) truth { return when(p.missed(at) > 0, wrong) }},
	"StockadeShardWithoutLeader": {10 * time.Second, func(p *pages, at time.Time, _ string) truth {
		return max(when(p.missed(at) > 1, wrong), when(p.suffers(at, "", briefly), doubtful))
	}},
	"StockadeRestarts": {0, func(p *pages, at time.Time, instance string) truth {
		n := p.starts(at, 30*time.Minute, instance)
		return max(when(n > 3, doubtful), when(n > 4, wrong)) // two between two scrapes count once
	}},
	"StockadeErrorsNow":              {30 * time.Second, failing(0.05, time.Minute)},
	"StockadeErrorBudgetBurnsFast":   {0, failing(0.0144, time.Hour, 5*time.Minute)},
	"StockadeErrorBudgetBurnsSlowly": {0, failing(0.006, 6*time.Hour, 30*time.Minute)},
	"StockadeFollowerBehind": {time.Minute, func(p *pages, at time.Time, _ string) truth {
		return when(p.missed(at) > 0, doubtful) // it depends on what is sold meanwhile
	}},
	"StockadeBalancerFails": {30 * time.Second, func(p *pages, at time.Time, _ string) truth {
		for back := time.Duration(0); back < time.Minute; back += pageStep {
			if p.missed(at.Add(-back)) > 0 || p.suffers(at.Add(-back), "", briefly) {
				return doubtful // what it has sent to a machine that falls silent fails there
			}
		}
		return fine
	}},
}

// of is about processes that have one of these troubles.
func of(kinds ...string) func(*pages, time.Time, string) truth {
	return func(p *pages, at time.Time, instance string) truth {
		return when(p.suffers(at, instance, kinds...), wrong)
	}
}

// failing is about the part of the clients' requests that fail, within each of some spans.
func failing(limit float64, within ...time.Duration) func(*pages, time.Time, string) truth {
	return func(p *pages, at time.Time, _ string) truth {
		least := wrong
		for _, span := range within {
			failed := p.failed(at, span)
			least = min(least, max(when(failed > limit/2, doubtful), when(failed > 2*limit, wrong)))
		}
		return least
	}
}

// pages compares the alerts of Prometheus with what was wrong.
type pages struct {
	*prom
	of       []*process // that it watches
	began    time.Time
	mu       sync.Mutex
	troubles []trouble
	answers  []heard
}

// heard is that a client had an answer, and how many it had until then.
type heard struct {
	at          time.Time
	all, failed int
}

// during notes a trouble.
func (p *pages) during(kind string, of []*process, do func()) {
	t := trouble{kind: kind, of: of, from: time.Now()}
	do()
	t.to = time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.troubles = append(p.troubles, t)
}

// suffers reports whether a process, or any, has one of these troubles.
func (p *pages) suffers(at time.Time, instance string, kinds ...string) bool {
	return slices.ContainsFunc(p.troubles, func(t trouble) bool {
		return slices.Contains(kinds, t.kind) && !at.Before(t.from) && !at.After(t.to) &&
			(instance == "" || slices.ContainsFunc(t.of, func(of *process) bool { return of.Ops == instance }))
	})
}

// missed is how many nodes the others do without.
func (p *pages) missed(at time.Time) (n int) {
	for _, of := range p.of {
		if of.args[0] == "node" && p.suffers(at, of.Ops, away, cut) {
			n++
		}
	}
	return n
}

func (p *pages) starts(at time.Time, within time.Duration, instance string) (n int) {
	for _, of := range p.of {
		for _, started := range of.starts {
			if of.Ops == instance && !started.After(at) && started.After(at.Add(-within)) && started.After(p.began) {
				n++
			}
		}
	}
	return n
}

// failed is the part of the answers that said that the service has failed.
func (p *pages) failed(at time.Time, within time.Duration) float64 {
	until := func(t time.Time) heard {
		i, _ := slices.BinarySearchFunc(p.answers, t, func(a heard, t time.Time) int { return a.at.Compare(t) })
		if i == 0 {
			return heard{}
		}
		return p.answers[i-1]
	}
	a, b := until(at.Add(-within)), until(at)
	return float64(b.failed-a.failed) / max(within.Seconds(), float64(b.all-a.all)) // as the rules have it
}

// hear takes the status of an answer to a client.
func (p *pages) hear(status int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	sum := heard{at: time.Now()}
	if n := len(p.answers); n > 0 {
		sum.all, sum.failed = p.answers[n-1].all, p.answers[n-1].failed
	}
	sum.all++
	if status >= http.StatusInternalServerError {
		sum.failed++
	}
	p.answers = append(p.answers, sum)
}

// firing are the alerts, by name, process and time.
func (p *pages) firing(from, to time.Time) (map[string]map[string]map[time.Time]bool, error) {
	q := url.Values{
		"query": {`ALERTS{alertstate="firing"}`}, "step": {fmt.Sprint(pageStep.Seconds())},
		"start": {fmt.Sprint(from.Unix())}, "end": {fmt.Sprint(to.Unix())},
	}
	a, err := apitest.Call(http.MethodGet, p.addr, "/api/v1/query_range?"+q.Encode(), "", nil)
	if err != nil {
		return nil, err
	}
	var answer struct {
		Data struct {
			Result []struct {
				Metric map[string]string
				Values [][2]any
			}
		}
	}
	if err := json.Unmarshal(a.Body, &answer); err != nil {
		return nil, fmt.Errorf("%s: %w", a.Body, err)
	}
	all := map[string]map[string]map[time.Time]bool{}
	for _, s := range answer.Data.Result {
		name, instance := s.Metric["alertname"], s.Metric["instance"]
		if all[name] == nil {
			all[name] = map[string]map[time.Time]bool{}
		}
		if all[name][instance] == nil {
			all[name][instance] = map[time.Time]bool{}
		}
		for _, v := range s.Values {
			seconds, _ := v[0].(float64)
			all[name][instance][time.Unix(int64(seconds), 0)] = true
		}
	}
	return all, nil
}

// check fails the test for each alert that fired without its trouble, and each that did not fire.
func (p *pages) check(t *testing.T) {
	t.Helper()
	for _, tr := range p.troubles {
		var ids []string
		for _, of := range tr.of {
			ids = append(ids, of.id)
		}
		t.Logf("%s to %s: %s: %s", tr.from.Format(time.TimeOnly), tr.to.Format(time.TimeOnly), strings.Join(ids, ", "), tr.kind)
	}
	from, to := time.Unix(p.began.Unix(), 0), time.Now()
	fired, err := p.firing(from, to)
	if err != nil {
		t.Fatal(err)
	}
	for name := range expected {
		if fired[name] == nil {
			fired[name] = map[string]map[time.Time]bool{}
		}
		for _, of := range p.of {
			if instance := of.Ops; perInstance[name] && fired[name][instance] == nil {
				fired[name][instance] = nil
			}
		}
		if !perInstance[name] && fired[name][""] == nil {
			fired[name][""] = nil
		}
	}
	for name, by := range fired {
		for instance, at := range by {
			p.compare(t, name, instance, at, from, to)
		}
	}
}

// perInstance are the alerts that name a process.
var perInstance = map[string]bool{
	"StockadeDown": true, "StockadeCutOff": true, "StockadeDiskFilling": true, "StockadeMemoryFilling": true, "StockadeRestarts": true,
}

// compare holds one alert against the truth, step by step.
func (p *pages) compare(t *testing.T, name, instance string, fired map[time.Time]bool, from, to time.Time) {
	t.Helper()
	alert, known := expected[name]
	spans := map[string][]string{}
	last := ""
	for at := from; at.Before(to); at = at.Add(pageStep) {
		says := when(fired[at], wrong)
		most, least := fine, wrong // within the slack, and for as long as it needs
		// From a little later on: a trouble is noted until all is well, and the alert ends before.
		for back := -2 * pageStep; known && back <= pageSlack+alert.after; back += pageStep {
			now := fine
			if !at.Add(-back).Before(from) {
				now = alert.truth(p, at.Add(-back), instance)
			}
			if least = min(least, now); back <= pageSlack {
				most = max(most, now)
			}
		}
		is := ""
		switch {
		case says == wrong && most == fine:
			is = "FALSE"
		case says == wrong:
			is = "right"
		case says == fine && known && least == wrong:
			is = "MISSING"
		}
		if is != last && last != "" {
			spans[last] = append(spans[last], "to "+at.Format(time.TimeOnly))
		}
		if is != last && is != "" {
			spans[is] = append(spans[is], at.Format(time.TimeOnly))
		}
		last = is
	}
	if len(spans) > 0 {
		t.Logf("%s %s: %v", name, instance, spans)
	}
	if len(spans["FALSE"])+len(spans["MISSING"]) > 0 {
		t.Errorf("%s %s was false or missing", name, instance)
	}
}
