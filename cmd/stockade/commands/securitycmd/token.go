package securitycmd

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/cmd/stockade/settings"
	"stockade/router/access"
	"stockade/router/api"
)

const tokensPath = "/v1/cluster/tokens"

// NewTokenCommand returns the "stockade token" command with its subcommands.
func NewTokenCommand() *cobra.Command {
	group := &cobra.Command{
		Use:     "token",
		Short:   "Manage API tokens",
		GroupID: "use",
		Long: `Create, change and revoke API tokens (bearer tokens). These commands call the admin
API of a running node. When a command returns, its change is in effect on every
reachable node and router.

If the cluster runs with --certs, every request needs a token or a certificate of
the cluster. Without --certs, authentication is off until you create the first
token. That token must have the admin role.

Each token has one role:

  - monitor: can read metrics and show a wallboard, but sees no buyer or order.
  - read: can read everything except backups, tokens and profiles.
  - sell: can also create and manage reservations.
  - stock: can also record inventory counts, restocks and adjustments, move stock
    between SKUs, and mark a SKU's sold units as shipped.
  - staff: can also create, change, import and delete SKUs, help buyers, and
    stop and resume all sales.
  - admin: can also manage nodes, cluster settings, tokens and backups.

A token with a SKU prefix is valid only for SKUs that start with that prefix.`,
		Example: `  (set -C; stockade token create admin --role admin > admin.token)
  export STOCKADE_TOKEN=@admin.token
  stockade token create shop --role sell --sku-prefix shop: \
    --requests-per-second 5000
  stockade token change shop --new-secret
  stockade token revoke shop`,
	}
	cli.UseWallClock(group)
	group.AddCommand(newTokenCreateCommand(), newTokenListCommand(), newTokenChangeCommand(), newTokenRevokeCommand())
	return group
}

// withTokenFlags adds the flags for a token's role, SKU prefix, rate limit and lifetime, and the admin API flags.
func withTokenFlags(cmd *cobra.Command, want *api.PutTokenRequest) *cobra.Command {
	cmd.Flags().StringVar((*string)(&want.Role), "role", "", "the token's `ROLE`: monitor, read, sell, stock, staff or admin")
	cmd.Flags().StringVar(&want.SKUPrefix, "sku-prefix", "", "restrict the token to SKUs that start with `TEXT`")
	cmd.Flags().Int64Var(&want.RequestsPerSecond, "requests-per-second", 0, "rate limit of the token on each node and router (0: no limit)")
	cmd.Flags().Var(new(settings.DurationFlag), "valid-for", "time from now until the token expires (0: never expires)")
	return cli.WithAPIFlags(cmd)
}

// putToken creates or updates an API token. If newSecret is true, it generates a secret and prints it. Otherwise,
// it prints the token's settings.
func putToken(cmd *cobra.Command, name string, want api.PutTokenRequest, newSecret bool, header map[string]string) error {
	if flag := cmd.Flags().Lookup("valid-for"); flag.Changed {
		span := time.Duration(*flag.Value.(*settings.DurationFlag))
		if span < 0 {
			return cli.UsageErrorf(cmd, "--valid-for cannot be negative: to invalidate a token now, revoke it")
		}
		want.ExpiresAt = 0
		if span > 0 {
			now, err := cli.ServerTime(cmd)
			if err != nil {
				return err
			}
			want.ExpiresAt = api.TimeOf(now.Add(span).Round(time.Second))
		}
	}
	request := admin.Request{Method: http.MethodPut, Path: tokensPath + "/" + url.PathEscape(name), Header: header, Body: &want}
	request.Query = map[string]string{"allow": cli.Allowed(cmd)}
	if newSecret {
		secret, hash := access.GenerateToken(name)
		want.SHA256 = hex.EncodeToString(hash)
		return registerAndPrintSecret(cmd, request, createdToken{Token: api.Token{Name: name, Role: want.Role}, Secret: secret})
	}
	body, err := cli.CallAPI(cmd, request)
	if err != nil {
		return err
	}
	return cli.PrintResponse(cmd, body, func(w io.Writer, k *api.Token) {
		listed, _ := findToken(cmd, name) // Only the list of tokens includes the last use.
		showTokens(cmd, w, &api.Tokens{Tokens: []api.Token{*cmp.Or(listed, k)}})
	})
}

