package settings

import (
	"crypto/tls"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"stockade/internal/certs"
	"stockade/shard/cluster/clusterconfig"
)

// Value is a setting's text and where it came from.
type Value struct {
	Text   string
	Origin string
	Former string // what the first release took it for, which read the name 010 as the number 8; "": the same
}

// Values holds the checked settings of a command by name. It is immutable once
// loaded.
type Values map[string]Value

// The getters below expect checked values. They panic for a setting that the
// command does not have, which is a bug in this program.

func (s Values) Text(name string) string {
	v, ok := s[name]
	if !ok {
		panic("stockade: unknown setting " + name)
	}
	return v.Text
}

func (s Values) Yes(name string) bool { return s.Text(name) == "true" }

func (s Values) Number(name string) int                   { return mustParse(s, name, strconv.Atoi) }
func (s Values) Span(name string) time.Duration           { return mustParse(s, name, parseDuration) }
func (s Values) List(name string) []string                { return splitList(s.Text(name)) }
func (s Values) Networks(name string) []netip.Prefix      { return mustParse(s, name, parseNetworks) }
func (s Values) Members(name string) []clusterconfig.Peer { return mustParse(s, name, parseMembers) }
func (s Values) Seeds(name string) []Seed                 { return mustParse(s, name, parseSeeds) }

func mustParse[T any](s Values, name string, parse func(string) (T, error)) T {
	v, err := parse(s.Text(name))
	if err != nil {
		panic("stockade: setting " + name + " was not validated: " + err.Error())
	}
	return v
}

// With returns a copy in which one setting is given, and is text.
func (s Values) With(name, text string) Values {
	changed := maps.Clone(s)
	changed[name] = Value{Text: text}
	return changed
}

// Given reports whether a setting comes from anywhere but its default.
func (s Values) Given(name string) bool { return s[name].Origin != defaultOrigin }

// For returns a copy that has all settings of another command, with their defaults.
func (s Values) For(other Scope) Values {
	all := maps.Clone(s)
	for _, setting := range settingsInScope(other) {
		if _, ok := all[setting.Name]; !ok {
			all[setting.Name] = Value{Text: setting.defaultFor(other), Origin: defaultOrigin}
		}
	}
	return all
}

// Token reads the token that a command sends; "": none.
func (s Values) Token() (string, error) {
	text := s.Text("token")
	path, inFile := strings.CutPrefix(text, "@")
	if !inFile {
		return text, nil
	}
	b, err := os.ReadFile(path)
	if err != nil {
		return "", fmt.Errorf("read the token (%s): %w", s["token"].Origin, err)
	}
	text, _, err = transform.String(unicode.BOMOverride(transform.Nop), string(b)) // PowerShell writes UTF-16
	if err != nil {
		return "", fmt.Errorf("read the token (%s): %w", s["token"].Origin, err)
	}
	return strings.TrimSpace(text), nil
}

// OpsURLs are the administration ports that commands ask. With certificates the default has TLS.
func (s Values) OpsURLs() []string {
	urls := s.Text("ops-url")
	if s.Text("certs") != "" && !s.Given("ops-url") {
		urls = strings.Replace(urls, "http:", "https:", 1)
	}
	return splitList(urls)
}

// ClientTLS is how commands secure their requests; nil: as usual on this machine.
func (s Values) ClientTLS() (*tls.Config, error) {
	if s.Text("certs") == "" {
		return nil, nil
	}
	return certs.ForClient(s.Text("certs"))
}
