package input

import (
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/router/stockfile"
	"stockade/shard/shardrpc"
)

// MaxBatchItems is the maximum number of items in a batch. That many items fit easily into a body of 4 MiB, and
// into one log entry.
const MaxBatchItems = 1000

const (
	maxTTLSeconds = int64(allocator.MaxTTL / 1000)
	maxPageSize   = 1000 // maxPageSize keeps a page of SKUs below 1 MiB.
	// maxIdempotencyKeyLen limits idempotency keys. It leaves room for a prefix before a UUID or ULID.
	maxIdempotencyKeyLen = 128
	maxBookInventory     = 1 << 50 // maxBookInventory exceeds any real book inventory.
	maxSheetNameLen      = 128
	maxSkipListLen       = 8192
)

// linesConstraint is the constraint for a list of lines. An order can repeat a SKU, so the list can be longer than
// allocator.MaxLines. The router applies that limit after it has summed the lines.
var linesConstraint = constraint{
	errorDetail: "at most " + strconv.Itoa(allocator.MaxLines) + " lines may remain after equal SKUs are summed",
}

// MissingSplitSizeDetail is the error detail for a split without the number of active shards.
const MissingSplitSizeDetail = `is missing, and has no default because a split is permanent: ` +
	`send the number of active shards, as in {"to":2}. To check that number first, run "stockade cluster split --to 2 --dry-run"`

// constraint defines the valid values of a body field or a parameter.
type constraint struct {
	// The range of a number, of a string's length in bytes, or of a list's length.
	min, max int64
	isValid  func(string) bool // If isValid is set, it validates a string instead of min and max.
	// The error if isValid fails. It follows the field's name in a sentence. For a list, it is added to the error for
	// too many items.
	errorDetail      string
	isSwitch         bool   // The value is a boolean query parameter.
	isBatch          bool   // Each item of the list is accepted or rejected individually.
	isSKUName        bool   // The value is a SKU name or a prefix of one.
	alternativeField string // Another field that may be given instead of this required one.
	missingDetail    string // The error if this required field is missing. The default gives no advice.
}

//go:generate go run ./internal/generate ../httpapi/openapi.json documented_limits.go

// constraints has the valid values of the body fields and the parameters, by JSON name. An entry applies wherever the
// name occurs, unless there is a more specific entry with the key "Type.name". Booleans and times in bodies need no entry.
var constraints = mergeConstraints(documentedConstraints, customConstraints)

// mergeConstraints lets each custom constraint replace the documented one. It keeps the documented range, unless it has its own.
func mergeConstraints(documented, custom map[string]constraint) map[string]constraint {
	all := maps.Clone(documented)
	for key, c := range custom {
		if c.max == 0 {
			c.min, c.max = documented[key].min, documented[key].max
		}
		all[key] = c
	}
	return all
}

