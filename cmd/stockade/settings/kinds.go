package settings

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"stockade/allocator"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

const maxShards = allocator.MaxShards

// MaxIDLen is the maximum length of a node ID. It matches the limit in package clusterconfig.
const MaxIDLen = 63

// Kind is the type of a setting. It defines which texts are valid values.
type Kind struct {
	Placeholder string // The placeholder for the value in help texts. Empty for a boolean.
	// The values of an enumeration, which are matched without regard to case.
	allowedValues []string
	// True if the text is kept as written, even if YAML would parse it as a number.
	keepRawYAMLText bool
	// validate returns an error for an invalid text. The message completes a sentence, as in "must be an integer".
	validate func(text string) error
}

var (
	errInvalidAddress       = errors.New("must be HOST:PORT with a port from 0 to 65535, such as 127.0.0.1:8400")
	errInvalidAdvertiseAddr = errors.New("must be a HOST:PORT that other machines can connect to, such as 10.0.0.1:8400 (not 0.0.0.0 or port 0)")
	errInvalidMembers       = errors.New("must be a list of ID=HOST:PORT with unique IDs and addresses, such as a=10.0.0.1:8402,b=10.0.0.2:8402")
	errInvalidNetworks      = errors.New("must be a list of networks in CIDR notation, such as 10.0.0.0/8,fd00::/8")
	errInvalidSeeds         = fmt.Errorf(`must be "none" or a list of SKU=UNITS with unique SKUs and 0 to %d units each`, allocator.MaxQuantity)
	errInvalidReceiverURL   = errors.New("must be one http or https URL, such as http://127.0.0.1:4318")
	errInvalidURL           = errors.New("must be an http or https URL without a path, such as http://127.0.0.1:8401")
)

var (
	boolKind              = Kind{Placeholder: "", allowedValues: []string{"true", "false"}, validate: oneOfValidator("true", "false")}
	listenAddrKind        = Kind{Placeholder: "ADDR", validate: checkAddress}
	advertiseAddrKind     = Kind{Placeholder: "ADDR", validate: checkAdvertiseAddr}
	advertiseIPOrAddrKind = Kind{Placeholder: "ADDR", validate: checkAdvertiseIPOrAddr}
	addrListKind          = Kind{Placeholder: "ADDR,...", validate: checkAddresses}
	networkListKind       = Kind{Placeholder: "CIDR,...", validate: func(text string) error { _, err := parseNetworks(text); return err }}
	memberListKind        = Kind{Placeholder: "ID=ADDR,...", validate: func(text string) error { _, err := parseMembers(text); return err }}
	seedListKind          = Kind{Placeholder: "SKU=UNITS", validate: func(text string) error { _, err := parseSeedSKUs(text); return err }}
	urlListKind           = Kind{Placeholder: "URL", validate: checkURLs}
	optionalURLKind       = Kind{Placeholder: "URL", validate: checkOptionalURL}
)

// textKind returns a Kind that accepts any text. arg is the placeholder in help texts.
func textKind(arg string) Kind {
	return Kind{Placeholder: arg, keepRawYAMLText: true, validate: func(string) error { return nil }}
}

// intKind returns a Kind that accepts integers from low to high.
func intKind(low, high int) Kind {
	return Kind{Placeholder: "N", validate: func(text string) error {
		n, err := strconv.Atoi(text)
		if err != nil || n < low || n > high {
			return fmt.Errorf("must be an integer from %d to %d", low, high)
		}
		return nil
	}}
}

// Auto is the value of a setting that the program adapts by itself.
const Auto = "auto"

// intOrAutoKind returns a Kind that accepts Auto, and integers from low to high.
func intOrAutoKind(low, high int) Kind {
	return Kind{Placeholder: "COUNT", validate: func(text string) error {
		if err := intKind(low, high).validate(text); err != nil && text != Auto {
			return fmt.Errorf("%w, or %s", err, Auto)
		}
		return nil
	}}
}

// durationKind returns a Kind that accepts durations from low to high.
func durationKind(low, high time.Duration) Kind {
	example := formatDuration(high)
	for _, longer := range []string{"30s", "15m", "60d"} {
		if d, _ := parseDuration(longer); d <= high {
			example = longer
		}
	}
	return Kind{Placeholder: "SPAN", validate: func(text string) error {
		d, err := parseDuration(text)
		if errors.Is(err, ErrMonths) {
			return err
		}
		if err != nil || d < low || d > high {
			return fmt.Errorf("must be a duration from %s to %s, such as %s", formatDuration(low), formatDuration(high), example)
		}
		return nil
	}}
}

