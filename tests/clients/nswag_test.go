package clients

import (
	"os"
	"path/filepath"
	"testing"

	"stockade/internal/testutil/testfile"
	"stockade/tests/harness/proctest"
)

// TestNSwagClient generates a C# client with the command in the manual, compiles it, and sells with it.
func TestNSwagClient(t *testing.T) {
	if os.Getenv("NSWAG") == "" {
		t.Skip("needs .NET: make test-nswag")
	}
	node := proctest.StartSingleNode(t, t.TempDir(), "node", "")
	proctest.CreateSKU(t, node, "mug", 3)
	f := proctest.ShellDir{T: t, Dir: t.TempDir(), Env: []string{"DOTNET_CLI_TELEMETRY_OPTOUT=1", "DOTNET_NOLOGO=1"}}
	if err := os.CopyFS(f.Dir, os.DirFS("testdata/nswag")); err != nil {
		t.Fatal(err)
	}
	f.Run("npm install --no-audit --no-fund --prefix . nswag@14.7.1", nil)
	f.Run("curl --fail --silent --remote-name http://"+node.Ops+"/openapi.json", nil)
	commands := testfile.CodeBlocks(t, filepath.Join(proctest.RepositoryRoot, "docs/api.md"), "shell")
	f.Run(commands[len(commands)-1], nil)
	// The program needs no NuGet packages, so its own directory serves as the package source.
	f.Run("dotnet build --source . --disable-build-servers --output out", nil)

	const want = "Confirmed\n409\n"
	if got := string(f.Run("dotnet out/Shop.dll http://"+node.HTTP, nil)); got != want {
		t.Errorf("the program printed %q, want %q", got, want)
	}
	expectSampleStock(t, node, "mug", 1)
}
