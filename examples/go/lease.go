package main

import (
	"context"
	"time"

	aitta "aitta.io/api/aitta/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// register keeps this service's key among the members. It vanishes with its lease when the service stops.
func register(name string) {
	for {
		hold([]byte(string(members) + name))
	}
}

// hold writes the key under a new lease, and returns when that is lost. The numbers are the steps of GrantLease in kv.proto.
func hold(key []byte) {
	countsFrom := time.Now() // 1
	granted, err := leasing.GrantLease(ctx, &aitta.GrantLeaseRequest{Table: table, LeaseMillis: uint64(lease.Milliseconds()), RequestId: randomID(), Beside: key})
	check(err)
	_, err = leasing.Set(ctx, &aitta.SetRequest{Header: &aitta.RequestHeader{RequestId: randomID()}, Table: table, Key: key, Lease: granted.Lease})
	if status.Code(err) == codes.NotFound {
		return // The lease has ended already.
	}
	check(err)
	for alive := true; alive && time.Since(countsFrom) < 4*fifth; { // 3
		time.Sleep(fifth - time.Since(countsFrom)) // 2
		briefly(func(ctx context.Context) error {
			sent := time.Now()
			kept, err := leasing.KeepAlive(ctx, &aitta.KeepAliveRequest{Table: table, Lease: granted.Lease})
			if err == nil {
				alive, countsFrom = kept.Alive, sent
			}
			return err
		})
	}
}
