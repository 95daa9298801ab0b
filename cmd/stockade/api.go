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

// withAPI gives a command that asks the administration API the flags for that.
func withAPI(cmd *cobra.Command) *cobra.Command {
	settings.AddFlags(cmd, settings.ForCommands)
	cmd.Flags().Bool("json", false, "print the response as JSON")
	return cmd
}

// ask sends a request and prints its answer.
func ask[T any](cmd *cobra.Command, r admin.Request, show func(io.Writer, *T)) error {
	body, err := fetch(cmd, r)
	if err != nil {
		return err
	}
	return printAnswer(cmd, body, show)
}

// answerTo sends a request and reads its answer.
func answerTo[T any](cmd *cobra.Command, r admin.Request) (*T, error) {
	body, err := fetch(cmd, r)
	document := new(T)
	if err == nil {
		err = decode(body, document)
	}
	return document, err
}

// printAnswer prints an answer: as it came with --json, else by show.
func printAnswer[T any](cmd *cobra.Command, body []byte, show func(io.Writer, *T)) error {
	if wantsJSON(cmd) {
		_, err := fmt.Fprintf(cmd.OutOrStdout(), "%s\n", bytes.TrimSpace(body))
		return err
	}
	document := new(T)
	if err := decode(body, document); err != nil {
		return err
	}
	return output(cmd, document, show)
}

// decode reads the document that a node answered with.
func decode(body []byte, document any) error {
	if err := json.Unmarshal(body, document); err != nil {
		return fmt.Errorf("cannot parse the response: %w", err)
	}
	return nil
}

// fetch sends a request. Its errors are in the terms of the command.
func fetch(cmd *cobra.Command, r admin.Request) ([]byte, error) {
	client, err := clientFor(cmd)
	if err != nil {
		return nil, err
	}
	body, err := client.Do(cmd.Context(), r)
	key := ""
	if flag := cmd.Flags().Lookup("idempotency-key"); flag != nil && !flag.Changed {
		key = r.Header["Idempotency-Key"]
	}
	return body, translate(cmd, key, err)
}

func clientFor(cmd *cobra.Command) (*admin.Client, error) {
	loaded, err := settings.Load(cmd.Flags(), settings.ForCommands)
	if err != nil {
		return nil, err
	}
	return admin.ClientOf(loaded)
}
