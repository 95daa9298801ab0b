package cli

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"stockade/cmd/stockade/cli"
)

// expectNoRequests points commands at a server that fails the test if it gets a request.
func expectNoRequests(t *testing.T) {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("unexpected request %s %s", r.Method, r.URL)
	}))
	t.Cleanup(server.Close)
	t.Setenv("STOCKADE_OPS_URL", server.URL)
}

// suggestionFor runs an invalid command line and returns what the error suggests, or "".
func suggestionFor(t *testing.T, args string) string {
	t.Helper()
	r := runCLI(t, strings.Fields(args)...)
	r.ExpectCodeAndStderr(t, exitUsage, "unknown ")
	_, suggestion, _ := strings.Cut(strings.ToLower(r.Stderr), "did you mean ")
	suggestion, _, _ = strings.Cut(suggestion, "?")
	return suggestion
}

func TestOnlyCloseMatchesAreSuggested(t *testing.T) {
	expectNoRequests(t)
	for args, want := range map[string]string{
		"buyer show ada":         "",
		"serve":                  "",
		"orders":                 "",
		"dev --port 9000":        "",
		"sku get demo --force":   "",
		"sku bulk --metadat x":   "", // the flag is hidden
		"cluster ad":             "",
		"help restor":            "",
		"help sku delet":         "",
		"dev -insecure":          "",
		"help skuu":              `"sku"`,
		"help sku lsit":          `"list"`,
		"dev -demo":              "--demo",
		"helth":                  `"health"`,
		"status":                 `"cluster"`,
		"cluster stauts":         `"status"`,
		"sku avail demo":         `"availability"`,
		"sku bet demo":           `"get" or "set"`,
		"token maek shop":        `"create"`,
		"sku get demo --stronk":  "--strong",
		"sku delete x --dry-rnu": "--dry-run",
	} {
		if got := suggestionFor(t, args); got != want {
			t.Errorf("stockade %s suggests %q, want %q", args, got, want)
		}
	}
}

func TestArgumentHints(t *testing.T) {
	expectNoRequests(t)
	runCLI(t, "sku", "put", "mug", "5").ExpectCodeAndStderr(t, exitUsage, "pass --on-hand 5")
	runCLI(t, "sku", "adjust", "mug", "-3").ExpectCodeAndStderr(t, exitUsage, "pass --delta -3")
	runCLI(t, "sku", "delete", "mug", "cup").ExpectCodeAndStderr(t, exitUsage, "stockade sku bulk --delete")
	for _, topic := range []string{"", "sku", "sku get", "sku get mug", "backup file", "help"} {
		runCLI(t, strings.Fields("help "+topic)...).ExpectCodeAndStderr(t, exitOK)
	}
}

// typosOf returns misspellings of a name: a missing letter, an extra letter and two swapped letters.
func typosOf(name string) []string {
	return []string{name[:len(name)-1], name + "x", name[:1] + name[2:3] + name[1:2] + name[3:]}
}

func TestDestructiveCommandsAreNotSuggested(t *testing.T) {
	expectNoRequests(t)
	for _, path := range []string{
		"restore", "buyer erase", "token revoke", "certs remove-authority", "cluster keys remove",
		"sku delete", "sku bulk", "sku undo", "sku ship", "sku pause", "sku reset-buyers", "sku clear-waitlist",
		"cluster remove", "cluster replace", "cluster recover", "cluster split", "cluster upgrade", "cluster set", "cluster stop-sales",
	} {
		at := strings.LastIndex(path, " ") + 1
		for _, typo := range typosOf(path[at:]) {
			if got := suggestionFor(t, path[:at]+typo); got != "" {
				t.Errorf("stockade %s%s suggests %s", path[:at], typo, got)
			}
		}
	}
}

func TestDestructiveFlagsAreNotSuggested(t *testing.T) {
	expectNoRequests(t)
	for _, line := range []string{
		"sku delete demo --yes", "cluster split --yes", "cluster upgrade --yes", "cluster recover dir --give-up",
		"sku put demo --replace", "sku buyer demo ada --reset", "sku import file --existing",
		"sku bulk --all", "sku bulk --yes", "sku bulk --pause", "sku bulk --sold-before",
		"token change shop --new-secret", "backup --keep", "dev --insecure", "node --insecure", "router --accept-plain",
	} {
		command, flag, _ := strings.Cut(line, " --")
		for _, typo := range typosOf(flag) {
			if typo == flag {
				continue
			}
			if got := suggestionFor(t, command+" --"+typo); got != "" {
				t.Errorf("stockade %s --%s suggests %s", command, typo, got)
			}
		}
	}
}

// TestDestructiveCommandsAreMarked catches a new command or flag that looks destructive and is not marked.
func TestDestructiveCommandsAreMarked(t *testing.T) {
	verbs := []string{"delete", "destroy", "drop", "erase", "purge", "recover", "remove", "replace", "reset", "restore", "revoke", "stop"}
	overrides := []string{"yes", "force", "give-up", "insecure"}
	looksDestructive := func(name string) bool { return slices.Contains(verbs, strings.Split(name, "-")[0]) }
	eachCommand(newRootCommand(), func(c *cobra.Command) {
		usesYes := c.Flag("yes") != nil && !c.Flag("yes").Hidden // Other commands only accept the flag.
		if (looksDestructive(c.Name()) || usesYes) && c.Annotations[cli.DestructiveAnnotation] == "" {
			t.Errorf("%s is not marked as destructive", c.CommandPath())
		}
		if !c.DisableSuggestions {
			t.Errorf("%s has cobra's suggestions, which ignore the mark", c.CommandPath())
		}
		c.Flags().VisitAll(func(f *pflag.Flag) {
			risky := slices.Contains(overrides, f.Name) || f.Value.Type() == "bool" && looksDestructive(f.Name)
			if risky && f.Annotations[cli.DestructiveAnnotation] == nil {
				t.Errorf("%s --%s is not marked as destructive", c.CommandPath(), f.Name)
			}
		})
	})
}

func TestExplainSuggestsOnlyCloseCodes(t *testing.T) {
	r := runCLI(t, "explain", "xyzzy")
	if r.ExpectCodeAndStderr(t, exitError, "stockade explain"); strings.Contains(r.Stderr, "did you mean") {
		t.Errorf("explain xyzzy printed %q, want no suggestion", r.Stderr)
	}
}

func TestMakeSuggestsCreate(t *testing.T) {
	for _, group := range []string{"certs", "token"} {
		runCLI(t, group, "make", "a").ExpectCodeAndStderr(t, exitUsage, `unknown command "make"`, `did you mean "create"?`)
	}
}
