package peers

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// driverSettings configures a driver. drivers/README.md describes the fields and the protocol.
type driverSettings struct {
	Mode          driverMode `json:"mode"`
	Callers       int        `json:"callers"`
	CA            string     `json:"ca"`
	Nodes         []string   `json:"nodes"`
	Token         string     `json:"token"`
	SKU           string     `json:"sku"`
	RedisHost     string     `json:"redisHost"`
	RedisPort     int        `json:"redisPort"`
	Connections   int        `json:"connections"`
	ReserveScript string     `json:"reserveScript"`
	ConfirmScript string     `json:"confirmScript"`
}

type driverMode string

const (
	stockadeMode driverMode = "stockade"
	nodeHTTPMode driverMode = "node:http"
	poolMode     driverMode = "pool"
	autoMode     driverMode = "auto"
	batchedMode  driverMode = "batched"
)

// driverTurn is the result of one turn of a driver. Its times are in seconds.
type driverTurn struct {
	Seconds   float64
	Latencies []float64 // of the acknowledged checkouts
	Errors    []string  // of the failed checkouts
	PerSecond []int     // the acknowledged checkouts in each second; only the Go driver reports them
}

// driver is a process that makes checkouts through one client library.
type driver struct {
	input   io.Writer
	output  *os.File
	results *json.Decoder
	// clientPID is the process that runs the client library, or the parent of such processes.
	clientPID int
}

// stallTimeout is how long a driver may take to finish the checkouts that are in progress at the end of a turn.
const stallTimeout = time.Minute

// driverEnv returns the environment of a process that runs a client library.
func (b *benchmark) driverEnv(settings driverSettings) []string {
	encoded, err := json.Marshal(settings)
	b.must(err)
	return append(os.Environ(),
		"DRIVER_SETTINGS="+string(encoded),
		"no_proxy=127.0.0.1",
		"NODE_EXTRA_CA_CERTS="+settings.CA,
		"SSL_CERT_FILE="+settings.CA, // Otherwise, redis-py loads all of the system's CAs for each connection.
		"PYTHONPATH="+filepath.Join("..", "..", "router", "client", "python"),
		"PYTHONDONTWRITEBYTECODE=1")
}

// startDriver starts a driver that runs until the test ends.
func (b *benchmark) startDriver(settings driverSettings, program string, args ...string) *driver {
	b.Helper()
	cmd := exec.CommandContext(b.Context(), program, args...)
	cmd.Env = b.driverEnv(settings)
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	input, err := cmd.StdinPipe()
	b.must(err)
	output, outputWriter, err := os.Pipe() // Unlike the result of StdoutPipe, a file has read deadlines.
	b.must(err)
	defer outputWriter.Close()
	cmd.Stdout = outputWriter
	b.must(cmd.Start())
	b.Cleanup(func() {
		_ = cmd.Wait() // The end of the test's context has killed the driver.
		output.Close()
	})
	return &driver{input: input, output: output, results: json.NewDecoder(output), clientPID: cmd.Process.Pid}
}

// runTurn keeps all callers busy for the duration. Each caller makes at least one checkout.
func (d *driver) runTurn(duration time.Duration) (turn driverTurn, err error) {
	if _, err := fmt.Fprintln(d.input, duration.Seconds()); err != nil {
		return turn, fmt.Errorf("start a turn: %w", err)
	}
	if err := d.output.SetReadDeadline(time.Now().Add(duration + stallTimeout)); err != nil {
		return turn, err
	}
	if err := d.results.Decode(&turn); err != nil {
		return turn, fmt.Errorf("read the result of a turn: %w", err)
	}
	return turn, nil
}

// memoryMiB returns the resident memory of the library's processes, without mapped files such as program code. A page
// that several of the processes share counts once.
func (d *driver) memoryMiB() (float64, error) {
	kibibytes := 0
	for _, pid := range append(childProcesses(d.clientPID), d.clientPID) {
		usage, err := os.ReadFile(fmt.Sprintf("/proc/%d/smaps_rollup", pid))
		if err != nil {
			return 0, err
		}
		kibibytes += procField(usage, "Pss_Anon") + procField(usage, "Pss_Shmem")
	}
	return float64(kibibytes) / 1024, nil
}

func childProcesses(parent int) (children []int) {
	paths, _ := filepath.Glob("/proc/[0-9]*/status") // The pattern is valid.
	for _, path := range paths {
		status, err := os.ReadFile(path) // The process may have ended already.
		if err == nil && procField(status, "PPid") == parent {
			children = append(children, procField(status, "Pid"))
		}
	}
	return children
}

// procField returns the number in a line such as "Pss_Anon: 12 kB". It returns 0 if the file has no such line.
func procField(file []byte, name string) int {
	_, rest, _ := bytes.Cut(file, []byte("\n"+name+":"))
	line, _, _ := strings.Cut(string(rest), "\n")
	n, _ := strconv.Atoi(strings.TrimSpace(strings.TrimSuffix(line, "kB")))
	return n
}
