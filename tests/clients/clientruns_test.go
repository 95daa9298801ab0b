package clients

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
	"stockade/router/client"
	"stockade/tests/harness/proctest"
)

// clientsDir is the directory of the client libraries.
const clientsDir = "../../router/client"

// clientRunner makes the calls with one client library, and returns their outcomes. If the calls use TLS, ca is the path
// of the CA certificate, for a runtime that reads it only at startup.
type clientRunner func(t *testing.T, ca string, calls []conformanceCall) []callOutcome

// clientInstaller installs a client library into an empty directory, and returns its runner.
type clientInstaller func(dir *proctest.ShellDir) clientRunner

// clientInstallers has an installer for each client library. Except for Go, each library is installed from its package.
var clientInstallers = map[string]clientInstaller{
	"go":         func(*proctest.ShellDir) clientRunner { return runGoClient },
	"typescript": packagedClient(installNPM, "node run.mjs"),
	"node-http":  packagedClient(installNPM, "node run.mjs node:http"),
	"bun":        clientOnRuntime("bun", "run.mjs"),
	"deno":       clientOnRuntime("deno", `run --no-lock --allow-all ${NODE_EXTRA_CA_CERTS:+--cert "$NODE_EXTRA_CA_CERTS"} run.mjs`),
	"python":     packagedClient(installPython, "python/bin/python run.py"),
	"asyncio":    packagedClient(installPython, "python/bin/python run.py async"),
	"php": packagedClient("composer init --name shop/shop && composer config repositories.packagist.org false && "+
		"composer config repositories.stockade artifact $PACKAGES && composer require stockade/stockade:@alpha", "php run.php"),
}

const (
	installNPM    = "npm install --no-audit --no-fund $PACKAGES/stockade-npm-*.tgz"
	installPython = "python3 -m venv python && python/bin/pip install --quiet --no-index $PACKAGES/stockade-*.whl"
)

// packagedClient returns an installer that runs the install command, and whose runner is the given program.
func packagedClient(install, program string) clientInstaller {
	return func(f *proctest.ShellDir) clientRunner {
		f.Env = []string{"PACKAGES=" + clientPackages(f.T), "COMPOSER_ALLOW_SUPERUSER=1"}
		if err := os.CopyFS(f.Dir, os.DirFS(filepath.Join(clientsDir, "conformance"))); err != nil {
			f.T.Fatal(err)
		}
		f.Run(install, nil)
		return programRunner(f.Dir, program)
	}
}

// clientOnRuntime returns the installer of the TypeScript client on Bun or Deno.
func clientOnRuntime(runtime, arguments string) clientInstaller {
	return func(f *proctest.ShellDir) clientRunner {
		return packagedClient(installNPM, fmt.Sprintf("DENO_NO_UPDATE_CHECK=1 %q %s", requireRuntime(f.T, runtime), arguments))(f)
	}
}

// programRunner returns a runner that passes the calls to a program.
func programRunner(dir, program string) clientRunner {
	return func(t *testing.T, ca string, calls []conformanceCall) (outcomes []callOutcome) {
		f := proctest.ShellDir{T: t, Dir: dir, Env: []string{"NODE_EXTRA_CA_CERTS=" + ca}}
		input, err := json.Marshal(calls)
		if err != nil {
			t.Fatal(err)
		}
		out := f.Run(program, input)
		if err := json.Unmarshal(out, &outcomes); err != nil {
			t.Fatalf("%s printed %s, want a JSON list of outcomes", program, out)
		}
		return outcomes
	}
}

// needClients skips the test outside the full suite, and unless the tools for all client languages are installed.
func needClients(t *testing.T) {
	t.Helper()
	suite.Require(t, suite.Full)
	for _, tool := range []string{"npm", "python3", "php", "composer"} {
		suite.RequireProgram(t, tool)
	}
}

// clientPackages builds the client packages as a release does, and returns their directory. It builds them only
// once.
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

