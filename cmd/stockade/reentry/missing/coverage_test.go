package missing

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"stockade/internal/testutil/testseed"
	"stockade/router"
	"stockade/router/api"
)

// export writes the lines of an exporter for two shards. Each event erases another buyer, so that a result shows which
// events it has. The first events are the last ones in the backup.
type export struct {
	next     [2]uint64 // The index of each shard's next event.
	now      api.Time
	link     string
	isOld    bool // The exporter is of a release without links.
	isSparse bool // The exporter is of the release that links only the first line of each write.
	timeByID map[string]api.Time
}

func newExport() *export {
	e := &export{next: [2]uint64{backupIndex, backupIndex}, now: api.Time(backupTime), timeByID: make(map[string]api.Time)}
	e.link = e.cursor()
	return e
}

func (e *export) cursor() string {
	raw := binary.LittleEndian.AppendUint32([]byte{1}, router.ClusterChecksumOf(testCluster))
	for _, index := range e.next {
		raw = append(binary.AppendUvarint(raw, index-1), 1)
	}
	return base64.RawURLEncoding.EncodeToString(raw)
}

// write returns the lines of one write, with an event for each of the given shards. They are one second apart.
func (e *export) write(shards ...int) string {
	var text strings.Builder
	for i, shard := range shards {
		index := e.next[shard]
		if index > backupIndex {
			index += 3 // Most log entries have no event.
			e.now += 1000
		}
		e.next[shard] = index + 1
		id := fmt.Sprintf("%s-%d-%d-0", clusterPrefix, shard, index)
		line := map[string]any{"cursor": e.cursor(), "id": id, "type": "buyer.erased", "timestamp": e.now, "data": map[string]any{"buyer_id": id}}
		if !e.isOld && (i == 0 || !e.isSparse) {
			line["previous_cursor"] = e.link
		}
		if index > backupIndex {
			e.timeByID[id] = e.now
		}
		encoded, _ := json.Marshal(line)
		text.Write(append(encoded, '\n'))
		e.link = e.cursor()
	}
	return text.String()
}

// describeCoverage returns the gaps, the unchecked files and the end. Times are seconds after the backup.
func describeCoverage(c *Changes) string {
	seconds := func(at api.Time) int64 { return int64(at-api.Time(backupTime)) / 1000 }
	var parts []string
	for _, l := range c.Listed {
		if l.Kind != KindGap {
			continue
		}
		after, until := "backup", "open"
		if l.After != nil {
			after = l.After.String()
		}
		if l.At != 0 {
			until = fmt.Sprint(seconds(l.At))
		}
		parts = append(parts, fmt.Sprintf("gap %s..%s %d..%s", after, l.Origin, seconds(l.Since), until))
	}
	if len(c.Unchecked) > 0 {
		parts = append(parts, "unchecked "+strings.Join(c.Unchecked, ","))
	}
	return strings.Join(append(parts, fmt.Sprint("end ", seconds(c.EndsAt))), "; ")
}

func (f *fixture) expectCoverage(t *testing.T, cases map[string]readCase) {
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			changes, err := f.read(t, c.files...)
			check(t, err)
			if got := describeCoverage(changes); got != c.want {
				t.Errorf("Read returned %q, want %q", got, c.want)
			}
		})
	}
}

func firstLines(text string, n int) string {
	return strings.Join(strings.SplitAfter(text, "\n")[:n], "")
}

func withoutLine(text string, index int) string {
	return strings.Join(slices.Delete(strings.SplitAfter(text, "\n"), index, index+1), "")
}

