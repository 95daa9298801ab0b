package cli

import (
	"path"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"stockade/internal/testutil/testfile"
)

// TestComposeGivesEachServiceOnlyItsKey checks that a service mounts at most one volume of the certs service, and that this
// volume is a member's directory. The parent directory has ca.key.
func TestComposeGivesEachServiceOnlyItsKey(t *testing.T) {
	var compose struct {
		Services map[string]struct{ Command, Volumes []string }
	}
	if err := yaml.Unmarshal([]byte(testfile.Read(t, filepath.Join(deployDir, "container/compose.yml"))), &compose); err != nil {
		t.Fatal(err)
	}
	issuer := compose.Services["certs"]
	delete(compose.Services, "certs")
	authorityDir := issuer.Command[2]
	mountPoints := make(map[string]string)
	for _, mount := range issuer.Volumes {
		volume, dir, _ := strings.Cut(mount, ":")
		mountPoints[volume] = dir
	}
	for name, service := range compose.Services {
		var dirs []string
		for _, mount := range service.Volumes {
			if volume, _, _ := strings.Cut(mount, ":"); mountPoints[volume] != "" {
				dirs = append(dirs, mountPoints[volume])
			}
		}
		if len(dirs) > 1 || len(dirs) == 1 && path.Dir(dirs[0]) != authorityDir {
			t.Errorf("%s mounts %v of the certs service, want at most one subdirectory of %s", name, dirs, authorityDir)
		}
	}
}

// TestComposeStartsAfterAddressIsRemoved runs the command of the certs service, on which all other services depend.
func TestComposeStartsAfterAddressIsRemoved(t *testing.T) {
	var compose struct {
		Services map[string]struct{ Command []string }
	}
	if err := yaml.Unmarshal([]byte(testfile.Read(t, filepath.Join(deployDir, "container/compose.yml"))), &compose); err != nil {
		t.Fatal(err)
	}
	command := compose.Services["certs"].Command
	command[2] = t.TempDir()
	runCLI(t, command...).ExpectCodeAndStderr(t, exitOK)
	command[3] = "*=n1,n2,n3"
	runCLI(t, command...).ExpectCodeAndStderr(t, exitOK)
}
