package cli

import (
	"encoding/json"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/router/api"
	"stockade/router/problems"
)

// ObjectionsError returns the error that a change would get for the objections of its dry run. It returns nil if there
// are none.
func ObjectionsError(cmd *cobra.Command, objections []api.Objection) error {
	if len(objections) == 0 {
		return nil
	}
	problem := problems.ForObjections(objections)
	body, _ := json.Marshal(problem) // A problem can always be encoded.
	return TranslateError(cmd, "", &admin.Problem{Problem: *problem, RawBody: body})
}
