package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	aitta "aitta.io/api/aitta/v1"
)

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
