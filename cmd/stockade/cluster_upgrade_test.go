package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestUpgradeNamesSKUsThatWillRejectGuests(t *testing.T) {
	const rejection = " max_per_buyer without buyer_required. In the new format version, such a SKU rejects"
	for wait, want := range map[string]string{
		`null`:                        "",
		`{"sku_count":1,"sku":"mug"}`: "SKU mug has" + rejection,
		`{"sku_count":3,"sku":"mug"}`: "3 SKUs, such as mug, have" + rejection,
	} {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"format":11,"nodes":[{"id":"a","alive":true,"format":12}],"upgrade_wait":%s}`, wait)
		}))
		prompt := declinePrompt(t, "cluster", "upgrade", "--ops-url", node.URL)
		result := runCLI(t, "cluster", "upgrade", "--yes", "--ops-url", node.URL)
		node.Close()
		result.ExpectCodeAndStderr(t, exitOK)
		for _, output := range []string{prompt, result.Stdout} {
			if !strings.Contains(output, want) || strings.Contains(output, rejection) != (want != "") {
				t.Errorf("with the wait %s, the command printed %q, want %q", wait, output, want)
			}
		}
	}
}
