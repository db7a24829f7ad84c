package io.aitta.client;

import com.google.protobuf.Any;
import com.google.protobuf.ByteString;
import com.google.rpc.ErrorInfo;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.WatchRequest;
import io.aitta.proto.v1.WatchResponse;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.protobuf.StatusProto;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;

/**
 * The change feed of a {@link FakeCluster}: a list of all writes. A token is a position in this list. Only every third
 * event and the newest one carry a token. Sends no more than the flow control of its clients allows.
 */
final class FakeFeed {
    private final class Watcher {
        final ServerCallStreamObserver<WatchResponse> observer;
        final WatchRequest request;
        int at;
        boolean over;

        Watcher(ServerCallStreamObserver<WatchResponse> observer, WatchRequest request, int at) {
            this.observer = observer;
            this.request = request;
            this.at = at;
        }

        private boolean isWanted(ByteString key) {
            return request.hasKey() ? request.getKey().equals(key) : key.startsWith(request.getPrefix());
        }

        void pump() {
            while (!over && observer.isReady() && at < log.size()) {
                var answer = WatchResponse.newBuilder();
                for (int i = 0; i < together && at < log.size(); i++) {
                    var event = log.get(at++);
                    if (isWanted(event.getKey())) {
                        answer.addEvents(event);
                    }
                }
                if (answer.getEventsCount() > 0) {
                    if (at % 3 == 0 || at == log.size()) {
                        answer.setToken(token(at));
                    }
                    sent++;
                    observer.onNext(answer.build());
                }
            }
        }
    }

    private final List<Event> log = new ArrayList<>();
    private final List<Watcher> watchers = new ArrayList<>();
    private int oldest;
    private int sent;
    private int together = 1;
    private int cutsAfterToken;

    synchronized void add(ByteString key, ByteString value) {
        log.add(Event.newBuilder()
                .setKind(Event.Kind.KIND_SET)
                .setKey(key)
                .setValue(value)
                .setIndex(log.size() + 1)
                .setVersion(log.size() + 1)
                .build());
        watchers.forEach(Watcher::pump);
    }

    synchronized void watch(WatchRequest request, StreamObserver<WatchResponse> observer) {
        int from = request.getToken().isEmpty()
                ? log.size()
                : Integer.parseInt(request.getToken().toStringUtf8());
        if (from < oldest) {
            observer.onError(expired());
            return;
        }
        var watcher = new Watcher((ServerCallStreamObserver<WatchResponse>) observer, request, from);
        watcher.observer.setOnReadyHandler(() -> {
            synchronized (this) {
                watcher.pump();
            }
        });
        watcher.observer.setOnCancelHandler(() -> {
            synchronized (this) {
                watcher.over = true;
                watchers.remove(watcher);
            }
        });
        watchers.add(watcher);
        observer.onNext(WatchResponse.newBuilder().setToken(token(from)).build());
        if (cutsAfterToken > 0) {
            cutsAfterToken--;
            cut();
        }
        watcher.pump();
    }

    /** Ends all streams with an error, as a node does when it stops. */
    synchronized void cut() {
        for (var watcher : watchers) {
            watcher.over = true;
            watcher.observer.onError(Status.UNAVAILABLE.withDescription("cut").asRuntimeException());
        }
        watchers.clear();
    }

    /** Ends the next streams after their first token, as a node does that cannot read the changes. */
    synchronized void cutAfterFirstToken(int streams) {
        cutsAfterToken = streams;
    }

    /** From now on, answers have this many events if there are so many. */
    synchronized void sendTogether(int events) {
        together = events;
    }

    synchronized void forgetUpTo(int place) {
        oldest = place;
    }

    synchronized int watchers() {
        return watchers.size();
    }

    /** Number of events sent to all watchers together. */
    synchronized int sent() {
        return sent;
    }

    private StatusRuntimeException expired() {
        return StatusProto.toStatusRuntimeException(com.google.rpc.Status.newBuilder()
                .setCode(Status.Code.FAILED_PRECONDITION.value())
                .setMessage("too old")
                .addDetails(Any.pack(ErrorInfo.newBuilder()
                        .setDomain("aitta.io")
                        .setReason("TOKEN_EXPIRED")
                        .putMetadata(
                                "oldest_token",
                                Base64.getEncoder().encodeToString(token(oldest).toByteArray()))
                        .build()))
                .build());
    }

    private static ByteString token(int place) {
        return ByteString.copyFromUtf8(Integer.toString(place));
    }
}