func newTokenCreateCommand() *cobra.Command {
	var want api.PutTokenRequest
	cmd := &cobra.Command{
		Use: "create NAME --role ROLE", Short: "Create an API token and print it", Args: cobra.ExactArgs(1),
		SuggestFor: []string{"make"},
		Long: `Create an API token and print it. The cluster stores only a hash of the token, so
it cannot be shown again.

If you redirect the output to a file, the command makes the file readable only by
its owner. The shell empties that file before the command starts, so redirect to a
new file. In the example, "set -C" makes the shell reject a file that exists.

With --from-file, the command registers a token that an application already has,
for example after a restore. NAME must be the token's original name. The command
does not print that token. It also accepts a token that was revoked, which then works
again.

After a restore, the first token under a name of the backup takes the backup's
limits, unless you pass others. A value of 0 does not lift such a limit. To drop
the backup's limits, first run "stockade token revoke NAME".`,
		Example: `  (set -C; stockade token create shop --role sell > shop.token)
  stockade token create shop --role sell --from-file shop.token`,
	}
	path := cmd.Flags().String("from-file", "", "use the existing token in `FILE` instead of generating one")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if want.Role == "" {
			return cli.UsageErrorf(cmd, "--role is required: monitor, read, sell, stock, staff or admin")
		}
		isExisting := cmd.Flags().Changed("from-file")
		if isExisting {
			hash, err := hashTokenInFile(args[0], *path)
			if err != nil {
				return err
			}
			want.SHA256 = hex.EncodeToString(hash)
		}
		return putToken(cmd, args[0], want, !isExisting, map[string]string{"If-None-Match": "*"})
	}
	return withTokenFlags(cmd, &want)
}

// hashTokenInFile returns the hash of the token in a file. Its errors omit the path until the file has been read,
// because a user may pass the token itself by mistake.
func hashTokenInFile(name, path string) ([]byte, error) {
	token, err := settings.ReadTokenFile(path)
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		err = pathErr.Err
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the file in --from-file: %w; pass the path of a file that contains the token", err)
	}
	if token == "" {
		return nil, fmt.Errorf("cannot use %s, because it is empty; copy the token from your application, and do not redirect the output to that file", path)
	}
	hash, err := access.HashExistingToken(name, token)
	if err != nil {
		return nil, fmt.Errorf("cannot use %s: %w; check the name and the file, or omit --from-file to generate a new token", path, err)
	}
	return hash, nil
}

func newTokenChangeCommand() *cobra.Command {
	var want api.PutTokenRequest
	cmd := &cobra.Command{
		Use: "change NAME", Short: "Change a token's settings or replace its secret", Args: cobra.ExactArgs(1),
		Long: `Change a token's role, SKU prefix, rate limit or expiration. Settings that you omit
keep their current values. To remove the SKU prefix, pass --sku-prefix "" and
--allow all-skus.

With --new-secret, the command prints a new token. The old token stops working
immediately. Redirect the output only to a new file, because the shell empties the
file before the command can read a token from it.`,
		Example: `  stockade token change shop --valid-for 90d
  (set -C; stockade token change shop --new-secret > new-shop.token)`,
	}
	newSecret := cmd.Flags().Bool("new-secret", false, "replace the secret and print the new token")
	cli.MarkFlagsDestructive(cmd, "new-secret")
	cli.MarkDestructive(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if cmd.Flags().Changed("sku-prefix") && want.SKUPrefix == "" && !cli.IsAllowed(cmd, api.ObjectionAllSKUs) {
			return cli.UsageErrorf(cmd, "--sku-prefix is empty, which would give the token access to all SKUs: pass a prefix, or add --allow %s", api.ObjectionAllSKUs)
		}
		current, err := findToken(cmd, args[0])
		if err != nil {
			return err
		}
		for flag, keep := range map[string]func(){
			"role":                func() { want.Role = current.Role },
			"sku-prefix":          func() { want.SKUPrefix = current.SKUPrefix },
			"valid-for":           func() { want.ExpiresAt = current.ExpiresAt },
			"requests-per-second": func() { want.RequestsPerSecond = current.RequestsPerSecond },
		} {
			if !cmd.Flags().Changed(flag) {
				keep()
			}
		}
		return putToken(cmd, args[0], want, *newSecret, nil)
	}
	cli.AddAllowFlag(cmd, api.ObjectionAllSKUs)
	cli.AcceptEmpty(withTokenFlags(cmd, &want), "sku-prefix")
	return cmd
}

