// Package crashdisk computes the files that a power failure could leave behind at any point in the life of a real
// process. First, strace records the process's system calls. A Disk then replays them one by one, and tracks which
// data is readable and which is durable. At any step, it can write a possible post-crash state to another
// directory. No part of the process is simulated.
//
// The model assumes only what POSIX guarantees. A file's content is durable after an fsync of the file, and its
// name is durable after an fsync of the directory. Each unsynced sector and each unsynced name change may or may
// not survive. The model does not cover writes through mapped memory, io_uring, or failed fsyncs. The approach is
// that of ALICE (Pillai et al., All File Systems Are Not Created Equal, OSDI 2014) and CrashMonkey (Mohan et al.,
// OSDI 2018).
//
// Only tests use it.
package crashdisk

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// tracedSyscalls lists the system calls that modify a file or its write offset. This package cannot replay all of
// them. The unsupported ones are recorded so that ParseRecording can reject them.
const tracedSyscalls = "openat,write,read,lseek,pwrite64,ftruncate,fallocate,renameat,renameat2,unlinkat,mkdirat,fsync,fdatasync," +
	"open,creat,writev,pwritev,pwritev2,truncate,rename,unlink,mkdir,rmdir,link,linkat,symlink,symlinkat," +
	"copy_file_range,sendfile,splice,sync,syncfs,sync_file_range"

// maxRecordedBufferBytes is the size of the largest buffer that strace records without truncating it.
const maxRecordedBufferBytes = 64 << 20

// StraceCommand returns the command line that runs command under strace and writes the recording to file.
func StraceCommand(file string, command ...string) []string {
	return append([]string{
		"strace", "-f", "-y", "-xx", "-s", strconv.Itoa(maxRecordedBufferBytes), "--seccomp-bpf", "-e", "trace=" + tracedSyscalls, "-e", "signal=none", "-o", file,
	}, command...)
}

// Recording is the sequence of operations that processes performed on the files under a directory, in the order in
// which the system calls completed.
type Recording struct {
	root                 string
	steps                []step
	dirChangeStepIndexes []int // indexes of the steps that change directory entries
}

// Len returns the number of steps.
func (r *Recording) Len() int { return len(r.steps) }

// DescribeStep returns a readable description of step i.
func (r *Recording) DescribeStep(i int) string { return r.steps[i].String() }

// HasStep reports whether the description of any step matches pattern.
func (r *Recording) HasStep(pattern *regexp.Regexp) bool {
	return slices.ContainsFunc(r.steps, func(s step) bool { return pattern.MatchString(s.String()) })
}

// RandomCrashPoint returns a random number of steps after which to simulate a power failure. About half of the
// results directly follow a change of a directory entry. Such changes are rare, and a bug around one is visible
// only until the next fsync.
func (r *Recording) RandomCrashPoint(random *rand.Rand) int {
	if len(r.dirChangeStepIndexes) == 0 || random.IntN(2) == 0 {
		return random.IntN(len(r.steps) + 1)
	}
	return r.dirChangeStepIndexes[random.IntN(len(r.dirChangeStepIndexes))] + 1
}

// ParseRecording parses the output of strace into a Recording of the files under root. It returns an error if an
// unsupported system call touches those files, or if strace truncated a buffer.
func ParseRecording(from io.Reader, root string) (*Recording, error) {
	p := &parser{root: root, unfinishedCalls: map[string]string{}, pendingSyncIDByThread: map[string]int{}, openFilesByFD: map[string]*openFile{}}
	lines := bufio.NewReaderSize(from, 1<<20)
	for n := 1; ; n++ {
		line, err := lines.ReadString('\n')
		if errors.Is(err, io.EOF) {
			return &Recording{root: root, steps: p.steps, dirChangeStepIndexes: p.dirChangeStepIndexes}, nil
		}
		if err == nil {
			err = p.parseLine(strings.TrimSuffix(line, "\n"))
		}
		if err != nil {
			return nil, fmt.Errorf("line %d of the recording: %w", n, err)
		}
	}
}

