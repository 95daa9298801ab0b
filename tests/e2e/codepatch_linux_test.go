package e2e

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"stockade/internal/testutil/testfile"
	"stockade/tests/harness/proctest"
)

// No setting can cause a slow or hung disk, a wrong clock in just one process of a machine, or a bug in the
// program. The tests inject these faults by patching the memory of processes that they have started, as a debugger
// does. The machine code is for amd64.

// patchCode pauses a process and overwrites its code at an address. The returned function restores the original
// code.
func patchCode(t *testing.T, p *proctest.Process, address uint64, code []byte) (undo func()) {
	t.Helper()
	p.Signal(t, syscall.SIGSTOP)
	defer p.Signal(t, syscall.SIGCONT)
	memory, err := os.OpenFile(fmt.Sprintf("/proc/%d/mem", p.Cmd.Process.Pid), os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer memory.Close()
	before := make([]byte, len(code))
	_, errRead := memory.ReadAt(before, int64(address))
	_, errWrite := memory.WriteAt(code, int64(address))
	if err := errors.Join(errRead, errWrite); err != nil {
		t.Fatal(err)
	}
	return func() { patchCode(t, p, address, before) }
}

// jumpInstruction returns the machine code for a jump from one address to another.
func jumpInstruction(from, to uint64) []byte {
	const length = 5
	return binary.LittleEndian.AppendUint32([]byte{0xe9}, uint32(to-from-length))
}

// buildBinaryWithFaults builds the binary with the additional functions in testdata/faults.go, and returns its path.
// The binary behaves normally until a test calls redirect.
func buildBinaryWithFaults(t *testing.T) string {
	t.Helper()
	added := filepath.Join(proctest.RepositoryRoot, "cmd/stockade/injectedfaults.go")
	source := filepath.Join(proctest.RepositoryRoot, "tests/e2e/testdata/faults.go")
	overlay := testfile.Write(t, "overlay.json", fmt.Sprintf(`{"Replace": {%q: %q}}`, added, source))
	path := filepath.Join(t.TempDir(), "stockade")
	if err := proctest.BuildBinary(path, "-overlay", overlay); err != nil {
		t.Fatal(err)
	}
	return path
}

// redirectFunction makes a process call the function named fault, from testdata/faults.go, in place of the function
// original. The process must run a binary from buildBinaryWithFaults. The returned function undoes the change.
func redirectFunction(t *testing.T, p *proctest.Process, original any, fault string) (undo func()) {
	t.Helper()
	from := functionAddress(t, p.Program, runtime.FuncForPC(reflect.ValueOf(original).Pointer()).Name())
	to := functionAddress(t, p.Program, "main."+fault)
	return patchCode(t, p, from, jumpInstruction(from, to))
}

// functionAddress looks up a function in the symbol table of the binary at path.
func functionAddress(t *testing.T, path, name string) uint64 {
	t.Helper()
	file, err := elf.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	symbols, err := file.Symbols()
	if err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(symbols, func(s elf.Symbol) bool { return s.Name == name })
	if i < 0 {
		t.Fatalf("the binary %s has no function %s", path, name)
	}
	return symbols[i].Value
}

// advanceClock sets the wall clock of one process ahead by the given number of seconds. The returned function
// undoes the change.
func advanceClock(t *testing.T, p *proctest.Process, seconds int32) (undo func()) {
	t.Helper()
	const wall, unused = "__vdso_clock_gettime", "__vdso_clock_getres" // Go calls only the first function.
	base, offsets := findVDSOSymbols(t, p, wall, unused)
	skewed := []byte{
		0xb8, 0xe4, 0, 0, 0, // mov eax, 228: clock_gettime
		0x0f, 0x05, // syscall
		0x85, 0xff, // test edi, edi
		0x75, 0x07, // jne to ret, unless this is the wall clock
		0x48, 0x81, 0x06, 0, 0, 0, 0, // add qword [rsi], seconds
		0xc3, // ret
	}
	binary.LittleEndian.PutUint32(skewed[14:], uint32(seconds))
	patchCode(t, p, base+offsets[unused], skewed)
	return patchCode(t, p, base+offsets[wall], jumpInstruction(offsets[wall], offsets[unused]))
}

// findVDSOSymbols returns the address of the vDSO in a process, and the offsets of its symbols. It fails the test
// if one of the named symbols is missing.
func findVDSOSymbols(t *testing.T, p *proctest.Process, names ...string) (base uint64, offsets map[string]uint64) {
	t.Helper()
	vdsoRange := func(pid string) (from, to uint64) {
		for line := range strings.Lines(testfile.Read(t, "/proc/"+pid+"/maps")) {
			if strings.HasSuffix(line, "[vdso]\n") {
				if _, err := fmt.Sscanf(line, "%x-%x", &from, &to); err != nil {
					t.Fatal(err)
				}
			}
		}
		return from, to
	}
	from, to := vdsoRange("self")
	own, err := os.Open("/proc/self/mem")
	if err != nil {
		t.Fatal(err)
	}
	defer own.Close()
	image := make([]byte, to-from)
	if _, err := io.ReadFull(io.NewSectionReader(own, int64(from), int64(to-from)), image); err != nil {
		t.Fatal(err)
	}
	file, err := elf.NewFile(bytes.NewReader(image))
	if err != nil {
		t.Fatal(err)
	}
	symbols, err := file.DynamicSymbols()
	offsets = make(map[string]uint64)
	for _, s := range symbols {
		offsets[s.Name] = s.Value
	}
	for _, name := range names {
		if offsets[name] == 0 {
			t.Fatalf("the vDSO has no symbol %s (error %v)", name, err)
		}
	}
	base, _ = vdsoRange(fmt.Sprint(p.Cmd.Process.Pid))
	return base, offsets
}
