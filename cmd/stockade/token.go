package main

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"time"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/settings"
	"stockade/router/access"
	"stockade/router/api"
)

const tokensPath = "/v1/cluster/tokens"

func newTokenCommand() *cobra.Command {
	group := &cobra.Command{
		Use:     "token",
		Short:   "Make, change and revoke the tokens that requests need",
		GroupID: "use",
		Long: `Make, change and revoke bearer tokens, through the administration API of a running
node. With --certs each request needs one, or a certificate of the cluster;
without, as soon as there is an administrator's, which must be the first. When a
command ends, its change counts on all nodes and routers that can be reached.

A token has a role: read sees everything, sell also makes and ends reservations,
stock also tells what has left, and admin may do everything. With a SKU prefix it
is good only for SKUs that begin with it.`,
		Example: `  stockade token make boss --role admin > boss.token
  export STOCKADE_TOKEN=@boss.token
  stockade token make shop --role sell --sku-prefix shop: --requests-per-second 5000
  stockade token change shop --new-secret
  stockade token revoke shop`,
	}
	group.AddCommand(newTokenMakeCommand(), newTokenListCommand(), newTokenChangeCommand(), newTokenRevokeCommand())
	return group
}

// withToken gives a command flags for what a token is good for.
func withToken(cmd *cobra.Command, want *api.PutTokenRequest) *cobra.Command {
	cmd.Flags().StringVar((*string)(&want.Role), "role", "", "what it is good for: `read|sell|stock|admin`")
	cmd.Flags().StringVar(&want.SKUPrefix, "sku-prefix", "", "only for SKUs that begin with `TEXT`")
	cmd.Flags().Int64Var(&want.RequestsPerSecond, "requests-per-second", 0, "the most requests it may send to each node; 0: no limit")
	cmd.Flags().Var(new(settings.Span), "valid-for", "how long from now on it is good; 0: for ever")
	return withAPI(cmd)
}

// newToken is a token with what it is made for: to be sent with requests.
type newToken struct {
	api.Token
	Secret string `json:"token"`
}

// putToken sends the token that is wanted, with a new secret if there shall be one, and prints that.
func putToken(cmd *cobra.Command, name string, want api.PutTokenRequest, newSecret bool, header map[string]string) error {
	if flag := cmd.Flags().Lookup("valid-for"); flag.Changed {
		span := time.Duration(*flag.Value.(*settings.Span))
		if span < 0 {
			return usagef(cmd, "--valid-for can't be negative: to end a token now, revoke it")
		}
		if want.ExpiresAt = 0; span > 0 {
			want.ExpiresAt = api.TimeOf(time.Now().Add(span).Round(time.Second))
		}
	}
	secret := ""
	if newSecret {
		var hash []byte
		secret, hash = access.NewSecret(name)
		want.SHA256 = hex.EncodeToString(hash)
	}
	body, err := fetch(cmd, admin.Request{Method: http.MethodPut, Path: tokensPath + "/" + url.PathEscape(name), Header: header, Body: want})
	if err != nil {
		return err
	}
	if !newSecret {
		return printAnswer(cmd, body, func(w io.Writer, k *api.Token) {
			listed, _ := findToken(cmd, name) // which has its last use
			showTokens(w, &api.Tokens{Tokens: []api.Token{*cmp.Or(listed, k)}})
		})
	}
	if err := ownersAlone(cmd.OutOrStdout()); err != nil {
		return err
	}
	made := newToken{Secret: secret}
	if err := decode(body, &made.Token); err != nil {
		return err
	}
	return output(cmd, made, func(w io.Writer, made newToken) { fmt.Fprintln(w, made.Secret) })
}

// ownersAlone closes a file to others, which the shell has made for the output.
func ownersAlone(out io.Writer) error {
	f, isFile := out.(*os.File)
	if !isFile {
		return nil
	}
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() {
		return err
	}
	return f.Chmod(0o600)
}

