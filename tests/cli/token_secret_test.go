package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/spf13/cobra"

	"stockade/internal/certs"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
)

// fullDiskOutput is standard output on a full disk.
type fullDiskOutput struct{}

func (fullDiskOutput) Write([]byte) (int, error) { return 0, syscall.ENOSPC }

// errorOutput is standard error, either on a terminal or in a log.
type errorOutput struct {
	strings.Builder
	isTerminal bool
}

func (o *errorOutput) IsTerminal() bool { return o.isTerminal }

// fakeTokenAPI is an admin API that lists tokens. It responds to a change with changeStatus, or closes the connection if
// that is 0.
type fakeTokenAPI struct {
	tokens       []api.Token
	changeStatus int
}

func (a *fakeTokenAPI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	switch {
	case r.Method == http.MethodGet:
		_ = json.NewEncoder(w).Encode(api.Tokens{Tokens: a.tokens})
	case a.changeStatus == 0:
		panic(http.ErrAbortHandler)
	default:
		w.WriteHeader(a.changeStatus)
		fmt.Fprintf(w, `{"status":%d,"code":"test"}`, a.changeStatus)
	}
}

// TestUnprintedSecret checks when the error of a command contains the secret that it could not print.
func TestUnprintedSecret(t *testing.T) {
	const asOps = " --token stk_ops_SECRET"
	dir := filepath.Join(createCertsWithout(t), "a")
	withCerts := " --certs " + dir
	serverTLS, err := certs.ClientTLSConfig(dir)
	if err != nil {
		t.Fatal(err)
	}
	secretPattern := regexp.MustCompile(`stk_[a-z]+_[A-Z0-9]{26}`)
	for name, tt := range map[string]struct {
		command                                     string
		isFirst, usesTLS, isTerminal, revealsSecret bool
	}{
		"another token":                    {command: "change shop --new-secret" + asOps},
		"another token on a terminal":      {command: "change shop --new-secret" + asOps, isTerminal: true, revealsSecret: true},
		"another token as JSON":            {command: "change shop --new-secret --json" + asOps},
		"another admin token":              {command: "create backup --role admin" + asOps},
		"the own token":                    {command: "change ops --new-secret" + asOps, revealsSecret: true},
		"the own token as JSON":            {command: "change ops --new-secret --json" + asOps, revealsSecret: true},
		"the own token with a certificate": {command: "change ops --new-secret" + asOps + withCerts, usesTLS: true},
		"the first admin token":            {command: "create ops --role admin", isFirst: true, revealsSecret: true},
		"the first with unused settings":   {command: "create root --role admin" + asOps + withCerts, isFirst: true, revealsSecret: true},
		"the first with a certificate":     {command: "create ops --role admin" + withCerts, isFirst: true, usesTLS: true},
	} {
		for _, status := range []int{http.StatusOK, http.StatusGatewayTimeout, 0, http.StatusForbidden} {
			tokenAPI := &fakeTokenAPI{changeStatus: status}
			if !tt.isFirst {
				tokenAPI.tokens = []api.Token{{Name: "ops", Role: api.RoleAdmin}, {Name: "shop", Role: api.RoleSell}}
			}
			node := httptest.NewUnstartedServer(tokenAPI)
			if tt.usesTLS {
				node.TLS = serverTLS
				node.StartTLS()
			} else {
				node.Start()
			}
			stderr := &errorOutput{isTerminal: tt.isTerminal}
			code := run(t.Context(), strings.Fields("token "+tt.command+" --ops-url "+node.URL), fullDiskOutput{}, stderr)
			node.Close()
			mayBeApplied := status != http.StatusForbidden
			wantSecret, wantAdvice := mayBeApplied && tt.revealsSecret, mayBeApplied && !tt.revealsSecret
			got := stderr.String()
			if code != exitError || secretPattern.MatchString(got) != wantSecret || strings.Contains(got, "to get another secret") != wantAdvice {
				t.Errorf("%s, status %d: the exit code is %d and the error is %q, want a failure with the secret: %v, and with advice: %v",
					name, status, code, got, wantSecret, wantAdvice)
			}
		}
	}
}

