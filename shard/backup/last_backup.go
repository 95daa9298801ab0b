package backup

import (
	"time"

	"stockade/shard/cluster/clusterconfig"
)

// RecordBackup makes a backup count for monitoring. It ignores a backup that is older than the last recorded one.
func (s *Service) RecordBackup(takenAt time.Time) {
	s.recording.Lock()
	defer s.recording.Unlock()
	now := s.cfg.Clock.Wall().UTC()
	if takenAt.After(now) { // A time in the future would silence the alert.
		takenAt = now
	}
	// A recorded time in the future comes from a clock that has since been corrected.
	if last := clusterconfig.LastBackupTime(s.cfg.DataDir); last.After(takenAt) && !last.After(now) {
		return
	}
	s.lastBackupTime.Set(float64(takenAt.Unix()))
	if err := clusterconfig.SaveBackupTime(s.cfg.DataDir, takenAt); err != nil {
		s.cfg.Log.Warn("cannot save the backup time; it will be lost when this node restarts", "error", err)
	}
}
