// The service of docs/building/clients.md with generated stubs only. README.md explains it.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"time"

	aitta "aitta.io/api/aitta/v1"
)

const (
	table = "default"
	lease = 10 * time.Second
	fifth = lease / 5
)

var (
	ctx     = context.Background()
	prefix  = []byte("visits:")
	members = []byte("members:")
	lockKey = []byte("reporter")
	kv      aitta.KvClient
	leasing aitta.KvClient
	locking aitta.LockingClient
)

func main() {
	if len(os.Args) != 4 {
		log.Fatal("usage: visits SERVICE-CONFIG HOST:PORT[,HOST:PORT...] NAME")
	}
	config, err := os.ReadFile(os.Args[1])
	check(err)
	kv = aitta.NewKvClient(dial(string(config), os.Args[2]))
	// Leases and locks have their own round robin, so that a renewal that has timed out is repeated on another node.
	renewals := dial(string(config), os.Args[2])
	leasing, locking = aitta.NewKvClient(renewals), aitta.NewLockingClient(renewals)
	established := make(chan struct{})
	go show(established)
	<-established
	go count()
	go register(os.Args[3])
	go mirror(members, func(names []string) { fmt.Println("members", names) })
	for {
		lead(os.Args[3])
	}
}

func count() {
	for pages := bufio.NewScanner(os.Stdin); pages.Scan(); {
		header := &aitta.RequestHeader{RequestId: randomID()}
		_, err := kv.Increment(ctx, &aitta.IncrementRequest{Header: header, Table: table, Key: []byte("visits:" + pages.Text()), Amount: 1})
		check(err)
	}
}

func show(established chan struct{}) {
	request := &aitta.WatchRequest{Table: table, What: &aitta.WatchRequest_Prefix{Prefix: prefix}}
	for {
		stream, err := kv.Watch(ctx, request)
		for err == nil {
			var response *aitta.WatchResponse
			response, err = stream.Recv()
			for _, event := range response.GetEvents() {
				fmt.Printf("%s %s\n", event.Key, event.Value)
			}
			if token := response.GetToken(); len(token) > 0 {
				if request.Token == nil {
					close(established)
				}
				request.Token = token
			}
		}
		pauseAfter(err)
	}
}

func total() (sum int) {
	request := &aitta.ScanRequest{Table: table, Range: &aitta.KeyRange{Prefix: prefix}, Relaxed: true}
	for {
		page, err := kv.ScanPage(ctx, request)
		check(err)
		for _, entry := range page.Entries {
			visits, err := strconv.Atoi(string(entry.Value))
			check(err)
			sum += visits
		}
		if request.Cursor = page.Cursor; len(page.Cursor) == 0 {
			return sum
		}
	}
}
