package cli

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"stockade/allocator"
	"stockade/internal/testutil/testfile"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/problems"
)

// serveProblem starts a fake API that always responds with p, and returns its URL. The API stores the idempotency
// key of the last request in key.
func serveProblem(t *testing.T, p api.Problem, key *string) string {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		*key = r.Header.Get("Idempotency-Key")
		w.Header().Set("Content-Type", api.ProblemType)
		w.WriteHeader(p.Status)
		_ = json.NewEncoder(w).Encode(p)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// TestUnknownOutcomeErrorContainsRetryKey checks that the error for an unknown outcome contains the idempotency key
// if the command generated it, because a retry needs that key.
func TestUnknownOutcomeErrorContainsRetryKey(t *testing.T) {
	var sent string
	url := serveProblem(t, *problems.Describe(&router.UnknownOutcome{}, problems.Origin{SafeToRetry: true}), &sent)
	args := []string{"sku", "restock", "demo", "5", "--ops-url", url}
	r := runCLI(t, args...)
	r.ExpectCodeAndStderr(t, exitError, "may be applied twice)", "(stockade explain outcome-unknown)")
	printedKey := regexp.MustCompile(`run the command again with --idempotency-key (\S+) \(`).FindStringSubmatch(r.Stderr)
	if sent == "" || printedKey == nil || printedKey[1] != sent {
		t.Errorf("the command sent the key %q and printed %s, want the error to contain that key", sent, r.Stderr)
	}
	r = runCLI(t, append(args, "--idempotency-key", "mine")...)
	r.ExpectCodeAndStderr(t, exitError)
	if sent != "mine" || strings.Contains(r.Stderr, "--idempotency-key") {
		t.Errorf("the command sent the key %q and printed %s, want the user's key and no advice about it", sent, r.Stderr)
	}
	r = runCLI(t, append(args, "--json")...)
	r.ExpectCodeAndStderr(t, exitError, `"code":"outcome-unknown"`, `"idempotency_key":"`+sent+`"`)
	// Without a problem document the outcome is unknown too.
	broken := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer broken.Close()
	r = runCLI(t, "sku", "restock", "demo", "5", "--ops-url", broken.URL, "--json")
	r.ExpectCodeAndStderr(t, exitError, `"type":"about:blank"`, "--idempotency-key ")
}

// TestRepeatableChangesAreSentWithKey covers the changes whose retry could revert a later change.
func TestRepeatableChangesAreSentWithKey(t *testing.T) {
	var sent string
	url := serveProblem(t, *problems.Describe(&router.UnknownOutcome{}, problems.Origin{SafeToRetry: true}), &sent)
	for commandLine, otherFlags := range map[string]string{
		"resume demo":            "",
		"buyer demo ann --reset": "",
		"set demo --sale-ends-at 2999-01-01T00:00:00Z": " --sale-ends-at 2999-01-01T00:00:00Z",
	} {
		args := strings.Fields("sku " + commandLine + " --ops-url " + url)
		r := runCLI(t, args...)
		r.ExpectCodeAndStderr(t, exitError, "--idempotency-key "+sent+otherFlags+" (")
		runCLI(t, append(args, "--idempotency-key", "mine")...)
		if sent != "mine" {
			t.Errorf("sku %s sent the key %q, want the user's key", commandLine, sent)
		}
	}
}

// TestFutureCutoffIsSentWithKey checks that a shipment by time can be retried without shipping later sales.
func TestFutureCutoffIsSentWithKey(t *testing.T) {
	var sent string
	url := serveProblem(t, *problems.Describe(&router.UnknownOutcome{}, problems.Origin{SafeToRetry: true}), &sent)
	for _, command := range []string{"ship", "bulk"} {
		r := runCLI(t, "sku", command, "demo", "--sold-before", "2999-01-01T00:00:00Z", "--ops-url", url)
		r.ExpectCodeAndStderr(t, exitError, "--idempotency-key "+sent+" --sold-before 2999-01-01T00:00:00")
	}
}

func TestTokenFileMistakes(t *testing.T) {
	var key string
	url := serveProblem(t, *problems.New(problems.Unauthorized, "The API token is not valid."), &key)
	empty, full := testfile.Write(t, "empty.token", ""), testfile.Write(t, "ops.token", "stk_ops_x")
	for token, want := range map[string]string{
		"@" + empty: "the token file " + empty + " is empty",
		full:        "--token to @" + full,
		"@" + full:  "The API token is not valid.",
		"stk_ops_x": "The API token is not valid.",
	} {
		runCLI(t, "token", "list", "--ops-url", url, "--token", token).ExpectCodeAndStderr(t, exitError, want, "(stockade explain unauthorized)")
	}
}

// TestDetailIsPrintedUnchanged checks that an error keeps a SKU name that contains the name of a field, and that the
// flags of its hint can be pasted into a shell.
func TestDetailIsPrintedUnchanged(t *testing.T) {
	p := problems.New("sku-not-found", "SKU pillow_atrium does not exist.")
	p.Hint = &api.Hint{Options: []api.HintOption{
		{Name: "columns", Value: "on_hand=Ann's stock"}, {Name: "allow_negative", Value: "true"}, {Name: "tracked", Value: "false"},
	}}
	r := runCLI(t, "sku", "set", "pillow_atrium", "--low-at", "1", "--ops-url", serveProblem(t, *p, new(string)))
	r.ExpectCodeAndStderr(t, exitError, p.Detail, `--columns 'on_hand=Ann'\''s stock', --allow-negative, --tracked=false`)
}

// TestRejectionTextIsPrintedOnce covers a rejection that has the same text in its detail and in a field error.
func TestRejectionTextIsPrintedOnce(t *testing.T) {
	var key string
	field := "/quantity"
	url := serveProblem(t, api.Problem{
		Status: http.StatusBadRequest, Code: "some-code", Title: "No", Detail: "That is too much.",
		Errors: []api.FieldError{{Pointer: &field, Detail: "That is too much."}},
	}, &key)
	r := runCLI(t, "sku", "restock", "demo", "5", "--ops-url", url)
	r.ExpectCodeAndStderr(t, exitError)
	if want := "stockade: That is too much. (stockade explain some-code)\n"; r.Stderr != want {
		t.Errorf("the error is %q, want %q", r.Stderr, want)
	}
}

// TestAdviceNamesTheSKU checks that the user can paste the suggested command, and is not also sent to the API.
func TestAdviceNamesTheSKU(t *testing.T) {
	for sku, argument := range map[string]string{"mug": "mug", "Ann's mug": `'Ann'\''s mug'`} {
		rejection := &router.Rejection{Code: allocator.CodeSKUOnSale, SKU: allocator.SKU(sku)}
		url := serveProblem(t, *problems.Describe(rejection, problems.Origin{Op: "delete_sku", WantsSummary: true}), new(string))
		r := runCLI(t, "sku", "delete", sku, "--ops-url", url)
		r.ExpectCodeAndStderr(t, exitError, "stockade sku pause "+argument+"\n")
		if strings.Contains(r.Stderr, "/pause") {
			t.Errorf("the error is %q, want it to name no route", r.Stderr)
		}
	}
}
