package io.aitta.client;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.LockingGrpc;
import io.aitta.proto.v1.ObserveRequest;
import io.aitta.proto.v1.ObserveResponse;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Leader election: a {@link Mutex} whose holder publishes a value, such as its address. Immutable and thread-safe.
 *
 * <pre>{@code
 * Election election = table.election("scheduler");
 * var observing = election.observe(leader -> System.out.println("leader: " + leader.orElse("none")));
 * try (Lease leadership = election.campaign("10.0.0.7:8080")) {
 *     leadership.lost().thenRun(() -> System.out.println("stop scheduling"));
 * } // resigns
 * observing.cancel(false);
 * }</pre>
 */
public final class Election {
    private final TableScope scope;
    private final ByteString key;
    private final Mutex mutex;

    Election(TableScope scope, ByteString key, Mutex mutex) {
        this.scope = scope;
        this.key = key;
        this.mutex = mutex;
    }

    /** See {@link Mutex#withLease}. */
    public Election withLease(Duration duration) {
        return new Election(scope, key, mutex.withLease(duration));
    }

    /** Waits until the caller is the leader, like {@link Mutex#acquire}. Close the lease to resign. */
    public Lease campaign(String value) throws InterruptedException {
        return mutex.withHolder(value).acquire();
    }

    /**
     * Reads the leader's value; empty if there is no leader. A leader that has crashed is still reported until another
     * is elected, or until a few seconds after the end of its lease.
     */
    public AittaFuture<Optional<String>> leader() {
        var leader = new CompletableFuture<Optional<String>>();
        var observer = new Observer(leader, Runnable::run, leader::complete);
        var timeout = scope.holdings().schedule(observer::timeOut, RetryingInvoker.nanos(scope.deadline()));
        leader.whenComplete((found, failure) -> timeout.cancel(false));
        observer.start();
        return AittaFuture.ofRead(leader, scope.calls().callbacks());
    }

    /**
     * Reports the current {@link #leader}, and then each change. A leader that resigns at once, or a brief time without
     * a leader, may be left out. The observation continues while the cluster is unavailable.
     *
     * @param listener runs on the {@linkplain AittaClient.Builder#callbackExecutor callback executor}, one call at a time
     * @return a future that the caller cancels to stop observing. It fails if a node rejects the observation, if the
     *     listener throws, or when the client is closed
     */
    public CompletableFuture<Void> observe(Consumer<Optional<String>> listener) {
        var observing = new CompletableFuture<Void>();
        new Observer(observing, scope.calls().callbacks(), listener).start();
        return observing;
    }

    /** Passes changes of leadership to a listener, until a future is done. It skips heartbeats. */
    private final class Observer implements ResumableStream.Handler<ObserveResponse> {
        private final CompletableFuture<?> end;
        private final Executor executor;
        private final Consumer<Optional<String>> listener;
        private final ResumableStream<ObserveRequest, ObserveResponse> stream;

        /** The response that the listener got last; null before the first. */
        private volatile @Nullable ObserveResponse reported;

        private volatile AittaException lastFailure = Holdings.noResponse();

        Observer(CompletableFuture<?> end, Executor executor, Consumer<Optional<String>> listener) {
            this.end = end;
            this.executor = executor;
            this.listener = listener;
            var request = ObserveRequest.newBuilder()
                    .setTable(scope.table())
                    .setKey(key)
                    .build();
            var place = new Router.Place(scope.table(), key.toByteArray());
            stream = scope.calls()
                    .follow(LockingGrpc.getObserveMethod(), () -> request, place, Router.Preference.PRIMARY, this);
        }

        void start() {
            end.whenComplete((_, failure) -> stream.close());
            stream.request(1);
            stream.start();
        }

        void timeOut() {
            fail(lastFailure);
        }

        @Override
        public void next(ObserveResponse response) {
            if (response.equals(reported)) {
                stream.request(1);
            } else {
                reported = response;
                executor.execute(() -> report(response));
            }
        }

        private void report(ObserveResponse response) {
            try {
                if (!end.isDone()) {
                    listener.accept(
                            response.hasClaim()
                                    ? Optional.of(response.getClaim().getHolder())
                                    : Optional.empty());
                    stream.request(1);
                }
            } catch (RuntimeException | Error thrown) {
                end.completeExceptionally(thrown);
            }
        }

        @Override
        public Duration maxSilence(boolean isFirst) {
            return Holdings.maxSilence(isFirst, scope.deadline());
        }

        @Override
        public boolean shouldResume(AittaException why) {
            lastFailure = why;
            if (why.retryAfter().isEmpty()) {
                fail(why);
            }
            return why.retryAfter().isPresent();
        }

        @Override
        public void closed() {
            fail(Holdings.clientClosed());
        }

        private void fail(AittaException why) {
            executor.execute(() -> end.completeExceptionally(why));
        }
    }
}
