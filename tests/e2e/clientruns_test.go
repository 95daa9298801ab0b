package e2e

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"stockade/internal/testutil/apitest"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
	"stockade/router/client"
)

// clientsDir is the directory of the client libraries.
const clientsDir = "../../router/client"

// clientRuns make calls with the clients: with packages that are installed in an empty folder, but for Go.
var clientRuns = map[string]func(*testing.T, []conformanceCall) []outcome{
	"go":         runGo,
	"typescript": packaged("npm install --no-audit --no-fund $PACKAGES/stockade-npm-*.tgz", "node run.mjs"),
	"python":     packaged(installPython, "python/bin/python run.py"),
	"asyncio":    packaged(installPython, "python/bin/python run.py async"),
	"php": packaged("composer init --name shop/shop && composer config repositories.packagist.org false && "+
		"composer config repositories.stockade artifact $PACKAGES && composer require stockade/stockade", "php run.php"),
}

const installPython = "python3 -m venv python && python/bin/pip install --quiet --no-index $PACKAGES/stockade-*.whl"

// samples are the programs in the README of a client, by the word that begins them there.
var samples = map[string]struct{ word, file, run string }{
	"typescript": {word: "js", file: "sample.mjs", run: "node sample.mjs"},
	"python":     {word: "python", file: "sample.py", run: "python/bin/python sample.py"},
	"php":        {word: "php", file: "sample.php", run: "php sample.php"},
}

// packaged installs a package of a client, runs the samples of its README, and has it make calls.
func packaged(install, program string) func(*testing.T, []conformanceCall) []outcome {
	return func(t *testing.T, calls []conformanceCall) (outcomes []outcome) {
		needClients(t)
		f := folder{t: t, dir: t.TempDir(), env: []string{"PACKAGES=" + clientPackages(t), "COMPOSER_ALLOW_SUPERUSER=1"}}
		if err := os.CopyFS(f.dir, os.DirFS(filepath.Join(clientsDir, "conformance"))); err != nil {
			t.Fatal(err)
		}
		f.run(install, nil)
		f.samples(filepath.Base(t.Name()))
		input, err := json.Marshal(calls)
		if err != nil {
			t.Fatal(err)
		}
		out := f.run(program, input)
		if err := json.Unmarshal(out, &outcomes); err != nil {
			t.Fatalf("%s prints %s", program, out)
		}
		return outcomes
	}
}

// folder is where somebody uses a client.
type folder struct {
	t   *testing.T
	dir string
	env []string
}

// run gives what a command prints.
func (f *folder) run(command string, input []byte) []byte {
	f.t.Helper()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(f.t.Context(), "sh", "-ec", command)
	cmd.Dir, cmd.Env, cmd.Stdin, cmd.Stderr = f.dir, append(os.Environ(), f.env...), bytes.NewReader(input), &stderr
	out, err := cmd.Output()
	if err != nil {
		f.t.Fatalf("%s: %v\n%s%s", command, err, out, &stderr)
	}
	return out
}

func (f *folder) samples(of string) {
	s, has := samples[of]
	if !has {
		return
	}
	node, sku, order := shared.nodes[0], "demo-"+of, "order-of-"+of
	apitest.MustCall(f.t, http.StatusCreated, http.MethodPut, node.Ops, "/v1/skus/"+sku, "", map[string]any{"on_hand": 10})
	said := ""
	for i, text := range strings.Split(testfile.Read(f.t, filepath.Join(clientsDir, of, "README.md")), "```"+s.word+"\n") {
		if i == 0 {
			continue
		}
		text, _, _ = strings.Cut(text, "```")
		text = strings.NewReplacer("127.0.0.1:8400", node.HTTP, `'demo'`, `'`+sku+`'`, `"demo"`, `"`+sku+`"`, "order-4711", order).Replace(text)
		if err := os.WriteFile(filepath.Join(f.dir, s.file), []byte(text), 0o600); err != nil {
			f.t.Fatal(err)
		}
		said += string(f.run(s.run, nil))
	}
	if !regexp.MustCompile("^confirmed\n" + order + "-checkout-1 is confirmed\nreservation\\..*\n$").MatchString(said) {
		f.t.Errorf("the samples print %s", said)
	}
}

