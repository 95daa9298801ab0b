package scripts

import (
	"strings"
	"testing"
)

const (
	versionScript = "deploy/release/version.sh"
	commit        = "git commit -q --allow-empty -m next"
)

// TestVersion follows one history through several releases. deploy/release/test.sh checks the order of the packages.
func TestVersion(t *testing.T) {
	r := newRepository(t, versionScript)
	for _, step := range []struct{ name, command, want string }{
		{"main before the first tag", commit, "0.2.0-alpha.2"},
		{"a tag that is no version", "git tag verified", "0.2.0-alpha.2"},
		{"the first release", "git tag v0.2.0", "0.2.0"},
		{"main after a release", commit + " -m feature", "0.3.0-alpha.3"},
		{"a feature branch", "git checkout -q -b feature && " + commit, "0.3.0-alpha.4"},
		{"a patch branch", "git checkout -q -b fixes v0.2.0 && " + commit, "0.2.1-alpha.3"},
		{"a patch release with an annotated tag", "git tag -m release v0.2.1", "0.2.1"},
		{"a patch branch after a patch release", commit, "0.2.2-alpha.4"},
		{"a patch branch with a detached HEAD", "git checkout -q --detach", "0.2.2-alpha.4"},
		{"main after a patch release", "git checkout -q main", "0.3.0-alpha.3"},
		{"main after merging a patch release", "git merge -q -m merge v0.2.1", "0.3.0-alpha.5"},
		{"a minor version of two digits", "git tag v0.9.0 && " + commit + " && git tag v0.10.0 && " + commit, "0.11.0-alpha.7"},
		{"an earlier commit of main", "git checkout -q feature~", "0.3.0-alpha.3"},
		{
			"a local main that is out of date",
			"git update-ref refs/remotes/origin/main main && git checkout -q --detach main && git branch -f main v0.2.0",
			"0.11.0-alpha.7",
		},
	} {
		if got := r.mustRun(step.command + " && " + versionScript); got != step.want {
			t.Errorf("the version of %s is %q, want %q", step.name, got, step.want)
		}
	}
}

// TestVersionWithoutMain uses a checkout such as CI systems create, in which make check must still build the packages.
func TestVersionWithoutMain(t *testing.T) {
	r := newRepository(t, versionScript)
	r.mustRun("git tag v0.2.0 && " + commit + " && git checkout -q --detach && git branch -D main")
	if got, want := r.mustRun(versionScript+" 2>warning"), "0.3.0-alpha.2"; got != want {
		t.Errorf("the version is %q, want %q", got, want)
	}
	if warning := r.mustRun("cat warning"); !strings.Contains(warning, "history of main") {
		t.Errorf("the warning is %q, want one about the history of main", warning)
	}
}

func TestVersionOfModifiedRelease(t *testing.T) {
	for _, change := range []string{"echo >>" + versionScript, "touch untracked.go"} {
		output := newRepository(t, versionScript).mustRun("git tag v0.2.0 && " + change + " && " + versionScript)
		if !strings.Contains(output, "differ from v0.2.0") || !strings.HasSuffix(output, "\n0.2.1-alpha.1") {
			t.Errorf("after %q, the script printed %q, want a warning and a pre-release", change, output)
		}
	}
}

func TestVersionWithoutTags(t *testing.T) {
	r := newRepository(t, versionScript)
	output := r.mustRun("git tag v0.3.0 && git clone -q --no-tags . clone && clone/" + versionScript)
	if !strings.Contains(output, "git fetch --tags") {
		t.Errorf("the script printed %q, want a warning about the missing tags", output)
	}
}

func TestVersionErrors(t *testing.T) {
	for _, c := range []struct{ name, command, want string }{
		{"a tag that sorts before the untagged releases", "git tag v0.1.5", "at least v0.2.0"},
		{"a tag without a patch version", "git tag v0.2", "vX.Y.Z"},
	} {
		output, err := newRepository(t, versionScript).run(c.command + " && " + versionScript)
		if err == nil || !strings.Contains(output, c.want) {
			t.Errorf("with %s, the script printed %q and returned %v, want an error with %q", c.name, output, err, c.want)
		}
	}
}
