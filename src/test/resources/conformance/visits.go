// The service of docs/building/clients.md with generated stubs only, by that guide's rules for any other language.
//
// Usage: visits SERVICE-CONFIG ENDPOINTS NAME
package main

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	aitta "aitta.io/api/aitta/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
	"google.golang.org/grpc/status"
)

const (
	table = "default"
	lease = 10 * time.Second
	fifth = lease / 5
)

var (
	ctx     = context.Background()
	prefix  = []byte("visits:")
	lockKey = []byte("reporter")
	kv      aitta.KvClient
	locking aitta.LockingClient
)

func main() {
	config, err := os.ReadFile(os.Args[1])
	check(err)
	kv = aitta.NewKvClient(dial(string(config), os.Args[2]))
	// Locks have their own round robin, so that a renewal that has timed out is repeated on another node.
	locking = aitta.NewLockingClient(dial(string(config), os.Args[2]))
	established := make(chan struct{})
	go show(established)
	<-established
	go count()
	for {
		lead(os.Args[3])
	}
}

func dial(config, endpoints string) *grpc.ClientConn {
	var addresses []resolver.Address
	for _, endpoint := range strings.Split(endpoints, ",") {
		addresses = append(addresses, resolver.Address{Addr: endpoint})
	}
	nodes := manual.NewBuilderWithScheme("nodes")
	nodes.InitialState(resolver.State{Addresses: addresses})
	connection, err := grpc.Dial("nodes:///aitta", grpc.WithResolvers(nodes), grpc.WithInsecure(),
		grpc.WithDefaultServiceConfig(config),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 5 * time.Second, PermitWithoutStream: true}))
	check(err)
	return connection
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

// lead serves one term. The numbers are the steps in lock.proto.
func lead(name string) {
	claim := &aitta.Claim{Id: randomID(), LeaseMillis: uint64(lease.Milliseconds()), Holder: name}
	defer briefly(func(ctx context.Context) error { // 5
		_, err := locking.Release(ctx, &aitta.ReleaseRequest{Table: table, Key: lockKey, Claim: claim})
		return err
	})
	var countsFrom atomic.Value
	countsFrom.Store(time.Now())
	age := func() time.Duration { return time.Since(countsFrom.Load().(time.Time)) }
	renew := func() (renewal *aitta.RenewResponse) {
		briefly(func(ctx context.Context) (err error) {
			sent := time.Now()
			if renewal, err = locking.Renew(ctx, &aitta.RenewRequest{Table: table, Key: lockKey, Claim: claim}); renewal.GetHeld() {
				countsFrom.Store(sent)
			}
			return err
		})
		return renewal
	}
	token := acquire(claim) // 1
	if age() > fifth {      // 2
		renewal := renew()
		if !renewal.GetHeld() {
			return
		}
		token = renewal.Token
	}
	term, end := context.WithCancel(ctx)
	defer end()
	go func() { // 3
		defer end()
		for {
			if time.Sleep(fifth - age()); term.Err() != nil || !renew().GetHeld() {
				return
			}
		}
	}()
	for i := 0; i < 3; i++ {
		report := fmt.Sprintf("total %d at %d in term %d", total(), time.Now().UnixMilli(), token)
		if term.Err() != nil || age() >= 4*fifth { // 4
			return
		}
		fmt.Println(report)
		time.Sleep(300 * time.Millisecond)
	}
}

func acquire(claim *aitta.Claim) (token uint64) {
	call, cancel := context.WithCancel(ctx)
	defer cancel()
	for {
		stream, err := locking.Acquire(call, &aitta.AcquireRequest{Table: table, Key: lockKey, Claim: claim})
		for err == nil {
			var response *aitta.AcquireResponse
			if response, err = stream.Recv(); response.GetAcquired() {
				return response.Token
			}
		}
		pauseAfter(err)
	}
}

// briefly makes up to three short attempts at a call, so that a frozen node does not use up the lease.
func briefly(call func(context.Context) error) {
	for attempt := 0; attempt < 3; attempt++ {
		short, cancel := context.WithTimeout(ctx, fifth)
		err := call(short)
		cancel()
		if err == nil {
			return
		}
		if status.Code(err) != codes.DeadlineExceeded {
			pauseAfter(err)
		}
	}
}

func pauseAfter(err error) {
	if code := status.Code(err); code != codes.Unavailable && code != codes.ResourceExhausted {
		log.Fatal(err)
	}
	time.Sleep(200 * time.Millisecond)
}

func randomID() string {
	id := make([]byte, 16)
	_, err := rand.Read(id)
	check(err)
	return hex.EncodeToString(id)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