var errNoSuchToken = errors.New("does not exist")

func findToken(cmd *cobra.Command, name string) (*api.Token, error) {
	all, err := cli.FetchJSON[api.Tokens](cmd, admin.Request{Method: http.MethodGet, Path: tokensPath})
	if err != nil {
		return nil, err
	}
	for i := range all.Tokens {
		if all.Tokens[i].Name == name {
			return &all.Tokens[i], nil
		}
	}
	return nil, fmt.Errorf(`token %q %w: run "stockade token list" to see all tokens`, name, errNoSuchToken)
}

func newTokenListCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List API tokens without their secrets"}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		request := admin.Request{Method: http.MethodGet, Path: tokensPath}
		return cli.FetchAndPrint(cmd, request, func(w io.Writer, all *api.Tokens) { showTokens(cmd, w, all) })
	}
	return cli.WithAPIFlags(cmd)
}

func newTokenRevokeCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "revoke NAME", Short: "Revoke an API token", Args: cobra.ExactArgs(1)}
	cmd.Long = `Revoke an API token immediately and permanently.

After a restore, the command also drops the limits that the backup has under NAME,
even if no token has been registered under that name.

On a terminal, the command shows when the token was last used and asks for
confirmation.`
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		_, err := cli.CallAPI(cmd, admin.Request{Method: http.MethodDelete, Path: tokensPath + "/" + url.PathEscape(args[0])})
		return err
	}
	return cli.WithPreview(cli.WithAPIFlags(cmd), func(cmd *cobra.Command, w io.Writer, args []string) (cli.Preview, error) {
		k, err := findToken(cmd, args[0])
		if errors.Is(err, errNoSuchToken) && isRestoredCluster(cmd) {
			fmt.Fprintf(w, "Token %s is not registered. If the restored backup has limits under that name, they will be dropped.\n", args[0])
			return cli.Preview{Phrase: "revoke " + args[0], Document: &api.Token{Name: args[0]}}, nil
		}
		if err == nil {
			fmt.Fprintf(w, "Token %s has the role %s. Last used: %s.\nRequests with this token will be rejected immediately. Clients that use it will need a new token.\n", k.Name, k.Role, formatLastUse(cmd, k))
		}
		return cli.Preview{Phrase: "revoke " + args[0], Document: k}, err
	})
}

// isRestoredCluster reports whether the cluster is known to have loaded a backup.
func isRestoredCluster(cmd *cobra.Command) bool {
	cluster, err := cli.FetchClusterSettings(cmd)
	return err == nil && cluster.RestoredBackupID != ""
}

// formatLastUse says when and from where a token was last used.
func formatLastUse(cmd *cobra.Command, k *api.Token) string {
	if k.LastUsedAt == 0 {
		return "no use on record"
	}
	when := cli.FormatLocalTime(k.LastUsedAt)
	if now, err := cli.ServerTime(cmd); err == nil {
		when = cli.FormatTimeAgo(k.LastUsedAt, now)
	}
	return when + ", from " + k.LastUsedFrom
}

// showTokens prints a table of API tokens.
func showTokens(cmd *cobra.Command, w io.Writer, all *api.Tokens) {
	fmt.Fprintln(w, "NAME\tROLE\tSKUS\tREQUESTS/S\tEXPIRES\tLAST USED")
	for _, k := range all.Tokens {
		ends := "never"
		if k.ExpiresAt != 0 {
			ends = cli.FormatLocalTime(k.ExpiresAt)
		}
		fmt.Fprintf(w, "%s\t%s\t%s*\t%s\t%s\t%s\n", k.Name, k.Role, k.SKUPrefix, cli.FormatLimit(k.RequestsPerSecond), ends, formatLastUse(cmd, &k))
	}
}
