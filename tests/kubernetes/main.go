// Command kubernetes stands for the application in deploy/kubernetes/test.sh. It creates Go clients with default settings,
// each of which tries once to reserve a sold-out SKU. The script then counts the rejections at each router.
//
// The API token is in the environment variable STOCKADE_TOKEN.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"flag"
	"log"
	"os"
	"time"

	"stockade/internal/testutil/clitest"
	"stockade/router/api"
	"stockade/router/client"
)

func main() {
	url := flag.String("url", "", "the URL of the routers' Service")
	caFile := flag.String("ca", "", "the file with the cluster's CA certificate")
	sku := flag.String("sku", "", "a sold-out SKU")
	clients := flag.Int("clients", 1, "the number of clients")
	flag.Parse()

	ca, err := os.ReadFile(*caFile)
	if err != nil {
		log.Fatal(err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(ca) {
		log.Fatalf("%s contains no certificate", *caFile)
	}
	config := client.Config{Nodes: []string{*url}, Token: os.Getenv("STOCKADE_TOKEN"), TLS: &tls.Config{RootCAs: roots}}
	for range *clients {
		if err := reserveWithNewClient(config, *sku); !errors.Is(err, client.InsufficientStock) {
			log.Fatalf("a client returned %v, want %v", err, client.InsufficientStock)
		}
	}
}

// reserveWithNewClient reserves only after the discovery, because the client could not bypass the routers before it.
func reserveWithNewClient(config client.Config, sku string) error {
	c, err := client.New(config)
	if err != nil {
		return err
	}
	defer c.Close()
	deadline := time.Now().Add(clitest.Timeout)
	for len(c.Nodes()) == len(config.Nodes) {
		if time.Now().After(deadline) {
			return errors.New("the client has discovered no nodes")
		}
		time.Sleep(5 * time.Millisecond)
	}
	ctx, cancel := context.WithTimeout(context.Background(), clitest.Timeout)
	defer cancel()
	_, err = c.Reserve(ctx, "", api.ReserveRequest{SKU: sku, Quantity: 1})
	return err
}
