package cli

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
)

// FetchAllPages fetches every page of a list. It passes each page to collect, which returns the page's next cursor, or
// nil for the last page.
func FetchAllPages[Page any](
	cmd *cobra.Command, path string, query map[string]string, collect func(*Page) (next *string, err error),
) error {
	client, err := NewAdminClient(cmd)
	if err != nil {
		return err
	}
	query = maps.Clone(query)
	header := map[string]string{"X-Timeout-Ms": strconv.FormatInt(listPageTimeout.Milliseconds(), 10)}
	for {
		body, err := client.Do(cmd.Context(), admin.Request{Method: http.MethodGet, Path: path, Query: query, Header: header})
		if err != nil {
			return TranslateError(cmd, "", err)
		}
		var page Page
		if err := DecodeResponse(body, &page); err != nil {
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

// PrintList prints items with show or, with --json, as one line of JSON per item.
func PrintList[T any](cmd *cobra.Command, items []T, show func(io.Writer, []T)) error {
	if !WantsJSON(cmd) {
		return PrintDocument(cmd, items, show)
	}
	for _, item := range items {
		if err := PrintDocument(cmd, item, nil); err != nil {
			return err
		}
	}
	return nil
}

// ListPageSize is the number of items that list commands request per page. It is the API's maximum.
const ListPageSize = 1000

// listPageTimeout is the timeout for one page of a list. It is longer than the API's default, because the node may
// read each SKU of the page from all shards, or scan millions of orders.
const listPageTimeout = 10 * time.Second
