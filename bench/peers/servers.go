package peers

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/redis/go-redis/v9"
)

// serverSet is a bit set that selects the servers to start.
type serverSet uint8

const (
	postgres serverSet = 1 << iota
	redisServer
	stockadeCluster
	replicated // Adds replicas, so that one failure loses no acknowledged order.
)

// Servers manages the real servers for the peers. They listen on loopback and keep their data in a temporary
// directory. Each server fsyncs its log before it responds.
type Servers struct {
	dir       string
	processes []*process
	certs     *certificates // if set before they start, Stockade and Redis use TLS on all connections

	// cloudSimulator is the path of the program clouddelays. If it is set before they start, Stockade and Redis have
	// cloud delays.
	cloudSimulator string

	backup      string   // if set before they start, the Stockade nodes restore this file; it requires certs
	withGossip  bool     // if set before they start, the Stockade nodes gossip even without a router
	routers     int      // if set before they start, the Stockade nodes get this many standalone routers
	routerAddrs []string // the data ports of those routers
	env         []string // if set before they start, the Stockade nodes and routers get these further environment variables

	PostgresURL string
	RedisAddr   string

	redisAddrs []string // the primary, and then its replicas

	StockadeAddrs     []string // the data port of each node
	StockadeAdminURLs []string // the admin port of each node, and then of the router
}

// process is a running server.
type process struct {
	name    string
	cmd     *exec.Cmd
	done    chan struct{}
	logPath string

	// These fields are set only with cloud delays.
	endpoints     []endpoint
	simulatorDone chan struct{}
}

const (
	startTimeout = time.Minute
	stopTimeout  = 20 * time.Second
)

