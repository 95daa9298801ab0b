package clients

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"stockade/internal/testutil/testfile"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// generatedClientOutput is the output of each generator's program. All programs run the same scenario.
const generatedClientOutput = `confirm without a body: confirmed
ship without a body: 2 shipped
sold out: 409 insufficient-stock
batch: 201 reserved, 404 code-of-a-later-release
later code: 404 code-of-a-later-release
import: 1 changed
after the import: low_at 5, max_per_buyer 2, safety_stock 10, require_token true
after a patch: low_at 6, max_per_buyer 2, safety_stock 10, require_token true
history starts at the given time: true
`

// TestNSwagClient generates a C# client with the command in the manual, compiles it, and sells with it.
func TestNSwagClient(t *testing.T) {
	if os.Getenv("NSWAG") == "" {
		t.Skip("needs .NET: make test-nswag")
	}
	checkGeneratedClient(t, "nswag",
		"npm install --no-audit --no-fund --prefix . nswag@14.8.0",
		generatorCommand(t, "nswag"),
		// The program needs no NuGet packages, so its own directory serves as the package source.
		"DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1 dotnet build --source . --disable-build-servers --output out",
	)
}

// TestOAPICodegenClient generates a Go client with the command in the manual, compiles it, and sells with it.
func TestOAPICodegenClient(t *testing.T) {
	if os.Getenv("OAPI_CODEGEN") == "" {
		t.Skip("downloads a generator: make test-oapi-codegen")
	}
	checkGeneratedClient(t, "oapi-codegen",
		"go mod init shop",
		generatorCommand(t, "oapi-codegen"),
		"go get github.com/oapi-codegen/runtime@v1.11.1 && go mod tidy",
		"go vet . && go build -o out/Shop .",
	)
}

// generatorCommand returns the command of the manual that runs a generator.
func generatorCommand(t *testing.T, generator string) string {
	t.Helper()
	for _, command := range testfile.CodeBlocks(t, filepath.Join(proctest.RepositoryRoot, "docs/api.md"), "shell") {
		if strings.Contains(command, generator) {
			return command
		}
	}
	t.Fatalf("docs/api.md has no command for %s", generator)
	return ""
}

// checkGeneratedClient builds the program in a generator's directory of testdata, and runs it against a node. The
// commands find the served description in openapi.json, and must produce out/Shop.
func checkGeneratedClient(t *testing.T, generator string, buildCommands ...string) {
	t.Helper()
	node := proctest.StartSingleNode(t, t.TempDir(), "node")
	proctest.CreateSKU(t, node, "mug", 3)
	drop := map[string]any{"on_hand": 100, "max_per_buyer": 2, "safety_stock": 10, "require_token": true}
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, node.Ops, "/v1/skus/drop", "", drop)

	dir := proctest.ShellDir{T: t, Dir: t.TempDir()}
	if err := os.CopyFS(dir.Dir, os.DirFS(filepath.Join("testdata", generator))); err != nil {
		t.Fatal(err)
	}
	dir.Run("curl --fail --silent --remote-name http://"+node.Ops+"/openapi.json", nil)
	for _, command := range buildCommands {
		dir.Run(command, nil)
	}

	dataURL := startLaterRelease(t, node.HTTP)
	if got := string(dir.Run("out/Shop "+dataURL+" http://"+node.Ops, nil)); got != generatedClientOutput {
		t.Errorf("the program printed\n%s\nwant\n%s", got, generatedClientOutput)
	}
	expectSampleStock(t, node, "mug", 0)
}

// startLaterRelease starts a proxy for a data port, and returns its URL. The proxy replaces sku-not-found with an error
// code that the description does not list.
func startLaterRelease(t *testing.T, address string) string {
	t.Helper()
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: address})
	proxy.ModifyResponse = func(response *http.Response) error {
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		body = bytes.ReplaceAll(body, []byte("sku-not-found"), []byte("code-of-a-later-release"))
		response.Body = io.NopCloser(bytes.NewReader(body))
		response.Header.Set("Content-Length", strconv.Itoa(len(body)))
		return err
	}
	server := httptest.NewServer(proxy)
	t.Cleanup(server.Close)
	return server.URL
}