// needClients skips a test where a language of the clients is missing.
func needClients(t *testing.T) {
	t.Helper()
	for _, tool := range []string{"npm", "python3", "php", "composer"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("%s is not installed: make deps installs it", tool)
		}
	}
}

// clientPackages packs the clients as a release does, once.
func clientPackages(t *testing.T) string {
	t.Helper()
	needClients(t)
	dir := filepath.Join(os.TempDir(), "packages")
	if _, err := os.Stat(dir); err == nil {
		return dir
	}
	if out, err := exec.CommandContext(t.Context(), "../../deploy/release/clients.sh", dir).CombinedOutput(); err != nil {
		t.Fatalf("pack the clients: %v\n%s", err, out)
	}
	return dir
}

// runGo makes calls with the Go client.
func runGo(t *testing.T, calls []conformanceCall) (outcomes []outcome) {
	id := ""
	for _, call := range calls {
		answer, err := goCall(t, &call, &id)
		if errors.Is(err, errMissing) {
			outcomes = append(outcomes, outcome{Missing: true})
			continue
		}
		o := outcome{}
		if e := (*client.Error)(nil); errors.As(err, &e) {
			failed := map[string]any{"unknown": e.Unknown, "key": e.Key, "message": e.Error(), "has_request_id": e.RequestID != ""}
			if e.Problem != nil {
				failed["code"] = e.Problem.Code
			}
			o.Error = failed
		} else if err != nil {
			o.Error = map[string]any{"message": err.Error()}
		} else {
			o.Answer = asJSON(t, answer)
		}
		outcomes = append(outcomes, o)
	}
	return outcomes
}

var errMissing = errors.New("the Go client does not have this")

func goCall(t *testing.T, call *conformanceCall, id *string) (answer any, err error) {
	c, err := client.New(client.Config{Nodes: call.Nodes, FixedNodes: true, Timeout: time.Duration(call.Seconds * float64(time.Second))})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var with struct {
		api.ReserveRequest
		ID, Key, After string
		IfMatch        string   `json:"if_match"`
		IdempotencyKey string   `json:"idempotency_key"`
		HappenedAt     api.Time `json:"happened_at"`
	}
	if hook, ok := call.With.(*webhook); ok {
		header := make(http.Header)
		for name, value := range hook.Headers {
			header.Set(name, value)
		}
		return client.WebhookEvent(hook.Secret, header, []byte(hook.Body))
	}
	text, err := json.Marshal(call.With)
	if err == nil {
		err = json.Unmarshal(text, &with)
	}
	if err != nil {
		t.Fatal(err)
	}
	if with.ID == "$id" {
		with.ID = *id
	}
	var r *api.Reservation
	switch call.Call {
	case "reserve":
		r, err = reserveConcurrently(t, c, call.Concurrent, with.Key, with.ReserveRequest)
	case "confirm":
		revision, _ := strconv.ParseInt(strings.Trim(with.IfMatch, `"`), 10, 64) // 0: any
		r, err = c.ConfirmRevision(t.Context(), with.ID, revision, with.Lines...)
	case "cancel_key":
		r, err = c.CancelKey(t.Context(), with.IdempotencyKey, with.BuyerID)
	case "cancel":
		r, err = c.Cancel(t.Context(), with.ID)
	case "extend":
		r, err = c.Extend(t.Context(), with.ID, time.Duration(with.TTLSeconds)*time.Second)
	case "change":
		r, err = c.Change(t.Context(), with.Key, with.ID, 0, api.ChangeRequest{Lines: with.Lines, BuyerID: with.BuyerID})
	case "ship":
		r, err = c.ShipAs(t.Context(), with.Key, with.ID, api.ShipRequest{Lines: with.Lines, HappenedAt: with.HappenedAt})
	case "return":
		r, err = c.ReturnAs(t.Context(), with.Key, with.ID, api.ReturnRequest{Lines: with.Lines, HappenedAt: with.HappenedAt})
	case "get_reservation":
		r, err = c.Reservation(t.Context(), with.ID)
	case "sign_webhook":
		secret := client.NewWebhookSecret()
		header, _ := client.SignWebhook(secret, []byte(with.Reference)) // else it is refused
		return client.WebhookEvent(secret, header, []byte(with.Reference))
	case "availability":
		return c.StrongAvailability(t.Context(), with.SKU)
	case "events", "watch":
		return subjects(t, c, with.After, with.SKU, call.Take)
	default:
		return stockCall(t, call, with.SKU, text)
	}
	if r != nil {
		*id = r.ID
	}
	return r, err
}

