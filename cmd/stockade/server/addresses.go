package server

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
)

// Addresses holds the listen addresses of a node or router. It is the JSON content of --addr-file.
type Addresses struct {
	HTTP   string `json:"http"`
	Ops    string `json:"ops"`
	Peer   string `json:"peer,omitempty"`   // Empty for a standalone router.
	Gossip string `json:"gossip,omitempty"` // Empty when gossip is off.
}

// writeFile writes the addresses to path as JSON. It replaces the file atomically, so that no reader sees a partial
// file.
func (a Addresses) writeFile(path string) error {
	encoded, err := json.Marshal(a)
	if err != nil {
		return fmt.Errorf("encode the addresses: %w", err)
	}
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*")
	if err != nil {
		return fmt.Errorf("write the address file (--addr-file): %w", err)
	}
	defer func() { _ = os.Remove(f.Name()) }() // This fails harmlessly after the rename.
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
