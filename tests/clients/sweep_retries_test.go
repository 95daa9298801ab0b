package clients

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"stockade/tests/harness/proctest"
)

// The retry sweep makes every write with every library, against a real node. A proxy loses the first response, and the
// library retries. The retry must change nothing, even if an opposite change has come between the two attempts.

// retryScenario describes one form of a write. In its arguments and requests, the placeholders of retryRun are replaced.
type retryScenario struct {
	write     string // The ID of the operation.
	variant   string // It distinguishes the scenarios of one write.
	isAdmin   bool   // Whether the write uses the admin port.
	setup     []retryStep
	arguments string // The arguments of the call, as a JSON object.
	opposite  retryStep

	// rejection is the error code of a retry that Stockade rejects, because the write has no key to replay.
	rejection string
	// rejectionAfterOpposite is the same for the retry after the opposite change.
	rejectionAfterOpposite string
	// whyRetryActs exempts the write from the plain retry, and says why.
	whyRetryActs string
	// whyRetryOverrides exempts the write from the retry after an opposite change, and says why.
	whyRetryOverrides string
}

func TestRetrySweep(t *testing.T) {
	t.Parallel()
	needClients(t)
	node := proctest.StartDev(t, "--nodes", "1", "--seed", "none")
	writes := make(map[string]*sweptWrite)
	for _, w := range readWrites(t) {
		writes[w.id] = w
	}
	for language, library := range sweptLibraries {
		t.Run(language, func(t *testing.T) {
			sweep := new(sweepInput)
			var runs []*retryRun
			for i := range retryScenarios {
				scenario := &retryScenarios[i]
				methods := library.methods(writes[scenario.write])
				if len(methods) == 0 { // TestSweepCoversEveryWrite lists the write.
					continue
				}
				for _, hasOpposite := range scenario.modes() {
					name := fmt.Sprintf("retry-%s-%03d", language, len(runs))
					run := newRetryRun(t, node, scenario, name, hasOpposite)
					runs = append(runs, run)
					sweep.Calls = append(sweep.Calls, run.call(language, writes[scenario.write], methods))
				}
			}
			proxy := httptest.NewServer(retryProxy{t: t, runs: runs})
			defer proxy.Close()
			sweep.Node = proxy.URL
			outcomes := library.run(t, sweep)
			if len(outcomes) != len(runs) {
				t.Fatalf("the runner reported %d outcomes, want %d", len(outcomes), len(runs))
			}
			for i, run := range runs {
				if err := run.check(outcomes[i]); err != nil {
					t.Errorf("%v: %v", run, err)
				}
			}
		})
	}
}

// TestRetrySweepCoversEveryWrite fails for a write that a library offers, unless the write has a scenario.
func TestRetrySweepCoversEveryWrite(t *testing.T) {
	for _, w := range readWrites(t) {
		isOffered := len(w.methods.Go)+len(w.methods.Python)+len(w.methods.TypeScriptAndPHP) > 0
		hasScenario := slices.ContainsFunc(retryScenarios, func(s retryScenario) bool { return s.write == w.id })
		if isOffered && !hasScenario {
			t.Errorf("the retry sweep does not cover %s: add the write to retryScenarios", w.id)
		}
	}
}

// modes reports, for each run of the scenario, whether it has the opposite change.
func (s *retryScenario) modes() (hasOpposite []bool) {
	if s.whyRetryActs == "" {
		hasOpposite = append(hasOpposite, false)
	}
	if s.whyRetryOverrides == "" {
		hasOpposite = append(hasOpposite, true)
	}
	return hasOpposite
}

// call returns the call of the run. In Go, it uses the first method that can express the arguments.
func (r *retryRun) call(language string, w *sweptWrite, methods []string) *sweptCall {
	arguments := decodeJSON[map[string]any](r.t, []byte(r.expand(r.scenario.arguments)))
	c := &sweptCall{Arguments: []any{arguments}, language: language, write: w, fixedArguments: arguments}
	for _, method := range methods {
		c.Method = method
		if language != "go" {
			break
		}
		if _, err := goParametersOf(c, nil); err == nil {
			break
		}
	}
	return c
}

