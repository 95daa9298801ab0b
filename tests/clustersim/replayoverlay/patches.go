package main

import (
	_ "embed" // For the files of the overlay.

	"stockade/internal/testutil/overlay"
)

var (
	//go:embed _overlay/runtime.go
	runtimeAddition string
	//go:embed _overlay/maps.go
	mapsAddition string
)

// runtimePatch removes chance and real time from the scheduler. Any change to it recompiles all packages.
var runtimePatch = overlay.Patch{Addition: runtimeAddition, Edits: []overlay.Edit{
	// The keys of the hash functions are constant.
	insertBefore("rand.go", "globalRand.state.Init(", "*seed = [32]byte{1}; "),
	// So are the random numbers of package initializers, however many threads start meanwhile.
	{File: "rand.go", From: "mp.cheaprand = uint32(rand())", To: "mp.cheaprand = uint32(seed[0])"},
	{File: "rand.go", From: "mp.cheaprand64 = rand()", To: "mp.cheaprand64 = seed[1]"},

	// The order of maps and the functions of math/rand follow the seed.
	insertBefore("rand.go", "c := &mp.chacha8", "if isReplaying() { return nextReplayNumber(&replay.values) }; "),
	// So do the choice of a select, and the order of timers that are due together.
	insertBefore("select.go", "pollorder[norder] = pollorder[j]",
		"if isReplaying() { j = uint32(nextReplayNumber(&replay.order) % uint64(norder+1)) }; "),
	{
		File: "time.go", From: "t.rand = cheaprand()",
		To: "if replay.isOn { t.rand = uint32(nextReplayNumber(&replay.order)) } else { t.rand = cheaprand() }",
	},
	// A select would start its timers in the order of their addresses, which would decide which number each timer gets.
	{File: "select.go", From: "\tblockTimerChan(c)"},
	insertBefore("select.go", "// wait for someone to wake us up", "blockTimersInPollOrder(scases, pollorder) "),

	// Real time preempts nothing, not even a system call, and does not decide which goroutine gets a mutex.
	insertBefore("proc.go", "retake(now) != 0", "!replay.isOn && "),
	{
		File: "proc.go", From: "func runqget(pp *p) (gp *g, inheritTime bool) {",
		To: "func runqget(pp *p) (gp *g, inheritTime bool) { limitReplayHandoffs(pp)",
	},
	insertBefore("sema.go", "return nanotime()", "if isReplaying() { return 1 }; "),

	// Goroutines outside the bubble do not change the order of those inside.
	insertBefore("proc.go", "pp.schedtick%61 == 0", "!replay.isOn && "),
	insertBefore("proc.go", "if randomizeScheduler && next", "if replay.isOn && gp.bubble == nil { next = false }; "),
}}

// mapsPatch makes the order of a map independent of the addresses in its keys.
var mapsPatch = overlay.Patch{Addition: mapsAddition, Edits: []overlay.Edit{
	useHashKey("map.go"),
	useHashKey("table.go"),
	useHashKey("runtime.go"),
	{File: "runtime_fast64.go", From: "memHash64AES(", To: "hashWord(typ, ", Everywhere: true},
	{File: "runtime_fast64.go", From: "memHash64Fallback(", To: "hashWord(typ, ", Everywhere: true},

	// Keys with equal hashes cannot be split over several tables. One larger table holds about 7,000 of them.
	{File: "table.go", From: "const maxTableCapacity = 1024", To: "const maxTableCapacity = 8192"},
	insertBefore("table.go", "left := newTable(", `if localDepth > 16 { fatal("replay: a map has too many pointer keys") }; `),
}}

// platformPatch keeps an fsync of a real file from letting other goroutines run.
var platformPatch = overlay.Patch{Edits: []overlay.Edit{
	{File: "sync_linux.go", From: "\tentersyscallblock()"},
	{File: "sync_linux.go", From: "\texitsyscall()"},
}}

// shardPatch keeps the figures of the real machine out of a node's status. Their digits change the length of a message, and
// with it the number of packets.
var shardPatch = overlay.Patch{Edits: []overlay.Edit{
	{File: "rpc_server.go", From: "processMemoryBytes(),", To: "1 << 30,"},
	insertBefore("rpc_server.go", "s.DiskFreeBytes = space.Free", "space.Free, space.Total = 1<<39, 1<<40; "),
}}

// insertBefore returns an edit that inserts a text before an anchor. The text has no line break, so stack traces keep
// their line numbers.
func insertBefore(file, anchor, text string) overlay.Edit {
	return overlay.Edit{File: file, From: anchor, To: text + anchor}
}

func useHashKey(file string) overlay.Edit {
	return overlay.Edit{File: file, From: "typ.Hasher(", To: "hashKey(typ, ", Everywhere: true}
}
