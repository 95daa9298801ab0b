package slowclock

import (
	"context"
	_ "embed" // For the files of the overlay.
	"encoding/json"
	"fmt"
	"go/version"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
)

// knownGoVersion is the version whose runtime the overlay was written for. Before you change it, check that runtimePatch
// still covers every place where the runtime reads the time or sleeps for a given time.
const knownGoVersion = "go1.26"

var (
	//go:embed _overlay/runtime.go
	runtimeAddition string
	//go:embed _overlay/platform.go
	platformAddition string
)

// patch adds a file to a package, and edits its other files.
type patch struct {
	addition string
	edits    []edit // At most one for each file.
}

// edit replaces a text that occurs exactly once in a file.
type edit struct{ file, from, to string }

// runtimePatch slows the clocks of the Go runtime, and lengthens its sleeps. Any change to it recompiles all packages.
var runtimePatch = patch{runtimeAddition, []edit{
	{"time_nofake.go", "return nanotime1()", "return slowTime(nanotime1())"},
	{"time.go", "return time_now()", "return slowNow()"},
	{"os_linux.go", "ts.setNsec(ns)", "ts.setNsec(hostDuration(ns, 1e15))"},
	{"netpoll_epoll.go", "int32(len(events)), waitms)", "int32(len(events)), int32(hostDuration(int64(waitms), 1e9)))"},
	{"proc.go", "usleep(delay)", "usleep(uint32(hostDuration(int64(delay), 1e9)))"},
}}

// platformPatch covers the clock and the CPU limits that Stockade reads from the kernel itself.
var platformPatch = patch{platformAddition, []edit{
	{"unix.go", "func Monotonic()", "func hostMonotonic()"},
	{"cpu_quota.go", "func readOptionalFile(", "func readHostFile("},
}}

// Build compiles the stockade command of a source tree with the slow clock. It changes no file of that tree or of Go. The
// paths must be absolute.
func Build(ctx context.Context, sourceDir, program string) error {
	env, err := runGo(ctx, sourceDir, "env", "GOVERSION", "GOROOT")
	if err != nil {
		return err
	}
	goVersion, goRoot, _ := strings.Cut(strings.TrimSpace(env), "\n")
	if err := checkGoVersion(goVersion); err != nil {
		return err
	}
	files := make(overlay)
	if err := files.apply(runtimePatch, filepath.Join(goRoot, "src", "runtime")); err != nil {
		return err
	}
	if err := files.apply(platformPatch, filepath.Join(sourceDir, "internal", "platform")); err != nil {
		return err
	}

	dir, err := os.MkdirTemp("", "slowclock")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	index, err := files.write(dir)
	if err != nil {
		return err
	}
	_, err = runGo(ctx, sourceDir, "build", "-overlay", index, "-o", program, "./cmd/stockade")
	return err
}

func checkGoVersion(goVersion string) error {
	if version.Lang(goVersion) != knownGoVersion {
		return fmt.Errorf("cannot build the slow clock with %s, because it patches the runtime of %s. "+
			"Use that version, or adapt bench/peers/internal/slowclock", goVersion, knownGoVersion)
	}
	return nil
}

func runGo(ctx context.Context, dir string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir = dir
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("go %s in %s: %w: %s", args[0], dir, err, stderr.String())
	}
	return string(out), nil
}

// overlay contains the text that the compiler sees instead of a file, by the path of that file.
type overlay map[string]string

func (o overlay) apply(p patch, packageDir string) error {
	o[filepath.Join(packageDir, "slow_clock.go")] = p.addition
	for _, e := range p.edits {
		path := filepath.Join(packageDir, e.file)
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if n := strings.Count(string(text), e.from); n != 1 {
			return fmt.Errorf("cannot build the slow clock, because %s contains %q %d times instead of once. "+
				"Adapt bench/peers/internal/slowclock", path, e.from, n)
		}
		o[path] = strings.Replace(string(text), e.from, e.to, 1)
	}
	return nil
}

// write stores the overlay in a directory, and returns the argument for the -overlay flag.
func (o overlay) write(dir string) (index string, err error) {
	replacements := make(map[string]string)
	for path, text := range o {
		replacement := filepath.Join(dir, strconv.Itoa(len(replacements))+".go")
		if err := os.WriteFile(replacement, []byte(text), 0o600); err != nil {
			return "", err
		}
		replacements[path] = replacement
	}
	encoded, err := json.Marshal(map[string]any{"Replace": replacements})
	if err != nil {
		return "", err
	}
	index = filepath.Join(dir, "overlay.json")
	return index, os.WriteFile(index, encoded, 0o600)
}