// StartServers starts servers and waits until they are ready. Close stops them.
func StartServers(ctx context.Context, which serverSet) (*Servers, error) {
	dir, err := os.MkdirTemp("", "peers")
	if err != nil {
		return nil, err
	}
	s := &Servers{dir: dir}
	err = os.Chmod(dir, 0o755) // PostgreSQL may run as another user
	for _, kind := range []struct {
		is    serverSet
		start func(context.Context, bool) error
	}{
		{postgres, s.startPostgres},
		{redisServer, s.startRedis},
		{stockadeCluster, s.startStockade},
	} {
		if which&kind.is != 0 && err == nil {
			err = kind.start(ctx, which&replicated != 0)
		}
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// Close stops the servers and removes their data.
func (s *Servers) Close() {
	for _, p := range s.processes {
		_ = p.cmd.Process.Signal(syscall.SIGINT) // The process may have ended already.
	}
	for _, p := range s.processes {
		select {
		case <-p.done:
		case <-time.After(stopTimeout):
			_ = p.cmd.Process.Kill()
			<-p.done
		}
	}
	_ = errors.Join(os.RemoveAll(s.dataRoot()), os.RemoveAll(s.dir))
}

// The servers use ports below Linux's ephemeral range, because a load leaves thousands of ephemeral ports in use.
const firstPort, portPairs = 24000, 2000

var portPairsTried atomic.Int32

// freePorts returns n free ports as strings. The port after each one is free too, because a node uses it for
// gossip.
func freePorts(n int) (ports []string, err error) {
	free := func(port int) error {
		l, err := net.Listen("tcp", "127.0.0.1:"+strconv.Itoa(port))
		if err != nil {
			return err
		}
		return l.Close()
	}
	for tries := 0; len(ports) < n; tries++ {
		if tries == portPairs {
			return nil, fmt.Errorf("not enough free ports at or above %d: %w", firstPort, err)
		}
		port := firstPort + 2*int(portPairsTried.Add(1)%portPairs)
		if err = errors.Join(free(port), free(port+1)); err == nil {
			ports = append(ports, strconv.Itoa(port))
		}
	}
	return ports, nil
}

// startProcess starts a process that is interrupted when the current process ends. Its output goes to a log file.
func (s *Servers) startProcess(name string, cmd *exec.Cmd) error {
	return s.startProcessWith(name, cmd, cmd.Start)
}

// startProcessWith is like startProcess, but calls start instead of cmd.Start.
func (s *Servers) startProcessWith(name string, cmd *exec.Cmd, start func() error) error {
	p := &process{name: name, cmd: cmd, done: make(chan struct{}), logPath: filepath.Join(s.dir, name+".log")}
	file, err := os.Create(p.logPath)
	if err != nil {
		return err
	}
	defer file.Close()
	cmd.Stdout, cmd.Stderr = file, file
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	cmd.SysProcAttr.Pdeathsig = syscall.SIGINT
	if err := start(); err != nil {
		return fmt.Errorf("start %s (install it with bench/peers/install.sh): %w", name, err)
	}
	s.processes = append(s.processes, p)
	go func() {
		_ = cmd.Wait() // await reports the exit, with the log.
		close(p.done)
	}()
	return nil
}

// await polls ready until it returns nil. It returns an error if a server exits or startTimeout passes.
func (s *Servers) await(ctx context.Context, ready func(context.Context) error) error {
	return s.awaitEvery(ctx, 50*time.Millisecond, ready)
}

// awaitEvery is like await, but polls at the given interval.
func (s *Servers) awaitEvery(ctx context.Context, interval time.Duration, ready func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	tick := time.NewTicker(interval)
	defer tick.Stop()
	var lastErr error
	for {
		err := ready(ctx)
		if err == nil {
			return nil
		}
		if lastErr == nil || ctx.Err() == nil { // Keep the earlier error if the deadline cut off this attempt.
			lastErr = err
		}
		for _, p := range s.processes {
			select {
			case <-p.done:
				text, _ := os.ReadFile(p.logPath)
				return fmt.Errorf("%v exited: %s", p.cmd, text)
			default:
			}
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("timed out waiting for %s: %w", filepath.Base(s.processes[len(s.processes)-1].cmd.Path), lastErr)
		case <-tick.C:
		}
	}
}

// healthCheck returns a check for await that succeeds if all URLs respond with a 2xx status.
func (s *Servers) healthCheck(urls ...string) func(context.Context) error {
	return func(ctx context.Context) error {
		for _, url := range urls {
			req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
			if err != nil {
				return err
			}
			res, err := s.adminClient().Do(req)
			if err != nil {
				return err
			}
			body, err := io.ReadAll(res.Body)
			res.Body.Close()
			if err != nil {
				return err
			}
			if res.StatusCode/100 != 2 {
				return fmt.Errorf("%s: %s: %s", url, res.Status, body)
			}
		}
		return nil
	}
}

// startRedis starts Redis from the directory that install.sh uses. The primary fsyncs its append-only file before each
// response, and the replicas do so before they acknowledge a write.
func (s *Servers) startRedis(ctx context.Context, replicas bool) error {
	program := filepath.Join("..", "..", "bin", "redis", "bin", "redis-server")
	endpoints, err := s.freeEndpoints(3)
	if err != nil {
		return err
	}
	if !replicas {
		endpoints = endpoints[:1]
	}
	s.RedisAddr = endpoints[0].public
	primary := redis.NewClient(&redis.Options{Addr: s.RedisAddr, TLSConfig: s.clientTLS()})
	defer primary.Close()
	for i, e := range endpoints {
		port := portOf(e.private)
		server := redisName(i)
		s.redisAddrs = append(s.redisAddrs, e.public)
		args := []string{"--bind", "127.0.0.1", "--dir", s.dataDir(server), "--appendonly", "yes", "--appendfsync", "always",
			"--auto-aof-rewrite-percentage", "0", "--save", "", "--repl-diskless-sync-delay", "0",
			"--tcp-backlog", "4096"} // A load opens hundreds of connections at once.
		if s.certs == nil {
			args = append(args, "--port", port)
		} else {
			args = append(args, "--port", "0", "--tls-port", port, "--tls-replication", "yes", "--tls-auth-clients", "no",
				"--tls-cert-file", s.certs.file(i, "tls.crt"), "--tls-key-file", s.certs.file(i, "tls.key"),
				"--tls-ca-cert-file", s.certs.file(i, "ca.crt"))
		}
		if i > 0 {
			args = append(args, "--replicaof", "127.0.0.1 "+portOf(s.RedisAddr))
		}
		if err := s.startServer(server, exec.Command(program, args...), e); err != nil {
			return err
		}
		if err := s.await(ctx, func(ctx context.Context) error {
			n, err := primary.Wait(ctx, i, 50*time.Millisecond).Result()
			if err == nil && int(n) < i {
				err = fmt.Errorf("%d of %d replicas", n, i)
			}
			return err
		}); err != nil {
			return err
		}
	}
	return nil
}

func redisName(i int) string { return "redis-" + nodeName(i) }

// startPostgres starts PostgreSQL. With a standby, each commit waits until the standby has fsynced it too.
func (s *Servers) startPostgres(ctx context.Context, standby bool) error {
	bins, err := filepath.Glob("/usr/lib/postgresql/*/bin")
	if err != nil || len(bins) == 0 {
		return errors.New("PostgreSQL is not installed: run bench/peers/install.sh")
	}
	ports, err1 := freePorts(2)
	dir, runAs, err2 := s.createPostgresDir()
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	s.PostgresURL = "postgres://bench@127.0.0.1:" + ports[0] + "/postgres?sslmode=disable"
	settings := []string{"-h", "127.0.0.1", "-k", dir, "-c", "max_connections=400", "-c", "shared_buffers=256MB"}
	if standby {
		settings = append(settings, "-c", "synchronous_standby_names=*")
	} else {
		ports = ports[:1]
	}
	command := func(name string, args ...string) *exec.Cmd {
		cmd := exec.Command(filepath.Join(slices.Max(bins), name), args...)
		cmd.SysProcAttr, cmd.Dir = &syscall.SysProcAttr{Credential: runAs}, dir
		return cmd
	}
	for i, port := range ports {
		data := filepath.Join(dir, port)
		prepare := command("initdb", "-D", data, "-U", "bench", "--auth=trust", "-E", "UTF8", "--locale=C")
		if i > 0 {
			prepare = command("pg_basebackup", "-D", data, "-R", "-c", "fast", "-d", s.PostgresURL)
		}
		if out, err := prepare.CombinedOutput(); err != nil {
			return fmt.Errorf("%v: %w: %s", prepare, err, out)
		}
		if err := s.startProcess("postgres"+port, command("postgres", append(settings, "-D", data, "-p", port)...)); err != nil {
			return err
		}
		if err := s.await(ctx, s.standbyCheck(i)); err != nil {
			return err
		}
	}
	return nil
}

// createPostgresDir creates PostgreSQL's directory, and returns the user that PostgreSQL must run as. PostgreSQL
// does not run as root, so root gives the directory to the user "postgres" of Debian's package. For any other
// caller, runAs is nil.
func (s *Servers) createPostgresDir() (dir string, runAs *syscall.Credential, err error) {
	dir = filepath.Join(s.dir, "postgres")
	if err := os.Mkdir(dir, 0o700); err != nil || os.Getuid() != 0 {
		return dir, nil, err
	}
	u, err := user.Lookup("postgres")
	if err != nil {
		return "", nil, err
	}
	uid, err1 := strconv.Atoi(u.Uid)
	gid, err2 := strconv.Atoi(u.Gid)
	return dir, &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}, errors.Join(err1, err2, os.Chown(dir, uid, gid))
}

// standbyCheck returns a check for await that succeeds if PostgreSQL responds and has the given number of
// synchronous standbys.
func (s *Servers) standbyCheck(want int) func(context.Context) error {
	return func(ctx context.Context) error {
		db, err := pgx.Connect(ctx, s.PostgresURL)
		if err != nil {
			return err
		}
		defer db.Close(ctx)
		var n int
		err = db.QueryRow(ctx, `SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'sync'`).Scan(&n)
		if err == nil && n != want {
			err = fmt.Errorf("%d of %d standbys", n, want)
		}
		return err
	}
}