// durationTermPattern matches one number and its unit at the start of a duration, such as "15 minutes".
var durationTermPattern = regexp.MustCompile(`^\s*(\d{1,9}(?:\.\d{1,9})?)\s*([a-zµ]+)`)

// durationUnits maps the abbreviations and singular names of time units to their lengths.
var durationUnits = map[string]time.Duration{
	"ms": time.Millisecond,
	"s":  time.Second, "sec": time.Second, "second": time.Second,
	"m": time.Minute, "min": time.Minute, "minute": time.Minute,
	"h": time.Hour, "hr": time.Hour, "hour": time.Hour,
	"d": 24 * time.Hour, "day": 24 * time.Hour,
	"w": 7 * 24 * time.Hour, "week": 7 * 24 * time.Hour,
}

var errInvalidDuration = errors.New("must be a duration such as 30s, 15 minutes or 1d")

// parseDuration parses a duration in Go's syntax or in a more lenient one, such as "1h30m", "15 minutes" or "1d".
func parseDuration(text string) (time.Duration, error) {
	if d, err := time.ParseDuration(text); err == nil {
		return d, nil
	}
	if monthsPattern.MatchString(text) {
		return 0, ErrMonths
	}
	sum, rest := 0.0, strings.ToLower(text)
	for strings.TrimSpace(rest) != "" {
		part := durationTermPattern.FindStringSubmatch(rest)
		if part == nil {
			return 0, errInvalidDuration
		}
		unit := cmp.Or(durationUnits[part[2]], durationUnits[strings.TrimSuffix(part[2], "s")])
		n, err := strconv.ParseFloat(part[1], 64)
		sum += n * float64(unit)
		if err != nil || unit == 0 || sum > math.MaxInt64/2 {
			return 0, errInvalidDuration
		}
		rest = rest[len(part[0]):]
	}
	if sum == 0 {
		return 0, errInvalidDuration
	}
	return time.Duration(sum), nil
}

// formatDuration formats a duration compactly, such as "15m" or "30d".
func formatDuration(d time.Duration) string {
	const day = 24 * time.Hour
	if d >= day && d%day == 0 {
		return strconv.Itoa(int(d/day)) + "d"
	}
	text := d.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}

// DurationFlag is a pflag.Value for a duration. It accepts the same syntax as settings, such as "15 minutes" or
// "1d". It does not reject negative durations.
type DurationFlag time.Duration

// Set implements pflag.Value.
func (s *DurationFlag) Set(text string) error {
	d, err := parseDuration(text)
	*s = DurationFlag(d)
	return err
}

// String implements pflag.Value.
func (s *DurationFlag) String() string { return formatDuration(time.Duration(*s)) }

// Type implements pflag.Value.
func (s *DurationFlag) Type() string { return "duration" }

func enumKind(values ...string) Kind {
	return Kind{Placeholder: strings.Join(values, "|"), allowedValues: values, validate: oneOfValidator(values...)}
}

func oneOfValidator(values ...string) func(string) error {
	return func(text string) error {
		if findIgnoringCase(values, text) != "" {
			return nil
		}
		return fmt.Errorf("must be %s", strings.Join(values, " or "))
	}
}

// findIgnoringCase returns the element of values that equals text when case is ignored. It returns "" if there is
// none.
func findIgnoringCase(values []string, text string) string {
	if i := slices.IndexFunc(values, func(v string) bool { return strings.EqualFold(v, text) }); i >= 0 {
		return values[i]
	}
	return ""
}

// identifierKind returns a Kind that accepts a valid ID, such as that of a node or zone, or an empty text.
func identifierKind(arg string) Kind {
	return Kind{Placeholder: arg, keepRawYAMLText: true, validate: func(text string) error {
		if text == "" || ValidID(text) {
			return nil
		}
		return fmt.Errorf("must be 1 to %d letters, digits, dashes or underscores", MaxIDLen)
	}}
}

// ValidID reports whether s consists of 1 to MaxIDLen letters, digits, dashes or underscores.
func ValidID(s string) bool {
	return s != "" && len(s) <= MaxIDLen && strings.Trim(s,
		"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-") == ""
}

