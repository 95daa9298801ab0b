package exporter

import (
	"crypto/sha256"
	"encoding/hex"
	"os"
	"path/filepath"
)

// Two webhooks that share a state file would each miss the events that the other one receives.
//
// The lock file has the hash of the URL that used the state last. The state file has only a cursor and events.

// hashOfURL identifies the webhook without its URL, any part of which can be a secret.
func (h *Webhook) hashOfURL() string {
	sum := sha256.Sum256([]byte(h.URL))
	return hex.EncodeToString(sum[:])
}

// checkStateIsOwn returns a waitError if another URL has used the state file, unless InitialCursor confirms the stored
// cursor. It runs before the lock is taken, so that the wrong webhook never delays the right one.
func (h *Webhook) checkStateIsOwn() error {
	// The file is empty until a URL has been recorded, and on Windows no other process can read a locked file.
	recorded, _ := os.ReadFile(lockPathOf(h.StateFile))
	if len(recorded) == 0 || string(recorded) == h.hashOfURL() {
		return nil
	}
	state, err := loadWebhookState(h.StateFile)
	if err != nil || state.cursor == "" || state.cursor == h.InitialCursor {
		return err
	}
	return waitErrorf("the state file %s belongs to another URL: give each webhook its own --state; "+
		"if the endpoint has moved, stop its old exporter, and restart this one with --after %s", h.absoluteStatePath(), state.cursor)
}

// recordURL stores the hash in the lock file, which the caller holds. All hashes have the same length.
func (h *Webhook) recordURL() error {
	_, err := h.stateLockFile.WriteAt([]byte(h.hashOfURL()), 0)
	return err
}

// absoluteStatePath shows in which directory a relative path has ended up.
func (h *Webhook) absoluteStatePath() string {
	if path, err := filepath.Abs(h.StateFile); err == nil {
		return path
	}
	return h.StateFile
}
