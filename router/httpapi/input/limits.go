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
	maxQuantity       = int64(allocator.MaxQuantity)
	maxTTLSeconds     = int64(allocator.MaxTTL / 1000)
	maxPageSize       = 1000    // SKUs on a page, so that an answer stays below 1 MiB
	maxKeyLen         = 128     // characters of an idempotency key: any UUID or ULID with a prefix fits
	maxBooked         = 1 << 50 // more than ever came in
	maxBulkSKUs       = 100_000 // SKUs that one change names: what a body holds
	maxEventCursorLen = 8192    // bytes of a position in the events of a thousand shards
)

// constraint is what a field of a body, or a parameter, may hold.
type constraint struct {
	min, max    int64             // of a number, of the bytes of a text, of the items of a list
	isValid     func(string) bool // checks a text instead
	errorDetail string            // what is wants, after the name of the field
	isBatch     bool              // each item of the list is accepted or refused on its own
	isSKUName   bool              // it is a SKU, or the beginning of one
	alternative string            // the field that may be given instead of this one
}

// constraints has a row for every field of a request's body and for every parameter. A name means
// the same wherever it occurs, unless there is a row for it with that of the type.
var constraints = map[string]constraint{
	"actions":                   {min: 1, max: MaxItems, isBatch: true},
	"after":                     {max: maxEventCursorLen},
	"all":                       {},
	"any_of":                    {min: 1, max: allocator.MaxLines},
	"at_least":                  {min: 1, max: maxQuantity},
	"back_at":                   {},
	"backorder_limit":           {min: 0, max: maxQuantity},
	"booked":                    {min: -maxBooked, max: maxBooked, isValid: func(s string) bool { return s == "now" }, errorDetail: "must be now, or omitted", alternative: "counted_at"},
	"buyer":                     {isValid: isBuyerID, errorDetail: "must be text of 1 to " + strconv.Itoa(allocator.MaxBuyerLen) + " bytes"},
	"buyer_id":                  {min: 1, max: allocator.MaxBuyerLen},
	"buyer_required":            {},
	"code":                      {min: 1, max: allocator.MaxReferenceLen},
	"columns":                   {isValid: func(s string) bool { return s == "" || stockfile.Columns(s) != nil }, errorDetail: "must be a list of FIELD=HEADING pairs, such as on_hand=Stock"},
	"components":                {max: allocator.MaxLines},
	"consistency":               oneOf("strong"),
	"counted":                   {min: 0, max: int64(allocator.MaxOnHand)},
	"counted_at":                {isValid: isTime, errorDetail: timeRule},
	"counts":                    {min: 1, max: MaxItems, isBatch: true},
	"cursor":                    {max: allocator.MaxReferenceLen},
	"dates":                     oneOf("dmy", "mdy"),
	"decimal":                   oneOf("point", "comma"),
	"default_ttl_seconds":       {min: 1, max: maxTTLSeconds},
	"delivery":                  {min: 1, max: allocator.MaxReferenceLen},
	"delta":                     {min: -maxQuantity, max: maxQuantity},
	"disposition":               oneOf(api.DispositionResell, api.DispositionWriteOff),
	"dry_run":                   boolConstraint,
	"encoding":                  {isValid: func(s string) bool { return stockfile.Encoding(s) != nil }, errorDetail: "must be the name of an encoding, such as utf-8, windows-1250 or shift_jis"},
	"ended":                     boolConstraint,
	"existing":                  oneOf("policy", "count", "policy,count", "count,policy"),
	"expect":                    {max: 1 << 32},
	"expected_at":               {},
	"expires_at":                {},
	"filter":                    {max: maxKeyLen, isValid: isFilter, errorDetail: "must be a comma-separated list of paused, sold_out, opens, ends, and limited, each with an optional not_ prefix"},
	"from":                      oneOf(api.FromUnshipped, api.FromShipped),
	"happened_at":               {},
	"heading":                   {isValid: isLineNumber, errorDetail: "must be a line number up to 1000, or 0 if the file has no heading row"},
	"id":                        {min: 1, max: allocator.MaxReferenceLen},
	"idempotency_key":           {isValid: ValidKey, errorDetail: KeyRule},
	"instead_of":                {min: 1, max: allocator.MaxLines},
	"key":                       {isValid: ValidKey, errorDetail: KeyRule},
	"late_confirm":              oneOf(api.LateConfirmRetake, api.LateConfirmReject),
	"limit":                     {isValid: isPageSize, errorDetail: "must be from 1 to " + strconv.Itoa(maxPageSize)},
	"limit_group":               {max: allocator.MaxGroupLen, isValid: isLimitGroup, errorDetail: "must be text of at most " + strconv.Itoa(allocator.MaxGroupLen) + " bytes, without leading or trailing spaces"},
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
	"older_than":                {isValid: isSeconds, errorDetail: "must be a whole number of seconds"},
	"on_hand":                   {min: 0, max: maxQuantity},
	"op":                        oneOf(api.ActionConfirm, api.ActionCancel, api.ActionExtend, api.ActionChange, api.ActionExchange, api.ActionReturn, api.ActionShip),
	"opens_at":                  {isValid: isTime, errorDetail: timeRule},
	"paused":                    boolConstraint,
	"plan":                      {max: maxKeyLen},
	"preorders":                 oneOf("ready", "waiting"),
	"prefix":                    {isValid: isSKUPrefix, errorDetail: skuRule, isSKUName: true},
	"quantity":                  {min: 1, max: maxQuantity},
	"reason":                    {min: 1, max: allocator.MaxReferenceLen},
	"reference":                 {min: 0, max: allocator.MaxReferenceLen},
	"ReturnsForRequest.seconds": {min: 60, max: int64(allocator.MaxReturnsFor / 1000)},
	"without":                   {max: maxBulkSKUs},
	"requests_per_second":       {min: 0, max: maxQuantity},
	"require_token":             {},
	"reservations":              {min: 1, max: MaxItems, isBatch: true},
	"revision":                  {min: 1, max: 1<<53 - 1},
	"role":                      oneOf(clusterconfig.RoleRead, clusterconfig.RoleSell, clusterconfig.RoleStock, clusterconfig.RoleAdmin),
	"rows":                      oneOf("add", "first"),
	"rules":                     {max: allocator.MaxMetadataLen},
	"safety_stock":              {min: 0, max: maxQuantity},
	"sale_ends_at":              {},
	"sale_starts_at":            {},
	"search":                    {max: allocator.MaxReferenceLen},
	"separator":                 {isValid: isSeparator, errorDetail: "must be comma, semicolon, tab, spaces, or a single ASCII character"},
	"sha256":                    {isValid: isSHA256, errorDetail: "must be the SHA-256 hash of the token, as 64 hexadecimal digits"},
	"shard":                     {isValid: isShard, errorDetail: "must be a shard number"},
	"sheet":                     {min: 1, max: maxKeyLen},
	"since":                     {isValid: isTime, errorDetail: timeRule},
	"skip":                      {min: 1, max: maxEventCursorLen},
	"sku":                       {isValid: isSKU, errorDetail: skuRule, isSKUName: true},
	"sku_prefix":                {isValid: isSKUPrefix, errorDetail: skuRule, isSKUName: true},
	"skus":                      {min: 1, max: MaxItems},
	"BulkRequest.skus":          {min: 1, max: maxBulkSKUs},
	"sold_before":               {},
	"spelling":                  oneOf("any", "part"),
	"split":                     {},
	"step":                      {isValid: isHistoryStep, errorDetail: "must be from 1 to 3600 seconds"},
	"strict":                    boolConstraint,
	"sums":                      oneOf("skip", "goods"),
	"to":                        {min: 1, max: shardrpc.MaxNodeIDLen},
	"to_sku":                    {isValid: isSKU, errorDetail: skuRule, isSKUName: true},
	"token":                     {min: 1, max: shardrpc.MaxNodeIDLen},
	"top":                       oneOf("rate"),
	"ttl_seconds":               {min: 1, max: maxTTLSeconds},
	"until":                     {isValid: isTime, errorDetail: timeRule},
	"verbose":                   boolConstraint,
	"wait_ms":                   {min: 0, max: int64(router.MaxWait / time.Millisecond)},
	"watch":                     {},
	"with":                      oneOf("available", "total", "available,total"),
	"time_zone":                 {isValid: isTimeZone, errorDetail: "must be an IANA time zone name, such as Europe/Berlin or UTC"},
}

