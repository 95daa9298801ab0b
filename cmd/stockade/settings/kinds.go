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

// MaxIDLen is the limit that formation has for a node's ID.
const MaxIDLen = 63

// Kind is what a setting's text must look like.
type Kind struct {
	Arg    string   // placeholder in help
	values []string // the only values, if there are few, whatever their case
	name   bool     // it is a name: its text stays as it is written, where YAML sees a number too
	// check tells what text must be, as the end of a sentence ("must be …").
	check func(text string) error
}

var (
	errAddress = errors.New("must be HOST:PORT with a port from 0 to 65535, such as 127.0.0.1:8400")
	errReach   = errors.New("must be a HOST:PORT that other machines can connect to, such as 10.0.0.1:8400 (not 0.0.0.0 or port 0)")
	errMembers = errors.New("must be a list of ID=HOST:PORT with unique IDs and addresses, such as a=10.0.0.1:8402,b=10.0.0.2:8402")
	errNetwork = errors.New("must be a list of networks in CIDR notation, such as 10.0.0.0/8,fd00::/8")
	errSeed    = fmt.Errorf(`must be "none" or a list of SKU=UNITS with unique SKUs and 0 to %d units each`, allocator.MaxQuantity)
	errURL     = errors.New("must be an http or https URL without a path, such as http://127.0.0.1:8401")
)

var (
	boolean     = Kind{Arg: "", values: []string{"true", "false"}, check: among("true", "false")}
	address     = Kind{Arg: "ADDR", check: checkAddress}
	reachable   = Kind{Arg: "ADDR", check: checkReachable}
	reachableIP = Kind{Arg: "ADDR", check: checkReachableIP}
	addrList    = Kind{Arg: "ADDR,...", check: checkAddresses}
	netList     = Kind{Arg: "CIDR,...", check: func(text string) error { _, err := parseNetworks(text); return err }}
	memberList  = Kind{Arg: "ID=ADDR,...", check: func(text string) error { _, err := parseMembers(text); return err }}
	seedList    = Kind{Arg: "SKU=UNITS", check: func(text string) error { _, err := parseSeeds(text); return err }}
	httpURLs    = Kind{Arg: "URL", check: checkURLs}
	receiver    = Kind{Arg: "URL", check: checkReceiver}
)

func anyText(arg string) Kind {
	return Kind{Arg: arg, name: true, check: func(string) error { return nil }}
}

// integer takes whole numbers from low to high.
func integer(low, high int) Kind {
	return Kind{Arg: "N", check: func(text string) error {
		n, err := strconv.Atoi(text)
		if err != nil || n < low || n > high {
			return fmt.Errorf("must be an integer from %d to %d", low, high)
		}
		return nil
	}}
}

// duration takes spans from low to high.
func duration(low, high time.Duration) Kind {
	example := short(high)
	for _, longer := range []string{"30s", "15m", "60d"} {
		if d, _ := parseSpan(longer); d <= high {
			example = longer
		}
	}
	return Kind{Arg: "SPAN", check: func(text string) error {
		d, err := parseSpan(text)
		if err != nil || d < low || d > high {
			return fmt.Errorf("must be a duration from %s to %s, such as %s", short(low), short(high), example)
		}
		return nil
	}}
}

// spanPart is a number with its unit.
var spanPart = regexp.MustCompile(`^\s*(\d{1,9}(?:\.\d{1,9})?)\s*([a-zµ]+)`)

// spanUnits are written short, or as words.
var spanUnits = map[string]time.Duration{
	"ms": time.Millisecond, "s": time.Second, "sec": time.Second, "second": time.Second, "m": time.Minute, "min": time.Minute, "minute": time.Minute,
	"h": time.Hour, "hr": time.Hour, "hour": time.Hour, "d": 24 * time.Hour, "day": 24 * time.Hour, "w": 7 * 24 * time.Hour, "week": 7 * 24 * time.Hour,
}

var errSpan = errors.New("must be a duration such as 30s, 15 minutes or 1d")

// parseSpan reads a duration as Go or people write it: 1h30m, 15 minutes, 1d.
func parseSpan(text string) (time.Duration, error) {
	if d, err := time.ParseDuration(text); err == nil {
		return d, nil
	}
	sum, rest := 0.0, strings.ToLower(text)
	for strings.TrimSpace(rest) != "" {
		part := spanPart.FindStringSubmatch(rest)
		if part == nil {
			return 0, errSpan
		}
		unit := cmp.Or(spanUnits[part[2]], spanUnits[strings.TrimSuffix(part[2], "s")])
		n, err := strconv.ParseFloat(part[1], 64)
		if sum += n * float64(unit); err != nil || unit == 0 || sum > math.MaxInt64/2 {
			return 0, errSpan
		}
		rest = rest[len(part[0]):]
	}
	if sum == 0 {
		return 0, errSpan
	}
	return time.Duration(sum), nil
}

