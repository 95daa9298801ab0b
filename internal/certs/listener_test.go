package certs

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"stockade/internal/connlimit"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/simtime"
)

// fakeCPU describes a process that constantly uses a share of its cores. Each step of a handshake takes stepCost.
func fakeCPU(cores, usedShare float64, stepCost time.Duration) cpuSource {
	origin := time.Now()
	var threadTime atomic.Int64
	return cpuSource{
		cores:       func() float64 { return cores },
		processTime: func() time.Duration { return time.Duration(float64(time.Since(origin)) * cores * usedShare) },
		threadTime:  func() time.Duration { return time.Duration(threadTime.Add(int64(stepCost))) },
	}
}

// TestHandshakeShare keeps many handshakes waiting, and adds up the CPU time that they get.
func TestHandshakeShare(t *testing.T) {
	const cost, duration = 10 * time.Millisecond, 20 * time.Second
	for _, cores := range []float64{0.25, 1, 2, 16} {
		for _, row := range []struct{ otherWork, want float64 }{{0, 0.9}, {0.5, 0.4}, {1, 0.2}} {
			t.Run(fmt.Sprintf("%v cores, %v busy", cores, row.otherWork), func(t *testing.T) {
				simtime.Test(t, func(t *testing.T) {
					var used, running atomic.Int64
					cpu := fakeCPU(cores, row.otherWork, 0)
					otherTime := cpu.processTime
					cpu.processTime = func() time.Duration { return otherTime() + time.Duration(used.Load()) }
					s := handshakeScheduler{budget: newCPUBudget(cpu)}
					end := time.Now().Add(duration)
					var clients sync.WaitGroup
					for range 40 {
						clients.Go(func() {
							for time.Now().Before(end) {
								turn, err := s.awaitTurn(t.Context(), rankOrdinary)
								if err != nil {
									continue
								}
								if n := running.Add(1); float64(n) > max(1, cores) {
									t.Errorf("%d handshakes ran at once, want at most one per core", n)
								}
								time.Sleep(cost)
								running.Add(-1)
								used.Add(int64(cost))
								s.charge(turn, cost)
								s.endTurn()
							}
						})
					}
					time.Sleep(duration)
					if share := float64(used.Load()) / float64(duration) / cores; share < row.want-0.02 || share > row.want+0.02 {
						t.Errorf("handshakes used %.2f of the CPU time, want %.2f", share, row.want)
					}
					clients.Wait()
				})
			})
		}
	}
}

func TestNewestHandshakeGoesFirst(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		s := handshakeScheduler{budget: newCPUBudget(fakeCPU(1, 0, 0))}
		var order []int
		for i := range 4 {
			go func() {
				if _, err := s.awaitTurn(t.Context(), rankOrdinary); err == nil {
					order = append(order, i)
				}
			}()
			synctest.Wait()
		}
		for range 3 {
			s.endTurn()
			synctest.Wait()
		}
		if want := []int{0, 3, 2, 1}; !slices.Equal(order, want) {
			t.Errorf("the handshakes ran in the order %v, want %v", order, want)
		}
	})
}

// TestExhaustedPortDoesNotBlockOthers uses up the budget of one port of a saturated process.
func TestExhaustedPortDoesNotBlockOthers(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		a := newTestAuthority(t)
		client, server := openMember(t, a, "a"), openMember(t, a, "b")
		server.cpu = fakeCPU(1, 1, 2*time.Second)
		data, shutData := listen(t, server, HTTPPort)
		defer shutData()
		admin, shutAdmin := listen(t, server, HTTPPort)
		defer shutAdmin()
		time.Sleep(time.Minute)

		_, _, err := data.connect(t, client, "b")
		check(t, err)
		if _, _, err := data.connect(t, client, "b"); !isClosedByPeer(err) {
			t.Errorf("a handshake beyond the budget returned %v, want a closed connection", err)
		}
		_, _, err = admin.connect(t, client, "b")
		check(t, err)
		synctest.Wait()
		if got := data.rejectionReasons(); len(got) != 1 || !errors.Is(got[0], ErrTooManyHandshakes) {
			t.Errorf("got the rejections %v, want one for too many handshakes", got)
		}
		if got := time.Duration(data.waited.Load()); got != maxTurnWait {
			t.Errorf("the port reported a wait of %v, want %v", got, maxTurnWait)
		}
	})
}

// deafConn fails every read, and does not close its connection.
type deafConn struct{ net.Conn }

func (deafConn) Read([]byte) (int, error) { return 0, errors.ErrUnsupported }
func (deafConn) Close() error             { return nil }

// sendOnlyClientHello starts a handshake, and never continues it.
func sendOnlyClientHello(t *testing.T, c net.Conn) {
	t.Helper()
	err := tls.Client(deafConn{c}, &tls.Config{ServerName: "localhost"}).HandshakeContext(t.Context())
	if !errors.Is(err, errors.ErrUnsupported) {
		t.Fatalf("the handshake returned %v, want it to fail at its first read", err)
	}
}

func TestStalledHandshakeHoldsNoCore(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		a := newTestAuthority(t)
		p, shut := listen(t, openMember(t, a, "b"), HTTPPort)
		defer shut()
		sendOnlyClientHello(t, p.dial(t))
		synctest.Wait()
		began := time.Now()
		_, _, err := p.connect(t, openMember(t, a, "a"), "b")
		if err != nil || time.Since(began) != 0 {
			t.Errorf("connect returned %v after %v, want success at once", err, time.Since(began))
		}
	})
}

// TestNoHandshakeForClientThatLeft closes only the client's output, so that the test can see any reply.
func TestNoHandshakeForClientThatLeft(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux reports that a client has left")
	}
	tcp, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	l := openMember(t, newTestAuthority(t), "b").Listen(connlimit.Listen(tcp, 10), HTTPPort, nil)
	defer l.Close()
	_, err = l.scheduler.awaitTurn(t.Context(), rankOrdinary) // This takes the only core.
	check(t, err)
	c, err := net.Dial("tcp", tcp.Addr().String())
	check(t, err)
	defer c.Close()
	sendOnlyClientHello(t, c)
	await.Until(t, "the handshake waits for its turn", l.HasWaitingHandshakes)
	check(t, c.(*net.TCPConn).CloseWrite())
	l.scheduler.endTurn()
	if n, _ := c.Read(make([]byte, 100)); n != 0 {
		t.Errorf("the server sent %d bytes, want none", n)
	}
}
