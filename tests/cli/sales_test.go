package cli

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"stockade/router/problems"
)

// TestSalesCommandsAfterConcurrentChange changes the sales version between a command's read and its first write.
func TestSalesCommandsAfterConcurrentChange(t *testing.T) {
	cases := map[string]struct {
		wantIfMatch []string
		wantCode    int
	}{
		"stop-sales":   {[]string{`"7"`, ""}, exitOK},
		"resume-sales": {[]string{`"7"`}, exitError},
	}
	for command, c := range cases {
		var mu sync.Mutex
		var ifMatch []string
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			mu.Lock()
			defer mu.Unlock()
			if r.Method == http.MethodGet {
				fmt.Fprintf(w, `{"sales_version":%d}`, 7+len(ifMatch))
				return
			}
			if got := r.Header.Get("X-Timeout-Ms"); got != "10000" {
				t.Errorf("%s: got the timeout %q, want 10000 for an overloaded cluster", command, got)
			}
			ifMatch = append(ifMatch, r.Header.Get("If-Match"))
			if len(ifMatch) == 1 {
				http.Error(w, `{"status":412,"code":"precondition-failed"}`, http.StatusPreconditionFailed)
				return
			}
			fmt.Fprint(w, `{"stopped":true}`)
		}))
		code := run(t.Context(), []string{"cluster", command, "--ops-url", node.URL}, io.Discard, io.Discard)
		node.Close()
		if code != c.wantCode || !slices.Equal(ifMatch, c.wantIfMatch) {
			t.Errorf("%s: expected exit code %d after If-Match %v, got %d after %v", command, c.wantCode, c.wantIfMatch, code, ifMatch)
		}
	}
}

// TestStopSalesWithoutStatus checks that an emergency stop works even if an overloaded node rejects the status request.
func TestStopSalesWithoutStatus(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			http.Error(w, `{"status":500,"code":"internal-error"}`, http.StatusInternalServerError)
			return
		}
		fmt.Fprint(w, `{"stopped":true}`)
	}))
	defer node.Close()
	for command, want := range map[string]int{"stop-sales": exitOK, "resume-sales": exitError} {
		if code := run(t.Context(), []string{"cluster", command, "--ops-url", node.URL}, io.Discard, io.Discard); code != want {
			t.Errorf("%s: expected exit code %d, got %d", command, want, code)
		}
	}
}

func TestPauseOfMistypedSKUNamesOnlyTheMistake(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/bulk" {
			fmt.Fprint(w, `{"done":true,"total":1,"refused":1,"reasons":[{"code":"sku-not-found","count":1,"sku":"mgu","detail":"No such SKU."}]}`)
			return
		}
		http.Error(w, `{"status":404,"code":"sku-not-found","detail":"No such SKU."}`, http.StatusNotFound)
	}))
	defer node.Close()
	for _, command := range []string{"sku pause mgu", "sku bulk mgu --pause"} {
		got := runCLI(t, append(strings.Fields(command), "--yes", "--ops-url", node.URL)...)
		output := got.Stdout + got.Stderr
		if got.ExitCode != exitError || !strings.Contains(output, "No such SKU") || strings.Contains(output, problems.SalesMayContinue) {
			t.Errorf("%s returned %+v, want the error without the advice for an outage", command, got)
		}
	}
}

func TestIncompleteStopSaysThatSalesMayContinue(t *testing.T) {
	unavailable := func(detail string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, `{"status":503,"code":"shard-unavailable","detail":"`+detail+`"}`, http.StatusServiceUnavailable)
		}
	}
	for name, handler := range map[string]http.HandlerFunc{
		"error":             unavailable(problems.SalesMayContinue),
		"other error":       unavailable("Retry later."),
		"broken connection": func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
		"pending shard": func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprint(w, `{"stopped":true,"done":true,"pending_shards":[1]}`)
		},
	} {
		node := httptest.NewServer(handler)
		for _, command := range []string{"cluster stop-sales", "sku pause mug", "sku bulk --all --pause"} {
			args := append(strings.Fields(command), "--yes", "--ops-url", node.URL)
			got := runCLI(t, args...)
			if strings.Count(got.Stdout+got.Stderr, problems.SalesMayContinue) != 1 || strings.Contains(got.Stdout, "ARE STOPPED") {
				t.Errorf("%s: %s returned %+v, want one warning that sales may continue", name, command, got)
			}
			got = runCLI(t, append(args, "--json")...)
			if got.ExitCode != exitOK && !strings.Contains(got.Stderr, problems.SalesMayContinue) {
				t.Errorf("%s: %s --json returned %+v, want the warning in the problem", name, command, got)
			}
		}
		node.Close()
	}
}
