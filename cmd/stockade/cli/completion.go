package cli

import (
	"context"
	"encoding/json"
	"net/http"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/router/api"
)

// CompleteFiles makes shell completion offer file names. The root command turns that off by default.
var CompleteFiles = cobra.FixedCompletions(nil, cobra.ShellCompDirectiveDefault)

const (
	// completionTimeout bounds how long the shell waits after Tab.
	completionTimeout = 500 * time.Millisecond
	// maxCompletions limits how many SKUs the shell offers. A longer list is hard to read, and typing another
	// letter narrows it down.
	maxCompletions = 50
)

// CompleteSKU completes a command's first argument with SKU names from the admin API. It offers nothing if the
// request fails.
func CompleteSKU(cmd *cobra.Command, args []string, typed string) ([]cobra.Completion, cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	client, err := NewAdminClient(cmd)
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), completionTimeout)
	defer cancel()
	body, err := client.Do(ctx, admin.Request{
		Method: http.MethodGet, Path: "/v1/skus", Query: map[string]string{"limit": strconv.Itoa(maxCompletions), "prefix": typed},
	})
	var page api.SKUPage
	if err != nil || json.Unmarshal(body, &page) != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	names := make([]cobra.Completion, len(page.Data))
	for i := range page.Data {
		names[i] = page.Data[i].SKU
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}
