package settings

import (
	"os"
	"sync"

	"github.com/spf13/pflag"
)

// configFlag is the pflag.Value of --config. It also reads the configuration file, which STOCKADE_CONFIG may name
// instead.
type configFlag struct {
	path string

	mu        sync.Mutex
	pipedText []byte // The content of a file that can be read only once, or nil.
}

// configFlagOf returns the value of --config. It returns an empty value for a command without that flag.
func configFlagOf(flags *pflag.FlagSet) *configFlag {
	if f := flags.Lookup(configFileKey); f != nil {
		return f.Value.(*configFlag)
	}
	return new(configFlag)
}

// Set implements pflag.Value.
func (f *configFlag) Set(path string) error {
	f.path = path
	return nil
}

// String implements pflag.Value.
func (f *configFlag) String() string { return f.path }

// Type implements pflag.Value.
func (f *configFlag) Type() string { return "string" }

// readFile returns the current content of the configuration file. It keeps the content of a pipe, because a command
// loads its settings several times, and would otherwise continue with the defaults.
func (f *configFlag) readFile(path string) ([]byte, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.pipedText != nil {
		return f.pipedText, nil
	}
	text, err := os.ReadFile(path)
	if info, statErr := os.Stat(path); err == nil && statErr == nil && !info.Mode().IsRegular() {
		f.pipedText = text
	}
	return text, err
}
