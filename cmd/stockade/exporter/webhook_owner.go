package exporter

import (
	"crypto/sha256"
	"encoding/hex"
	"os"
	"path/filepath"

	"stockade/router/client"
)

// This file warns of a state file that may not be the webhook's own. These are only warnings, because a first run looks
// like a lost file, and a planned change of the URL looks like a copied configuration.
//
// The lock file has the hash of the URL that used the state last. The state file has only a cursor and events.

// hashOfURL identifies the webhook without its URL, any part of which can be a secret.
func (h *Webhook) hashOfURL() string {
	sum := sha256.Sum256([]byte(h.URL))
	return hex.EncodeToString(sum[:])
}

// warnIfStateIsOfAnotherURL runs before the lock is taken, so that a standby warns before it takes over.
func (h *Webhook) warnIfStateIsOfAnotherURL() {
	// The file is empty until a URL has been recorded, and on Windows no other process can read a locked file.
	stored, _ := os.ReadFile(lockPathOf(h.StateFile))
	if len(stored) == 0 || string(stored) == h.hashOfURL() || h.hasWarnedOfURL {
		return
	}
	h.hasWarnedOfURL = true
	h.Log.Warn("the state file was last used for another URL, and each event goes to only one of the two; "+
		"unless the endpoint has moved, give each webhook its own --state", "state_file", h.absoluteStatePath())
}

// recordURL stores the hash in the lock file, which the caller holds. All hashes have the same length.
func (h *Webhook) recordURL() error {
	h.hasWarnedOfURL = false
	_, err := h.stateLockFile.WriteAt([]byte(h.hashOfURL()), 0)
	return err
}

// warnIfEarlierEventsAreSkipped warns once if an export without a stored cursor starts at the present.
func (h *Webhook) warnIfEarlierEventsAreSkipped(storedCursor string) {
	startsAtPresent := storedCursor == "" && (h.InitialCursor == "" || h.InitialCursor == client.Present)
	if !startsAtPresent || h.hasWarnedOfStart {
		return
	}
	h.hasWarnedOfStart = true
	h.Log.Warn("found no stored position, so the webhook receives no earlier events; "+
		"unless this is its first run, restart with the previous state file in --state", "state_file", h.absoluteStatePath())
}

// absoluteStatePath shows in which directory a relative path has ended up.
func (h *Webhook) absoluteStatePath() string {
	if path, err := filepath.Abs(h.StateFile); err == nil {
		return path
	}
	return h.StateFile
}
