package missing

import (
	"fmt"
	"maps"
	"slices"

	"stockade/allocator"
	"stockade/internal/wording"
	"stockade/raftfsm/events"
	"stockade/router/api"
)

// ListName identifies one of the four lists of "cluster recover". It is also a part of the file's name.
type ListName string

// These are the four lists.
const (
	OrderList       ListName = "orders"
	StockChangeList ListName = "stock-changes"
	TotalList       ListName = "on-hand"
	ErasureList     ListName = "erasures"
)

// EndsSuffix follows the name of the backup in the name of the file with the EndsItem.
const EndsSuffix = ".ends.jsonl"

// EndsItem is the only line of the file in which "cluster recover" states what its lists cover.
type EndsItem struct {
	ListItem
	Shards    []ShardEnd       `json:"shard_ends"` // One for each active shard.
	ListSizes map[ListName]int `json:"list_sizes"` // The number of lines in each list.
}

// ShardEnd is the end of a shard's surviving data.
type ShardEnd struct {
	Shard allocator.ShardID `json:"shard"`
	// EndsAt and AsOf are absent if no data from the backup on has survived. AsOf is the ID that a snapshot would have.
	EndsAt api.Time `json:"ends_at,omitzero"`
	AsOf   string   `json:"as_of,omitempty"`
	// CompleteFrom is the log index before which some events were unreadable. It is absent if all were readable.
	CompleteFrom uint64 `json:"complete_from,omitzero"`
}

// recoveredLists is what the files of "cluster recover" have contained so far.
type recoveredLists struct {
	ends       *EndsItem // It is nil for the lists of earlier releases.
	endsOrigin Origin
	lineCounts map[listInFile]int
}

type listInFile struct {
	list ListName
	file string
}

// countItem counts an item of one of the four lists. It returns an error if the item is from another recovery, whose lists
// can omit changes that this backup lacks.
func (c *collector) countItem(origin Origin, list ListName, item ListItem) error {
	if item.BackupID != "" {
		c.recovered.lineCounts[listInFile{list, origin.File}]++
	}
	return c.checkBackupID(item)
}

func (c *collector) addEndsItem(origin Origin, item *EndsItem) error {
	for _, end := range item.Shards {
		if int(end.Shard) >= len(c.backup.ledgers) {
			return fmt.Errorf("the backup has no shard %d", end.Shard)
		}
	}
	c.recovered.ends = item
	c.recovered.endsOrigin = origin
	return c.checkBackupID(item.ListItem)
}

// endOf returns the end of a shard's lists, which is zero if it is unknown.
func (r *recoveredLists) endOf(shard allocator.ShardID) ShardEnd {
	if r.ends != nil {
		for _, end := range r.ends.Shards {
			if end.Shard == shard {
				return end
			}
		}
	}
	return ShardEnd{}
}

// finishRecoveredLists adds what the lists of "cluster recover" cover, and lists the shards that have no source.
func (c *collector) finishRecoveredLists() {
	ends, origin := c.recovered.ends, c.recovered.endsOrigin
	if ends == nil {
		for list := range c.recovered.lineCounts {
			c.noteUnchecked(list.file)
		}
		return
	}
	hasLaterEvents := slices.ContainsFunc(c.chains, func(each *chain) bool { return each.hasMissingEvents })
	isComplete := c.checkListSizes()
	lists := &chain{
		spans: make([]span, len(c.backup.ledgers)), first: origin, last: origin,
		isLists: true, startsLinked: true, hasLink: true,
	}
	for _, end := range ends.Shards {
		since := c.backup.logTime(end.Shard)
		c.noteTime(end.Shard, since)
		if end.AsOf == "" && !hasLaterEvents {
			c.list(Listed{Origin: origin, Kind: KindGap, Since: since, Description: fmt.Sprintf(
				"all changes of shard %d since %s are missing, because no disk with them has survived: also pass an exporter's files, "+
					"if you have them", end.Shard, since)})
		}
		if isComplete && end.AsOf != "" {
			c.noteTime(end.Shard, end.EndsAt)
			c.includeEnd(lists, end)
		}
	}
	c.chains = append(c.chains, lists)
}

// includeEnd adds the positions that the lists cover in a shard.
func (c *collector) includeEnd(lists *chain, end ShardEnd) {
	id, ok := parseEventID(end.AsOf)
	if !ok || !c.backup.isOwn(id) { // The backup is from before a restore, so its positions are those of another log.
		return
	}
	from, to := c.backup.endPosition(end.Shard), events.Position{Index: id.Position.Index + 1}
	from.Index = max(from.Index, end.CompleteFrom)
	lists.spans[end.Shard] = span{isKnown: true, from: from, to: to, firstAt: end.EndsAt, lastAt: end.EndsAt}
}

// checkListSizes lists a gap for each list that is absent or shortened, and reports whether there is none.
func (c *collector) checkListSizes() (isComplete bool) {
	longest := make(map[ListName]int)
	for list, lines := range c.recovered.lineCounts {
		longest[list.list] = max(longest[list.list], lines)
	}
	isComplete = true
	sizes, since := c.recovered.ends.ListSizes, api.Time(c.backup.header.EarliestLogTime())
	for _, list := range slices.Sorted(maps.Keys(sizes)) {
		if longest[list] < sizes[list] {
			isComplete = false
			c.list(Listed{Origin: c.recovered.endsOrigin, Kind: KindGap, Since: since, Description: fmt.Sprintf(
				"changes since %s may be missing, because the files have only %d of the %s of the list %q: pass the whole list",
				since, longest[list], wording.Count(sizes[list], "line"), list)})
		}
	}
	return isComplete
}
