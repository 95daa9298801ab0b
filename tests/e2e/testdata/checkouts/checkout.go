// Command checkout makes checkouts with the Go client. upgrade_libraries_test.go describes its protocol.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"sync"

	"stockade/router/api"
	"stockade/router/client"
)

func main() {
	sku, urls := os.Args[1], os.Args[2:]
	stockade, err := client.New(client.Config{Nodes: urls})
	if err != nil {
		log.Fatal(err)
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		count, err := strconv.Atoi(lines.Text())
		if err != nil {
			log.Fatal(err)
		}
		var running sync.WaitGroup
		for range count {
			running.Go(func() { checkOut(stockade, sku) })
		}
		running.Wait()
	}
}

func checkOut(stockade *client.Client, sku string) {
	reservation, err := stockade.Reserve(context.Background(), "", api.ReserveRequest{SKU: sku, Quantity: 1})
	if err != nil {
		log.Fatal(err)
	}
	order, err := stockade.Confirm(context.Background(), reservation.ID)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(order.Status)
}
