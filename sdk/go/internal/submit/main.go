// Command submit is a driver of test/connecting/store_urls.py.
package main

import (
	"context"
	"log"
	"os"

	"flowfabric"
)

func main() {
	client, err := flowfabric.Open(os.Args[1], nil)
	if err == nil {
		_, err = flowfabric.Remote[int, any]("probe").Submit(context.Background(), client, 1, nil)
		client.Close()
	}
	if err != nil {
		log.Fatal(err)
	}
}
