package securitycmd

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/cmd/stockade/settings"
	"stockade/internal/certs"
	"stockade/router/access"
	"stockade/router/api"
)

// createdToken is an API token together with its secret, which clients send as the bearer token.
type createdToken struct {
	api.Token
	Secret string `json:"token"`
}

// registerAndPrintSecret sends the request that registers a new secret, and prints the secret. The cluster stores only
// a hash, so every failure after the request must leave the caller a way to get a working token.
func registerAndPrintSecret(cmd *cobra.Command, request admin.Request, token createdToken) error {
	// Both requests share a client, because the caller's token may come from a pipe that can be read only once.
	client, err := cli.NewAdminClient(cmd)
	if err != nil {
		return err
	}
	isOnlyCredential, err := becomesOnlyCredential(cmd, client, &token.Token)
	if err != nil {
		return err
	}
	if isOnlyCredential && isNullDevice(cmd.OutOrStdout()) {
		return errors.New("nothing was changed, because the output is discarded, and you would need the new token to log in: redirect the output to a file")
	}
	if file, isFile := cmd.OutOrStdout().(*os.File); isFile {
		if _, err := file.Write(nil); err != nil {
			return fmt.Errorf("nothing was changed, because the output is not writable (%w): redirect the output to a file that you own", err)
		}
	}
	if err := cli.MakeOutputPrivate(cmd.OutOrStdout()); err != nil {
		return fmt.Errorf("nothing was changed, because %w", err)
	}
	// Standard error is often a log, so it gets the secret only on a terminal, or if the caller could not replace it.
	mayReveal := isOnlyCredential || cli.IsTerminal(cmd.ErrOrStderr())
	body, err := client.Do(cmd.Context(), request)
	err = cli.TranslateError(cmd, "", err)
	if err != nil && mayHaveBeenApplied(err) {
		return token.explainUnprinted("may be in effect, although the request failed", err, mayReveal)
	}
	if err != nil {
		return err
	}
	if err := printSecret(cmd, body, token); err != nil {
		return token.explainUnprinted("is in effect, but cannot be printed", err, mayReveal)
	}
	return nil
}

// becomesOnlyCredential reports whether the caller will need the new secret of a token to manage the cluster. For a caller
// without a certificate, that is true of the caller's own token, and of the first admin token, which turns authentication on.
func becomesOnlyCredential(cmd *cobra.Command, client *admin.Client, changed *api.Token) (bool, error) {
	body, err := client.Do(cmd.Context(), admin.Request{Method: http.MethodGet, Path: tokensPath})
	if err != nil {
		return false, cli.TranslateError(cmd, "", err)
	}
	var existing api.Tokens
	if err := cli.DecodeResponse(body, &existing); err != nil {
		return false, err
	}
	loaded, err := settings.Load(cmd.Flags(), settings.ForClientCommands)
	if err != nil {
		return false, err
	}
	config, err := loaded.ClientTLS()
	if err != nil {
		return false, err
	}
	usesTLS := slices.ContainsFunc(loaded.AdminURLs(), func(url string) bool { return strings.HasPrefix(url, "https://") })
	if usesTLS && certs.PresentsMemberCertificate(config) {
		return false, nil
	}
	if !slices.ContainsFunc(existing.Tokens, func(t api.Token) bool { return t.Role == api.RoleAdmin }) {
		return changed.Role == api.RoleAdmin, nil
	}
	if !cmd.Flags().Changed("new-secret") { // A token that does not exist yet is not the caller's.
		return false, nil
	}
	own, err := loaded.Token()
	return access.TokenName(own) == changed.Name, err
}

// isNullDevice reports whether out is /dev/null. Go also opens that device in place of a closed standard output.
func isNullDevice(out io.Writer) bool {
	file, isFile := out.(*os.File)
	if !isFile {
		return false
	}
	info, err := file.Stat()
	null, nullErr := os.Stat(os.DevNull)
	return err == nil && nullErr == nil && os.SameFile(info, null)
}

// mayHaveBeenApplied reports whether the outcome of a failed request is unknown.
func mayHaveBeenApplied(err error) bool {
	if problem, isProblem := errors.AsType[*admin.Problem](err); isProblem {
		return problem.Status == http.StatusGatewayTimeout || problem.Status == http.StatusInternalServerError
	}
	return !admin.IsDialError(err)
}

// printSecret prints a token, whose settings it takes from the body of the cluster's response.
func printSecret(cmd *cobra.Command, body []byte, token createdToken) error {
	if err := cli.DecodeResponse(body, &token.Token); err != nil {
		return err
	}
	// Without a handler, a write to a closed pipe would end the process instead of returning an error.
	brokenPipe := make(chan os.Signal, 1)
	signal.Notify(brokenPipe, syscall.SIGPIPE)
	defer signal.Stop(brokenPipe)
	if err := cli.PrintDocument(cmd, token, func(w io.Writer, token createdToken) { fmt.Fprintln(w, token.Secret) }); err != nil {
		return err
	}
	// A network file system may report a full disk only at the fsync. Some file systems support no fsync.
	if file := cli.RegularFileOf(cmd.OutOrStdout()); file != nil {
		if err := file.Sync(); !errors.Is(err, errors.ErrUnsupported) && !errors.Is(err, syscall.EINVAL) {
			return err
		}
	}
	return nil
}

// explainUnprinted returns the error for a secret that was not printed. The error either reveals the secret, or says how
// to get another one.
func (t *createdToken) explainUnprinted(state string, cause error, reveal bool) error {
	failure := fmt.Errorf("the new secret of token %s %s: %w", t.Name, state, cause)
	if reveal {
		// The failure is not wrapped, because --json would then print the API's problem document without the secret.
		return errors.New(failure.Error() + "; save the token now: " + t.Secret)
	}
	advice := fmt.Sprintf(`to get another secret, run "stockade token change %s --new-secret"`, t.Name)
	return cli.WithProblemWarning(fmt.Errorf("%w; %s", failure, advice), "the new secret "+state+"; "+advice)
}
