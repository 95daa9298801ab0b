package cli

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
)

// deployFiles lists the files in deploy that configure or start Stockade.
var deployFiles = []string{
	"container/Containerfile", "container/compose.yml", "kubernetes/stockade.yaml", "systemd/stockade@.service", "systemd/stockade-backup.service",
	"systemd/stockade-events@.service", "kubernetes/chart/templates/exporter.yaml",
}

const deployDir = "../../deploy"

var (
	flagPattern      = regexp.MustCompile(`(?:^|[\s\[",])(--[a-z][a-z-]+)`)
	envVarPattern    = regexp.MustCompile(`\bSTOCKADE_[A-Z_]+`)
	configKeyPattern = regexp.MustCompile(`(?m)^#     ([a-z-]+):`)
	probePathPattern = regexp.MustCompile(`(?:path: "?|uri )(/[a-z]+)`)
)

// TestDeployedSettingsExist checks that every flag, variable and configuration key in deployFiles belongs to a
// command, and that every probed path exists on the admin port.
func TestDeployedSettingsExist(t *testing.T) {
	help := ""
	for _, command := range []string{"node", "router", "health", "certs create", "sku put", "token create", "backup", "events"} {
		help += runCLI(t, append(strings.Fields(command), "--help")...).Stdout
	}
	known := func(flag string) bool {
		return strings.Contains(help, " "+flag+" ") || strings.Contains(help, " "+flag+"\n")
	}
	others := map[string]bool{ // Flags of other programs in these files.
		"--from": true, "--chown": true, "--interval": true, "--timeout": true, "--start-period": true, "--build": true, "--build-arg": true, "--from-file": true, "--target": true, "--storage": true,
	}
	seen := 0
	for _, name := range append(deployFiles, "haproxy/haproxy.cfg") {
		text := testfile.Read(t, filepath.Join(deployDir, name))
		for _, m := range flagPattern.FindAllStringSubmatch(text, -1) {
			seen++
			if !known(m[1]) && !others[m[1]] && !strings.HasPrefix(m[1], "--config") {
				t.Errorf("%s uses %s, which no command has", name, m[1])
			}
		}
		for _, env := range envVarPattern.FindAllString(text, -1) {
			seen++
			if flag := "--" + strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(env, "STOCKADE_"), "_", "-")); !known(flag) {
				t.Errorf("%s uses %s, and there is no %s", name, env, flag)
			}
		}
		for _, m := range configKeyPattern.FindAllStringSubmatch(text, -1) {
			seen++
			if !known("--" + m[1]) {
				t.Errorf("%s has the setting %s, and there is no --%[2]s", name, m[1])
			}
		}
		for _, m := range probePathPattern.FindAllStringSubmatch(text, -1) {
			seen++
			if !slices.Contains([]string{"/livez", "/readyz", "/startupz", "/metrics", "/data"}, m[1]) {
				t.Errorf("%s uses the path %s, want a probe or metrics path", name, m[1])
			}
		}
	}
	if seen < 60 {
		t.Errorf("found %d settings and paths, want at least 60; the patterns may no longer match the files", seen)
	}
}

var (
	// deployedCommandPattern matches the arguments of a container or a unit, as a line or as a list in either YAML style.
	deployedCommandPattern = regexp.MustCompile(
		`ExecStart=\S+/stockade (.+)|(?:command: \[|args: \[|CMD \["/stockade",)(.*?)\]|args:\n((?: +(?:- |\{\{-).*\n)+)`)
	// listSyntaxPattern matches what separates those arguments: YAML's syntax, comments and a template's conditions.
	listSyntaxPattern = regexp.MustCompile(`\{\{-.*| # .*| - |"|, `)
	// templateValuePattern matches a value that the chart or systemd inserts.
	templateValuePattern = regexp.MustCompile(`\{\{ .*? \}\}|%i`)
)

// TestDeployedCommandsGetNoWarning checks that the units, Compose and the chart pass no value that is reported as a
// probable mistake.
func TestDeployedCommandsGetNoWarning(t *testing.T) {
	for _, name := range append(deployFiles, "kubernetes/chart/templates/stockade.yaml") {
		checked := 0
		for _, match := range deployedCommandPattern.FindAllStringSubmatch(testfile.Read(t, filepath.Join(deployDir, name)), -1) {
			line := listSyntaxPattern.ReplaceAllString(strings.Join(match[1:], ""), " ")
			args := strings.Fields(templateValuePattern.ReplaceAllString(line, "node"))
			if strings.HasPrefix(args[0], "--") { // These are the arguments of Prometheus.
				continue
			}
			checked++
			if _, complaints := parseOnly(t, args...); complaints != "" {
				t.Errorf("%s: %q printed %q, want nothing", name, args, complaints)
			}
		}
		if checked == 0 {
			t.Errorf("found no command in %s, want at least one", name)
		}
	}
}

