package runtime

var replay struct {
	isOn          bool
	values, order uint64 // Separate generators for values and for the order of goroutines.
	handoffs      int    // How often in a row a goroutine has run before those in the run queue.
}

// maxReplayHandoffs is the length of a time slice.
const maxReplayHandoffs = 10_000

// StartReplay makes the random choices of the runtime in synctest bubbles depend only on the seed. GOMAXPROCS must be 1,
// and the garbage collector must be off.
func StartReplay(seed uint64) {
	replay.values = nextReplayNumber(&seed)
	replay.order = nextReplayNumber(&seed)
	replay.isOn = true
}

//go:nosplit
func isReplaying() bool { return replay.isOn && getg().bubble != nil }

// limitReplayHandoffs replaces the time slice, which needs real time. Without it, two goroutines that keep waking each other
// would starve all others. hashicorp/raft has such a pair if it shuts down during a transfer of leadership.
func limitReplayHandoffs(pp *p) {
	next := pp.runnext
	if !replay.isOn || next == 0 {
		replay.handoffs = 0
		return
	}
	replay.handoffs++
	if replay.handoffs > maxReplayHandoffs && pp.runnext.cas(next, 0) {
		replay.handoffs = 0
		runqput(pp, next.ptr(), false)
	}
}

// blockTimersInPollOrder starts the timers of a select that is about to wait.
func blockTimersInPollOrder(cases []scase, pollOrder []uint16) {
	for _, i := range pollOrder {
		if c := cases[i].c; c.timer != nil {
			blockTimerChan(c)
		}
	}
}

// nextReplayNumber advances a counter, and returns its hash.
//
//go:nosplit
func nextReplayNumber(state *uint64) uint64 {
	*state += 0x9e3779b97f4a7c15
	x := (*state ^ *state>>32) * 0xd6e8feb86659fd93
	x = (x ^ x>>32) * 0xd6e8feb86659fd93
	return x ^ x>>32
}
