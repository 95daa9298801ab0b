package main

import (
	"fmt"
	"maps"
	"net/http"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
)

// fetchAllPages fetches every page of a list, for a command that needs more of each page than its items. It passes each
// page to collect, which returns the page's next cursor.
func fetchAllPages[Page any](cmd *cobra.Command, path string, query map[string]string, collect func(*Page) *string) error {
	query = maps.Clone(query)
	for {
		page, err := fetchJSON[Page](cmd, admin.Request{Method: http.MethodGet, Path: path, Query: query})
		if err != nil {
			return err
		}
		next := collect(page)
		if next == nil {
			return nil
		}
		if *next == query["cursor"] {
			return fmt.Errorf("the server returned the same page twice (cursor %q); report this as a bug", *next)
		}
		query["cursor"] = *next
	}
}
