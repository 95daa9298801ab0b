package input

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/stockfile"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// MaxItems is the maximum of items in a batch: what a 4 MiB body holds with room to spare, and one log entry takes.
const MaxItems = 1000

const (
	maxQuantity   = int64(allocator.MaxQuantity)
	maxTTLSeconds = int64(allocator.MaxTTL / 1000)
	maxPage       = 1000    // SKUs on a page, so that an answer stays below 1 MiB
	maxKeyLen     = 128     // characters of an idempotency key: any UUID or ULID with a prefix fits
	maxBooked     = 1 << 50 // more than ever came in
	maxNamed      = 100_000 // SKUs that one change names: what a body holds
	maxCursor     = 8192    // bytes of a position in the events of a thousand shards
)

// limit is what a field of a body, or a parameter, may hold.
type limit struct {
	min, max int64             // of a number, of the bytes of a text, of the items of a list
	is       func(string) bool // checks a text instead
	rule     string            // what is wants, after the name of the field
	batch    bool              // each item of the list is accepted or refused on its own
	name     bool              // it is a SKU, or the beginning of one
	or       string            // the field that may be given instead of this one
}

// limits has a row for every field of a request's body and for every parameter. A name means
// the same wherever it occurs, unless there is a row for it with that of the type.
var limits = map[string]limit{
	"actions":                   {min: 1, max: MaxItems, batch: true},
	"after":                     {max: maxCursor},
	"all":                       {},
	"any_of":                    {min: 1, max: allocator.MaxLines},
	"at_least":                  {min: 1, max: maxQuantity},
	"back_at":                   {},
	"backorder_limit":           {min: 0, max: maxQuantity},
	"booked":                    {min: -maxBooked, max: maxBooked, is: func(s string) bool { return s == "now" }, rule: "must be now, or omitted", or: "counted_at"},
	"buyer":                     {is: isBuyer, rule: "must be text of 1 to " + strconv.Itoa(allocator.MaxBuyerLen) + " bytes"},
	"buyer_id":                  {min: 1, max: allocator.MaxBuyerLen},
	"buyer_required":            {},
	"code":                      {min: 1, max: allocator.MaxReferenceLen},
	"columns":                   {is: func(s string) bool { return s == "" || stockfile.Columns(s) != nil }, rule: "must be a list of FIELD=HEADING pairs, such as on_hand=Stock"},
	"components":                {max: allocator.MaxLines},
	"consistency":               oneOf("strong"),
	"counted":                   {min: 0, max: int64(allocator.MaxOnHand)},
	"counted_at":                {is: isTime, rule: timeRule},
	"counts":                    {min: 1, max: MaxItems, batch: true},
	"cursor":                    {max: allocator.MaxReferenceLen},
	"dates":                     oneOf("dmy", "mdy"),
	"decimal":                   oneOf("point", "comma"),
	"default_ttl_seconds":       {min: 1, max: maxTTLSeconds},
	"delivery":                  {min: 1, max: allocator.MaxReferenceLen},
	"delta":                     {min: -maxQuantity, max: maxQuantity},
	"disposition":               oneOf(api.DispositionResell, api.DispositionWriteOff),
	"dry_run":                   yesOrNo,
	"encoding":                  {is: func(s string) bool { return stockfile.Encoding(s) != nil }, rule: "must be the name of an encoding, such as utf-8, windows-1250 or shift_jis"},
	"ended":                     yesOrNo,
	"existing":                  oneOf("policy", "count", "policy,count", "count,policy"),
	"expect":                    {max: 1 << 32},
	"expected_at":               {},
	"expires_at":                {},
	"filter":                    {max: maxKeyLen, is: isFilter, rule: "must be a comma-separated list of paused, sold_out, opens, ends, and limited, each with an optional not_ prefix"},
	"from":                      oneOf(api.FromUnshipped, api.FromShipped),
	"happened_at":               {},
	"heading":                   {is: isLine, rule: "must be a line number up to 1000, or 0 if the file has no heading row"},
	"id":                        {min: 1, max: allocator.MaxReferenceLen},
	"idempotency_key":           {is: ValidKey, rule: KeyRule},
	"instead_of":                {min: 1, max: allocator.MaxLines},
	"key":                       {is: ValidKey, rule: KeyRule},
	"late_confirm":              oneOf(api.LateConfirmRetake, api.LateConfirmReject),
	"limit":                     {is: isPage, rule: "must be from 1 to " + strconv.Itoa(maxPage)},
	"limit_group":               {max: allocator.MaxGroupLen, is: isGroup, rule: "must be text of at most " + strconv.Itoa(allocator.MaxGroupLen) + " bytes, without leading or trailing spaces"},
	"lines":                     {min: 1, max: allocator.MaxLines},
	"Line.quantity":             {min: 0, max: maxQuantity},
	"locations":                 oneOf("all"),
	"low_at":                    {min: 0, max: maxQuantity},
	"max_hold_seconds":          {min: 0, max: maxTTLSeconds},
	"max_per_buyer":             {min: 0, max: maxQuantity},
	"max_per_reservation":       {min: 0, max: maxQuantity},
	"max_ttl_seconds":           {min: 1, max: maxTTLSeconds},
	"metadata":                  {max: allocator.MaxMetadataLen},
	"node":                      {min: 1, max: shardrpc.MaxNodeIDLen},
	"older_than":                {is: isSeconds, rule: "must be a whole number of seconds"},
	"on_hand":                   {min: 0, max: maxQuantity},
	"op":                        oneOf(api.ActionConfirm, api.ActionCancel, api.ActionExtend, api.ActionChange, api.ActionExchange, api.ActionReturn, api.ActionShip),
	"opens_at":                  {is: isTime, rule: timeRule},
	"paused":                    yesOrNo,
	"plan":                      {max: maxKeyLen},
	"preorders":                 oneOf("ready", "waiting"),
	"prefix":                    {is: isPrefix, rule: skuRule, name: true},
	"quantity":                  {min: 1, max: maxQuantity},
	"reason":                    {min: 1, max: allocator.MaxReferenceLen},
	"reference":                 {min: 0, max: allocator.MaxReferenceLen},
	"ReturnsForRequest.seconds": {min: 60, max: int64(allocator.MaxReturnsFor / 1000)},
	"without":                   {max: maxNamed},
	"requests_per_second":       {min: 0, max: maxQuantity},
	"require_token":             {},
	"reservations":              {min: 1, max: MaxItems, batch: true},
	"revision":                  {min: 1, max: 1<<53 - 1},
	"role":                      oneOf(clusterconfig.RoleRead, clusterconfig.RoleSell, clusterconfig.RoleStock, clusterconfig.RoleAdmin),
	"rows":                      oneOf("add", "first"),
	"rules":                     {max: allocator.MaxMetadataLen},
	"safety_stock":              {min: 0, max: maxQuantity},
	"sale_ends_at":              {},
	"sale_starts_at":            {},
	"search":                    {max: allocator.MaxReferenceLen},
	"separator":                 {is: isSeparator, rule: "must be comma, semicolon, tab, spaces, or a single ASCII character"},
	"sha256":                    {is: isSHA256, rule: "must be the SHA-256 hash of the token, as 64 hexadecimal digits"},
	"shard":                     {is: isShard, rule: "must be a shard number"},
	"sheet":                     {min: 1, max: maxKeyLen},
	"since":                     {is: isTime, rule: timeRule},
	"skip":                      {min: 1, max: maxCursor},
	"sku":                       {is: isSKU, rule: skuRule, name: true},
	"sku_prefix":                {is: isPrefix, rule: skuRule, name: true},
	"skus":                      {min: 1, max: MaxItems},
	"BulkRequest.skus":          {min: 1, max: maxNamed},
	"sold_before":               {},
	"spelling":                  oneOf("any", "part"),
	"split":                     {},
	"step":                      {is: isStep, rule: "must be from 1 to 3600 seconds"},
	"strict":                    yesOrNo,
	"sums":                      oneOf("skip", "goods"),
	"to":                        {min: 1, max: shardrpc.MaxNodeIDLen},
	"to_sku":                    {is: isSKU, rule: skuRule, name: true},
	"token":                     {min: 1, max: shardrpc.MaxNodeIDLen},
	"top":                       oneOf("rate"),
	"ttl_seconds":               {min: 1, max: maxTTLSeconds},
	"until":                     {is: isTime, rule: timeRule},
	"verbose":                   yesOrNo,
	"wait_ms":                   {min: 0, max: int64(router.MaxWait / time.Millisecond)},
	"watch":                     {},
	"with":                      oneOf("available", "total", "available,total"),
	"time_zone":                 {is: isZone, rule: "must be an IANA time zone name, such as Europe/Berlin or UTC"},
}

