package skucmd

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/cli"
	"stockade/internal/testutil/fuzzing"
	"stockade/router/api"
)

// These constants limit the bytes that printing a response may allocate, per input byte and in addition. An empty
// shard is three bytes of input, and its struct and its table row took 254 bytes per input byte.
const showAllocPerByte, showAllocBase = 512, 256 << 10

// FuzzServerDocument prints arbitrary responses, because commands may also get responses from proxies and other
// releases.
func FuzzServerDocument(f *testing.F) {
	f.Add([]byte(`{"sku":"a","on_hand":5,"as_of":"2026-01-01T00:00:00Z","buckets":[{"shard":1,"available":5}],"pending_shards":[1,2]}`))
	f.Add([]byte(`{"sku":"a","available":0,"sold_out":true,"shards":[{"shard":0,"applied":7}]}`))
	f.Add([]byte(`{"balanced":false,"problems":["x"],"shards":[{}]}`))
	f.Add([]byte(`{"code":"invalid-request","detail":"D.","errors":[{"pointer":"/a/b","detail":"x"},{"header":"If-Match"},{"parameter":"limit"},{}]}`))
	f.Add([]byte(`{"data":[{"sku":"a"}],"next_cursor":null}`))
	f.Add([]byte(`null`))
	f.Add([]byte(`{"shards":[` + strings.Repeat("{},", 2000) + `{}],"buckets":[` + strings.Repeat("{},", 2000) + `{}]}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		var out bytes.Buffer
		cmd := new(cobra.Command)
		cmd.SetOut(&out)
		for name, show := range map[string]func() error{
			"SKU": func() error {
				return cli.PrintResponse(cmd, body, func(w io.Writer, sku *api.SKU) { showSKU(w, sku, clusterSales{}) })
			},
			"availability": func() error {
				return cli.PrintResponse(cmd, body, func(w io.Writer, a *api.Availability) { showAvailability(w, a, "ann") })
			},
			"audit": func() error { return cli.PrintResponse(cmd, body, showReconciliation) },
		} {
			out.Reset()
			var err error
			fuzzing.CheckAllocationBound(t, body, showAllocPerByte, showAllocBase, func() { err = show() })
			if err == nil && out.Len() == 0 {
				t.Errorf("%s: printed nothing for the response %q, want output or an error", name, body)
			}
		}
	})
}
