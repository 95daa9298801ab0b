package cli

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"stockade/cmd/stockade/cli"
	"stockade/internal/testutil/clitest"
)

// TestEveryTimeFlagAcceptsNow finds the time flags by the name of their value in the help.
func TestEveryTimeFlagAcceptsNow(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(acceptEveryRequest))
	defer node.Close()
	eachCommand(newRootCommand(), func(c *cobra.Command) {
		c.Flags().VisitAll(func(f *pflag.Flag) {
			if valueName, _ := pflag.UnquoteUsage(f); valueName != "TIME" {
				return
			}
			c.SetContext(t.Context())
			err := c.ParseFlags([]string{"--" + f.Name, "now", "--ops-url", node.URL})
			if err == nil {
				err = cli.PrepareCommand(c, nil)
			}
			if err != nil || !strings.HasSuffix(f.Value.String(), "Z") {
				t.Errorf("%s --%s now has the value %q and the error %v, want a time", c.CommandPath(), f.Name, f.Value, err)
			}
		})
	})
}

// serveWithOldClocks is acceptEveryRequest for a node whose wall clock is years behind the local one, and whose shard
// time lags by another year.
func serveWithOldClocks(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Date", "Thu, 04 Mar 2021 05:06:07 GMT")
	if r.URL.Path == "/console/time" {
		fmt.Fprint(w, `"2020-03-04T05:06:07.000Z"`)
		return
	}
	acceptEveryRequest(w, r)
}

func TestNowIsTheServersTime(t *testing.T) {
	for command, want := range map[string]string{
		"sku set mug --sale-ends-at now":                             `"sale_ends_at":"2020-03-04T05:06:07.000Z"`,
		"sku ship mug --sold-before now":                             `"sold_before":"2020-03-04T05:06:07.000Z"`,
		"sku history mug --since 2h":                                 "since=2020-03-04T03:06:07.000Z",
		"token create shop --role sell --valid-for 1h":               `"expires_at":"2021-03-04T06:06:07.000Z"`,
		"reservation ship r-1 --all --happened-at now --target NODE": `"happened_at":"2020-03-04T05:06:07.000Z"`,
	} {
		t.Run(command, func(t *testing.T) {
			var requests clitest.SyncBuffer
			node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				query, _ := url.QueryUnescape(r.URL.RawQuery)
				_, _ = io.Copy(&requests, io.MultiReader(strings.NewReader(query), r.Body))
				serveWithOldClocks(w, r)
			}))
			defer node.Close()
			line := strings.Replace(command, "NODE", node.Listener.Addr().String(), 1)
			if line == command {
				line += " --ops-url " + node.URL
			}
			got := runCLI(t, strings.Fields(line)...)
			if got.ExitCode != exitOK || !strings.Contains(requests.String(), want) {
				t.Errorf("the command sent %s and printed %q, want it to send %s", requests.String(), got.Stderr, want)
			}
		})
	}
}

// TestAuditLogPeriodUsesWallClock checks that a lag of shard time does not cut off the newest entries.
func TestAuditLogPeriodUsesWallClock(t *testing.T) {
	var until clitest.SyncBuffer
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(&until, r.URL.Query().Get("until"))
		serveWithOldClocks(w, r)
	}))
	defer node.Close()
	got := runCLI(t, "report", "audit-log", filepath.Join(t.TempDir(), "log.xlsx"), "--until", "now", "--ops-url", node.URL)
	if want := "2021-03-04T05:06:07.000Z"; until.String() != want {
		t.Errorf("the command sent until=%s and printed %q, want until=%s", until.String(), got.Stderr, want)
	}
}

func TestPreviewsMeasureAgesByTheServersTime(t *testing.T) {
	documents := map[string]string{
		"/v1/skus/mug":         `{"sku":"mug","as_of":"2020-03-04T05:06:07.000Z"}`,
		"/v1/skus/mug/history": `{"data":[{"at":"2020-03-04T05:01:00.000Z"}]}`,
		"/v1/reservations":     `{"data":[{"created_at":"2020-03-04T05:01:00.000Z"}]}`,
		"/v1/cluster/tokens":   `{"tokens":[{"name":"shop","last_used_at":"2021-03-04T05:01:00.000Z"}]}`,
	}
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if document, exists := documents[r.URL.Path]; exists {
			fmt.Fprint(w, document)
			return
		}
		serveWithOldClocks(w, r)
	}))
	defer node.Close()
	for _, command := range []string{"sku delete mug", "buyer erase ann", "token revoke shop"} {
		got := runCLI(t, append(strings.Fields(command), "--dry-run", "--ops-url", node.URL)...)
		if want := "5 minutes ago"; !strings.Contains(got.Stdout, want) {
			t.Errorf("%s printed %q and %q, want %q", command, got.Stdout, got.Stderr, want)
		}
	}
}