// runGoClient makes the calls with the Go client.
func runGoClient(t *testing.T, _ string, calls []conformanceCall) (outcomes []callOutcome) {
	id := ""
	for _, call := range calls {
		response, err := callGoClient(t, &call, &id)
		if errors.Is(err, errUnsupportedCall) {
			outcomes = append(outcomes, callOutcome{Unsupported: true})
			continue
		}
		o := callOutcome{}
		if e, ok := errors.AsType[*client.Error](err); ok {
			failed := map[string]any{"unknown": e.Unknown, "key": e.Key, "message": e.Error(), "has_request_id": e.RequestID != ""}
			failed["kind"] = string(client.KindOf(err))
			if e.Problem != nil {
				failed["code"] = e.Problem.Code
				failed["opens_at"] = e.Problem.OpensAt.String()
			}
			o.Error = failed
		} else if err != nil {
			o.Error = map[string]any{"message": err.Error(), "kind": string(client.KindOf(err))}
		} else {
			o.Response = toGenericJSON(t, response)
		}
		outcomes = append(outcomes, o)
	}
	return outcomes
}

var errUnsupportedCall = errors.New("the Go client does not support this call")

func goClientConfig(t *testing.T, call *conformanceCall) client.Config {
	config := client.Config{Nodes: call.Nodes, FixedNodes: true, Timeout: time.Duration(call.Seconds * float64(time.Second))}
	if call.CA != "" {
		config.TLS = &tls.Config{RootCAs: x509.NewCertPool()}
		config.TLS.RootCAs.AppendCertsFromPEM([]byte(testfile.Read(t, call.CA)))
	}
	return config
}

