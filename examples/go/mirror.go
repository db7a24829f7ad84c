package main

import (
	"context"
	"sort"

	aitta "aitta.io/api/aitta/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// mirror keeps the keys of a prefix in memory, and passes them to changed, without the prefix and in order.
func mirror(prefix []byte, changed func(names []string)) {
	for {
		follow(prefix, changed)
	}
}

// follow lists the keys, and applies the changes after that. It returns when it needs a new listing.
func follow(prefix []byte, changed func(names []string)) {
	call, cancel := context.WithCancel(ctx)
	defer cancel()
	request := &aitta.WatchRequest{Table: table, What: &aitta.WatchRequest_Prefix{Prefix: prefix}, List: true}
	keys := map[string]bool{}
	listed := false
	for {
		// Events count only with the next token, because a new stream delivers them again.
		var events []*aitta.Event
		stream, err := kv.Watch(call, request)
		for err == nil {
			var response *aitta.WatchResponse
			response, err = stream.Recv()
			if events = append(events, response.GetEvents()...); len(response.GetToken()) == 0 {
				continue
			}
			for _, event := range events {
				switch event.Kind {
				case aitta.Event_KIND_END_OF_LISTING:
					listed = true
				case aitta.Event_KIND_DELETE, aitta.Event_KIND_EXPIRED:
					delete(keys, string(event.Key[len(prefix):]))
				case aitta.Event_KIND_RANGE_DELETED:
					return // It covers only some slots, which this program does not compute.
				default:
					keys[string(event.Key[len(prefix):])] = true
				}
			}
			if listed && len(events) > 0 {
				changed(sorted(keys))
			}
			request.Token, events = response.Token, nil
		}
		if status.Code(err) == codes.FailedPrecondition && request.Token != nil {
			return // TOKEN_EXPIRED
		}
		pauseAfter(err)
	}
}

func sorted(keys map[string]bool) (names []string) {
	for name := range keys {
		names = append(names, name)
	}
	sort.Strings(names)
	return names
}
