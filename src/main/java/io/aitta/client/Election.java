package io.aitta.client;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.GetRequest;
import io.aitta.proto.v1.KvGrpc;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;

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
        this.scope = scope.withConsistency(Consistency.STRONG);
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
     * is elected, or until 10 s after the end of its lease.
     */
    public AittaFuture<Optional<String>> leader() {
        return scope.begin(
                KvGrpc.getGetMethod(), key, GetRequest.newBuilder().setKey(key), reply -> Results.found(reply)
                        .map(value -> LockClaim.parse(value.bytes()).holder()));
    }

    /**
     * Reports the current {@link #leader}, and then each change. The listener runs on a client thread, and must not block.
     *
     * @return a future that the caller cancels to stop observing. It fails if the first read, the watch or the listener
     *     fails
     */
    public CompletableFuture<Void> observe(Consumer<Optional<String>> listener) {
        var table = new AittaTable(scope);
        var feed = table.watch(WatchTarget.key(key));
        var observing = feed.standing()
                .thenCompose(unused -> table.get(key))
                .thenCompose(current -> feed.forEach(new Observer(listener, current)))
                .toCompletableFuture();
        observing.whenComplete((unused, failure) -> feed.close());
        return observing;
    }

    /**
     * Passes changes of leadership to the listener. It skips lease renewals, and changes that the feed delivers twice.
     */
    private static final class Observer implements Consumer<Change> {
        private final Consumer<Optional<String>> listener;
        private Optional<LockClaim> leader;
        private long version;

        Observer(Consumer<Optional<String>> listener, Optional<VersionedValue> current) {
            this.listener = listener;
            version = current.map(VersionedValue::version).orElse(0L);
            leader = current.map(VersionedValue::bytes).map(LockClaim::parse);
            listener.accept(leader.map(LockClaim::holder));
        }

        @Override
        public void accept(Change change) {
            if (change.version() > version && change.kind() != Change.Kind.EXPIRY_CHANGED) {
                version = change.version();
                report(change.kind() == Change.Kind.SET ? Optional.of(change.value()) : Optional.empty());
            }
        }

        private void report(Optional<ByteString> value) {
            var claim = value.map(LockClaim::parse);
            if (!claim.equals(leader)) {
                leader = claim;
                listener.accept(claim.map(LockClaim::holder));
            }
        }
    }
}
