package main

// vacantPosition is the place of an argument that the API no longer has. PHP accepts positional arguments, so its method
// keeps a parameter there. Otherwise, a caller's value would become the next argument.
type vacantPosition struct {
	Message string // Message is the error for a value in that place.
	before  string // before is the name of the next argument.
}

var vacantPositionsByOperationID = map[string]*vacantPosition{
	"move": {
		before:  "key",
		Message: "invalid argument 4: units cannot move back at a set time, so pass null, and see docs/selling/quotas.md",
	},
}

// VacantPosition returns the vacant position among the operation's arguments. It returns nil if there is none.
func (op operation) VacantPosition() *vacantPosition { return vacantPositionsByOperationID[op.ID] }

// HasVacantPositionBefore reports whether a field follows the operation's vacant position.
func (op operation) HasVacantPositionBefore(f field) bool {
	vacant := op.VacantPosition()
	return vacant != nil && vacant.before == f.Name
}
