package clients

import (
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"stockade/router/api"
	"stockade/router/client"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// retryStep is a request of the retry sweep that no library sends.
type retryStep struct {
	isAdmin            bool
	method, path, body string
	key                string // By default, the step has a new key.
}

// retryRun is one call of a scenario, with its own SKUs and buyer.
type retryRun struct {
	t           *testing.T
	node        *proctest.Process
	scenario    *retryScenario
	name        string // It replaces $name. It is the name of the SKU and of the buyer, and no other run's name contains it.
	hasOpposite bool

	id           string // It replaces $id. It is the ID of the latest reservation or bulk change.
	idInCall     string // It is the value of id after the setup.
	version      string // It replaces $version. It is the version of the SKU after the latest step that reports one.
	initialState string
	attempts     retryAttempts
}

// newRetryRun performs the setup of a scenario.
func newRetryRun(t *testing.T, node *proctest.Process, scenario *retryScenario, name string, hasOpposite bool) *retryRun {
	r := &retryRun{t: t, node: node, scenario: scenario, name: name, hasOpposite: hasOpposite}
	for _, step := range scenario.setup {
		if err := r.send(step); err != nil {
			t.Fatalf("%v: %v", r, err)
		}
	}
	r.idInCall = r.id
	var err error
	if r.initialState, err = r.readState(); err != nil {
		t.Fatalf("%v: %v", r, err)
	}
	return r
}

func (r *retryRun) String() string {
	mode := "a lost response"
	if r.hasOpposite {
		mode = "an opposite change"
	}
	return fmt.Sprintf("%s after %s", strings.TrimSpace(r.scenario.write+" "+r.scenario.variant), mode)
}

// expand replaces the placeholders in a text. Stockade takes $soon for the time at which it gets the request.
func (r *retryRun) expand(text string) string {
	now := time.Now().UTC()
	soon := now.Add(5 * time.Minute)
	replacer := strings.NewReplacer(
		"$name", r.name, "$id", r.id, "$version", r.version, "$now", now.Format(time.RFC3339Nano), "$soon", soon.Format(time.RFC3339),
	)
	return replacer.Replace(text)
}

func (r *retryRun) send(step retryStep) error {
	addr := r.node.HTTP
	if step.isAdmin {
		addr = r.node.Ops
	}
	key := r.expand(step.key)
	if key == "" {
		key = client.NewKey()
	}
	var body any
	if step.body != "" {
		body = json.RawMessage(r.expand(step.body))
	}
	response, err := apitest.Call(step.method, addr, r.expand(step.path), key, body)
	if err != nil {
		return err
	}
	if response.Status/100 != 2 {
		return fmt.Errorf("%s %s returned %d %s, want success", step.method, step.path, response.Status, response.Body)
	}
	r.remember(response.Body)
	return nil
}

var (
	firstID      = regexp.MustCompile(`"id":"([^"]+)"`)
	firstVersion = regexp.MustCompile(`"version":(\d+)`)
)

// remember sets id and version, if a response has them.
func (r *retryRun) remember(body []byte) {
	if match := firstID.FindSubmatch(body); match != nil {
		r.id = string(match[1])
	}
	if match := firstVersion.FindSubmatch(body); match != nil {
		r.version = string(match[1])
	}
}

// retryState has the fields of a run's SKU, buyer and reservations that writes change.
type retryState struct {
	Version, Available, Reserved, Committed, Counted int64
	Paused                                           bool
	OnHand                                           int64             `json:"on_hand"`
	LowAt                                            int64             `json:"low_at"`
	Reservations                                     []api.Reservation `json:"data"`
}

// readState returns the retryState as text. A SKU that does not exist has zero values.
func (r *retryRun) readState() (string, error) {
	var state retryState
	for _, path := range []string{"/v1/skus/$name?consistency=strong", "/v1/skus/$name/buyers/$name", "/v1/reservations?buyer=$name"} {
		response, err := apitest.Call(http.MethodGet, r.node.Ops, r.expand(path), "", nil)
		switch {
		case err != nil:
			return "", err
		case response.Status == http.StatusNotFound:
			continue
		case response.Status != http.StatusOK:
			return "", fmt.Errorf("GET %s returned %d %s, want 200", path, response.Status, response.Body)
		}
		if err := json.Unmarshal(response.Body, &state); err != nil {
			return "", err
		}
	}
	text, err := json.Marshal(state)
	return string(text), err
}
