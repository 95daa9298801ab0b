// Command clouddelays gives one server the network and the disk of a cloud. It relays the server's TCP connections with
// a delay in each direction, and completes the server's syncs when a disk with a fixed latency and bandwidth would.
//
// File descriptor 3 must be the syscallgate.Gate that holds the server's syncs. Each argument has the form
// PUBLIC=PRIVATE, and relays one loopback port to another. The command prints the large syncs, and exits when the server
// has exited.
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
	fsync := flag.Duration("fsync", 0, "the duration of a sync that writes nothing")
	bandwidth := flag.Int64("disk-bandwidth", 0, "the bytes that the disk writes per second")
	flag.Parse()
	if *bandwidth <= 0 {
		log.Fatal("-disk-bandwidth must be positive")
	}

	// The disk needs its own loop. The relay blocks while the server does not read, and the server may be waiting for a sync.
	ended := make(chan error)
	gate := syscallgate.Gate{File: os.NewFile(gateFD, "gate")}
	go func() { ended <- newDisk(*fsync, *bandwidth).serve(gate, os.Stdout) }()
	go func() { ended <- runRelay(*roundTrip, flag.Args()) }()
	if err := <-ended; !errors.Is(err, io.EOF) {
		log.Fatal(err)
	}
}

func runRelay(roundTrip time.Duration, portPairs []string) error {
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
	return events.run()
}