// Check says what is wrong with a parameter, after its name; "" when nothing is. plain: SKUs must be as format 3 has them.
func Check(name, value string, plain bool) string {
	l := constraints[name]
	return l.checkText(value, plain)
}

// checkText says what is wrong with a text, after the name of the field; "" when nothing is.
func (l *constraint) checkText(text string, plain bool) string {
	switch n := int64(len(text)); {
	case plain && l.isSKUName && text != "" && !allocator.PlainSKU(allocator.SKU(text)):
		return format3SKURule
	case l.isValid != nil && l.isValid(text):
		return ""
	case l.isValid != nil:
		return l.errorDetail
	case n < l.min:
		return "must not be empty"
	case n > l.max:
		return "must be at most " + strconv.FormatInt(l.max, 10) + " bytes long, but is " + strconv.FormatInt(n, 10)
	}
	return ""
}

// rangeText says from where to where the limit goes.
func (l *constraint) rangeText() string {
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

func isSKUPrefix(s string) bool { return s == "" || isSKU(strings.TrimRight(s, " ")) }

// isLimitGroup wants what a SKU may be called: two names that look the same must not be two groups.
func isLimitGroup(s string) bool { return s == "" || len(s) <= allocator.MaxGroupLen && isSKU(s) }

func isBuyerID(s string) bool { return len(s) <= allocator.MaxBuyerLen && utf8.ValidString(s) }

const timeRule = "must be an RFC 3339 timestamp, such as 2026-11-27T20:00:00Z"

func isTime(s string) bool { return new(api.Time).UnmarshalText([]byte(s)) == nil }

func isTimeZone(s string) bool {
	_, err := time.LoadLocation(s)
	return err == nil && s != "" && s != "Local"
}

func isSeparator(s string) bool {
	return slices.Contains([]string{"comma", "semicolon", "tab", "spaces"}, s) || len(s) == 1 && s[0] < utf8.RuneSelf && !strings.ContainsAny(s, "\"\n\r\x00")
}

func isLineNumber(s string) bool {
	n, err := strconv.ParseUint(s, 10, 16)
	return err == nil && n <= 1000
}

func isHistoryStep(s string) bool {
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

func isPageSize(s string) bool {
	n, err := strconv.Atoi(s)
	return err == nil && n >= 1 && n <= maxPageSize
}

// boolConstraint is for parameters that switch something on.
var boolConstraint = constraint{isValid: func(s string) bool { return slices.Contains([]string{"", "0", "1", "false", "true"}, s) }, errorDetail: "must be 1 or 0"}

// oneOf wants one of a few words.
func oneOf[T ~string](words ...T) constraint {
	var listed []string
	for _, word := range words {
		listed = append(listed, string(word))
	}
	rule := "must be one of: " + strings.Join(listed, ", ")
	if len(words) == 1 {
		rule = "must be " + listed[0] + ", or omitted"
	}
	return constraint{isValid: func(s string) bool { return slices.Contains(words, T(s)) }, errorDetail: rule}
}