// parser converts lines of strace output into steps.
type parser struct {
	root                  string
	steps                 []step
	dirChangeStepIndexes  []int
	unfinishedCalls       map[string]string // by thread, the first part of a call that is in progress
	pendingSyncIDByThread map[string]int    // by thread, the ID of the fsync that is in progress
	syncCount             int
	openFilesByFD         map[string]*openFile // by descriptor
}

// openFile is the state of an open file descriptor.
type openFile struct {
	offset int64
	append bool
}

const (
	unfinishedMarker = " <unfinished ...>"
	resumedMarker    = " resumed>"
)

// parseLine parses one line, which has a thread ID followed by a complete call, the start of a call, or the end of
// one.
func (p *parser) parseLine(line string) error {
	thread, text, ok := strings.Cut(line, " ")
	text = strings.TrimLeft(text, " ")
	switch {
	case !ok || text == "":
		return fmt.Errorf("not a system call: %.100q", line)
	case strings.HasPrefix(text, "---"), strings.HasPrefix(text, "+++"):
		return nil // a signal or an exit
	case strings.HasSuffix(text, unfinishedMarker):
		begin := strings.TrimSuffix(text, unfinishedMarker)
		p.unfinishedCalls[thread] = begin
		return p.beginSync(thread, begin)
	case strings.HasPrefix(text, "<... "):
		_, rest, ok := strings.Cut(text, resumedMarker)
		begin, known := p.unfinishedCalls[thread]
		if !ok || !known {
			return fmt.Errorf("the end of a call whose start was not recorded: %.100q", line)
		}
		delete(p.unfinishedCalls, thread)
		return p.parseCall(thread, begin+rest)
	}
	if err := p.beginSync(thread, text); err != nil {
		return err
	}
	return p.parseCall(thread, text)
}

// beginSync adds a step if text is the start of an fsync. That fsync is not required to cover later writes.
func (p *parser) beginSync(thread, text string) error {
	name, args, _ := strings.Cut(text, "(")
	if name != "fsync" && name != "fdatasync" {
		return nil
	}
	path, ok, err := p.descriptorPath(args)
	if err != nil || !ok {
		return err
	}
	p.syncCount++
	p.pendingSyncIDByThread[thread] = p.syncCount
	p.add(&beginSyncStep{path, p.syncCount})
	return nil
}

// parseCall parses the text of a completed system call.
func (p *parser) parseCall(thread, text string) error {
	name, rest, ok := strings.Cut(text, "(")
	at := strings.LastIndex(rest, ") ")
	if !ok || at < 0 {
		return fmt.Errorf("not a system call: %.100q", text)
	}
	result := strings.TrimLeft(strings.TrimLeft(rest[at+1:], " "), "= ")
	if strings.HasPrefix(result, "-1 ") || strings.HasPrefix(result, "?") {
		delete(p.pendingSyncIDByThread, thread)
		return nil // The call failed or will be restarted.
	}
	args := strings.Split(rest[:at], ", ")
	for _, a := range args {
		if strings.HasSuffix(a, `"...`) {
			return fmt.Errorf("a buffer of %s was truncated", name)
		}
	}
	if err := p.dispatchCall(name, thread, args, result); err != nil {
		return fmt.Errorf("%.200s: %w", text, err)
	}
	return nil
}

