package settings

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"stockade/internal/testutil/fuzzing"
)

func TestNearestSetting(t *testing.T) {
	for _, tc := range []struct{ typed, want string }{
		{"htp", "http"}, {"data_dir", "data-dir"}, {"initialcluster", "initial-cluster"}, {"log-levl", "log-level"},
		{"seeds", "seed"}, {"x", ""}, {"", ""}, {"service-host", ""}, {"insecur", ""}, {"accept-plan", ""},
	} {
		if got := nearestSetting(tc.typed); got != tc.want {
			t.Errorf("nearest to %q is %q, want %q", tc.typed, got, tc.want)
		}
	}
}

// TestSettingsAreWellFormed checks that each setting has a unique name, a valid default, a scope and a help text.
func TestSettingsAreWellFormed(t *testing.T) {
	seen := make(map[string]bool)
	for _, s := range All {
		if seen[s.Name] {
			t.Errorf("%s is defined twice", s.Name)
		}
		seen[s.Name] = true
		if err := s.Kind.validate(s.Default); err != nil {
			t.Errorf("the default of %s is %q, but it %v", s.Name, s.Default, err)
		}
		if s.Scope == 0 || s.Help == "" || strings.HasSuffix(s.Help, ".") {
			t.Errorf("%s needs a scope and a help text without a full stop", s.Name)
		}
	}
}

// These constants limit the bytes that loading settings may allocate. Loading all sources took 43 KiB. Each "[" of
// a deeply nested list took 590 bytes in the YAML parser, which also gives up on repeated aliases after about 250
// KiB. A flag is only copied and split into items, which took 25 bytes per input byte.
const (
	configAllocPerByte, configAllocBase = 1536, 512 << 10
	flagAllocPerByte                    = 64
)

// FuzzConfigFile loads arbitrary configuration files. Accepted settings must be usable, because the typed getters
// panic on invalid values.
func FuzzConfigFile(f *testing.F) {
	f.Add("http: 127.0.0.1:0\nshards: 4\ninitial-cluster: [a=h:1, b=h:2]\n")
	f.Add("shards: 4.5\nstop-timeout: 1e9\n")
	f.Add("a: &a [*a]\n")
	f.Add("nodes: {x: 1}\nseed: [a=1, [b]]\n")
	f.Add("a: &a [x,x,x,x]\nb: &b [*a,*a,*a,*a]\nc: &c [*b,*b,*b,*b]\nd: [*c,*c,*c,*c]\n")
	f.Add("a: " + strings.Repeat("[", 5000))
	f.Add("seed: [" + strings.Repeat("a=1,", 2000) + "a=1]\n")
	f.Fuzz(func(t *testing.T, text string) {
		path := filepath.Join(t.TempDir(), "stockade.yaml")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, s := range []Scope{ForNode, ForDev, ForRouter} {
			cmd := new(cobra.Command)
			AddFlags(cmd, s)
			flags := cmd.Flags()
			if err := flags.Set(configFileKey, path); err != nil {
				t.Fatal(err)
			}
			var loaded Values
			var err error
			fuzzing.CheckAllocationBound(t, []byte(text), configAllocPerByte, configAllocBase, func() { loaded, err = Load(flags, s) })
			if err == nil {
				readAllSettings(loaded)
			}
		}
	})
}

// readAllSettings reads every setting with the getter for its type.
func readAllSettings(s Values) {
	for name := range s {
		switch arg := findSetting(name).Kind.Placeholder; {
		case arg == "N":
			s.Int(name)
		case arg == "SPAN":
			s.Duration(name)
		case strings.HasPrefix(arg, "ID="):
			s.Members(name)
		case strings.HasPrefix(arg, "SKU="):
			s.SeedSKUs(name)
		default:
			s.Text(name)
		}
	}
}