// customConstraints has the rules that the OpenAPI document does not state as a range or a list of choices.
var customConstraints = map[string]constraint{
	"allow":           {isValid: isObjectionList, errorDetail: "must list codes of objections, separated by commas: " + strings.Join(api.ObjectionCodes(), ", ")},
	"buyer":           {isValid: isBuyerID, errorDetail: "must be text of 1 to " + strconv.Itoa(allocator.MaxBuyerIDLen) + " bytes"},
	"columns":         {isValid: isColumnList, errorDetail: "must be a list of FIELD=HEADING pairs, such as on_hand=Stock"},
	"counted_at":      storedTimeConstraint,
	"encoding":        {isValid: func(s string) bool { return stockfile.LookupEncoding(s) != nil }, errorDetail: "must be the name of an encoding, such as utf-8, windows-1250 or shift_jis"},
	"filter":          {isValid: isFilter, errorDetail: "must be a comma-separated list of paused, sold_out, low, shortfall, opens, ends, limited, and tracked, each with an optional not_ prefix"},
	"happened_at":     arrivalConstraint,
	"heading":         {isValid: isHeadingLineNumber, errorDetail: "must be a line number up to 1000, or 0 if the file has no heading row"},
	"idempotency_key": {isValid: IsValidIdempotencyKey, errorDetail: InvalidIdempotencyKeyDetail},
	"key":             {isValid: IsValidIdempotencyKey, errorDetail: InvalidIdempotencyKeyDetail},
	"limit":           {isValid: isPageSize, errorDetail: "must be from 1 to " + strconv.Itoa(maxPageSize)},
	"limit_group":     {isValid: isLimitGroup, errorDetail: invalidLimitGroupDetail},
	"older_than":      {isValid: isSeconds, errorDetail: "must be a whole number of seconds"},
	"opens_at":        storedTimeConstraint,
	"prefix":          {isValid: isSKUPrefix, errorDetail: invalidSKUDetail, isSKUName: true},
	"recount_shipped": shipmentCutoffConstraint,
	"restock_sku":     {isValid: isSKU, errorDetail: invalidSKUDetail, isSKUName: true},
	"separator":       {isValid: isSeparator, errorDetail: "must be comma, semicolon, tab, spaces, or a single ASCII character"},
	"sha256":          {isValid: isSHA256, errorDetail: "must be the SHA-256 hash of the token, as 64 hexadecimal digits"},
	"shard":           {isValid: isShard, errorDetail: "must be a shard number"},
	"shipped":         shipmentCutoffConstraint,
	"since":           {isValid: isTime, errorDetail: invalidTimeDetail},
	"sku":             {isValid: isSKU, errorDetail: invalidSKUDetail, isSKUName: true},
	"sku_prefix":      {isValid: isSKUPrefix, errorDetail: invalidSKUDetail, isSKUName: true},
	"step":            {isValid: isHistoryStep, errorDetail: "must be from 1 to 3600 seconds"},
	"time_zone":       {isValid: isTimeZone, errorDetail: invalidTimeZoneDetail},
	"to_sku":          {isValid: isSKU, errorDetail: invalidSKUDetail, isSKUName: true},
	"until":           {isValid: isTime, errorDetail: invalidTimeDetail},

	// These lists are batches.
	"actions":      {isBatch: true},
	"changes":      {isBatch: true},
	"counts":       {isBatch: true},
	"erasures":     {isBatch: true},
	"movements":    {isBatch: true},
	"orders":       {isBatch: true},
	"reads":        {isBatch: true},
	"reservations": {isBatch: true},
	"tokens":       {isBatch: true},
	"turns":        {isBatch: true},

	// These errors give advice.
	"instead_of":      linesConstraint,
	"lines":           linesConstraint,
	"SplitRequest.to": {missingDetail: MissingSplitSizeDetail},

	// These ranges only bound the input. The handlers have the exact rules.
	"booked": {min: -maxBookInventory, max: maxBookInventory, isValid: isNow, errorDetail: "must be now, or omitted", alternativeField: "counted_at"},
	"code":   {min: 1, max: allocator.MaxReferenceLen},
	"cursor": {max: allocator.MaxReferenceLen},
	"sheet":  {min: 1, max: maxSheetNameLen},
	"skip":   {min: 1, max: maxSkipListLen},
	"token":  {min: 1, max: shardrpc.MaxNodeIDLen},

	// JSON Schema cannot limit the size of an object.
	"metadata": {max: allocator.MaxMetadataLen},
	"rules":    {max: allocator.MaxMetadataLen},
}

// CheckParameter validates the value of a parameter. It returns the error detail, which is worded to follow the
// parameter's name, or "" if the value is valid.
func CheckParameter(name, value string) string {
	l := constraints[name]
	return l.checkText(value)
}

// IsSwitch reports whether a query parameter is boolean.
func IsSwitch(name string) bool { return constraints[name].isSwitch }