// Check says what is wrong with a parameter, after its name; "" when nothing is. plain: SKUs must be as format 3 has them.
func Check(name, value string, plain bool) string {
	l := limits[name]
	return l.wrong(value, plain)
}

// wrong says what is wrong with a text, after the name of the field; "" when nothing is.
func (l *limit) wrong(text string, plain bool) string {
	switch n := int64(len(text)); {
	case plain && l.name && text != "" && !allocator.PlainSKU(allocator.SKU(text)):
		return plainRule
	case l.is != nil && l.is(text):
		return ""
	case l.is != nil:
		return l.rule
	case n < l.min:
		return "must not be empty"
	case n > l.max:
		return "must be at most " + strconv.FormatInt(l.max, 10) + " bytes long, but is " + strconv.FormatInt(n, 10)
	}
	return ""
}

// span says from where to where the limit goes.
func (l *limit) span() string {
	return strconv.FormatInt(l.min, 10) + " to " + strconv.FormatInt(l.max, 10)
}

// KeyRule says what an idempotency key is made of.
const KeyRule = "must be 1 to 128 visible ASCII characters, without spaces"

// ValidKey reports whether s can be an idempotency key.
func ValidKey(s string) bool {
	for i := range len(s) {
		if s[i] <= ' ' || s[i] > '~' {
			return false
		}
	}
	return len(s) >= 1 && len(s) <= maxKeyLen
}