// FuzzSettings passes one arbitrary setting as a flag, which is validated like an environment variable. Accepted
// settings must be usable.
func FuzzSettings(f *testing.F) {
	f.Add("initial-cluster", "a=h:1,b=h:2")
	f.Add("gossip-allow", "10.0.0.0/8, fd00::/8")
	f.Add("retention", "1h2m")
	f.Add("seed", "a=9223372036854775807")
	f.Add("http", "[::1%eth0]:65536")
	f.Add("join", strings.Repeat(",", 5000))
	f.Fuzz(func(t *testing.T, name, text string) {
		for _, s := range []Scope{ForNode, ForDev, ForRouter, ForClientCommands} {
			cmd := new(cobra.Command)
			AddFlags(cmd, s)
			flags := cmd.Flags()
			if name == configFileKey || flags.Set(name, text) != nil {
				continue // covered by FuzzConfigFile
			}
			var loaded Values
			var err error
			fuzzing.CheckAllocationBound(t, []byte(text), flagAllocPerByte, configAllocBase, func() { loaded, err = Load(flags, s) })
			if err == nil {
				readAllSettings(loaded)
			}
		}
	})
}

// TestLenientValueSyntax checks that names keep their spelling even if they look like numbers, and that unambiguous
// variants of other values are accepted.
func TestLenientValueSyntax(t *testing.T) {
	path := filepath.Join(t.TempDir(), "stockade.yaml")
	file := "id: 010\nzone: 1e3\ninitial-cluster: 010=10.0.0.1:8402\nlog-level: INFO\ninsecure: True\nshards: 0x3\nstop-timeout: 45 seconds\nretention: 0.5 hours\nreturns-for: 1 week 2d\n"
	if err := os.WriteFile(path, []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := new(cobra.Command)
	AddFlags(cmd, ForNode)
	if err := cmd.Flags().Set(configFileKey, path); err != nil {
		t.Fatal(err)
	}
	s, err := Load(cmd.Flags(), ForNode)
	if err != nil {
		t.Fatal(err)
	}
	if s.Text("id") != "010" || s["id"].YAMLNormalizedText != "8" || s.Text("zone") != "1e3" || s.Text("log-level") != "info" || !s.Bool("insecure") || s.Int("shards") != 3 {
		t.Errorf("Load returned %+v, want the names as written and the other values normalized", s)
	}
	if s.Duration("stop-timeout") != 45*time.Second || s.Duration("retention") != 30*time.Minute || s.Duration("returns-for") != 9*24*time.Hour {
		t.Errorf("got the durations %v, %v and %v, want 45 seconds, 30 minutes and 9 days", s.Duration("stop-timeout"), s.Duration("retention"), s.Duration("returns-for"))
	}
	for _, setting := range All { // The example in an error message must be a valid value.
		if _, example, ok := strings.Cut(fmt.Sprint(setting.Kind.validate("soon")), "such as "); ok && setting.Kind.Placeholder == "SPAN" && setting.Kind.validate(example) != nil {
			t.Errorf("the example value for %s is rejected: %v", setting.Name, setting.Kind.validate(example))
		}
	}
}

// TestUTF16TokenFile checks that a token file may be in UTF-16, which PowerShell's > operator writes.
func TestUTF16TokenFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(path, []byte("\xFF\xFEs\x00t\x00\r\x00\n\x00"), 0o600); err != nil {
		t.Fatal(err)
	}
	if token, err := (Values{"token": {Text: "@" + path}}).Token(); err != nil || token != "st" {
		t.Errorf("Token returned %q, %v; want \"st\"", token, err)
	}
}

// TestCommandFlagIsNotASetting covers a command's own flag that has the name of another command's setting, such as
// --seed of "stockade bench".
func TestCommandFlagIsNotASetting(t *testing.T) {
	cmd := new(cobra.Command)
	AddFlags(cmd, ForClientCommands)
	cmd.Flags().Uint64("seed", 0, "")
	if err := cmd.ParseFlags([]string{"--seed", "42", "--token", "secret"}); err != nil {
		t.Fatal(err)
	}
	loaded, err := Load(cmd.Flags(), ForClientCommands)
	if err != nil {
		t.Fatalf("Load returned %v, want it to ignore --seed", err)
	}
	if got := loaded.Text("token"); got != "secret" {
		t.Errorf("the token is %q, want the value of --token", got)
	}
}
