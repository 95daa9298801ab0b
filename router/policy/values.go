package policy

import (
	"reflect"
	"slices"
	"strings"

	"stockade/allocator"
	"stockade/router/api"
)

// requestMember is a member of the JSON form of api.PatchSKURequest.
type requestMember struct {
	name  string
	index []int // The index of its field in that struct.
}

// requestMembers is sorted by name.
var requestMembers = func() (members []requestMember) {
	for _, f := range reflect.VisibleFields(reflect.TypeFor[api.PatchSKURequest]()) {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "" {
			members = append(members, requestMember{name, f.Index})
		}
	}
	slices.SortFunc(members, func(a, b requestMember) int { return strings.Compare(a.name, b.name) })
	return members
}()

// withRequestIndexes locates each field in api.PatchSKURequest.
func withRequestIndexes(fields []Field) []Field {
	for i, f := range fields {
		position := slices.IndexFunc(requestMembers, func(m requestMember) bool { return m.name == f.Name })
		fields[i].requestIndex = requestMembers[position].index
	}
	return fields
}

// In returns the field of a request, for reading or writing.
func (f *Field) In(r *api.PatchSKURequest) reflect.Value {
	return reflect.ValueOf(r).Elem().FieldByIndex(f.requestIndex)
}

// QuotedLabel returns the words for a field in a message. It returns the name if the policy has no such field.
func QuotedLabel(name string) string {
	if f, ok := ByName[name]; ok {
		return "“" + f.Label + "”"
	}
	return name
}

// InputLabel returns the label of the field's input in the console, which names the unit of a duration.
func (f *Field) InputLabel() string {
	if f.Kind == Seconds {
		return f.Label + " (seconds)"
	}
	return f.Label
}

// ChoiceValues returns the values of a Choice.
func (f *Field) ChoiceValues() (values []string) {
	for _, option := range f.Choices {
		values = append(values, option.Value)
	}
	return values
}

// ToStored converts a request to the state machine's policy, with defaults for the omitted fields.
func ToStored(r *api.PatchSKURequest) allocator.Policy {
	p := allocator.Policy{IsBundle: len(r.Components) > 0, Untracked: !api.IsTracked(r.Tracked)}
	for i := range Fields {
		f := &Fields[i]
		value := f.In(r)
		if value.IsZero() && f.Default != nil {
			value = reflect.ValueOf(f.Default)
		}
		stored := reflect.ValueOf(f.stored(&p)).Elem()
		switch f.Kind {
		case Seconds:
			stored.SetInt(value.Int() * 1000)
		case Choice:
			choice := slices.IndexFunc(f.Choices, func(o Option) bool { return o.Value == value.String() })
			stored.SetUint(uint64(max(0, choice)))
		case Group:
			*f.stored(&p).(*allocator.LimitGroup) = allocator.NewLimitGroup(value.String())
		case Boolean:
			stored.SetBool(value.Bool())
		default:
			stored.SetInt(value.Int())
		}
	}
	if r.DefaultTTLSeconds == 0 {
		p.DefaultTTL = min(p.DefaultTTL, p.MaxTTL)
	}
	return p
}

// FromStored returns the request that sets all Fields to their values in the state machine's policy.
func FromStored(p *allocator.Policy) (r api.PatchSKURequest) {
	for i := range Fields {
		f := &Fields[i]
		stored := reflect.ValueOf(f.stored(p)).Elem()
		if stored.IsZero() && f.Kind != Choice { // Most fields are unset, and a preview converts the policy of every SKU.
			continue
		}
		value := f.In(&r)
		switch f.Kind {
		case Seconds:
			value.SetInt(stored.Int() / 1000)
		case Choice:
			value.SetString(f.Choices[stored.Uint()].Value)
		case Group:
			value.SetString(f.stored(p).(*allocator.LimitGroup).String())
		case Boolean:
			value.SetBool(stored.Bool())
		default:
			value.SetInt(stored.Int())
		}
	}
	return r
}

// Document converts the state machine's policy to its API representation, which does not include the safety stock.
func Document(p *allocator.Policy) api.Policy { return api.Policy(FromStored(p).PolicyRequest) }
