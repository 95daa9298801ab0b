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

// withAPIFlags gives a command that asks the administration API the flags for that.
func withAPIFlags(cmd *cobra.Command) *cobra.Command {
	settings.AddFlags(cmd, settings.ForCommands)
	cmd.Flags().Bool("json", false, "print the response as JSON")
	return cmd
}

// fetchAndPrint sends a request and prints its answer.
func fetchAndPrint[T any](cmd *cobra.Command, r admin.Request, show func(io.Writer, *T)) error {
	body, err := callAPI(cmd, r)
	if err != nil {
		return err
	}
	return printResponse(cmd, body, show)
}

// fetchJSON sends a request and reads its answer.
func fetchJSON[T any](cmd *cobra.Command, r admin.Request) (*T, error) {
	body, err := callAPI(cmd, r)
	document := new(T)
	if err == nil {
		err = decodeResponse(body, document)
	}
	return document, err
}

// printResponse prints an answer: as it came with --json, else by show.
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

// decodeResponse reads the document that a node answered with.
func decodeResponse(body []byte, document any) error {
	if err := json.Unmarshal(body, document); err != nil {
		return fmt.Errorf("cannot parse the response: %w", err)
	}
	return nil
}

// callAPI sends a request. Its errors are in the terms of the command.
func callAPI(cmd *cobra.Command, r admin.Request) ([]byte, error) {
	client, err := newAdminClient(cmd)
	if err != nil {
		return nil, err
	}
	body, err := client.Do(cmd.Context(), r)
	generatedKey := ""
	if flag := cmd.Flags().Lookup("idempotency-key"); flag != nil && !flag.Changed {
		generatedKey = r.Header["Idempotency-Key"]
	}
	return body, translateError(cmd, generatedKey, err)
}

func newAdminClient(cmd *cobra.Command) (*admin.Client, error) {
	loaded, err := settings.Load(cmd.Flags(), settings.ForCommands)
	if err != nil {
		return nil, err
	}
	return admin.ClientOf(loaded)
}
