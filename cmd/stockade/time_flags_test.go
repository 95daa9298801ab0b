package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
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
				err = cli.ResolveNow(c, nil)
			}
			if err != nil || !strings.HasSuffix(f.Value.String(), "Z") {
				t.Errorf("%s --%s now has the value %q and the error %v, want a time", c.CommandPath(), f.Name, f.Value, err)
			}
		})
	})
}

// TestNowIsTheServersTime uses a node whose clock is years behind the local one.
func TestNowIsTheServersTime(t *testing.T) {
	for command, want := range map[string]string{
		"sku set mug --sale-ends-at now":                             `"sale_ends_at":"2020-03-04T05:06:07.000Z"`,
		"sku ship mug --sold-before now":                             `"sold_before":"2020-03-04T05:06:07.000Z"`,
		"sku history mug --since 2h":                                 "since=2020-03-04T03:06:07.000Z",
		"token create shop --role sell --valid-for 1h":               `"expires_at":"2020-03-04T06:06:07.000Z"`,
		"reservation ship r-1 --all --happened-at now --target NODE": `"happened_at":"2020-03-04T05:06:07.000Z"`,
	} {
		t.Run(command, func(t *testing.T) {
			var requests clitest.SyncBuffer
			node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				query, _ := url.QueryUnescape(r.URL.RawQuery)
				_, _ = io.Copy(&requests, io.MultiReader(strings.NewReader(query), r.Body))
				if r.URL.Path == "/console/time" {
					fmt.Fprint(w, `"2020-03-04T05:06:07.000Z"`)
					return
				}
				acceptEveryRequest(w, r)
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
