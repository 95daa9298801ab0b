package server

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
)

// Addresses are where a process listens; --addr-file has them as JSON.
type Addresses struct {
	HTTP   string `json:"http"`
	Ops    string `json:"ops"`
	Peer   string `json:"peer,omitempty"`   // a router has none
	Gossip string `json:"gossip,omitempty"` // empty when gossip is off
}

// writeFile replaces the file atomically: no reader sees half of it.
func (a Addresses) writeFile(path string) error {
	encoded, err := json.Marshal(a)
	if err != nil {
		return fmt.Errorf("encode the addresses: %w", err)
	}
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*")
	if err != nil {
		return fmt.Errorf("write the address file (--addr-file): %w", err)
	}
	defer func() { _ = os.Remove(f.Name()) }() // fails after the rename
	_, err = f.Write(append(encoded, '\n'))
	if closeErr := f.Close(); err == nil {
		err = closeErr
	}
	if err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return fmt.Errorf("write the address file (--addr-file): %w", err)
	}
	return nil
}
