package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/settings"
)

// withAPIFlags adds the flags of a command that calls the admin API, including --json, and returns the command.
func withAPIFlags(cmd *cobra.Command) *cobra.Command {
	settings.AddFlags(cmd, settings.ForClientCommands)
	cmd.Flags().Bool("json", false, "print the response as JSON")
	return cmd
}

// fetchAndPrint sends a request to the admin API and prints the response with printResponse.
func fetchAndPrint[T any](cmd *cobra.Command, r admin.Request, show func(io.Writer, *T)) error {
	body, err := callAPI(cmd, r)
	if err != nil {
		return err
	}
	return printResponse(cmd, body, show)
}

// fetchJSON sends a request to the admin API and decodes the JSON response into a new T.
func fetchJSON[T any](cmd *cobra.Command, r admin.Request) (*T, error) {
	body, err := callAPI(cmd, r)
	document := new(T)
	if err == nil {
		err = decodeResponse(body, document)
	}
	return document, err
}

// printResponse prints a response body. With --json, it prints the body unchanged. Otherwise, it decodes the body
// and formats it with show.
func printResponse[T any](cmd *cobra.Command, body []byte, show func(io.Writer, *T)) error {
	if wantsJSON(cmd) {
		_, err := fmt.Fprintf(cmd.OutOrStdout(), "%s\n", bytes.TrimSpace(body))
		return err
	}
	document := new(T)
	if err := decodeResponse(body, document); err != nil {
		return err
	}
	return printDocument(cmd, document, show)
}

// decodeResponse decodes the JSON body of a response into document.
func decodeResponse(body []byte, document any) error {
	if err := json.Unmarshal(body, document); err != nil {
		return fmt.Errorf("cannot parse the response: %w", err)
	}
	return nil
}

// callAPI sends a request to the admin API and returns the response body. Its errors name the command's flags and
// arguments instead of the API's fields.
func callAPI(cmd *cobra.Command, r admin.Request) ([]byte, error) {
	client, err := newAdminClient(cmd)
	if err != nil {
		return nil, err
	}
	return sendAndTranslateError(cmd, client, r)
}

// callDataPort is like callAPI, but sends the request to one of the data ports at addrs. If addrs is empty, it uses
// the data port of a live node.
func callDataPort(cmd *cobra.Command, addrs []string, r admin.Request) ([]byte, error) {
	loaded, err := settings.Load(cmd.Flags(), settings.ForClientCommands)
	if err != nil {
		return nil, err
	}
	if len(addrs) == 0 {
		addrs, err = fetchDataPortAddrs(cmd)
		if err != nil {
			return nil, err
		}
	}
	client, err := admin.NewForDataPorts(loaded, addrs)
	if err != nil {
		return nil, err
	}
	return sendAndTranslateError(cmd, client, r)
}

func sendAndTranslateError(cmd *cobra.Command, client *admin.Client, r admin.Request) ([]byte, error) {
	body, err := client.Do(cmd.Context(), r)
	generatedKey := ""
	if flag := cmd.Flags().Lookup("idempotency-key"); flag != nil && !flag.Changed {
		generatedKey = r.Header["Idempotency-Key"]
	}
	return body, translateError(cmd, generatedKey, err)
}

// newAdminClient creates an admin API client from the command's settings.
func newAdminClient(cmd *cobra.Command) (*admin.Client, error) {
	loaded, err := settings.Load(cmd.Flags(), settings.ForClientCommands)
	if err != nil {
		return nil, err
	}
	return admin.NewFromSettings(loaded)
}
