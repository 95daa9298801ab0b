package skucmd

import (
	"encoding/json"
	"maps"
	"net/http"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/router/api"
	"stockade/router/policy"
)

// checkChange asks the cluster whether a resume or a policy change would admit waiting buyers.
func checkChange(cmd *cobra.Command, change *api.BulkRequest) cli.ChangeCheck {
	resumes := change.Paused != nil && !*change.Paused
	if !resumes && change.Rules == nil {
		return cli.ChangeCheck{}
	}
	return cli.CheckOpening(cmd, admin.Request{Method: http.MethodPost, Path: "/v1/bulk/check", Body: change})
}

// checkPatch is checkChange for the body of a PATCH request.
func checkPatch(cmd *cobra.Command, sku string, body map[string]json.RawMessage) cli.ChangeCheck {
	rules := maps.Clone(body)
	maps.DeleteFunc(rules, func(name string, _ json.RawMessage) bool {
		_, isRule := policy.ByName[name]
		return !isRule
	})
	if len(rules) == 0 {
		return cli.ChangeCheck{}
	}
	encoded, _ := json.Marshal(rules) // This cannot fail, because each value is valid JSON.
	return checkChange(cmd, &api.BulkRequest{SKUs: []string{sku}, Rules: encoded})
}

// checkReplacement is checkChange for the body of a PUT request, which resets the fields that it omits.
func checkReplacement(cmd *cobra.Command, sku string, body map[string]json.RawMessage) cli.ChangeCheck {
	patch := make(map[string]json.RawMessage)
	for _, field := range policy.Fields {
		patch[field.Name] = body[field.Name]
	}
	return checkPatch(cmd, sku, patch)
}
