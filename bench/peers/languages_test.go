package peers

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

// language is a runtime in which Stockade's client is compared with a Redis library.
type language struct {
	id           string // The name of its subtest.
	name         string
	redisLibrary string
	// options lists the modes of Stockade's client that are also measured with many callers.
	options []driverMode
	// ordinary returns the configurations of the Redis library that can be the fastest for concurrent callers.
	ordinary func(callers int) []redisConfig
	canBatch bool // Whether callers share a process, so that an application can batch their calls.
	hasJIT   bool // Whether a just-in-time compiler optimizes the code while it runs.
	// loopbackCallers is the number of callers with which the language is also measured on loopback, or 0.
	loopbackCallers int
	start           func(*benchmark, driverSettings) *driver
	versions        func(*benchmark) string
}

// warmUp returns how long each process runs before it is measured. Node.js keeps getting faster for about eight seconds.
func (l language) warmUp() time.Duration {
	if l.hasJIT {
		return 10 * time.Second
	}
	return time.Second
}

// redisConfig is a way to use a Redis library.
type redisConfig struct {
	mode        driverMode
	connections int
}

// handBatched has as many pipelines in flight as Stockade's clients have batches of one kind.
var handBatched = redisConfig{batchedMode, 2}

func (c redisConfig) String() string {
	how := map[driverMode]string{poolMode: "pool", autoMode: "auto-pipelining", batchedMode: "hand-batched"}[c.mode]
	if c.connections == 1 {
		return how + ", 1 connection"
	}
	return fmt.Sprintf("%s, %d connections", how, c.connections)
}

// redisConfigs returns the configurations to measure. A single caller has nothing to share or batch.
func (l language) redisConfigs(callers int) []redisConfig {
	switch {
	case callers == 1:
		return []redisConfig{{poolMode, 1}}
	case l.canBatch:
		return append(l.ordinary(callers), handBatched)
	}
	return l.ordinary(callers)
}

var languages = []language{
	{
		id: "go", name: "Go", redisLibrary: "go-redis", canBatch: true,
		ordinary: func(callers int) []redisConfig { return []redisConfig{{poolMode, callers}} },
		start:    func(b *benchmark, s driverSettings) *driver { return b.startDriver(s, b.goDriver()) },
		versions: func(*benchmark) string { return runtime.Version() + ", go-redis " + redis.Version() },
	},
	{
		id: "node", name: "Node.js", redisLibrary: "ioredis", canBatch: true, hasJIT: true, loopbackCallers: 1,
		options:  []driverMode{nodeHTTPMode},
		ordinary: func(int) []redisConfig { return []redisConfig{{autoMode, 1}, {autoMode, 2}} },
		start: func(b *benchmark, s driverSettings) *driver {
			return b.startDriver(s, "node", "drivers/node/driver.mjs")
		},
		versions: func(b *benchmark) string {
			return b.output("node", "-p",
				"`Node.js ${process.versions.node}, ioredis ${require('./drivers/node/node_modules/ioredis/package.json').version}`")
		},
	},
	pythonLanguage("asyncio"),
	pythonLanguage("threads"),
	{
		id: "php", name: "PHP-FPM", redisLibrary: "phpredis", loopbackCallers: manyCallers,
		ordinary: func(callers int) []redisConfig { return []redisConfig{{poolMode, fpmWorkers(callers)}} },
		start:    (*benchmark).startPHPDriver,
		versions: func(b *benchmark) string {
			return b.output("php", "-r", `echo 'PHP ', PHP_VERSION, ', phpredis ', phpversion('redis');`)
		},
	},
}

// python is the interpreter that install.sh installs together with redis-py and hiredis.
var python = filepath.Join("..", "..", "bin", "redis-py", "bin", "python")

func pythonLanguage(concurrency string) language {
	return language{
		id: concurrency, name: "Python " + concurrency, redisLibrary: "redis-py", canBatch: true,
		ordinary: func(callers int) []redisConfig {
			return slices.Compact([]redisConfig{{poolMode, min(callers, 64)}, {poolMode, callers}})
		},
		start: func(b *benchmark, s driverSettings) *driver {
			return b.startDriver(s, python, "drivers/python/"+concurrency+"_driver.py")
		},
		versions: func(b *benchmark) string {
			return b.output(python, "-c", "import hiredis, platform, redis; "+
				"print(f'Python {platform.python_version()}, redis-py {redis.__version__}, hiredis {hiredis.__version__}')")
		},
	}
}

// goDriver returns the path of the Go driver, which compareClients builds.
func (b *benchmark) goDriver() string { return filepath.Join(b.programDir, "driver") }

// output runs a command and returns its output.
func (b *benchmark) output(program string, args ...string) string {
	b.Helper()
	out, err := exec.CommandContext(b.Context(), program, args...).CombinedOutput()
	if err != nil {
		b.Fatalf("run %s: %v: %s", program, err, out)
	}
	return strings.TrimSpace(string(out))
}

// fpmWorkers returns the size of the PHP-FPM pool. Further callers wait for a free worker.
func fpmWorkers(callers int) int { return min(callers, 64) }

const fpmConfig = `[global]
error_log = %[1]s/errors.log
[shop]
listen = %[1]s/fpm.sock
listen.backlog = 4096
pm = static
pm.max_children = %[2]d
clear_env = no
php_admin_flag[display_errors] = on
; The check would cost phpredis one more round trip in each web request.
php_admin_value[redis.pconnect.echo_check_liveness] = 0
`

// startPHPDriver starts PHP-FPM, and a Go driver that sends it one web request per checkout.
func (b *benchmark) startPHPDriver(settings driverSettings) *driver {
	b.Helper()
	programs, _ := filepath.Glob("/usr/sbin/php-fpm*") // The pattern is valid.
	if len(programs) == 0 {
		b.Fatal("PHP-FPM is not installed: run bench/peers/install.sh phpredis")
	}
	fpm := startTestServers(b, 0)
	config := filepath.Join(fpm.dir, "fpm.conf")
	b.must(os.WriteFile(config, fmt.Appendf(nil, fpmConfig, fpm.dir, fpmWorkers(settings.Callers)), 0o644))
	cmd := exec.Command(slices.Max(programs), "--nodaemonize", "--allow-to-run-as-root", "--fpm-config", config)
	cmd.Env = b.driverEnv(settings)
	b.must(fpm.startProcess("php-fpm", cmd))
	socket := filepath.Join(fpm.dir, "fpm.sock")
	b.must(fpm.await(b.Context(), func(context.Context) error {
		_, err := os.Stat(socket)
		return err
	}))

	page := "drivers/php/redis.php"
	if settings.Mode == stockadeMode {
		page = "drivers/php/stockade.php"
	}
	page, err := filepath.Abs(page)
	b.must(err)
	d := b.startDriver(settings, b.goDriver(), "-fpm", socket, "-page", page)
	d.clientPID = cmd.Process.Pid
	return d
}
