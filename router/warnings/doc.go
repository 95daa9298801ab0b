// Package warnings has the warnings of writes that succeed although they did nothing, or more than the caller probably
// meant. Correct programs send such requests too, so a warning never changes a status. Each warning names the next step.
//
// Every function returns "" if there is nothing to warn of. Package opening has the warnings about sale schedules.
package warnings
