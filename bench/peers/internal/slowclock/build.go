package slowclock

import (
	"context"
	_ "embed" // For the files of the overlay.
	"errors"
	"fmt"
	"go/version"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"stockade/internal/testutil/overlay"
)

// knownGoVersion is the version whose runtime the overlay was written for. Before you change it, check that runtimePatch
// still covers every place where the runtime reads the time or sleeps for a given time.
const knownGoVersion = "go1.27"

var (
	//go:embed _overlay/runtime.go
	runtimeAddition string
	//go:embed _overlay/platform.go
	platformAddition string
)

// runtimePatch slows the clocks of the Go runtime, and lengthens its sleeps. Any change to it recompiles all packages.
var runtimePatch = overlay.Patch{Addition: runtimeAddition, Edits: []overlay.Edit{
	{File: "time_nofake.go", From: "return nanotime1()", To: "return slowTime(nanotime1())"},
	{File: "time.go", From: "return time_now()", To: "return slowNow()"},
	{File: "os_linux.go", From: "ts.setNsec(ns)", To: "ts.setNsec(hostDuration(ns, 1e15))"},
	{File: "netpoll_epoll.go", From: "int32(len(events)), waitms)", To: "int32(len(events)), int32(hostDuration(int64(waitms), 1e9)))"},
	{File: "proc.go", From: "usleep(delay)", To: "usleep(uint32(hostDuration(int64(delay), 1e9)))"},
}}

// platformPatch covers the clock and the CPU limits that Stockade reads from the kernel itself.
var platformPatch = overlay.Patch{Addition: platformAddition, Edits: []overlay.Edit{
	{File: "unix.go", From: "func Monotonic()", To: "func hostMonotonic()"},
	{File: "cpu_quota.go", From: "func readOptionalFile(", To: "func readHostFile("},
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
	files := make(overlay.Files)
	err = errors.Join(
		files.Apply(runtimePatch, filepath.Join(goRoot, "src", "runtime")),
		files.Apply(platformPatch, filepath.Join(sourceDir, "internal", "platform")),
	)
	if err != nil {
		return fmt.Errorf("cannot build the slow clock: %w. Adapt bench/peers/internal/slowclock", err)
	}

	dir, err := os.MkdirTemp("", "slowclock")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	index, err := files.Write(dir)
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