func TestChainOfFiles(t *testing.T) {
	e := newExport()
	first, second, third := e.write(0, 1, 0, 1), e.write(0, 1)+e.write(0, 1), e.write(1, 0, 0)
	torn := second[:len(second)-20]
	newEmptyFixture(t, 2).expectCoverage(t, map[string]readCase{
		"all files":                 {[]string{first, second, third}, "end 7"},
		"in another order":          {[]string{third, first, second}, "end 7"},
		"joined":                    {[]string{first + second + third}, "end 7"},
		"overlapping":               {[]string{first + firstLines(second, 3), second + third, second}, "end 7"},
		"a covered torn line":       {[]string{first, torn, second, third}, "end 7"},
		"without the newest":        {[]string{first, second}, "end 5"},
		"a torn end":                {[]string{first, torn}, "end 4"},
		"without the oldest":        {[]string{second, third}, "gap backup..a:1 0..4; end 7"},
		"without the middle":        {[]string{first, third}, "gap a:4..b:1 1..8; end 7"},
		"joined without the middle": {[]string{first + third}, "gap a:4..a:5 1..8; end 7"},
		"a short middle":            {[]string{first, firstLines(second, 3), third}, "gap b:3..c:1 4..7; end 7"},
		"a torn middle":             {[]string{first, torn, third}, "gap b:3..c:1 4..7; end 7"},
		"without a first line":      {[]string{first, withoutLine(second, 0), third}, "gap a:4..b:1 1..5; end 7"},
		"without a line of a write": {[]string{first, second, withoutLine(third, 1)}, "gap c:1..c:2 5..9; end 7"},
		"in single lines":           {slices.Collect(strings.Lines(first + second + third)), "end 7"},
	})
}

func TestFilesOfEarlierReleases(t *testing.T) {
	e := newExport()
	e.isOld = true
	first, second, third := e.write(0, 1, 0, 1), e.write(0, 1), e.write(0, 1)
	e.isOld = false
	upgraded, newest := e.write(0, 1), e.write(0, 1)
	newEmptyFixture(t, 2).expectCoverage(t, map[string]readCase{
		"only old files":             {[]string{first, second, third}, "unchecked a,b,c; end 5"},
		"an upgrade between files":   {[]string{first + second + third, upgraded, newest}, "unchecked a; end 9"},
		"an upgrade within a file":   {[]string{first + second, third + upgraded, newest}, "unchecked a,b; end 9"},
		"a gap before the upgrade":   {[]string{first + second, upgraded}, "gap a:6..b:1 3..8; unchecked a; end 7"},
		"a gap after the upgrade":    {[]string{first + second + third, newest}, "gap a:8..b:1 5..10; unchecked a; end 9"},
		"a start after the backup":   {[]string{second + third}, "gap backup..a:1 0..4; unchecked a; end 5"},
		"a gap that cannot be shown": {[]string{first, third}, "unchecked a,b; end 5"},
	})
}

func TestFilesWithOneLinkPerWrite(t *testing.T) {
	e := newExport()
	e.isSparse = true
	first, second, third := e.write(0, 1, 0, 1), e.write(0, 1, 0), e.write(1, 0)
	e.isSparse = false
	upgraded := e.write(0, 1)
	newEmptyFixture(t, 2).expectCoverage(t, map[string]readCase{
		"all files":                  {[]string{first, second, third, upgraded}, "unchecked a,b,c; end 8"},
		"without the middle":         {[]string{first, third}, "gap a:4..b:1 1..7; unchecked a,b; end 6"},
		"without a first line":       {[]string{first, withoutLine(second+third, 0)}, "gap a:4..b:1 1..5; unchecked a,b; end 6"},
		"a gap that cannot be shown": {[]string{first, withoutLine(second, 1), third}, "unchecked a,b,c; end 6"},
	})
}

func TestShopListDoesNotMoveEnd(t *testing.T) {
	order := fmt.Sprintf(`{"id":"$new1","ended_at":%q,%s}`, api.Time(backupTime)+60_000, twoTees)
	newFixture(t).expectCoverage(t, map[string]readCase{
		"alone":       {[]string{order}, "end 0"},
		"with events": {[]string{newExport().write(0, 0, 0), order}, "end 2"},
	})
}

func TestIdleShardIsNoGap(t *testing.T) {
	e := newExport()
	files := []string{e.write(0, 0), e.write(0, 0)}
	newEmptyFixture(t, 2).expectCoverage(t, map[string]readCase{"an active shard": {files, "end 0"}})
	newEmptyFixture(t, 1).expectCoverage(t, map[string]readCase{"a spare shard": {files, "end 3"}})
}

