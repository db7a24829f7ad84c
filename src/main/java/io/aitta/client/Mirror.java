package io.aitta.client;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.aitta.client.AittaException.Rejected;
import io.aitta.client.AittaException.Unavailable;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.WatchRequest;
import io.aitta.proto.v1.WatchResponse;
import java.time.Duration;
import java.util.Collections;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * The keys of a prefix with their values, kept up to date in the background. It applies every kind of change, resumes after
 * a lost node, and lists the keys again if it cannot resume. It never has a part of a listing, or a part of what a
 * transaction has changed in one partition. So if the prefix has a whole hash tag, it has all or nothing of each transaction.
 *
 * <pre>{@code
 * try (Mirror instances = table.mirror("mail/")) {
 *     var addresses = instances.state();
 *     addresses = instances.awaitChange(addresses, Duration.ofMillis(100));
 *     addresses.values().forEach(address -> System.out.println(address.toStringUtf8()));
 * }
 * }</pre>
 *
 * <p>While no node responds, the mirror keeps its last state. While the table does not exist, it is empty. A rejection that no
 * new listing overcomes, such as PERMISSION_DENIED, ends it, and all reads then throw that {@link AittaException}. After
 * {@link #close}, they throw FEED_CLOSED. Thread-safe.
 */
public final class Mirror implements AutoCloseable {
    /** After these, a watch cannot continue from its token: changes are no longer kept, or the table was dropped or replaced. */
    private static final Set<ErrorReason> NEEDS_LISTING =
            Set.of(ErrorReason.TOKEN_EXPIRED, ErrorReason.BAD_TOKEN, ErrorReason.TABLE_NOT_FOUND);

    /** A listing that takes longer than its snapshot lasts would otherwise keep {@link #open} waiting for ever. */
    private static final int MAX_FIRST_LISTINGS = 3;

    /** The maximum number of responses that are read ahead. */
    private static final int WINDOW = 3;

    /** It calls this object under its own lock, so it is never called under this object's. */
    private final ResumableStream<WatchRequest, WatchResponse> stream;

    @GuardedBy("this")
    private final MirroredKeys keys = new MirroredKeys();
    /** Null if the keys have changed since it was made. */
    @GuardedBy("this")
    private @Nullable NavigableMap<ByteString, ByteString> state;
    /** Whether the first listing is complete. */
    @GuardedBy("this")
    private boolean isOpen;

    @GuardedBy("this")
    private int listings = 1;
    /** When the last keys have arrived, or else when the mirror was created. */
    @GuardedBy("this")
    private long progressNanos = System.nanoTime();
    /** Why the mirror does not follow the table now; null if it does. */
    @GuardedBy("this")
    private @Nullable AittaException error;
    /** Why the mirror has ended; null if it has not. */
    @GuardedBy("this")
    private @Nullable AittaException failure;

    private Mirror(TableScope scope, ByteString prefix) {
        var target = WatchTarget.prefix(prefix).withListing();
        stream = scope.calls()
                .follow(
                        KvGrpc.getWatchMethod(),
                        () -> target.request(scope.table()).setToken(resume()).build(),
                        null,
                        Router.Preference.NEAREST,
                        new Incoming());
    }

    /** Waits for the first listing. The table's deadline applies to each of its pages. */
    static Mirror open(TableScope scope, ByteString prefix) {
        var mirror = new Mirror(scope, prefix);
        try {
            mirror.stream.request(WINDOW);
            mirror.stream.start();
            mirror.awaitListing(RetryingInvoker.nanos(scope.deadline()));
            return mirror;
        } catch (RuntimeException failed) {
            mirror.close();
            throw failed;
        }
    }

    private synchronized void awaitListing(long timeoutNanos) {
        while (!isOpen) {
            checkNotEnded();
            if (!waitUntil(progressNanos + timeoutNanos)) {
                throw error != null
                        ? error.withCurrentStack()
                        : new Unavailable(ErrorReason.DEADLINE_EXCEEDED, "the keys were not listed in time");
            }
        }
    }

    /**
     * All keys in their order, in a map that never changes. The first call after a change copies them. As in a scan, a
     * collection and a {@linkplain ScanEntry#isLargeBitmap large bitmap} have an empty value.
     */
    public synchronized NavigableMap<ByteString, ByteString> state() {
        checkNotEnded();
        if (state == null) {
            state = Collections.unmodifiableNavigableMap(new TreeMap<>(keys.values()));
        }
        return state;
    }

    /** The value of one key of the {@link #state}, without the copy. */
    public synchronized Optional<ByteString> get(ByteString key) {
        checkNotEnded();
        return Optional.ofNullable(keys.values().get(key));
    }

    /** The value of one key, which is given as text. */
    public Optional<ByteString> get(String key) {
        return get(Utf8.encode(key));
    }

    /**
     * Returns the {@link #state} as soon as it is newer than an earlier one, or else after the timeout. A slow caller skips
     * states. An interrupt aborts this with {@link Unavailable}.
     */
    @SuppressWarnings("ReferenceEquality") // each change makes a new map
    public synchronized NavigableMap<ByteString, ByteString> awaitChange(
            NavigableMap<ByteString, ByteString> seen, Duration timeout) {
        long deadlineNanos = System.nanoTime() + RetryingInvoker.nanos(timeout);
        boolean hasTime = true;
        while (state() == seen && hasTime) {
            hasTime = waitUntil(deadlineNanos);
        }
        return state();
    }

    /**
     * Empty while the mirror follows the table. Otherwise why it does not: a node has failed and no other has responded yet,
     * the table is missing, or the keys are being listed again.
     */
    public synchronized Optional<AittaException> error() {
        return Optional.ofNullable(error);
    }

    /** Idempotent, does not wait. */
    @Override
    public void close() {
        stream.close();
        end(new Unavailable(ErrorReason.FEED_CLOSED, "the mirror is closed"));
    }

    /** Waits for a notification. Returns false, without waiting, if the deadline has passed. */
    @GuardedBy("this")
    private boolean waitUntil(long deadlineNanos) {
        long left = deadlineNanos - System.nanoTime();
        try {
            TimeUnit.NANOSECONDS.timedWait(this, left);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new Unavailable(ErrorReason.INTERRUPTED, "interrupted while waiting for changes");
        }
        return left > 0;
    }

    @GuardedBy("this")
    private void checkNotEnded() {
        if (failure != null) {
            throw failure.withCurrentStack();
        }
    }

    private synchronized ByteString resume() {
        return keys.resume();
    }

    private synchronized void receive(WatchResponse response) {
        if (response.getEventsList().stream().anyMatch(event -> event.getKind() == Event.Kind.UNRECOGNIZED)) {
            keys.listAgain();
            // This breaks the stream, and the next one lists the keys.
            throw new IllegalStateException("the client does not know the kind of an event; upgrade the client");
        }
        if (response.getEventsCount() > 0) {
            progressNanos = System.nanoTime();
        }
        if (keys.receive(response)) {
            state = null;
        }
        if (!keys.isListing()) {
            error = null;
            isOpen = true;
            notifyAll();
        }
    }

    /** Returns whether the mirror continues with a new stream. */
    private synchronized boolean recover(AittaException why) {
        error = why;
        if (why.retryAfter().isPresent()) {
            return true;
        }
        boolean needsListing = why instanceof Rejected && NEEDS_LISTING.contains(why.reason());
        if (!needsListing || !isOpen && (!keys.hasToken() || listings++ == MAX_FIRST_LISTINGS)) {
            end(why);
            return false;
        }
        // With a token, the table may only have been replaced. Its keys then stay until those of the new one are
        // listed.
        if (why.reason() == ErrorReason.TABLE_NOT_FOUND
                && !keys.hasToken()
                && !keys.values().isEmpty()) {
            keys.values().clear();
            state = null;
            notifyAll();
        }
        keys.listAgain();
        return true;
    }

    private synchronized void end(AittaException why) {
        if (failure == null) {
            failure = why;
            notifyAll();
        }
    }

    private final class Incoming implements ResumableStream.Handler<WatchResponse> {
        @Override
        public void next(WatchResponse response) {
            receive(response);
            stream.request(1);
        }

        @Override
        public boolean shouldResume(AittaException why) {
            return recover(why);
        }

        @Override
        public void closed() {
            end(new Unavailable(ErrorReason.CLIENT_CLOSED, "the client is closed"));
        }
    }
}