func checkAddress(text string) error {
	if text == "" {
		return nil
	}
	_, port, err := net.SplitHostPort(text)
	if err != nil {
		return errInvalidAddress
	}
	if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		return errInvalidAddress
	}
	return nil
}

// checkAdvertiseAddr accepts an address that other machines can connect to, or an empty text. Unlike a listen
// address, the address needs a specific host and a nonzero port.
func checkAdvertiseAddr(text string) error {
	if text == "" {
		return nil
	}
	host, port, err := net.SplitHostPort(text)
	anyHost := host == "" || net.ParseIP(host).IsUnspecified()
	anyPort := strings.Trim(port, "0") == ""
	if err != nil || checkAddress(text) != nil || anyHost || anyPort {
		return errInvalidAdvertiseAddr
	}
	return nil
}

func checkAdvertiseIPOrAddr(text string) error {
	if ip := net.ParseIP(text); ip != nil && !ip.IsUnspecified() {
		return nil
	}
	return checkAdvertiseAddr(text)
}

func checkAddresses(text string) error {
	for _, addr := range splitList(text) {
		if addr == "" || checkAddress(addr) != nil {
			return errInvalidAddress
		}
	}
	return nil
}

// parseNetworks parses a comma-separated list of networks in CIDR notation. An empty text is an empty list.
func parseNetworks(text string) ([]netip.Prefix, error) {
	var networks []netip.Prefix
	for _, item := range splitList(text) {
		p, err := netip.ParsePrefix(item)
		if err != nil {
			return nil, errInvalidNetworks
		}
		networks = append(networks, p.Masked())
	}
	return networks, nil
}

func checkURLs(text string) error {
	for item := range strings.SplitSeq(text, ",") {
		if u := parseHTTPURL(item); u == nil || strings.Trim(u.Path, "/") != "" {
			return errInvalidURL
		}
	}
	return nil
}

// checkOptionalURL accepts an empty text, or a single URL that may have a path.
func checkOptionalURL(text string) error {
	if text == "" {
		return nil
	}
	if parseHTTPURL(text) == nil || strings.Contains(text, ",") {
		return errInvalidReceiverURL
	}
	return nil
}

// parseHTTPURL returns nil unless text is an http or https URL.
func parseHTTPURL(text string) *url.URL {
	u, err := url.Parse(strings.TrimSpace(text))
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return nil
	}
	return u
}

// parseMembers parses a comma-separated list of ID=ADDR pairs. An empty text is an empty list.
func parseMembers(text string) ([]clusterconfig.Peer, error) {
	var members []clusterconfig.Peer
	for _, item := range splitList(text) {
		id, addr, ok := strings.Cut(item, "=")
		if !ok || !ValidID(id) || addr == "" || checkAddress(addr) != nil {
			return nil, errInvalidMembers
		}
		if slices.ContainsFunc(members, func(p clusterconfig.Peer) bool { return string(p.ID) == id || p.Addr == addr }) {
			return nil, errInvalidMembers
		}
		members = append(members, clusterconfig.Peer{ID: shardrpc.NodeID(id), Addr: addr})
	}
	return members, nil
}

// SeedSKU is a SKU with its initial stock, which "stockade dev" creates at startup.
type SeedSKU struct {
	SKU   allocator.SKU
	Units allocator.Quantity
}

// parseSeedSKUs parses a comma-separated list of SKU=UNITS pairs, or the word "none".
func parseSeedSKUs(text string) ([]SeedSKU, error) {
	if text == "none" {
		return nil, nil
	}
	var seeds []SeedSKU
	for _, item := range splitList(text) {
		name, count, ok := strings.Cut(item, "=")
		units, err := strconv.ParseInt(count, 10, 64)
		sku := allocator.SKU(name)
		if !ok || err != nil || units < 0 || units > allocator.MaxQuantity || !allocator.ValidSKU(sku) {
			return nil, errInvalidSeeds
		}
		if slices.ContainsFunc(seeds, func(s SeedSKU) bool { return s.SKU == sku }) {
			return nil, errInvalidSeeds
		}
		seeds = append(seeds, SeedSKU{sku, allocator.Quantity(units)})
	}
	return seeds, nil
}

// splitList splits a comma-separated list and trims the items. An empty text has no items.
func splitList(text string) []string {
	if text == "" {
		return nil
	}
	items := strings.Split(text, ",")
	for i := range items {
		items[i] = strings.TrimSpace(items[i])
	}
	return items
}
