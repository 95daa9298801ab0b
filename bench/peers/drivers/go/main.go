// Command go makes checkouts through Stockade's Go client, go-redis or PHP-FPM. See ../README.md for its protocol.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strconv"
	"sync"
	"syscall"
	"time"

	"stockade/router/api"
	"stockade/router/client"
)

type settings struct {
	Mode          string
	Callers       int
	CA            string
	Nodes         []string
	Token         string
	SKU           string
	RedisHost     string
	RedisPort     int
	Connections   int
	ReserveScript string
	ConfirmScript string
}

// checkout reserves one unit and confirms the reservation. It is safe for concurrent use.
type checkout func(context.Context) error

var (
	fpmSocket = flag.String("fpm", "", "request a page from the PHP-FPM server at this Unix socket")
	fpmPage   = flag.String("page", "", "the absolute path of the page")
)

func main() {
	flag.Parse()
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	var s settings
	if err := json.Unmarshal([]byte(os.Getenv("DRIVER_SETTINGS")), &s); err != nil {
		return fmt.Errorf("read DRIVER_SETTINGS: %w", err)
	}
	buy, err := newCheckout(s)
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGUSR1)
	defer stop()
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		seconds, err := strconv.ParseFloat(lines.Text(), 64)
		if err != nil {
			return err
		}
		if err := json.NewEncoder(os.Stdout).Encode(runTurn(ctx, buy, s.Callers, seconds)); err != nil {
			return err
		}
	}
	return lines.Err()
}

func newCheckout(s settings) (checkout, error) {
	if *fpmSocket != "" {
		return pageCheckout(*fpmSocket, *fpmPage), nil
	}
	authority, err := os.ReadFile(s.CA)
	if err != nil {
		return nil, err
	}
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(authority)
	if s.Mode == "stockade" {
		return stockadeCheckout(s, config)
	}
	return redisCheckout(s, config), nil
}

func stockadeCheckout(s settings, config *tls.Config) (checkout, error) {
	stockade, err := client.New(client.Config{Nodes: s.Nodes, Token: s.Token, TLS: config})
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context) error {
		reservation, err := stockade.Reserve(ctx, "", api.ReserveRequest{SKU: s.SKU, Quantity: 1})
		if err != nil {
			return err
		}
		_, err = stockade.Confirm(ctx, reservation.ID)
		return err
	}, nil
}

type turn struct {
	Seconds   float64   `json:"seconds"`
	Latencies []float64 `json:"latencies"`
	Errors    []string  `json:"errors"`
	PerSecond []int     `json:"perSecond"`
}

// addCheckout records a checkout that was acknowledged at the given time since the start of the turn.
func (t *turn) addCheckout(latency, at time.Duration) {
	t.Latencies = append(t.Latencies, latency.Seconds())
	second := int(at / time.Second)
	for len(t.PerSecond) <= second {
		t.PerSecond = append(t.PerSecond, 0)
	}
	t.PerSecond[second]++
}

// runTurn makes checkouts until the seconds have passed or ctx has ended.
func runTurn(ctx context.Context, buy checkout, callers int, seconds float64) turn {
	var (
		result  turn
		mu      sync.Mutex // It guards result.
		running sync.WaitGroup
	)
	began := time.Now()
	for range callers {
		running.Go(func() {
			for {
				called := time.Now()
				err := buy(context.Background())
				latency := time.Since(called)

				mu.Lock()
				if err == nil {
					result.addCheckout(latency, called.Add(latency).Sub(began))
				} else {
					result.Errors = append(result.Errors, err.Error())
				}
				mu.Unlock()

				if time.Since(began).Seconds() >= seconds || ctx.Err() != nil {
					return
				}
			}
		})
	}
	running.Wait()
	result.Seconds = time.Since(began).Seconds()
	return result
}
