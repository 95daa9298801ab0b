package missing

import (
	"fmt"
	"io"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/raftfsm"
	"stockade/raftfsm/events"
	"stockade/router"
	"stockade/router/api"
)

// backup is the content of a backup file.
type backup struct {
	path      string
	header    raftfsm.BackupHeader
	cluster   uint32 // The first part of the IDs of its cluster's events.
	idSalt    allocator.IDSalt
	ledgers   []*ledger.State // By shard.
	lastIndex []uint64        // The last log entry of each shard.
}

func readBackup(path string, content io.Reader) (*backup, error) {
	reader, err := raftfsm.NewBackupReader(content)
	if err != nil {
		return nil, err
	}
	b := &backup{
		path:    path,
		header:  reader.Header,
		cluster: router.ClusterChecksumOf(reader.Header.ClusterID),
		idSalt:  router.IDSaltOf([16]byte(reader.Header.HashSecret)),
	}
	for shard := range b.header.Shards {
		snapshot, state, err := raftfsm.ReadCompressedSnapshot(reader.NextShard())
		if err != nil {
			return nil, fmt.Errorf("shard %d: %w", shard, err)
		}
		b.ledgers = append(b.ledgers, state)
		b.lastIndex = append(b.lastIndex, snapshot.Index)
	}
	return b, reader.Close()
}

// isOwn reports whether an event is from the backup's cluster.
func (b *backup) isOwn(id EventID) bool {
	return id.Cluster == b.cluster && int(id.Shard) < len(b.ledgers)
}

// contains reports whether the backup includes the change of one of its cluster's events.
func (b *backup) contains(id EventID) bool { return id.Position.Index <= b.lastIndex[id.Shard] }

// activeShards returns the number of shards that were active when the backup was taken.
func (b *backup) activeShards() int { return b.ledgers[0].ActiveShards() }

// endPosition returns the first position of a shard that the backup lacks.
func (b *backup) endPosition(shard allocator.ShardID) events.Position {
	return events.Position{Index: b.lastIndex[shard] + 1}
}

func (b *backup) logTime(shard allocator.ShardID) api.Time {
	return api.Time(b.ledgers[shard].LogTime())
}

// settings returns the settings of a SKU, which are zero if the SKU does not exist.
func (b *backup) settings(sku string) skuSettings {
	name := allocator.SKU(sku)
	report := b.ledgers[allocator.AnchorShard(name, b.header.AnchorShards())].BriefBucketReport(name)
	return settingsOf(new(router.SummaryDocument(&allocator.SKUSummary{SKU: name, Policy: report.Policy})))
}

// parseReservationID returns an error unless text can be the ID of a reservation of the backup's cluster.
func (b *backup) parseReservationID(text string) (allocator.ReservationID, error) {
	id, err := b.idSalt.Parse(text)
	if err != nil || int(id.Shard) >= len(b.ledgers) {
		return id, fmt.Errorf("%.40q is not the ID of a reservation of cluster %s, from which the backup was taken", text, b.header.ClusterID)
	}
	return id, nil
}

// onHand returns the stock of a SKU after the restore. It returns false if the SKU does not exist or is untracked.
func (b *backup) onHand(sku string) (int64, bool) {
	anchor := allocator.AnchorShard(allocator.SKU(sku), b.header.AnchorShards())
	units, ok := ledger.SettledOnHand(b.ledgers, anchor, allocator.SKU(sku))
	return int64(units), ok
}