func newTokenMakeCommand() *cobra.Command {
	var want api.PutTokenRequest
	cmd := &cobra.Command{
		Use: "make NAME --role ROLE", Short: "Make a token and print it", Args: cobra.ExactArgs(1),
		Long: `Make a token and print it. The cluster keeps only its hash, so it can't be shown
again. A file that it is written to can be read by its owner alone.`,
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if want.Role == "" {
			return usagef(cmd, "--role is needed: read, sell, stock or admin")
		}
		return putToken(cmd, args[0], want, true, map[string]string{"If-None-Match": "*"})
	}
	return withToken(cmd, &want)
}

func newTokenChangeCommand() *cobra.Command {
	var want api.PutTokenRequest
	cmd := &cobra.Command{
		Use: "change NAME", Short: "Change a token's role, prefix, limit, end or secret", Args: cobra.ExactArgs(1),
		Long: `Change a token's role, prefix, limit, end or secret. What is not given stays. With
--new-secret the old one is good for nothing from then on, and the new one is
printed.`,
	}
	newSecret := cmd.Flags().Bool("new-secret", false, "replace the secret, and print the new token")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		now, err := findToken(cmd, args[0])
		if err != nil {
			return err
		}
		for flag, keep := range map[string]func(){
			"role":                func() { want.Role = now.Role },
			"sku-prefix":          func() { want.SKUPrefix = now.SKUPrefix },
			"valid-for":           func() { want.ExpiresAt = now.ExpiresAt },
			"requests-per-second": func() { want.RequestsPerSecond = now.RequestsPerSecond },
		} {
			if !cmd.Flags().Changed(flag) {
				keep()
			}
		}
		return putToken(cmd, args[0], want, *newSecret, nil)
	}
	return withToken(cmd, &want)
}

func findToken(cmd *cobra.Command, name string) (*api.Token, error) {
	all, err := answerTo[api.Tokens](cmd, admin.Request{Method: http.MethodGet, Path: tokensPath})
	if err != nil {
		return nil, err
	}
	for i := range all.Tokens {
		if all.Tokens[i].Name == name {
			return &all.Tokens[i], nil
		}
	}
	return nil, fmt.Errorf("there is no token %q: stockade token list shows them, and make makes one", name)
}

func newTokenListCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List the tokens, without their secrets"}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return ask(cmd, admin.Request{Method: http.MethodGet, Path: tokensPath}, showTokens)
	}
	return withAPI(cmd)
}

func newTokenRevokeCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "revoke NAME", Short: "Have a token be good for nothing any more", Args: cobra.ExactArgs(1)}
	cmd.Long = `Have a token be good for nothing any more, at once and for good. On a terminal the
command says when it was used last, and asks.`
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		_, err := fetch(cmd, admin.Request{Method: http.MethodDelete, Path: tokensPath + "/" + url.PathEscape(args[0])})
		return err
	}
	return afterQuestion(withAPI(cmd), func(cmd *cobra.Command, w io.Writer, args []string) (string, error) {
		k, err := findToken(cmd, args[0])
		if err == nil {
			fmt.Fprintf(w, "Token %s has the role %s. Last use: %s.\nWhoever sends it is refused at once, and needs a new one.\n", k.Name, k.Role, lastUse(k))
		}
		return "revoke " + args[0], err
	})
}

func lastUse(k *api.Token) string {
	if k.LastUsedAt == 0 {
		return "none known"
	}
	return fmt.Sprintf("%s, from %s", howLongAgo(k.LastUsedAt), k.LastUsedFrom)
}

// showTokens prints tokens for people.
func showTokens(w io.Writer, all *api.Tokens) {
	fmt.Fprintln(w, "NAME\tROLE\tSKUS\tREQUESTS/S\tENDS\tLAST USE")
	for _, k := range all.Tokens {
		ends := "never"
		if k.ExpiresAt != 0 {
			ends = k.ExpiresAt.String()
		}
		fmt.Fprintf(w, "%s\t%s\t%s*\t%s\t%s\t%s\n", k.Name, k.Role, k.SKUPrefix, limit(k.RequestsPerSecond), ends, lastUse(&k))
	}
}