func isPrefix(s string) bool { return s == "" || isSKU(strings.TrimRight(s, " ")) }

// isGroup wants what a SKU may be called: two names that look the same must not be two groups.
func isGroup(s string) bool { return s == "" || len(s) <= allocator.MaxGroupLen && isSKU(s) }

func isBuyer(s string) bool { return len(s) <= allocator.MaxBuyerLen && utf8.ValidString(s) }

const timeRule = "must be an RFC 3339 timestamp, such as 2026-11-27T20:00:00Z"

func isTime(s string) bool { return new(api.Time).UnmarshalText([]byte(s)) == nil }

func isZone(s string) bool {
	_, err := time.LoadLocation(s)
	return err == nil && s != "" && s != "Local"
}

func isSeparator(s string) bool {
	return slices.Contains([]string{"comma", "semicolon", "tab", "spaces"}, s) || len(s) == 1 && s[0] < utf8.RuneSelf && !strings.ContainsAny(s, "\"\n\r\x00")
}

func isLine(s string) bool {
	n, err := strconv.ParseUint(s, 10, 16)
	return err == nil && n <= 1000
}

func isStep(s string) bool {
	n, err := strconv.ParseUint(s, 10, 16)
	return err == nil && n >= 1 && n <= 3600
}

func isSHA256(s string) bool {
	sum, err := hex.DecodeString(s)
	return err == nil && len(sum) == sha256.Size
}

func isShard(s string) bool {
	n, err := strconv.Atoi(s)
	return err == nil && n >= 0 && n < allocator.MaxShards
}

func isSeconds(s string) bool {
	n, err := strconv.ParseInt(s, 10, 64)
	return err == nil && n >= 0 && n <= maxTTLSeconds
}

func isPage(s string) bool {
	n, err := strconv.Atoi(s)
	return err == nil && n >= 1 && n <= maxPage
}

// yesOrNo is for parameters that switch something on.
var yesOrNo = limit{is: func(s string) bool { return slices.Contains([]string{"", "0", "1", "false", "true"}, s) }, rule: "must be 1 or 0"}

// oneOf wants one of a few words.
func oneOf[T ~string](words ...T) limit {
	var listed []string
	for _, word := range words {
		listed = append(listed, string(word))
	}
	rule := "must be one of: " + strings.Join(listed, ", ")
	if len(words) == 1 {
		rule = "must be " + listed[0] + ", or omitted"
	}
	return limit{is: func(s string) bool { return slices.Contains(words, T(s)) }, rule: rule}
}