// checkText validates a string. It returns the error detail, or "" if the string is valid.
func (l *constraint) checkText(text string) string {
	switch n := int64(len(text)); {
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

// CheckNumber validates the value of a numeric body field. It returns the error detail, or "" if the value is valid.
func CheckNumber(name string, n int64) string {
	if l := constraints[name]; !l.hasInRange(n) {
		return "must be " + l.rangeText()
	}
	return ""
}

func (l *constraint) hasInRange(n int64) bool { return n >= l.min && n <= l.max }

// rangeText returns the constraint's range for error messages, such as "1 to 1000".
func (l *constraint) rangeText() string {
	return strconv.FormatInt(l.min, 10) + " to " + strconv.FormatInt(l.max, 10)
}

// InvalidIdempotencyKeyDetail is the error detail for an invalid idempotency key.
const InvalidIdempotencyKeyDetail = "must be 1 to 128 visible ASCII characters, without spaces"

// IsValidIdempotencyKey reports whether s can be an idempotency key.
func IsValidIdempotencyKey(s string) bool {
	for i := range len(s) {
		if s[i] <= ' ' || s[i] > '~' {
			return false
		}
	}
	return len(s) >= 1 && len(s) <= maxIdempotencyKeyLen
}

func isSKUPrefix(s string) bool { return s == "" || isSKU(strings.TrimRight(s, " ")) }

var invalidLimitGroupDetail = "must be text of at most " + strconv.Itoa(allocator.MaxLimitGroupLen) + " bytes, without leading or trailing spaces"

// isLimitGroup reports whether s is empty or a valid name of a limit group. The rules for SKU names apply, so that
// two groups cannot have names that look the same.
func isLimitGroup(s string) bool { return s == "" || len(s) <= allocator.MaxLimitGroupLen && isSKU(s) }

func isBuyerID(s string) bool { return len(s) <= allocator.MaxBuyerIDLen && utf8.ValidString(s) }

const invalidTimeZoneDetail = "must be UTC or an IANA time zone name, such as Europe/Berlin. " +
	"Instead of an abbreviation such as EST or MST, choose a city, such as America/New_York, America/Denver or America/Phoenix"

// isTimeZone reports whether s names a time zone. It rejects EST and MST, because people use those names all year, but
// the zones have no daylight saving time. A system's zone files may match a name in any case, or below a directory.
func isTimeZone(s string) bool {
	_, err := time.LoadLocation(s)
	name := strings.ToUpper(path.Base(s))
	return err == nil && s != "" && s != "Local" && name != "EST" && name != "MST"
}

func isSeparator(s string) bool {
	return slices.Contains([]string{"comma", "semicolon", "tab", "spaces"}, s) || len(s) == 1 && s[0] < utf8.RuneSelf && !strings.ContainsAny(s, "\"\n\r\x00")
}

func isHeadingLineNumber(s string) bool {
	n, err := strconv.ParseUint(s, 10, 16)
	return err == nil && n <= 1000
}

func isColumnList(s string) bool { return stockfile.ParseColumns(s) != nil }

func isObjectionList(s string) bool {
	isUnknown := func(code string) bool { return code != api.AllowNone && !slices.Contains(api.ObjectionCodes(), code) }
	return !slices.ContainsFunc(strings.Split(s, ","), isUnknown)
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

// boolConstraint is the constraint for boolean query parameters.
var boolConstraint = constraint{
	isSwitch:    true,
	isValid:     func(s string) bool { return slices.Contains([]string{"", "0", "1", "false", "true"}, s) },
	errorDetail: "must be 1 or 0",
}

func isNow(s string) bool { return s == "now" }

// oneOf returns a constraint that accepts only the given words.
func oneOf(words ...string) constraint {
	rule := "must be one of: " + strings.Join(words, ", ")
	if len(words) == 1 {
		rule = "must be " + words[0] + ", or omitted"
	}
	return constraint{isValid: func(s string) bool { return slices.Contains(words, s) }, errorDetail: rule}
}