func TestFirstAdminTokenIsNotDiscarded(t *testing.T) {
	null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer null.Close()
	node := httptest.NewServer(&fakeTokenAPI{changeStatus: http.StatusOK})
	defer node.Close()
	stderr := new(errorOutput)
	code := run(t.Context(), strings.Fields("token create ops --role admin --ops-url "+node.URL), null, stderr)
	if code != exitError || !strings.Contains(stderr.String(), "nothing was changed") {
		t.Errorf("the exit code is %d and the error is %q, want a failure before the change", code, stderr.String())
	}
}

func TestTokenNeedsAWritableOutput(t *testing.T) {
	readOnly, err := os.Open(testfile.Write(t, "token", ""))
	if err != nil {
		t.Fatal(err)
	}
	defer readOnly.Close()
	node := httptest.NewServer(&fakeTokenAPI{changeStatus: http.StatusOK})
	defer node.Close()
	stderr := new(errorOutput)
	code := run(t.Context(), strings.Fields("token create shop --role checkout --ops-url "+node.URL), readOnly, stderr)
	if code != exitError || !strings.Contains(stderr.String(), "nothing was changed, because the output is not writable") {
		t.Errorf("the exit code is %d and the error is %q, want a failure before the change", code, stderr.String())
	}
}

func TestTokenFileIsPrivateBeforeTheRequest(t *testing.T) {
	file, err := os.OpenFile(filepath.Join(t.TempDir(), "shop.token"), os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if info, err := file.Stat(); r.Method == http.MethodPut && (err != nil || info.Mode().Perm() != 0o600) {
			t.Errorf("at the request, Stat returned %v, %v, want the mode 0600", info, err)
		}
		acceptEveryRequest(w, r)
	}))
	defer node.Close()
	code := run(t.Context(), []string{"token", "create", "shop", "--role", "sell", "--ops-url", node.URL}, file, io.Discard)
	if got := testfile.Read(t, file.Name()); code != exitOK || !strings.HasPrefix(got, "stk_shop_") {
		t.Errorf("the exit code is %d and the file contains %q, want 0 and the token", code, got)
	}
}

// TestTokenCreateReadsCallersTokenOnce passes the token as in --token @<(command).
func TestTokenCreateReadsCallersTokenOnce(t *testing.T) {
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	fmt.Fprint(writer, "stk_ops_SECRET")
	_ = writer.Close()
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if got := r.Header.Get("Authorization"); got != "Bearer stk_ops_SECRET" {
			t.Errorf("the %s request has the authorization %q, want the token", r.Method, got)
		}
		acceptEveryRequest(w, r)
	}))
	defer node.Close()
	token := fmt.Sprintf("@/dev/fd/%d", reader.Fd())
	runCLI(t, "token", "create", "till", "--role", "sell", "--token", token, "--ops-url", node.URL).ExpectCodeAndStderr(t, exitOK)
}

// TestExamplesEraseNoToken checks that every example that redirects a token makes the shell reject an existing file. The
// shell would otherwise empty the file, even if the command then fails.
func TestExamplesEraseNoToken(t *testing.T) {
	texts := make(map[string]string)
	configurations, err := filepath.Glob(filepath.Join(deployDir, "*", "*.y*ml"))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range slices.Concat(documentPaths(t), configurations) {
		texts[path] = testfile.Read(t, path)
	}
	eachCommand(newRootCommand(), func(c *cobra.Command) { texts[c.CommandPath()] = c.Long + "\n" + c.Example })
	redirection := regexp.MustCompile("[^`\n]*stockade token (create|change) [^`\n]*>[^`\n]*")
	seen := 0
	for source, text := range texts {
		for _, example := range redirection.FindAllString(strings.ReplaceAll(text, "\\\n", ""), -1) {
			seen++
			if !strings.Contains(example, "(set -C; ") {
				t.Errorf("%s has the example %q, want it inside (set -C; ...)", source, example)
			}
		}
	}
	if seen < 10 {
		t.Errorf("found %d examples, want at least 10; the pattern may no longer match them", seen)
	}
}
