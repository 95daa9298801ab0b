package client_test

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"stockade/router/api"
	"stockade/router/client"
)

// This example reserves two units and confirms the reservation. The idempotency key is the order ID plus the
// checkout number, so any process can safely retry the call.
func Example() {
	server := newFakeServer(map[string]int64{"demo": 2})
	defer server.Close()

	c, err := client.New(client.Config{Nodes: []string{server.URL}})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer c.Close()

	ctx := context.Background()
	r, err := c.Reserve(ctx, "order-4711-checkout-1", api.ReserveRequest{SKU: "demo", Quantity: 2, BuyerID: "ada", TTLSeconds: 300})
	if err != nil {
		fmt.Println(err)
		return
	}
	if status := cmp.Or(r.StatusNow, r.Status); status != api.StatusReserved {
		fmt.Println("the key was used before, and its reservation is", status)
		return
	}
	r, err = c.Confirm(ctx, r.ID)
	fmt.Println(r.Status, err)
	// Output: confirmed <nil>
}

// This example connects to a cluster with TLS. The client trusts the cluster's CA, and sends an API token that was
// created with "stockade token create shop --role sell".
func Example_secure() {
	ca, err := os.ReadFile("/etc/shop/ca.crt")
	if err != nil {
		log.Fatal(err)
	}
	token, err := os.ReadFile("/etc/shop/shop.token")
	if err != nil {
		log.Fatal(err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(ca) {
		log.Fatal("ca.crt contains no PEM certificate")
	}
	c, err := client.New(client.Config{
		Nodes: []string{"10.0.0.1:8400", "10.0.0.2:8400", "10.0.0.3:8400"},
		TLS:   &tls.Config{RootCAs: roots},
		Token: string(token),
	})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
}

// This example shows the outcomes that a caller should handle.
func ExampleClient_Reserve() {
	server := newFakeServer(map[string]int64{"demo": 1})
	defer server.Close()
	c, err := client.New(client.Config{Nodes: []string{server.URL}})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer c.Close()

	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	r, err := c.Reserve(ctx, "order-4712-checkout-1", api.ReserveRequest{SKU: "demo", Quantity: 3})
	e, isClientError := errors.AsType[*client.Error](err)
	switch {
	case err == nil && r.StatusNow != "":
		fmt.Println("the key was used before, and its reservation is", r.StatusNow)
	case err == nil:
		fmt.Println("reserved")
	case errors.Is(err, client.InsufficientStock) && isClientError:
		fmt.Printf("only %d left\n", *e.Problem.Available)
	case client.KindOf(err) == api.KindRejected:
		fmt.Println("the order has failed:", err)
	default:
		fmt.Println("keep the order, and retry later with the same key:", err)
	}
	// Output: only 1 left
}

// This example creates several independent reservations, which the client sends in batches.
func ExampleClient_ReserveAll() {
	server := newFakeServer(map[string]int64{"demo": 2})
	defer server.Close()
	c, err := client.New(client.Config{Nodes: []string{server.URL}})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer c.Close()

	one := api.ReserveRequest{SKU: "demo", Quantity: 1}
	reserved := 0
	for _, r := range c.ReserveAll(context.Background(), []api.ReserveBatchItem{
		{IdempotencyKey: "a", ReserveRequest: one}, {IdempotencyKey: "b", ReserveRequest: one}, {IdempotencyKey: "c", ReserveRequest: one},
	}) {
		if r.Err == nil {
			reserved++
		}
	}
	fmt.Println(reserved, "of 3")
	// Output: 2 of 3
}