// dispatchCall adds the steps for a successful system call. It returns an error if the call is unsupported and
// touches the recorded directory.
func (p *parser) dispatchCall(name, thread string, args []string, result string) error {
	switch name {
	case "openat":
		return p.openat(args, result)
	case "write":
		return p.write(args, result)
	case "read", "lseek":
		return p.updateOffset(name, args, result)
	case "pwrite64":
		return p.pwrite(args, result)
	case "ftruncate":
		return p.resize(args[0], args[1], true)
	case "fallocate":
		return p.fallocate(args)
	case "renameat", "renameat2":
		return p.rename(args)
	case "unlinkat":
		return p.addPathStep(args, func(path string) step { return &removeStep{path} })
	case "mkdirat":
		return p.addPathStep(args, func(path string) step { return &makeDirStep{path} })
	case "fsync", "fdatasync":
		if sync, ok := p.pendingSyncIDByThread[thread]; ok {
			delete(p.pendingSyncIDByThread, thread)
			p.add(&endSyncStep{sync})
		}
		return nil
	case "sync_file_range": // It makes nothing durable.
		return nil
	}
	if strings.Contains(strings.Join(args, ","), hexEscape(p.root)) {
		return errors.New("unsupported system call")
	}
	return nil
}

func (p *parser) add(s step) {
	switch s.(type) {
	case *createStep, *makeDirStep, *renameStep, *removeStep:
		p.dirChangeStepIndexes = append(p.dirChangeStepIndexes, len(p.steps))
	}
	p.steps = append(p.steps, s)
}

// isUnderRoot reports whether path is the recorded directory or lies within it.
func (p *parser) isUnderRoot(path string) bool {
	return path == p.root || strings.HasPrefix(path, p.root+"/")
}

// descriptorPath returns the path that strace printed for a file descriptor. It returns false if the file is
// outside the recorded directory or was deleted.
func (p *parser) descriptorPath(arg string) (path string, ok bool, err error) {
	_, rest, found := strings.Cut(arg, "<")
	end := strings.LastIndex(rest, ">")
	if !found || end < 0 || strings.Contains(rest, "(deleted)") || !strings.HasPrefix(rest, `\x`) {
		return "", false, nil
	}
	path, err = unhex(rest[:end])
	return path, p.isUnderRoot(path), err
}

// resolvePath returns the absolute path for the directory descriptor and name arguments of a system call. It
// returns false if the path is outside the recorded directory.
func (p *parser) resolvePath(dir, name string) (path string, ok bool, err error) {
	if path, err = unhex(strings.Trim(name, `"`)); err != nil {
		return "", false, err
	}
	if !filepath.IsAbs(path) {
		_, rest, _ := strings.Cut(dir, "<")
		base, err := unhex(strings.TrimSuffix(rest, ">"))
		if err != nil {
			return "", false, err
		}
		path = filepath.Join(base, path)
	}
	path = filepath.Clean(path)
	return path, p.isUnderRoot(path), nil
}

// addPathStep adds the step that newStep creates for the path in args, if that path is in the recorded directory.
func (p *parser) addPathStep(args []string, newStep func(path string) step) error {
	path, ok, err := p.resolvePath(args[0], args[1])
	if ok && err == nil {
		p.add(newStep(path))
	}
	return err
}

func (p *parser) openat(args []string, result string) error {
	path, ok, err := p.resolvePath(args[0], args[1])
	if err != nil || !ok {
		return err
	}
	flags := args[2]
	if strings.Contains(flags, "O_CREAT") {
		p.add(&createStep{path})
	}
	if strings.Contains(flags, "O_TRUNC") {
		p.add(&resizeStep{path, 0, true})
	}
	fd, _, _ := strings.Cut(result, "<")
	p.openFilesByFD[fd] = &openFile{append: strings.Contains(flags, "O_APPEND")}
	return nil
}

// parseWrite returns the file and the bytes that a call actually wrote, which may be fewer than it was given. It
// returns false if the file is outside the recorded directory.
func (p *parser) parseWrite(args []string, result string) (path string, b []byte, ok bool, err error) {
	path, ok, err = p.descriptorPath(args[0])
	if err != nil || !ok {
		return "", nil, false, err
	}
	text, err := unhex(strings.Trim(args[1], `"`))
	if err != nil {
		return "", nil, false, err
	}
	n, err := strconv.Atoi(result)
	if err != nil || n > len(text) {
		return "", nil, false, fmt.Errorf("%s of %d bytes were written", result, len(text))
	}
	return path, []byte(text[:n]), true, nil
}