// gracePeriodPattern matches the number of seconds that a service manager waits before it kills a stopping process.
var gracePeriodPattern = regexp.MustCompile(`(?:TimeoutStopSec=|stop_grace_period: |terminationGracePeriodSeconds: )(\d+)`)

// TestGracePeriodsExceedStopTimeout checks that each grace period is longer than the maximum --stop-timeout plus
// the five seconds that load balancers get.
func TestGracePeriodsExceedStopTimeout(t *testing.T) {
	for file, want := range map[string]int{"systemd/stockade@.service": 1, "container/compose.yml": 1, "kubernetes/stockade.yaml": 2} {
		found := gracePeriodPattern.FindAllStringSubmatch(testfile.Read(t, filepath.Join(deployDir, file)), -1)
		if len(found) != want {
			t.Errorf("%s has the grace periods %q, want %d of them", file, found, want)
		}
		for _, grace := range found {
			seconds, _ := strconv.Atoi(grace[1])
			runCLI(t, "config", "print", "--stop-timeout", fmt.Sprintf("%ds", seconds-5)).ExpectCodeAndStderr(t, exitError, "--stop-timeout")
		}
	}
}

// TestKubernetesCertificatesCoverHostNames creates the certificates as the manifest instructs, and checks that they
// cover all hostnames in the manifest. OpenSSL and Node.js accept a wildcard only if at least two labels follow it.
func TestKubernetesCertificatesCoverHostNames(t *testing.T) {
	manifest, dir := testfile.Read(t, filepath.Join(deployDir, "kubernetes/stockade.yaml")), filepath.Join(t.TempDir(), "certs")
	_, command, _ := strings.Cut(manifest, "stockade certs create certs ")
	command, _, _ = strings.Cut(command, "\n")
	runCLI(t, append([]string{"certs", "create", dir}, strings.Fields(strings.ReplaceAll(command, "'", ""))...)...).ExpectCodeAndStderr(t, exitOK)
	var all []*x509.Certificate
	for _, member := range []string{"nodes", "router"} {
		pair, err := tls.LoadX509KeyPair(filepath.Join(dir, member, "tls.crt"), filepath.Join(dir, member, "tls.key"))
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, pair.Leaf)
		for _, name := range pair.Leaf.DNSNames {
			if strings.HasPrefix(name, "*") && strings.Count(name, ".") < 2 {
				t.Errorf("not all clients accept %s", name)
			}
		}
	}
	hosts := regexp.MustCompile(`(?:https://|--(?:http|ops)-advertise=)([^:,\s]+)`).FindAllStringSubmatch(manifest, -1)
	for _, host := range hosts {
		name := strings.Replace(host[1], "$(POD_NAME)", "stockade-0", 1)
		if !slices.ContainsFunc(all, func(c *x509.Certificate) bool { return c.VerifyHostname(name) == nil }) {
			t.Errorf("no certificate has %s", name)
		}
	}
	if len(hosts) < 5 {
		t.Errorf("the manifest has the hostnames %q, want at least 5", hosts)
	}
}

// TestSystemdUnits runs systemd-analyze on the units for a node, a router, an exporter and backups.
func TestSystemdUnits(t *testing.T) {
	suite.RequireProgram(t, "systemd-analyze")
	executable, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for _, name := range []string{"stockade@.service", "stockade-events@.service", "stockade-backup.service", "stockade-backup.timer"} {
		// systemd also checks that the program and the manual pages exist.
		text := strings.Replace(testfile.Read(t, filepath.Join(deployDir, "systemd", name)), "/usr/local/bin/stockade", executable, 1)
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"stockade@node.service", "stockade@router.service", "stockade-events@shop.service", "stockade-backup.service", "stockade-backup.timer"} {
		if out, err := exec.Command("systemd-analyze", "verify", "--man=no", filepath.Join(dir, name)).CombinedOutput(); err != nil || len(out) > 0 {
			t.Errorf("systemd-analyze verify %s: %v\n%s", name, err, out)
		}
	}
}
