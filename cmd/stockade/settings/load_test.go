package settings

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"stockade/internal/testutil/testfile"
)

// loadForCommand loads the settings of a CLI command from a file, environment variables and flags.
func loadForCommand(t *testing.T, file string, environment []string, flags ...string) (Values, error) {
	t.Helper()
	t.Setenv("STOCKADE_CONFIG", testfile.Write(t, "node.yaml", file))
	for _, variable := range environment {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
	cmd := new(cobra.Command)
	AddFlags(cmd, ForClientCommands)
	if err := cmd.ParseFlags(flags); err != nil {
		t.Fatal(err)
	}
	return Load(cmd.Flags(), ForClientCommands)
}

func TestDefaultAdminURLFollowsAdminPort(t *testing.T) {
	for name, tc := range map[string]struct {
		file               string
		environment, flags []string
		want               string
	}{
		"no settings":         {want: "http://127.0.0.1:8401"},
		"only certificates":   {flags: []string{"--certs", "/c"}, want: "https://127.0.0.1:8401"},
		"node with TLS":       {file: "ops: 10.0.0.1:9401\ncerts: /c", want: "https://10.0.0.1:9401"},
		"host name":           {file: "ops: a.example:9401", want: "http://a.example:9401"},
		"IPv6":                {file: `ops: "[fe80::1%eth0]:9401"`, want: "http://[fe80::1%25eth0]:9401"},
		"IPv4 wildcard":       {file: "ops: 0.0.0.0:9401", want: "http://127.0.0.1:9401"},
		"IPv6 wildcard":       {file: `ops: "[::]:9401"`, want: "http://127.0.0.1:9401"},
		"no host":             {file: `ops: ":9401"`, want: "http://127.0.0.1:9401"},
		"automatic port":      {file: "ops: 10.0.0.1:0", want: "http://127.0.0.1:8401"},
		"ops in environment":  {file: "ops: a:1", environment: []string{"STOCKADE_OPS=b:2"}, want: "http://b:2"},
		"URL in file":         {file: "ops-url: http://a:1\ncerts: /c", environment: []string{"STOCKADE_OPS=b:2"}, want: "http://a:1"},
		"URL in environment":  {file: "ops: a:1", environment: []string{"STOCKADE_OPS_URL=http://b:2"}, want: "http://b:2"},
		"default URL as flag": {file: "ops: a:1", flags: []string{"--ops-url", "http://127.0.0.1:8401"}, want: "http://127.0.0.1:8401"},
	} {
		t.Run(name, func(t *testing.T) {
			s, err := loadForCommand(t, tc.file, tc.environment, tc.flags...)
			if err != nil {
				t.Fatal(err)
			}
			if got := strings.Join(s.AdminURLs(), ","); got != tc.want {
				t.Errorf("AdminURLs returned %s, want %s", got, tc.want)
			}
		})
	}
}

func TestKubernetesServiceVariablesAreIgnored(t *testing.T) {
	for variable, wantIgnored := range map[string]bool{
		"STOCKADE_SERVICE_HOST=10.96.0.7":                true,
		"STOCKADE_HTTP_SERVICE_PORT=443":                 true,
		"STOCKADE_OPS_SERVICE_PORT_ADMIN_TLS=443":        true,
		"STOCKADE_PORT=tcp://10.96.0.7:8400":             true,
		"STOCKADE_HTTP_PORT_443_TCP=tcp://10.96.0.7:443": true,
		"STOCKADE_HTTP_PORT_443_TCP_ADDR=10.96.0.7":      true,
		"STOCKADE_PORT_8403_UDP_PORT=8403":               true,
		"STOCKADE_PORT_8403_UDP_PROTO=udp":               true,
		"STOCKADE_HTTP_PORT=8400":                        false,
		"STOCKADE_HOST=10.96.0.7":                        false,
		"STOCKADE_LOG_LEVEL=x_SERVICE_HOST=":             false,
	} {
		t.Run(variable, func(t *testing.T) {
			if _, err := loadForCommand(t, "", []string{variable}); (err == nil) != wantIgnored {
				t.Errorf("Load returned the error %v, want the variable to be ignored: %t", err, wantIgnored)
			}
		})
	}
}

func TestEmptyFlagOverridesNoSetting(t *testing.T) {
	const file = "otlp: http://collector\ngossip-allow: 10.0.0.0/8\ngossip-key-file: keys\nzone: east"
	cmd := new(cobra.Command)
	AddFlags(cmd, ForNode)
	if err := cmd.ParseFlags([]string{
		"--config", testfile.Write(t, "node.yaml", file),
		"--otlp=", "--gossip-allow=", "--gossip-allow=", "--gossip-key-file=", "--zone=", "--join=a:1", "--join=",
	}); err != nil {
		t.Fatal(err)
	}
	s, _, err := LoadWithoutSlips(cmd.Flags(), ForNode)
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"otlp": "http://collector", "gossip-allow": "10.0.0.0/8", "gossip-key-file": "keys", "zone": "", "join": "a:1",
	} {
		if got := s.Text(name); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
}

func TestConfigFlagLimitsInheritedAddresses(t *testing.T) {
	for _, tc := range []struct{ file, inherited, want string }{
		{"ops-url: http://staging:1", "http://production:1,http://staging:1", "http://staging:1"},
		{"ops-url: [http://a:1, http://b:1]", "http://b:1,http://c:1,http://a:1", "http://b:1,http://a:1"},
		{"ops: 127.0.0.1:8401", "https://localhost:8401", "https://localhost:8401"},
		{"ops: 0.0.0.0:8401", "https://localhost:8401", "https://localhost:8401"},
		{"ops-url: http://localhost:8401", "http://[::1]:8401", "http://[::1]:8401"},
		{"ops: 127.0.0.1:8401", "https://localhost:8411", ""},
		{"ops: 127.0.0.2:8401", "https://localhost:8401", ""},
	} {
		s, err := loadForCommand(t, "", []string{"STOCKADE_OPS_URL=" + tc.inherited}, "--config", testfile.Write(t, "cli.yaml", tc.file))
		if got := s["ops-url"].Text; got != tc.want || (err != nil) != (tc.want == "") {
			t.Errorf("for %s and %s, Load returned %q and %v, want %q", tc.file, tc.inherited, got, err, tc.want)
		}
	}
}