// callGoClient makes one call with the Go client. *id holds the ID of the latest reservation, which replaces "$id".
func callGoClient(t *testing.T, call *conformanceCall, id *string) (response any, err error) {
	c, err := client.New(goClientConfig(t, call))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var args struct {
		api.ReserveRequest
		ID, Key, After string
		IfMatch        string   `json:"if_match"`
		IdempotencyKey string   `json:"idempotency_key"`
		HappenedAt     api.Time `json:"happened_at"`
		From           api.ReturnFrom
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
		err = json.Unmarshal(text, &args)
	}
	if err != nil {
		t.Fatal(err)
	}
	if args.ID == "$id" {
		args.ID = *id
	}
	var r *api.Reservation
	switch call.Call {
	case "reserve":
		for i := 0; i < max(1, call.Sequential) && err == nil; i++ {
			r, err = reserveConcurrently(t, c, call.Concurrent, args.Key, args.ReserveRequest)
		}
	case "confirm":
		if revision, parseErr := strconv.ParseInt(strings.Trim(args.IfMatch, `"`), 10, 64); parseErr == nil {
			r, err = c.ConfirmRevision(t.Context(), args.ID, revision, args.Lines...)
		} else {
			r, err = c.Confirm(t.Context(), args.ID, args.Lines...)
		}
	case "cancel_key":
		r, err = c.CancelKey(t.Context(), args.IdempotencyKey, args.BuyerID)
	case "cancel":
		r, err = c.Cancel(t.Context(), args.ID)
	case "extend":
		r, err = c.Extend(t.Context(), args.ID, time.Duration(args.TTLSeconds)*time.Second)
	case "change":
		r, err = c.Change(t.Context(), args.Key, args.ID, 0, api.ChangeRequest{Lines: args.Lines, BuyerID: args.BuyerID})
	case "exchange":
		r, err = c.Exchange(t.Context(), args.Key, args.ID, decodeJSON[api.ExchangeRequest](t, text))
	case "create_purchase_token":
		return c.PurchaseTokenAs(t.Context(), decodeJSON[api.PurchaseTokenRequest](t, text))
	case "ship":
		r, err = c.ShipAs(t.Context(), args.Key, args.ID, api.ShipRequest{Lines: args.Lines, HappenedAt: args.HappenedAt})
	case "return":
		request := api.ReturnRequest{Lines: args.Lines, From: args.From, HappenedAt: args.HappenedAt}
		r, err = c.ReturnAs(t.Context(), args.Key, args.ID, request)
	case "cancel_shipment":
		request := api.CancelShipmentRequest{Lines: args.Lines, HappenedAt: args.HappenedAt}
		r, err = c.CancelShipment(t.Context(), args.Key, args.ID, request)
	case "get_reservation":
		r, err = c.Reservation(t.Context(), args.ID)
	case "sign_webhook":
		secret := client.NewWebhookSecret()
		// WebhookEvent rejects the header if signing failed.
		header, _ := client.SignWebhook(secret, []byte(args.Reference))
		return client.WebhookEvent(secret, header, []byte(args.Reference))
	case "availability":
		if args.BuyerID != "" {
			return c.AvailabilityFor(t.Context(), args.SKU, args.BuyerID)
		}
		return c.StrongAvailability(t.Context(), args.SKU)
	case "events", "watch":
		return eventSubjects(t, c, args.After, args.SKU, call.Take)
	default:
		return callGoStockClient(t, call, args.SKU, text)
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
	t.Parallel()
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
	f := proctest.ShellDir{T: t, Dir: filepath.Join(clientsDir, "python"), Env: []string{"NODE=" + node.URL}}
	if got := string(f.Run("python3 -B -", []byte(script))); got != "after" {
		t.Errorf("the first event has the cursor %q, want %q", got, "after")
	}
}

// callGoStockClient makes a call on the admin port with the Go client.
func callGoStockClient(t *testing.T, call *conformanceCall, sku string, argsJSON []byte) (any, error) {
	s, err := client.NewStock(goClientConfig(t, call))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	allow := strings.FieldsFunc(decodeJSON[struct{ Allow string }](t, argsJSON).Allow, func(r rune) bool { return r == ',' })
	switch ctx := t.Context(); call.Call {
	case "put_sku":
		if _, err := s.Create(ctx, "", sku, decodeJSON[api.PutSKURequest](t, argsJSON), allow...); err != nil {
			return nil, err
		}
		return s.SKU(ctx, sku)
	case "get_sku":
		return s.SKU(ctx, sku)
	case "restock":
		return s.Restock(ctx, "", sku, decodeJSON[api.RestockRequest](t, argsJSON))
	case "adjust":
		return s.Adjust(ctx, "", sku, decodeJSON[api.AdjustRequest](t, argsJSON))
	case "count":
		return s.Count(ctx, "", sku, decodeJSON[api.CountRequest](t, argsJSON))
	case "move":
		return s.Move(ctx, "", sku, decodeJSON[api.MoveRequest](t, argsJSON))
	case "movements_batch":
		return movementOutcomes(s.RecordMovements(ctx, decodeJSON[api.MovementsRequest](t, argsJSON).Movements)), nil
	case "pause":
		return s.Pause(ctx, "", sku)
	case "resume":
		return s.Resume(ctx, "", sku, allow...)
	case "reset_buyers":
		return s.ResetBuyers(ctx, "", sku)
	case "clear_waitlist":
		return s.ClearWaitlist(ctx, "", sku)
	case "patch_sku":
		settings := decodeJSON[map[string]any](t, argsJSON)
		delete(settings, "sku")
		delete(settings, "allow")
		if _, err := s.Change(ctx, sku, settings, allow...); err != nil {
			return nil, err
		}
		return s.SKU(ctx, sku)
	}
	return nil, errUnsupportedCall
}

// movementOutcomes returns the results in the form in which the other clients' runners report a batch.
func movementOutcomes(results []client.MovementResult) (outcomes []map[string]any) {
	for _, result := range results {
		outcome := map[string]any{"value": nil, "error": nil, "has_key": result.Key != "", "replayed": result.Replayed}
		if e, failed := errors.AsType[*client.Error](result.Err); failed {
			outcome["error"] = map[string]any{"code": cmp.Or(e.Problem, &api.Problem{}).Code, "unknown": e.Unknown}
		} else {
			outcome["value"] = api.MovementResult{Status: http.StatusOK}
		}
		outcomes = append(outcomes, outcome)
	}
	return outcomes
}

func decodeJSON[T any](t *testing.T, text []byte) (value T) {
	t.Helper()
	if err := json.Unmarshal(text, &value); err != nil {
		t.Fatal(err)
	}
	return value
}

// eventSubjects returns the SKU name or reservation ID of the first limit events about a SKU. It filters the events
// itself, because the Go client receives those of all SKUs.
func eventSubjects(t *testing.T, c *client.Client, after, sku string, limit int) (all []string, err error) {
	for e, err := range c.Watch(t.Context(), after) {
		switch {
		case err != nil:
			return nil, err
		case e.Type == "":
			return nil, errors.New("an event has no type")
		case e.Data.SKU != nil && e.Data.SKU.SKU == sku:
			all = append(all, sku)
		case e.Data.Reservation != nil && e.Data.Reservation.Lines[0].SKU == sku:
			if e.Truncated { // Events of other cases may be truncated if the proxy rejects the parameter full.
				return nil, errors.New("an event is truncated")
			}
			all = append(all, e.Data.Reservation.ID)
		}
		if len(all) == limit {
			break
		}
	}
	return all, nil
}

// toGenericJSON converts a value to the maps and slices that decoding its JSON yields, as the other clients report
// it.
func toGenericJSON(t *testing.T, value any) (plain any) {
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
