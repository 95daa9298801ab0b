package cli

import (
	"testing"

	"github.com/spf13/pflag"

	"stockade/allocator"
	"stockade/cmd/stockade/admin"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/problems"
)

func TestSummaryIsFollowedByTheNextStepOfTheCommand(t *testing.T) {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.String("idempotency-key", "", "")
	if err := flags.Set("idempotency-key", "k"); err != nil {
		t.Fatal(err)
	}
	for want, err := range map[string]error{
		"The key of this request was already used for a different request. (stockade explain idempotency-key-reused); " +
			"for a new request, pass a new --idempotency-key": &router.Rejection{Code: allocator.CodeKeyReused},
		"Turns have passed. (stockade explain interrupted-draw); for a new draw, first run: stockade sku set --sale-starts-at TIME SKU; " +
			"related flags: --allow interrupted-draw": &router.Objected{Objections: []api.Objection{{Code: api.ObjectionInterruptedDraw, Detail: "Turns have passed."}}},
		"It does not fit: use --shards 2. (stockade explain backup-does-not-fit)": &problems.Error{Code: problems.BackupSettingsMismatch, Detail: "it does not fit", Advice: ": use --shards 2"},
	} {
		p := &admin.Problem{Problem: *problems.Describe(err, problems.Origin{Op: "restock", WantsSummary: true})}
		if got := (errorTranslator{flags: flags}).formatProblem(p); got != want {
			t.Errorf("the message is %q, want %q", got, want)
		}
	}
}