// reserveConcurrently makes at least one reserve call, and returns the first error or else the first reservation.
func reserveConcurrently(t *testing.T, c *client.Client, calls int, key string, r api.ReserveRequest) (*api.Reservation, error) {
	items := slices.Repeat([]api.ReserveBatchItem{{IdempotencyKey: key, ReserveRequest: r}}, max(1, calls))
	results := c.ReserveAll(t.Context(), items)
	for _, result := range results {
		if result.Err != nil {
			return nil, result.Err
		}
	}
	return results[0].Reservation, nil
}

// TestPythonWatchSurvivesLongOutage fails more reconnects than a float has exponents, without the pauses between them.
func TestPythonWatchSurvivesLongOutage(t *testing.T) {
	needClients(t)
	const failedReconnects = 1100
	var requests atomic.Int64
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		switch n := requests.Add(1); {
		case n == 1:
			fmt.Fprintln(w, `{"cursor":"before"}`)
		case n <= 1+failedReconnects:
			w.WriteHeader(http.StatusServiceUnavailable)
		default:
			fmt.Fprintln(w, `{"cursor":"after","type":"sku.created"}`)
		}
	}))
	defer node.Close()
	const script = `
import os, time, stockade
time.sleep = lambda seconds: None
print(next(stockade.Stockade(os.environ["NODE"]).watch())["cursor"], end="")
`
	f := folder{t: t, dir: filepath.Join(clientsDir, "python"), env: []string{"NODE=" + node.URL}}
	if got := string(f.run("python3 -B -", []byte(script))); got != "after" {
		t.Errorf("the first event has the cursor %q, want %q", got, "after")
	}
}

// stockCall makes a call at the ops port.
func stockCall(t *testing.T, call *conformanceCall, sku string, given []byte) (any, error) {
	s, err := client.NewStock(client.Config{Nodes: call.Nodes, Timeout: time.Duration(call.Seconds * float64(time.Second))})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	switch ctx := t.Context(); call.Call {
	case "restock":
		return s.Restock(ctx, "", sku, from[api.RestockRequest](t, given))
	case "adjust":
		return s.Adjust(ctx, "", sku, from[api.AdjustRequest](t, given))
	case "count":
		return s.Count(ctx, "", sku, from[api.CountRequest](t, given))
	case "move":
		return s.Move(ctx, "", sku, from[api.MoveRequest](t, given))
	case "pause":
		return s.Pause(ctx, "", sku)
	case "resume":
		return s.Resume(ctx, "", sku)
	case "patch_sku":
		settings := from[map[string]any](t, given)
		delete(settings, "sku")
		if _, err := s.Change(ctx, sku, settings); err != nil {
			return nil, err
		}
		return s.SKU(ctx, sku)
	}
	return nil, errMissing
}

func from[T any](t *testing.T, text []byte) (value T) {
	t.Helper()
	if err := json.Unmarshal(text, &value); err != nil {
		t.Fatal(err)
	}
	return value
}

// subjects are what the first events of a SKU are about. The Go client gets those of all.
func subjects(t *testing.T, c *client.Client, after, sku string, most int) (all []string, err error) {
	for e, err := range c.Watch(t.Context(), after) {
		switch {
		case err != nil:
			return nil, err
		case e.Type == "":
			return nil, errors.New("an event has no type")
		case e.Data.SKU != nil && e.Data.SKU.SKU == sku:
			all = append(all, sku)
		case e.Data.Reservation != nil && e.Data.Reservation.Lines[0].SKU == sku:
			all = append(all, e.Data.Reservation.ID)
		}
		if len(all) == most {
			break
		}
	}
	return all, nil
}

// asJSON is a value as other languages have it.
func asJSON(t *testing.T, value any) (plain any) {
	t.Helper()
	text, err := json.Marshal(value)
	if err == nil {
		err = json.Unmarshal(text, &plain)
	}
	if err != nil {
		t.Fatal(err)
	}
	return plain
}