func TestEndsOfRecoveredLists(t *testing.T) {
	end := func(shard, index, seconds int, moreFields string) string {
		return fmt.Sprintf(`{"shard":%d,"ends_at":%q,"as_of":"%s${cluster}-%d-%d-0"%s}`,
			shard, api.Time(backupTime)+api.Time(seconds*1000), snapshotIDPrefix, shard, index, moreFields)
	}
	ends := func(erasures int, shards ...string) string {
		return fmt.Sprintf(`{"backup_id":"7","shard_ends":[%s],"list_sizes":{"erasures":%d}}`+"\n", strings.Join(shards, ","), erasures)
	}
	erasure := fmt.Sprintf(`{"backup_id":"7","erased_buyer_id":"ann","at":%q}`+"\n", api.Time(backupTime)+8000)
	const lostShard = `{"shard":1}`
	events := newExport().write(0, 1, 0, 1, 0, 1)
	newEmptyFixture(t, 2).expectCoverage(t, map[string]readCase{
		"two shards":                   {[]string{ends(1, end(0, 30, 9, ""), end(1, 14, 2, "")), erasure}, "end 2"},
		"with newer events":            {[]string{ends(1, end(0, 30, 9, ""), end(1, 14, 2, "")), erasure, events}, "end 4"},
		"a lost shard":                 {[]string{ends(1, end(0, 30, 9, ""), lostShard), erasure}, "gap backup..a:1 0..open; end 0"},
		"a lost shard with its events": {[]string{ends(1, end(0, 30, 9, ""), lostShard), erasure, events}, "end 4"},
		"an omitted list":              {[]string{ends(1, end(0, 30, 9, ""), end(1, 14, 2, ""))}, "gap backup..a:1 0..open; end 0"},
		"unreadable events":            {[]string{ends(0, end(0, 30, 9, `,"complete_from":16`), end(1, 14, 2, ""))}, "gap backup..a:1 0..9; end 2"},
		"unreadable events in a file":  {[]string{ends(0, end(0, 30, 9, `,"complete_from":16`), end(1, 14, 2, "")), events}, "end 4"},
		"a lost shard with old events": {[]string{ends(0, end(0, 30, 9, ""), lostShard), firstLines(events, 2)}, "gap backup..a:1 0..open; end 0"},
		"lists of an earlier release":  {[]string{erasure}, "unchecked a; end 0"},
	})
	f := newEmptyFixture(t, 1)
	check(t, os.WriteFile(f.path+EndsSuffix, []byte(f.expand(ends(1, end(0, 30, 9, "")))), 0o600))
	afterSplit := newExport()
	early, late := afterSplit.write(0, 1, 1), afterSplit.write(1, 1)
	damagedNewShard := ends(0, end(0, 30, 9, ""), end(1, 30, 5, `,"complete_from":16`))
	f.expectCoverage(t, map[string]readCase{
		"a file that starts after them":   {[]string{damagedNewShard, late}, "gap backup..b:1 0..2; end 5"},
		"files that have them":            {[]string{damagedNewShard, early, late}, "end 5"},
		"unreadable events after a split": {[]string{damagedNewShard}, "gap backup..a:1 0..5; end 5"},
		"ends beside the backup":          {[]string{erasure}, "end 9"},
	})
}

func TestSplitWithoutEventsOfTheNewShardIsMentioned(t *testing.T) {
	for _, shard := range []int{0, 1} {
		changes, err := newEmptyFixture(t, 1).read(t, newExport().write(0, shard, shard))
		check(t, err)
		if changes.MayLackNewShards != (shard == 0) {
			t.Errorf("with events of shard %d, MayLackNewShards is %t", shard, changes.MayLackNewShards)
		}
	}
}

