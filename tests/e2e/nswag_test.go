package e2e

import (
	"os"
	"path/filepath"
	"testing"
)

// TestNSwagClient generates a C# client with the command in the manual, compiles it, and sells with it.
func TestNSwagClient(t *testing.T) {
	if os.Getenv("NSWAG") == "" {
		t.Skip("needs .NET: make test-nswag")
	}
	node := startSingleNode(t, t.TempDir(), "node", "")
	createSampleSKU(t, node, "mug", 3)
	f := shellDir{t: t, dir: t.TempDir(), env: []string{"DOTNET_CLI_TELEMETRY_OPTOUT=1", "DOTNET_NOLOGO=1"}}
	if err := os.CopyFS(f.dir, os.DirFS("testdata/nswag")); err != nil {
		t.Fatal(err)
	}
	f.run("npm install --no-audit --no-fund --prefix . nswag@14.7.1", nil)
	f.run("curl --fail --silent --remote-name http://"+node.Ops+"/openapi.json", nil)
	commands := codeBlocks(t, filepath.Join(repositoryRoot, "docs/api.md"), "shell")
	f.run(commands[len(commands)-1], nil)
	// The program needs no NuGet packages, so its own directory serves as the package source.
	f.run("dotnet build --source . --disable-build-servers --output out", nil)

	const want = "Confirmed\n409\n"
	if got := string(f.run("dotnet out/Shop.dll http://"+node.HTTP, nil)); got != want {
		t.Errorf("the program printed %q, want %q", got, want)
	}
	expectSampleStock(t, node, "mug", 1)
}
