package cli

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"stockade/cmd/stockade/admin"
)

// FuzzErrorResponse formats arbitrary error responses, which may also come from proxies and other releases.
func FuzzErrorResponse(f *testing.F) {
	f.Add([]byte(`{"code":"invalid-request","detail":"D.","errors":[{"pointer":"/a/b","detail":"x"},{"header":"If-Match"},{"parameter":"limit"},{}]}`))
	f.Add([]byte(`{"code":"not-ready","detail":"D."}`))
	f.Add([]byte(`null`))
	f.Fuzz(func(t *testing.T, body []byte) {
		err := admin.ParseErrorResponse("502 Bad Gateway", body)
		flags := pflag.NewFlagSet("", pflag.ContinueOnError)
		flags.String("if-match", "", "")
		flags.Int("max-per-buyer", 0, "")
		if p, ok := errors.AsType[*admin.Problem](err); ok && p.Code != "invalid-request" && !strings.HasSuffix(errorTranslator{flags: flags}.formatProblem(p), "(stockade explain "+p.Code+")") {
			t.Errorf("the error message is %q, want it to end with the explain command", errorTranslator{flags: flags}.formatProblem(p))
		}
		if !json.Valid(EncodeProblem(translatedError{idempotencyKey: "k", err: err})) || !json.Valid(EncodeProblem(err)) {
			t.Errorf("the problem document is not valid JSON: %s", EncodeProblem(translatedError{idempotencyKey: "k", err: err}))
		}
	})
}
