package problems

import (
	"stockade/allocator"
	"stockade/router/api"
)

// SalesMayContinue is in the message of every stop or pause that is not known to have worked. A shard keeps selling
// while another has no leader. Stopping the routers would not be enough, because clients can call the nodes directly.
// Stopping the nodes could lose orders, if their memory is the last copy.
const SalesMayContinue = "Sales may continue. To stop them another way, turn off checkout in your application, " +
	"or block the data port of every node and router. Leave the nodes running."

// FailedStopMessage returns the message of a failed stop or pause. The warning comes first, because it is more urgent
// than the cause.
func FailedStopMessage(cause string) string { return SalesMayContinue + " Cause: " + cause }

// IsTypingMistake reports whether an error code means that a stop or a pause only needs to be typed correctly. Such an error
// omits SalesMayContinue, whose drastic advice would hide the cause.
func IsTypingMistake(code string) bool {
	return code == allocator.CodeSKUNotFound.String() || code == InvalidRequest || code == api.ObjectionUnknownExclusion
}