func (p *parser) write(args []string, result string) error {
	path, b, ok, err := p.parseWrite(args, result)
	if err != nil || !ok {
		return err
	}
	fd, _, _ := strings.Cut(args[0], "<")
	f := p.openFilesByFD[fd]
	switch {
	case f == nil:
		return errors.New("write to a descriptor whose offset is unknown")
	case f.append:
		p.add(&writeStep{path, -1, b})
	default:
		p.add(&writeStep{path, f.offset, b})
		f.offset += int64(len(b))
	}
	return nil
}

// updateOffset tracks a descriptor's file offset across a read or an lseek.
func (p *parser) updateOffset(name string, args []string, result string) error {
	fd, _, _ := strings.Cut(args[0], "<")
	_, ok, err := p.descriptorPath(args[0])
	f := p.openFilesByFD[fd]
	if err != nil || !ok || f == nil {
		return err
	}
	n, err := strconv.ParseInt(result, 10, 64)
	if name == "read" {
		n += f.offset
	}
	f.offset = n
	return err
}

func (p *parser) pwrite(args []string, result string) error {
	path, b, ok, err := p.parseWrite(args, result)
	if err != nil || !ok {
		return err
	}
	at, err := strconv.ParseInt(args[3], 10, 64)
	p.add(&writeStep{path, at, b})
	return err
}

func (p *parser) fallocate(args []string) error {
	at, err := strconv.ParseInt(args[2], 10, 64)
	if err != nil {
		return err
	}
	length, err := strconv.ParseInt(args[3], 10, 64)
	switch {
	case err != nil:
		return err
	case args[1] == "0":
		return p.resize(args[0], strconv.FormatInt(at+length, 10), false)
	case args[1] == "FALLOC_FL_KEEP_SIZE":
		return nil
	}
	return errors.New("unsupported fallocate mode")
}

func (p *parser) resize(fd, size string, shrink bool) error {
	path, ok, err := p.descriptorPath(fd)
	if err != nil || !ok {
		return err
	}
	n, err := strconv.ParseInt(size, 10, 64)
	p.add(&resizeStep{path, n, shrink})
	return err
}

func (p *parser) rename(args []string) error {
	from, ok, err := p.resolvePath(args[0], args[1])
	if err != nil {
		return err
	}
	to, toOK, err := p.resolvePath(args[2], args[3])
	switch {
	case err != nil || !ok && !toOK:
		return err
	case filepath.Dir(from) != filepath.Dir(to):
		return errors.New("unsupported rename into another directory")
	}
	p.add(&renameStep{from, to})
	return nil
}

// unhex decodes a string that consists only of two-digit hexadecimal escapes, which is how strace -xx prints all
// strings.
func unhex(text string) (string, error) {
	if len(text)%4 != 0 {
		return "", fmt.Errorf("%.40q is not a string of hexadecimal escapes", text)
	}
	b := make([]byte, len(text)/4)
	for i := range b {
		high, low := hexDigit(text[4*i+2]), hexDigit(text[4*i+3])
		if text[4*i] != '\\' || text[4*i+1] != 'x' || high < 0 || low < 0 {
			return "", fmt.Errorf("%.40q is not a string of hexadecimal escapes", text)
		}
		b[i] = byte(high<<4 | low)
	}
	return string(b), nil
}

func hexDigit(c byte) int {
	switch {
	case '0' <= c && c <= '9':
		return int(c - '0')
	case 'a' <= c && c <= 'f':
		return int(c-'a') + 10
	}
	return -1
}

// hexEscape encodes text as strace -xx does. It is the inverse of unhex.
func hexEscape(text string) string {
	var b strings.Builder
	for i := range len(text) {
		fmt.Fprintf(&b, `\x%02x`, text[i])
	}
	return b.String()
}
