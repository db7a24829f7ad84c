package main

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"log"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
	"google.golang.org/grpc/status"
)

const (
	pause       = 200 * time.Millisecond
	maxAttempts = 150
)

func dial(config, endpoints string) *grpc.ClientConn {
	var addresses []resolver.Address
	for _, endpoint := range strings.Split(endpoints, ",") {
		addresses = append(addresses, resolver.Address{Addr: endpoint})
	}
	nodes := manual.NewBuilderWithScheme("nodes")
	nodes.InitialState(resolver.State{Addresses: addresses})
	connection, err := grpc.Dial("nodes:///aitta", grpc.WithResolvers(nodes), grpc.WithInsecure(),
		grpc.WithDefaultServiceConfig(config), grpc.WithUnaryInterceptor(retry),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 5 * time.Second, PermitWithoutStream: true}))
	check(err)
	return connection
}

// retry repeats a call that was rejected for the moment. Before version 1.42, grpc-go ignores the service config's retry policy.
func retry(ctx context.Context, method string, request, response interface{}, connection *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
	for attempt := 1; ; attempt++ {
		err := invoke(ctx, method, request, response, connection, options...)
		if !isTransient(err) || attempt == maxAttempts {
			return err
		}
		time.Sleep(pause)
	}
}

func isTransient(err error) bool {
	return status.Code(err) == codes.Unavailable || status.Code(err) == codes.ResourceExhausted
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
	if !isTransient(err) {
		log.Fatal(err)
	}
	time.Sleep(pause)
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
