package allocator

import (
	"math"
	"testing"
)

func TestEveryKindHasClass(t *testing.T) {
	for number := range math.MaxUint8 + 1 {
		kind := Kind(number)
		exists := number < len(commandFactories) && commandFactories[number] != nil
		switch class := kind.Class(); {
		case exists && (class == 0 || class == ClassRead):
			t.Errorf("kind %d (%s) has the class %q, want the class of a write in kindClasses", number, kind.Name(), class)
		case !exists && class != 0:
			t.Errorf("the unknown kind %d has the class %q, want none", number, class)
		}
	}
}
