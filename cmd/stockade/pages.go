package main

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"strconv"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
)

// fetchAllPages fetches every page of a list. It passes each page to collect, which returns the page's next cursor, or
// nil for the last page.
func fetchAllPages[Page any](
	cmd *cobra.Command, path string, query map[string]string, collect func(*Page) (next *string, err error),
) error {
	client, err := newAdminClient(cmd)
	if err != nil {
		return err
	}
	query = maps.Clone(query)
	header := map[string]string{"X-Timeout-Ms": strconv.FormatInt(listPageTimeout.Milliseconds(), 10)}
	for {
		body, err := client.Do(cmd.Context(), admin.Request{Method: http.MethodGet, Path: path, Query: query, Header: header})
		if err != nil {
			return translateError(cmd, "", err)
		}
		var page Page
		if err := decodeResponse(body, &page); err != nil {
			return err
		}
		next, err := collect(&page)
		if err != nil || next == nil || *next == "" {
			return err
		}
		if *next == query["cursor"] {
			return fmt.Errorf("the server returned the same page twice (cursor %q); report this as a bug", *next)
		}
		query["cursor"] = *next
	}
}

// printList prints items with show or, with --json, as one line of JSON per item.
func printList[T any](cmd *cobra.Command, items []T, show func(io.Writer, []T)) error {
	if !wantsJSON(cmd) {
		return printDocument(cmd, items, show)
	}
	for _, item := range items {
		if err := printDocument(cmd, item, nil); err != nil {
			return err
		}
	}
	return nil
}