// TestRandomDamageToFiles checks that a lost event is always in a gap, or at or after the reported end.
func TestRandomDamageToFiles(t *testing.T) {
	f := newEmptyFixture(t, 2)
	rnd := rand.New(rand.NewPCG(testseed.Seed(t), 0))
	outcomes := make(map[string]int)
	for round := range 300 {
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			e := newExport()
			files := make([]string, 2+rnd.IntN(4))
			for i := range files {
				for range 1 + rnd.IntN(3) {
					files[i] += e.write([]int{rnd.IntN(2), rnd.IntN(2), rnd.IntN(2)}[:1+rnd.IntN(3)]...)
				}
			}
			for range rnd.IntN(3) {
				files = damageOneFile(rnd, files)
			}
			rnd.Shuffle(len(files), func(i, j int) { files[i], files[j] = files[j], files[i] })
			changes, err := f.read(t, files...)
			check(t, err)
			outcomes[checkLostEvents(t, e, changes)]++
		})
	}
	if len(outcomes) != 3 {
		t.Errorf("the outcomes are %v, want all three", outcomes)
	}
}

func damageOneFile(rnd *rand.Rand, files []string) []string {
	i := rnd.IntN(len(files))
	start := files[i][:rnd.IntN(len(files[i])+1)]
	if rnd.IntN(2) == 0 {
		start = start[:strings.LastIndex(start, "\n")+1]
	}
	switch rnd.IntN(5) {
	case 0:
		files[i] = ""
	case 1:
		files[i] = start
	case 2:
		files[i] = withoutLine(files[i], strings.Count(start, "\n"))
	case 3:
		piece := firstLines(files[i], strings.Count(start, "\n"))
		files[i] = strings.TrimPrefix(files[i], piece)
		files = append(files, piece)
	default:
		files = append(files, start)
	}
	return files
}

func checkLostEvents(t *testing.T, e *export, changes *Changes) (outcome string) {
	for _, erasure := range changes.Erasures {
		delete(e.timeByID, erasure.BuyerID)
	}
	outcome = "complete"
	for id, at := range e.timeByID {
		isInGap := slices.ContainsFunc(changes.Listed, func(l Listed) bool { return l.Kind == KindGap && l.Since <= at && at <= l.At })
		if !isInGap && at < changes.EndsAt {
			t.Errorf("the event %s of %s is lost, but the result is %q", id, at, describeCoverage(changes))
		}
		outcome = "early end"
	}
	if len(changes.Listed) == 0 {
		return outcome
	}
	if outcome == "complete" {
		t.Errorf("no event is lost, but the result is %q", describeCoverage(changes))
	}
	return "gap"
}

func TestSourcesReachPastBackup(t *testing.T) {
	f := newFixture(t)
	for name, c := range map[string]struct {
		content string
		want    bool
	}{
		"an empty file":              {"", false},
		"an event of the backup":     {lastEventInBackup, false},
		"an order of the backup":     {`{"id":"$sold","lines":[{"sku":"tee","quantity":3}]}`, false},
		"the stock of the backup":    {`{"sku":"tee","on_hand":99}`, false},
		"an erasure":                 {`{"erased_buyer_id":"ann"}`, false},
		"a later unpaid reservation": {lastEventInBackup + unpaidEvent(11, "reserved", "$new1", "reserved"), true},
		"a missing order":            {`{"id":"$new1",` + twoTees + `}`, true},
		"a restock":                  {`{"id":"delivery","change":"restock","sku":"tee","units":5}`, true},
		"a count":                    {`{"change":"count","sku":"tee","units":1}`, true},
	} {
		t.Run(name, func(t *testing.T) {
			changes, err := f.read(t, c.content)
			check(t, err)
			if changes.ReachesPastBackup != c.want {
				t.Errorf("ReachesPastBackup is %t, want %t", changes.ReachesPastBackup, c.want)
			}
			if hasLaterEvent := name == "a later unpaid reservation"; changes.CanShowGap != hasLaterEvent {
				t.Errorf("CanShowGap is %t, want %t", changes.CanShowGap, hasLaterEvent)
			}
		})
	}
}
