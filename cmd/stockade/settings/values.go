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

// Value is the text of a setting, together with its source.
type Value struct {
	Text   string
	Origin string
	// YAMLNormalizedText is the value as YAML parses it, if that differs from Text. A data directory of format 3 can store
	// the node's ID in that form, for example "8" for the ID 010.
	YAMLNormalizedText string
}

// Values holds the validated settings of a command by name. It must not be modified after loading.
type Values map[string]Value

// The getters below expect validated values. They panic for a setting that the command does not have, which is a
// programming error.

// Text returns the value of a setting as text.
func (s Values) Text(name string) string {
	v, ok := s[name]
	if !ok {
		panic("stockade: unknown setting " + name)
	}
	return v.Text
}

// Bool returns the value of a boolean setting.
func (s Values) Bool(name string) bool { return s.Text(name) == "true" }

// Int returns the value of an integer setting.
func (s Values) Int(name string) int { return mustParse(s, name, strconv.Atoi) }

// Duration returns the value of a duration setting.
func (s Values) Duration(name string) time.Duration { return mustParse(s, name, parseDuration) }

// Size returns the value of a size setting in bytes.
func (s Values) Size(name string) int64 { return mustParse(s, name, parseSize) }

// List returns the items of a comma-separated setting.
func (s Values) List(name string) []string { return splitList(s.Text(name)) }

// Networks returns the networks in a setting that is a list in CIDR notation.
func (s Values) Networks(name string) []netip.Prefix { return mustParse(s, name, parseNetworks) }

// Members returns the nodes in a setting that is a list of ID=ADDR pairs.
func (s Values) Members(name string) []clusterconfig.Peer { return mustParse(s, name, parseMembers) }

// SeedSKUs returns the SKUs in a setting that is a list of SKU=UNITS pairs.
func (s Values) SeedSKUs(name string) []SeedSKU { return mustParse(s, name, parseSeedSKUs) }

func mustParse[T any](s Values, name string, parse func(string) (T, error)) T {
	v, err := parse(s.Text(name))
	if err != nil {
		panic("stockade: setting " + name + " was not validated: " + err.Error())
	}
	return v
}

// With returns a copy of the values in which one setting is explicitly set to text.
func (s Values) With(name, text string) Values {
	changed := maps.Clone(s)
	changed[name] = Value{Text: text}
	return changed
}

// IsSet reports whether a setting was set explicitly instead of having its default value.
func (s Values) IsSet(name string) bool { return s[name].Origin != defaultOrigin }

// WithMissingDefaultsFrom returns a copy of the values that also contains the missing settings of another scope, with
// their defaults.
func (s Values) WithMissingDefaultsFrom(other Scope) Values {
	all := maps.Clone(s)
	for _, setting := range settingsInScope(other) {
		if _, ok := all[setting.Name]; !ok {
			all[setting.Name] = Value{Text: setting.defaultFor(other), Origin: defaultOrigin}
		}
	}
	return all
}

// Token returns the API token from --token, which may name a file as @FILE. It returns "" if no token is set.
func (s Values) Token() (string, error) {
	text := s.Text("token")
	path, inFile := strings.CutPrefix(text, "@")
	if !inFile {
		return text, nil
	}
	token, err := ReadTokenFile(path)
	if err != nil {
		return "", fmt.Errorf("read the token (%s): %w", s["token"].Origin, err)
	}
	return token, nil
}

// ReadTokenFile returns the text of a file that holds an API token, without surrounding white space.
func ReadTokenFile(path string) (string, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	text, _, err := transform.String(unicode.BOMOverride(transform.Nop), string(b)) // PowerShell writes UTF-16.
	return strings.TrimSpace(text), err
}

// AdminURLs returns the base URLs of the admin ports in --ops-url.
func (s Values) AdminURLs() []string { return s.List("ops-url") }

// ClientTLS returns the TLS configuration for a command's requests. It returns nil, which selects the system's
// defaults, if --certs is not set.
func (s Values) ClientTLS() (*tls.Config, error) {
	if s.Text("certs") == "" {
		return nil, nil
	}
	return certs.ClientTLSConfig(s.Text("certs"))
}
