package ledger

// These tests run the scripts in testdata/*.txt and compare their output with the recorded output. Each block of a
// script has commands, a line of dashes, and the output of the commands. Empty lines separate the blocks. After an
// intended change of the output, record it again and review the difference:
//
//	go test ./allocator/ledger -run TestScripts -record
//
// A command is a verb followed by arguments, each of which is name=value or a bare word. The prefix "@2 " sends the
// command to shard 2 instead of shard 0. #1 is the reservation with sequence number 1. scriptVerbs in
// script_verbs_test.go lists the verbs.
//
// The verb "cluster" starts a new cluster in the newest format. With since=5, the output must be the same in every
// format from 5 on. With format=5, the cluster starts in that format only. The scripts in testdata/older-formats
// keep the output of released formats where it differs from today's, and must never change.

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"stockade/allocator"
	"stockade/internal/testutil/suite"
	"stockade/raftfsm/format"
	"stockade/raftfsm/format/formattest"
)

var recordScripts = flag.Bool("record", false, "record the output of the scripts again")

func TestScripts(t *testing.T) {
	paths, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(paths) == 0 {
		t.Fatalf("found no scripts in testdata (error: %v), want at least one", err)
	}
	older, _ := filepath.Glob("testdata/older-formats/*.txt") // The pattern is valid.
	for _, path := range append(paths, older...) {
		t.Run(strings.TrimPrefix(filepath.ToSlash(path), "testdata/"), func(t *testing.T) {
			for _, v := range scriptFormats() {
				if dependsOnFormat := runScript(t, path, v); !dependsOnFormat {
					break
				}
			}
		})
	}
}

// scriptFormats returns the formats in which a script runs. The newest comes first, because it is the one that is
// recorded. A short test runs each cluster only in its newest and its oldest format.
func scriptFormats() []format.Version {
	if !suite.Includes(suite.Full) {
		return []format.Version{format.Newest, format.OldestReleased}
	}
	formats := formattest.Supported()
	slices.Reverse(formats)
	return formats
}

// runScript runs a script once. It reports whether the script has a cluster that can run in several formats.
func runScript(t *testing.T, path string, v format.Version) bool {
	record := *recordScripts && v == format.Newest && !strings.Contains(path, "older-formats")
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	sc := &script{t: t, format: v, shards: map[int]*State{}}
	var fresh []string
	for block := range strings.SplitSeq(strings.TrimSpace(string(text)), "\n\n") {
		input, want, isCommands := strings.Cut(block, "\n----")
		if !isCommands {
			fresh = append(fresh, block) // The block is a comment.
			continue
		}
		got := sc.run(input)
		fresh = append(fresh, input+"\n----"+got)
		if got != want && !record {
			t.Fatalf("%s in format %d:\n%s\n---- got:%s\n---- want:%s", path, v, input, got, want)
		}
	}
	if record {
		if err := os.WriteFile(path, []byte(strings.Join(fresh, "\n\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return sc.hasFormatRange
}

// script is a running script with its small cluster.
type script struct {
	t              *testing.T
	format         format.Version // The format of this run. See clusterFormat.
	hasFormatRange bool           // A cluster has the argument since.
	shards         map[int]*State
	numShards      int
	currentShard   int // The shard that the current line addresses.

	countUndos map[string]allocator.CountUndo // By the key of the count.
}

// run runs the lines of a block and returns their output. Each output line is preceded by a line break.
func (sc *script) run(input string) string {
	var out strings.Builder
	for line := range strings.SplitSeq(input, "\n") {
		if strings.HasPrefix(line, "#") {
			continue
		}
		for printed := range strings.SplitSeq(sc.runLine(line), "\n") {
			if printed != "" {
				out.WriteString("\n" + printed)
			}
		}
		for shard, s := range sc.shards {
			if err := s.CheckInvariants(); err != nil {
				fmt.Fprintf(&out, "\nshard %d: %v", shard, err)
			}
		}
	}
	return out.String()
}

func (sc *script) runLine(line string) string {
	words := strings.Fields(line)
	sc.currentShard = 0
	if strings.HasPrefix(words[0], "@") {
		sc.currentShard, _ = strconv.Atoi(words[0][1:])
		words = words[1:]
	}
	a := arguments{verb: words[0], named: map[string]string{}}
	for _, w := range words[1:] {
		if name, value, named := strings.Cut(w, "="); named {
			a.named[name] = value
			a.names = append(a.names, name)
		} else {
			a.bare = append(a.bare, w)
		}
	}
	run, known := scriptVerbs[a.verb]
	if !known {
		return "unknown verb " + a.verb
	}
	return run(sc, &a)
}

// arguments contains the parsed arguments of a verb.
type arguments struct {
	verb  string
	bare  []string
	named map[string]string
	names []string // The names in the order of their appearance.
	used  []string
}

func (a *arguments) number(name string) int64 {
	a.used = append(a.used, name)
	n, _ := strconv.ParseInt(a.named[name], 10, 64)
	return n
}

func (a *arguments) text(name string) string {
	a.used = append(a.used, name)
	return a.named[name]
}

func (a *arguments) flag(name string) bool {
	return slices.Contains(a.bare, name)
}

// lines parses all unused arguments as SKU=quantity.
func (a *arguments) lines() (lines []allocator.Line) {
	for _, name := range a.names {
		used := false
		for _, u := range a.used {
			used = used || u == name
		}
		if !used {
			lines = append(lines, allocator.Line{SKU: allocator.SKU(name), Quantity: allocator.Quantity(a.number(name))})
		}
	}
	return lines
}

// id parses the argument #n.
func (a *arguments) id(sc *script) allocator.ReservationID {
	for _, w := range a.bare {
		if seq, err := strconv.ParseUint(strings.TrimPrefix(w, "#"), 10, 64); err == nil {
			return allocator.ReservationID{Shard: allocator.ShardID(sc.currentShard), Seq: seq}
		}
	}
	return allocator.ReservationID{}
}

// key16 converts a word to a key or a buyer hash. An empty word gives the zero value.
func key16(word string) (k [16]byte) {
	copy(k[:], word)
	return k
}
