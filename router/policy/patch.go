package policy

import (
	"slices"

	"stockade/router/api"
)

// Patch sets some of the Fields. A bulk change decodes its rules once, and applies them to every SKU.
type Patch struct {
	Values api.PatchSKURequest // A zero value resets its field to the default.
	Names  []string            // The fields that the patch sets.
}

// Sets reports whether the patch sets any of the named fields.
func (p *Patch) Sets(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return slices.Contains(p.Names, name) })
}

// Apply sets the fields in a policy.
func (p *Patch) Apply(policy *api.PatchSKURequest) {
	for _, name := range p.Names {
		f := ByName[name]
		f.In(policy).Set(f.In(&p.Values))
	}
	FillDefaults(policy)
}
