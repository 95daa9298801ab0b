package securitycmd

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/cli"
	"stockade/cmd/stockade/settings"
	"stockade/internal/certs"
)

// maxCertDays is the largest value of --days. It equals the lifetime of a certificate authority.
const maxCertDays = 3650

// trustInstructions lists everything that has a copy of ca.crt, and how it loads a new one.
const trustInstructions = `  Nodes, routers, exporters   They load the file by themselves.
  Backup jobs, the CLI        They load the file on their next run.
  Load balancers              Reload them, as in "systemctl reload haproxy".
  Prometheus                  Reload it.
  Applications                Restart them. They read the file only once.
  Browsers                    Import the file again for the console.`

// These texts end the output of the commands that change the CA.
const (
	afterAddingCA = `When all of them have loaded the file, run "stockade certs create".
A client that still has the old file cannot connect after that step.`
	afterRemovingCA = "Each of them trusts the old CA until it has loaded the file."
)

// NewCertsCommand returns the "stockade certs" command with its subcommands.
func NewCertsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "certs",
		Short:   "Create and renew TLS certificates",
		GroupID: "use",
		Long: `Create and renew the TLS certificates of a cluster. The directory DIR contains the
cluster's certificate authority (CA) and one subdirectory for each node and router.
Copy each subdirectory to its machine and pass it to --certs. A node or router
reloads changed certificates within seconds.

Anyone who has DIR/ca.key can issue certificates for the cluster. Keep that file on
a machine that does not run a node, and run these commands there.

To rotate the CA, follow these steps. After each command, copy the changed
files to all machines.

  1. Run "add-authority". Members trust both the old and the new CA.
  2. Give the new ca.crt to all clients. Reload load balancers and Prometheus,
     and restart applications. Otherwise, they cannot connect after step 3.
  3. Run "create" without names. Members get certificates from the new CA.
  4. Run "remove-authority", and repeat step 2. Nothing trusts the old CA now.

The same steps replace a lost ca.key.`,
		Example: `  stockade certs create certs a=10.0.0.1 b=10.0.0.2 c=10.0.0.3 \
    --router r=10.0.0.4
  stockade certs create certs
  stockade certs add-authority certs`,
	}
	cmd.AddCommand(
		newCertsCreateCommand(),
		newCAChangeCommand("add-authority", "Create a new CA and keep trusting the old one", afterAddingCA, addAuthority),
		cli.MarkDestructive(newCAChangeCommand("remove-authority", "Stop trusting all CAs except the newest", afterRemovingCA, removeAuthority)),
	)
	return cmd
}

func newCAChangeCommand(use, short, conclusion string, change func(dir string, warnings io.Writer) error) *cobra.Command {
	return &cobra.Command{
		Use: use + " DIR", Short: short, Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			dir := args[0]
			unlock, err := lockDir(cmd.Context(), dir)
			if err != nil {
				return err
			}
			defer unlock()
			if err := change(dir, cmd.ErrOrStderr()); err != nil {
				return err
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "Copy ca.crt from %s to all machines, and replace every copy:\n\n%s\n\n%s\n",
				dir, trustInstructions, conclusion)
			return err
		},
	}
}

// addAuthority adds a CA to dir. It does not need the key of the previous CA, so it can replace a lost one.
func addAuthority(dir string, warnings io.Writer) error {
	a, err := certs.OpenAuthority(dir)
	if err == nil {
		return a.RotateCA()
	}
	if !errors.Is(err, certs.ErrNoAuthorityKey) {
		return err
	}
	if err := certs.ReplaceLostAuthority(dir); err != nil {
		return err
	}
	fmt.Fprintf(warnings, "Warning: %s had no ca.key of a trusted CA, so the new CA replaces a lost key. "+
		"Continue only if this directory has the subdirectories of all nodes and routers.\n", dir)
	return nil
}

func removeAuthority(dir string, _ io.Writer) error {
	a, err := certs.OpenAuthority(dir)
	if err != nil {
		return err
	}
	return a.DistrustOldCAs()
}

func newCertsCreateCommand() *cobra.Command {
	var routers []string
	var days int
	cmd := &cobra.Command{
		Use:        "create DIR [NODE=ADDRESS,...]...",
		SuggestFor: []string{"make"},
		Short:      "Create or renew certificates for nodes and routers",
		Long: `Create certificates for nodes and routers. In a new directory, the command also
creates a CA and a gossip key. Otherwise, DIR must contain the CA's key, ca.key.

NODE is the node's --id. ADDRESS is a host name or IP address that clients use to
reach the node. The addresses replace those of an existing certificate. The
command fails if it would drop an address, unless you pass --allow dropped-address.

To renew a certificate for the same addresses, pass the name without addresses. To
renew all certificates in DIR, pass no names. When you remove a member permanently,
delete its subdirectory so that its certificate is no longer renewed.

The name * creates a certificate that is valid for any node. Use it on Kubernetes,
where all pods of a StatefulSet mount the same files. With such a certificate, TLS
cannot distinguish one node from another.`,
		Example: `  stockade certs create certs a=10.0.0.1 b=10.0.0.2,stock.example.com
  stockade certs create certs b
  stockade certs create certs '*=*.stockade.stockade' \
    --router router=stockade-http`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if days < 1 || days > maxCertDays {
				return cli.UsageErrorf(cmd, "invalid value %d for --days: must be from 1 to %d", days, maxCertDays)
			}
			members, err := parseCertMembers(args[1:], routers)
			if err != nil {
				return cli.UsageErrorf(cmd, "%v", err)
			}
			dirs, err := createCertsAndGossipKeys(cmd, args[0], members, time.Duration(days)*24*time.Hour)
			for _, dir := range dirs {
				fmt.Fprintln(cmd.OutOrStdout(), dir)
			}
			return err
		},
	}
	cmd.Flags().StringArrayVar(&routers, "router", nil, "create a certificate for a router, given as `NAME=ADDRESS,...` (repeatable)")
	cmd.Flags().IntVar(&days, "days", 365, "number of days that the certificates are valid")
	cli.AddAllowFlag(cmd, objectionDroppedAddress)
	return cmd
}

// parseCertMembers parses the NAME=ADDRESS,... arguments that name the nodes and routers to create certificates
// for.
func parseCertMembers(nodes, routers []string) (members []certs.Member, err error) {
	for i, text := range append(nodes, routers...) {
		name, addresses, _ := strings.Cut(text, "=")
		if !settings.ValidID(name) && (name != certs.WildcardNodeName || i >= len(nodes)) {
			return nil, fmt.Errorf("invalid member %q: must be NAME=ADDRESS,... where NAME contains only letters, digits, dashes and underscores", text)
		}
		members = append(members, certs.Member{
			Name:      name,
			IsRouter:  i >= len(nodes),
			Addresses: strings.FieldsFunc(addresses, func(r rune) bool { return r == ',' || r == ' ' }),
		})
	}
	return members, nil
}
