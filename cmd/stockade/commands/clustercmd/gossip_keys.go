package clustercmd

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/cli"
	"stockade/internal/certs"
	"stockade/shard/cluster/gossip"
)

func newGossipKeysCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "keys",
		Short: "Manage gossip encryption keys",
		Long: `Manage the gossip encryption keys in the file given with --gossip-key-file. Running
nodes and routers reload their key file every two seconds, so no restart is needed.

Keys are never sent over the network. Change the file on each machine, or change
it on one machine and copy it to the others.

To rotate the key, complete each step on all members before you start the next:

  1. Run "add" to generate a new key. Members accept both keys.
  2. Run "use" with the new key. Members encrypt with the new key.
  3. Run "remove" with the old key.

The commands identify each key by a short name that does not reveal the key.`,
		Example: `  stockade cluster keys add --gossip-key-file keys
  stockade cluster keys use 1a2b3c4d --gossip-key-file keys
  stockade cluster keys remove 5e6f7a8b --gossip-key-file keys
  stockade cluster keys list --gossip-key-file keys --json`,
	}
	path := cmd.PersistentFlags().String("gossip-key-file", "", "`FILE` that contains the keys")
	cmd.PersistentFlags().Bool("json", false, "print the key names as JSON")
	save := func(cmd *cobra.Command, keys *gossip.Keys, err error) error {
		if err == nil {
			err = keys.Write(*path)
		}
		if err != nil {
			return err
		}
		return printGossipKeyNames(cmd, keys)
	}
	change := func(use, short string, do func(*gossip.Keys, []byte) error) *cobra.Command {
		cmd := &cobra.Command{Use: use + " NAME", Short: short, Args: cobra.ExactArgs(1)}
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			keys, err := readGossipKeys(*path)
			if err != nil {
				return err
			}
			i := slices.IndexFunc(keys.All(), func(key []byte) bool { return args[0] == gossip.KeyFingerprint(key) })
			if i < 0 {
				return fmt.Errorf(`%s has no key named %q: run "stockade cluster keys list" to see the key names`, *path, args[0])
			}
			return save(cmd, keys, do(keys, keys.All()[i]))
		}
		return cmd
	}
	cmd.AddCommand(
		&cobra.Command{Use: "list", Short: "List the key names, starting with the primary key", RunE: func(cmd *cobra.Command, _ []string) error {
			keys, err := readGossipKeys(*path)
			if err != nil {
				return err
			}
			return printGossipKeyNames(cmd, keys)
		}},
		&cobra.Command{Use: "add", Short: "Generate a key and add it to the accepted keys", RunE: func(cmd *cobra.Command, _ []string) error {
			key := gossip.NewKey()
			keys, err := readGossipKeys(*path)
			switch {
			case err == nil:
				err = keys.Add(key)
			case errors.Is(err, fs.ErrNotExist): // This is the first key.
				if copyPath := findMemberCopy(*path); copyPath != "" {
					return fmt.Errorf("%s is missing, and a new key would separate the members: copy %s to that path", *path, copyPath)
				}
				keys, err = gossip.NewKeys(key)
			}
			return save(cmd, keys, err)
		}},
		change("use", "Make a key the primary key, which encrypts outgoing gossip", (*gossip.Keys).SetPrimary),
		cli.MarkDestructive(change("remove", "Remove a key from the accepted keys", (*gossip.Keys).Remove)),
	)
	return cmd
}

// findMemberCopy returns a member's copy of a key file in the directory of a CA, or "" if there is none.
func findMemberCopy(path string) string {
	dir := filepath.Dir(path)
	entries, _ := os.ReadDir(dir) // Saving the keys reports a missing directory.
	for _, entry := range entries {
		copyPath := filepath.Join(dir, entry.Name(), filepath.Base(path))
		if _, err := os.Stat(copyPath); err == nil && certs.IsCertificateFile(filepath.Join(dir, "ca.crt")) {
			return copyPath
		}
	}
	return ""
}

// readGossipKeys reads the file that --gossip-key-file names.
func readGossipKeys(path string) (*gossip.Keys, error) {
	if path == "" {
		return nil, errors.New("--gossip-key-file is required")
	}
	return gossip.ReadKeys(path)
}

// gossipKeyNames lists the names of the keys in a gossip key file. It is the JSON output of "stockade cluster
// keys".
type gossipKeyNames struct {
	Primary  string   `json:"sends_with"` // The primary key, which encrypts outgoing gossip.
	Accepted []string `json:"accepts"`    // All keys that decrypt incoming gossip, starting with the primary key.
}

// printGossipKeyNames prints the name of each key and marks the primary key. It never prints a key itself.
func printGossipKeyNames(cmd *cobra.Command, keys *gossip.Keys) error {
	var names gossipKeyNames
	for _, key := range keys.All() {
		names.Accepted = append(names.Accepted, gossip.KeyFingerprint(key))
	}
	names.Primary = names.Accepted[0]
	return cli.PrintDocument(cmd, names, func(w io.Writer, names gossipKeyNames) {
		fmt.Fprintf(w, "%s (primary)\n", names.Primary)
		for _, name := range names.Accepted[1:] {
			fmt.Fprintln(w, name)
		}
	})
}
