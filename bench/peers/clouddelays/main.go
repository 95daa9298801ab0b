// Command clouddelays gives one server the network and disk latency of a cloud. It relays the server's TCP connections
// with a delay in each direction, and completes the server's fsyncs after a fixed time.
//
// File descriptor 3 must be the syscallgate.Gate that holds the server's fsyncs. Each argument has the form
// PUBLIC=PRIVATE, and relays one loopback port to another. The command exits when the server has exited.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"time"

	"stockade/internal/testutil/syscallgate"
)

const gateFD = 3

func main() {
	roundTrip := flag.Duration("round-trip", 0, "the time that is added to each round trip")
	fsync := flag.Duration("fsync", 0, "the duration of each fsync")
	flag.Parse()
	if err := run(*roundTrip, *fsync, flag.Args()); !errors.Is(err, io.EOF) {
		log.Fatal(err)
	}
}

func run(roundTrip, fsync time.Duration, portPairs []string) error {
	events, err := newLoop()
	if err != nil {
		return err
	}
	network := &relay{loop: events, delay: roundTrip / 2}
	for _, pair := range portPairs {
		var public, private int
		if _, err := fmt.Sscanf(pair, "%d=%d", &public, &private); err != nil {
			return fmt.Errorf("read the ports %q: %w", pair, err)
		}
		if err := network.listen(public, private); err != nil {
			return fmt.Errorf("listen on port %d: %w", public, err)
		}
	}
	if err := delayFsyncs(events, fsync); err != nil {
		return fmt.Errorf("watch the server's fsyncs: %w", err)
	}
	return events.run()
}

// delayFsyncs replaces each fsync with a delay. A real fsync would also wait for the other servers on this machine,
// which in a cloud have their own disks.
func delayFsyncs(events *loop, delay time.Duration) error {
	gate := syscallgate.Gate{File: os.NewFile(gateFD, "gate")}
	return events.watch(gateFD, func() error {
		call, err := gate.Next()
		if err != nil {
			return err
		}
		events.after(delay, func() error { return gate.Skip(call) })
		return nil
	})
}
