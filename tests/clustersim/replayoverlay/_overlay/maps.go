package maps

import (
	"internal/abi"
	"unsafe"
)

// lowestHeapAddress separates the heap from the global variables, whose addresses are the same in every run.
const lowestHeapAddress = 1 << 32

// hashKey gives all pointers into the heap the same hash, so that addresses do not affect the order of a map.
func hashKey(typ *abi.MapType, key unsafe.Pointer, seed uintptr) uintptr {
	var address uintptr
	switch typ.Key.Kind() {
	case abi.Pointer, abi.Chan:
		address = *(*uintptr)(key)
	case abi.Interface:
		if tab := *(**abi.ITab)(key); typ.Key.NumMethod() > 0 && tab != nil && tab.Type.Kind() == abi.Pointer {
			address = (*[2]uintptr)(key)[1]
		}
	}
	if address >= lowestHeapAddress {
		return seed
	}
	return typ.Hasher(key, seed)
}

// hashWord is like hashKey, but for 64-bit keys. Go hashes those directly, instead of calling the Hasher of the map.
func hashWord(typ *abi.MapType, key uint64, seed uintptr) uintptr {
	if kind := typ.Key.Kind(); (kind == abi.Pointer || kind == abi.Chan) && key >= lowestHeapAddress {
		return seed
	}
	return MemHash64(key, seed)
}
