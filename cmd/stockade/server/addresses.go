package server

import (
	"encoding/json"
	"fmt"

	"stockade/internal/atomicfile"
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
	if err := atomicfile.WriteFile(path, append(encoded, '\n')); err != nil {
		return fmt.Errorf("write the address file (--addr-file): %w", err)
	}
	return nil
}
