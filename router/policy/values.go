package policy

import (
	"reflect"
	"slices"
	"strings"

	"stockade/allocator"
	"stockade/router/api"
)

// requestIndexes maps the JSON name of each field of api.PatchSKURequest to its index in that struct.
var requestIndexes = func() map[string][]int {
	indexes := make(map[string][]int)
	for _, f := range reflect.VisibleFields(reflect.TypeFor[api.PatchSKURequest]()) {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		indexes[name] = f.Index
	}
	return indexes
}()

// In returns the field of a request, for reading or writing.
func (f *Field) In(r *api.PatchSKURequest) reflect.Value {
	return reflect.ValueOf(r).Elem().FieldByIndex(requestIndexes[f.Name])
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
	for _, f := range Fields {
		value := f.In(r)
		if value.IsZero() && f.Default != nil {
			value = reflect.ValueOf(f.Default)
		}
		stored := reflect.ValueOf(f.stored(&p)).Elem()
		switch f.Kind {
		case Seconds:
			stored.SetInt(value.Int() * 1000)
		case Choice:
			stored.SetUint(uint64(max(0, slices.Index(f.ChoiceValues(), value.String()))))
		case Group:
			stored.Set(reflect.ValueOf(allocator.NewLimitGroup(value.String())))
		default:
			stored.Set(value.Convert(stored.Type()))
		}
	}
	if r.DefaultTTLSeconds == 0 {
		p.DefaultTTL = min(p.DefaultTTL, p.MaxTTL)
	}
	return p
}

// FromStored returns the request that sets all Fields to their values in the state machine's policy.
func FromStored(p *allocator.Policy) (r api.PatchSKURequest) {
	for _, f := range Fields {
		value, stored := f.In(&r), reflect.ValueOf(f.stored(p)).Elem()
		switch f.Kind {
		case Seconds:
			value.SetInt(stored.Int() / 1000)
		case Choice:
			value.SetString(f.Choices[stored.Uint()].Value)
		case Group:
			value.SetString(stored.Interface().(allocator.LimitGroup).String())
		default:
			value.Set(stored.Convert(value.Type()))
		}
	}
	return r
}

// Document converts the state machine's policy to its API representation, which does not include the safety stock.
func Document(p *allocator.Policy) api.Policy { return api.Policy(FromStored(p).PolicyRequest) }
