package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"

	"stockade/internal/sleep"
	"stockade/internal/testutil/pauses"
)

var (
	testStartLine = regexp.MustCompile(`^=== RUN +[^/]+$`) // The name of a subtest has a slash.
	progressLine  = regexp.MustCompile(`^ *(=== |--- PASS|--- SKIP)`)
)

// testRun is one execution of a test binary.
type testRun struct {
	schedule schedule

	started  int             // The number of tests that have started.
	skipped  int             // The number of tests that skipped themselves.
	pauses   int             // The number of completed pauses.
	messages strings.Builder // The output, without the lines that only report progress.
}

// execute starts the test process, pauses it according to the schedule, and waits for its end.
func (r *testRun) execute(ctx context.Context, command []string, repetitions int) error {
	args := slices.Concat(command[1:], []string{"-test.v=true", fmt.Sprint("-test.count=", repetitions)})
	cmd := exec.CommandContext(ctx, command[0], args...)
	cmd.Env = append(os.Environ(), pauses.Env+"=1")
	output, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		return err
	}

	running, markEnded := context.WithCancel(ctx)
	delays := make(chan time.Duration, 1)
	go func() { // The goroutine ends with the output of the process.
		defer close(delays)
		defer markEnded()
		r.readOutput(output, delays)
	}()
	for delay := range delays {
		if err == nil && sleep.For(running, delay) {
			err = r.pause(running, cmd.Process)
		}
		if len(delays) > 0 {
			<-delays // Its test started before this pause, and a second pause would double the duration.
		}
	}
	return errors.Join(err, cmd.Wait())
}

// readOutput follows the progress of the tests, and sends a delay whenever a scheduled test starts. It drops the delay if
// another is still waiting.
func (r *testRun) readOutput(output io.Reader, delays chan<- time.Duration) {
	lines := bufio.NewReader(output)
	for {
		line, err := lines.ReadString('\n')
		switch {
		case testStartLine.MatchString(line):
			if delay, scheduled := r.schedule[r.started]; scheduled && len(delays) == 0 {
				delays <- delay
			}
			r.started++
		case strings.HasPrefix(line, "--- SKIP"):
			r.skipped++
		case !progressLine.MatchString(line):
			r.messages.WriteString(line)
		}
		if err != nil {
			return
		}
	}
}

// pause suspends the process for pauseDuration. The pause does not count if the process turns out to have ended.
func (r *testRun) pause(running context.Context, process *os.Process) error {
	err := suspend(process)
	if err == nil {
		if sleep.For(running, pauseDuration) {
			r.pauses++
		}
		err = resume(process)
	}
	if err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("pause the test process: %w", err)
	}
	return nil
}