// retryProxy passes each request to the run whose name or ID the request contains.
type retryProxy struct {
	t    *testing.T
	runs []*retryRun
}

// ServeHTTP implements http.Handler.
func (p retryProxy) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	body, err := io.ReadAll(request.Body)
	if err != nil {
		panic(http.ErrAbortHandler) // The client has disconnected.
	}
	request.Body = io.NopCloser(bytes.NewReader(body))
	text := request.URL.Path + string(body)
	for _, run := range p.runs {
		if strings.Contains(text, run.name) || run.idInCall != "" && strings.Contains(text, run.idInCall) {
			run.attempts.serve(run, w, request)
			return
		}
	}
	if request.Method != http.MethodHead { // A client probes a slow node.
		p.t.Errorf("the request %s belongs to no run", text)
	}
}

// retryAttempts records the attempts of one call.
type retryAttempts struct {
	mu          sync.Mutex // It makes a retry wait for the opposite change, even if the first attempt has timed out.
	count       int
	err         error  // The reason why the first attempt or the opposite change had no effect.
	stateBefore string // The state before the retry.
	lastCode    string // The error code of the latest retry.
}

// serve loses the response to the first attempt, and forwards the retries.
func (a *retryAttempts) serve(run *retryRun, w http.ResponseWriter, request *http.Request) {
	a.mu.Lock()
	defer a.mu.Unlock()
	request.Header.Del("X-Timeout-Ms") // A stalled machine must not leave the outcome of the first attempt unknown.
	response := httptest.NewRecorder()
	forwarder := &faultyProxy{nodes: []*proctest.Process{run.node}, admin: run.scenario.isAdmin}
	forwarder.forward(response, request.WithContext(context.WithoutCancel(request.Context())))
	a.count++
	if a.count == 1 {
		a.stateBefore, a.err = run.followFirstAttempt(response)
		panic(http.ErrAbortHandler)
	}
	var problem struct{ Code string }
	_ = json.Unmarshal(response.Body.Bytes(), &problem) // A success can have no body.
	a.lastCode = problem.Code
	w.Header().Set("Content-Type", response.Header().Get("Content-Type"))
	w.WriteHeader(response.Code)
	_, _ = w.Write(response.Body.Bytes()) // The client may have disconnected.
}

// followFirstAttempt makes the opposite change if the run has one, and returns the state that a retry must leave. It
// returns an error if a step has changed nothing, because the run would then prove nothing.
func (r *retryRun) followFirstAttempt(response *httptest.ResponseRecorder) (string, error) {
	state, err := r.readState()
	if err != nil {
		return "", err
	}
	if response.Code/100 != 2 || state == r.initialState {
		return "", fmt.Errorf("the first attempt returned %d %s, want a success that changes the state", response.Code, response.Body)
	}
	if !r.hasOpposite {
		return state, nil
	}
	r.remember(response.Body.Bytes())
	if err := r.send(r.scenario.opposite); err != nil {
		return "", err
	}
	later, err := r.readState()
	if err == nil && later == state {
		err = fmt.Errorf("the opposite change left the state %s, want another state", state)
	}
	return later, err
}

// check returns an error unless the library has retried, and the retry has changed nothing.
func (r *retryRun) check(outcome sweepOutcome) error {
	a := &r.attempts
	a.mu.Lock()
	defer a.mu.Unlock()
	wantCode := r.scenario.rejection
	if r.hasOpposite {
		wantCode = r.scenario.rejectionAfterOpposite
	}
	switch {
	case a.err != nil:
		return a.err
	case a.count < 2:
		return fmt.Errorf("the library made %d attempts with the outcome %+v, want a retry", a.count, outcome)
	case a.lastCode != wantCode || wantCode == "" && outcome != (sweepOutcome{}):
		return fmt.Errorf("the retry had the error code %q and the outcome %+v, want the code %q", a.lastCode, outcome, wantCode)
	}
	state, err := r.readState()
	if err == nil && state != a.stateBefore {
		err = fmt.Errorf("the retry changed the state to\n%s\nwant\n%s", state, a.stateBefore)
	}
	return err
}