// short writes a duration as people do: 15m, 30d.
func short(d time.Duration) string {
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

// Span is a flag for a duration, which is not negative.
type Span time.Duration

// Set implements pflag.Value.
func (s *Span) Set(text string) error {
	d, err := parseSpan(text)
	*s = Span(d)
	return err
}

// String implements pflag.Value.
func (s *Span) String() string { return short(time.Duration(*s)) }

// Type implements pflag.Value.
func (s *Span) Type() string { return "duration" }

func oneOf(values ...string) Kind {
	return Kind{Arg: strings.Join(values, "|"), values: values, check: among(values...)}
}

func among(values ...string) func(string) error {
	return func(text string) error {
		if listed(values, text) != "" {
			return nil
		}
		return fmt.Errorf("must be %s", strings.Join(values, " or "))
	}
}

// listed gives a value as the list has it; "": it is not there.
func listed(values []string, text string) string {
	if i := slices.IndexFunc(values, func(v string) bool { return strings.EqualFold(v, text) }); i >= 0 {
		return values[i]
	}
	return ""
}

// identifier takes a node's name.
func identifier(arg string) Kind {
	return Kind{Arg: arg, name: true, check: func(text string) error {
		if text == "" || ValidID(text) {
			return nil
		}
		return fmt.Errorf("must be 1 to %d letters, digits, dashes or underscores", MaxIDLen)
	}}
}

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
		return errAddress
	}
	if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		return errAddress
	}
	return nil
}

// checkReachable takes an address to connect to, not one to listen on.
func checkReachable(text string) error {
	host, port, err := net.SplitHostPort(text)
	if text != "" && (err != nil || checkAddress(text) != nil || host == "" || net.ParseIP(host).IsUnspecified() || strings.Trim(port, "0") == "") {
		return errReach
	}
	return nil
}

func checkReachableIP(text string) error {
	if ip := net.ParseIP(text); ip != nil && !ip.IsUnspecified() {
		return nil
	}
	return checkReachable(text)
}

func checkAddresses(text string) error {
	for _, addr := range splitList(text) {
		if addr == "" || checkAddress(addr) != nil {
			return errAddress
		}
	}
	return nil
}

// parseNetworks reads CIDR,...; an empty text is an empty list.
func parseNetworks(text string) ([]netip.Prefix, error) {
	var networks []netip.Prefix
	for _, item := range splitList(text) {
		p, err := netip.ParsePrefix(item)
		if err != nil {
			return nil, errNetwork
		}
		networks = append(networks, p.Masked())
	}
	return networks, nil
}

func checkURLs(text string) error {
	for item := range strings.SplitSeq(text, ",") {
		u, err := url.Parse(strings.TrimSpace(item))
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || strings.Trim(u.Path, "/") != "" {
			return errURL
		}
	}
	return nil
}

// checkReceiver takes one URL, or none.
func checkReceiver(text string) error {
	if text == "" {
		return nil
	}
	if strings.Contains(text, ",") {
		return errURL
	}
	return checkURLs(text)
}

// parseMembers reads ID=ADDR,...; an empty text is an empty list.
func parseMembers(text string) ([]clusterconfig.Peer, error) {
	var members []clusterconfig.Peer
	for _, item := range splitList(text) {
		id, addr, ok := strings.Cut(item, "=")
		if !ok || !ValidID(id) || addr == "" || checkAddress(addr) != nil {
			return nil, errMembers
		}
		if slices.ContainsFunc(members, func(p clusterconfig.Peer) bool { return string(p.ID) == id || p.Addr == addr }) {
			return nil, errMembers
		}
		members = append(members, clusterconfig.Peer{ID: shardrpc.NodeID(id), Addr: addr})
	}
	return members, nil
}

// Seed is stock that dev creates.
type Seed struct {
	SKU   allocator.SKU
	Units allocator.Quantity
}

// parseSeeds reads SKU=UNITS,... or "none".
func parseSeeds(text string) ([]Seed, error) {
	if text == "none" {
		return nil, nil
	}
	var seeds []Seed
	for _, item := range splitList(text) {
		name, count, ok := strings.Cut(item, "=")
		units, err := strconv.ParseInt(count, 10, 64)
		sku := allocator.SKU(name)
		if !ok || err != nil || units < 0 || units > allocator.MaxQuantity || !allocator.ValidSKU(sku) {
			return nil, errSeed
		}
		if slices.ContainsFunc(seeds, func(s Seed) bool { return s.SKU == sku }) {
			return nil, errSeed
		}
		seeds = append(seeds, Seed{sku, allocator.Quantity(units)})
	}
	return seeds, nil
}

// splitList cuts a comma-separated list; an empty text has no items.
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
