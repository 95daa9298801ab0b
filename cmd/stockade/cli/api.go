package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/settings"
	"stockade/router/api"
)

// WithAPIFlags adds the flags of a command that calls the admin API, including --json, and returns the command.
func WithAPIFlags(cmd *cobra.Command) *cobra.Command {
	settings.AddFlags(cmd, settings.ForClientCommands)
	cmd.Flags().Bool("json", false, "print the response as JSON")
	return cmd
}

// FetchAndPrint sends a request to the admin API and prints the response with PrintResponse. For a change, it also
// reports the warnings, as SendChange does.
func FetchAndPrint[T any](cmd *cobra.Command, r admin.Request, show func(io.Writer, *T)) error {
	if r.Method != http.MethodGet {
		return SendChange(cmd, CallAPI, r, show)
	}
	body, err := CallAPI(cmd, r)
	if err != nil {
		return err
	}
	return PrintResponse(cmd, body, show)
}

// FetchJSON sends a request to the admin API and decodes the JSON response into a new T.
func FetchJSON[T any](cmd *cobra.Command, r admin.Request) (*T, error) {
	body, err := CallAPI(cmd, r)
	document := new(T)
	if err == nil {
		err = DecodeResponse(body, document)
	}
	return document, err
}

// PrintResponse prints a response body. With --json, it prints the body unchanged. Otherwise, it decodes the body
// and formats it with show.
func PrintResponse[T any](cmd *cobra.Command, body []byte, show func(io.Writer, *T)) error {
	if WantsJSON(cmd) {
		_, err := fmt.Fprintf(cmd.OutOrStdout(), "%s\n", bytes.TrimSpace(body))
		return err
	}
	document := new(T)
	if err := DecodeResponse(body, document); err != nil {
		return err
	}
	return PrintDocument(cmd, document, show)
}

// DecodeResponse decodes the JSON body of a response into document.
func DecodeResponse(body []byte, document any) error {
	if err := json.Unmarshal(body, document); err != nil {
		return fmt.Errorf("cannot parse the response: %w", err)
	}
	return nil
}

// CallAPI sends a request to the admin API and returns the response body. Its errors name the command's flags and
// arguments instead of the API's fields.
func CallAPI(cmd *cobra.Command, r admin.Request) ([]byte, error) {
	client, err := NewAdminClient(cmd)
	if err != nil {
		return nil, err
	}
	return sendAndTranslateError(cmd, client, r)
}

// CallDataPort is like CallAPI, but sends the request to one of the data ports at addrs. If addrs is empty, it uses
// the data port of a live node.
func CallDataPort(cmd *cobra.Command, addrs []string, r admin.Request) ([]byte, error) {
	client, err := newDataPortClient(cmd, addrs)
	if err != nil {
		return nil, err
	}
	return sendAndTranslateError(cmd, client, r)
}

// newDataPortClient creates the client for CallDataPort.
func newDataPortClient(cmd *cobra.Command, addrs []string) (*admin.Client, error) {
	loaded, err := settings.Load(cmd.Flags(), settings.ForClientCommands)
	if err != nil {
		return nil, err
	}
	if len(addrs) == 0 {
		addrs, err = FetchDataPortAddrs(cmd)
		if err != nil {
			return nil, err
		}
	}
	return admin.NewForDataPorts(loaded, addrs)
}

func sendAndTranslateError(cmd *cobra.Command, client *admin.Client, r admin.Request) ([]byte, error) {
	body, err := client.Do(cmd.Context(), r)
	generatedKey := ""
	if flag := cmd.Flags().Lookup("idempotency-key"); flag != nil && !flag.Changed {
		generatedKey = r.Header["Idempotency-Key"]
	}
	return body, TranslateError(cmd, generatedKey, err)
}

// NewAdminClient creates an admin API client from the command's settings.
func NewAdminClient(cmd *cobra.Command) (*admin.Client, error) {
	loaded, err := settings.Load(cmd.Flags(), settings.ForClientCommands)
	if err != nil {
		return nil, err
	}
	return admin.NewFromSettings(loaded)
}

// FetchDataPortAddrs returns the data port addresses of all live nodes, which it gets from the admin API.
func FetchDataPortAddrs(cmd *cobra.Command) (addrs []string, err error) {
	body, err := CallAPI(cmd, admin.Request{Method: http.MethodGet, Path: "/v1/cluster"})
	if p, ok := errors.AsType[*admin.Problem](err); ok && p.Status == http.StatusForbidden {
		return nil, fmt.Errorf("cannot list the nodes, so pass the address of a data port with --target: %w", err)
	}
	var cluster api.Cluster
	if err == nil {
		err = DecodeResponse(body, &cluster)
	}
	for _, n := range cluster.Nodes {
		if n.Alive {
			addrs = append(addrs, n.HTTP)
		}
	}
	return addrs, err
}

// clusterSettingsTimeoutMs limits how long FetchClusterSettings waits for the status of each node.
const clusterSettingsTimeoutMs = "250"

// FetchClusterSettings returns the cluster's status for a caller that needs only its settings, such as its ID and
// whether sales are stopped. It does not wait for unresponsive nodes, so their status may be missing.
func FetchClusterSettings(cmd *cobra.Command) (*api.Cluster, error) {
	return FetchJSON[api.Cluster](cmd, admin.Request{
		Method: http.MethodGet,
		Path:   "/v1/cluster",
		Header: map[string]string{"X-Timeout-Ms": clusterSettingsTimeoutMs},
	})
}

// SKUPath returns the API path of a SKU, followed by suffix.
func SKUPath(sku string, suffix string) string { return "/v1/skus/" + api.SKUSegment(sku) + suffix }
