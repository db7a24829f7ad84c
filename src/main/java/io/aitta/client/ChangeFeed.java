package io.aitta.client;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.aitta.client.AittaException.Unavailable;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.WatchRequest;
import io.aitta.proto.v1.WatchResponse;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.concurrent.Flow;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * A live feed of a table's changes, delivered at least once and in order for each key. When a node is lost, the feed
 * resumes on another. It reads only a few responses of about 256 KiB ahead, so a slow reader needs little memory.
 *
 * <pre>{@code
 * AittaTable users = client.table("default");
 * try (ChangeFeed feed = users.watch(WatchTarget.prefix("user:"))) {
 *     feed.poll(Duration.ofMillis(100))
 *             .ifPresent(change -> System.out.println(change.kind() + " " + change.key().toStringUtf8()));
 *     ByteString resumeToken = feed.token();
 * }
 * }</pre>
 *
 * <p>Take changes with {@link #next}, {@link #take} or {@link #poll}, one caller at a time, or let {@link #forEach}
 * or {@link #subscribe} push them. Listeners, subscribers and the callbacks of stages run on the {@linkplain
 * AittaClient.Builder#callbackExecutor callback executor}.
 * A feed that fails delivers the changes it has, and then fails every call with the same
 * {@link AittaException}: TABLE_NOT_FOUND if the table was dropped; TOKEN_EXPIRED if the changes after its token are no
 * longer kept (see {@link AittaException.Rejected#oldestToken}). Thread-safe.
 */
public final class ChangeFeed implements Flow.Publisher<Change>, AutoCloseable {
    /** The maximum number of responses that are read ahead. */
    private static final int WINDOW = 3;

    /** The changes of one response that were not delivered yet. */
    private static final class Batch {
        final ArrayDeque<Change> changes = new ArrayDeque<>();
        /** The position in the feed after these changes; empty if unknown. */
        ByteString token = ByteString.EMPTY;
    }

    private final ResumableStream<WatchRequest, WatchResponse> stream;
    private final Executor callbacks;

    @GuardedBy("this")
    private final ArrayDeque<Batch> batches = new ArrayDeque<>();

    private final CompletableFuture<Void> standing = new CompletableFuture<>();
    /** The position in the feed after all changes that have arrived. */
    private volatile ByteString received;
    /** The position in the feed after the changes that were delivered. */
    @GuardedBy("this")
    private ByteString delivered;
    /** The last result of {@link #next}, until the feed has served it. Its caller may have stopped waiting. */
    @GuardedBy("this")
    private @Nullable NextChanges waiting;
    /** Tells the subscriber that changes have arrived, or that the feed has failed; null if there is no subscriber. */
    @GuardedBy("this")
    private @Nullable Runnable wakeSubscriber;
    /** Why the feed has failed; null if it has not. */
    @GuardedBy("this")
    private @Nullable AittaException failure;

    /** Starts the feed. */
    ChangeFeed(String table, WatchTarget target, ByteString token, RetryingInvoker calls) {
        this.callbacks = calls.callbacks();
        this.received = token;
        this.delivered = token;
        this.stream = calls.follow(
                KvGrpc.getWatchMethod(),
                () -> target.request(table).setToken(received).build(),
                target.place(table),
                Router.Preference.NEAREST,
                new Incoming());
        stream.request(WINDOW);
        stream.start();
    }

    /**
     * Completes once the watch is established, after which every write appears in the feed. Fails if the feed fails.
     */
    public CompletionStage<Void> standing() {
        return standing.minimalCompletionStage();
    }

    /**
     * Returns the next changes, at least one, as soon as there are any. Does not block. If the feed fails, callbacks
     * get the reason with {@link AittaException#of}.
     *
     * <p>To stop waiting, cancel the stage's {@code toCompletableFuture()}, or let that future time out, as with {@code
     * orTimeout} or {@code get}. The future then fails for good, and the changes stay in the feed for the next call. A
     * stage that was derived from it, as by {@code thenApply}, does not pass a cancellation on.
     *
     * @throws IllegalStateException if another caller is waiting for changes
     */
    public CompletionStage<List<Change>> next() {
        var next = new NextChanges();
        synchronized (this) {
            if (waiting != null && !waiting.isDone()) {
                throw new IllegalStateException("another caller is already waiting for the next changes");
            }
            waiting = next;
        }
        serveWaiting();
        return next;
    }

    /** Gives the caller of {@link #next} the first batch, or else the failure, if there is either. */
    private void serveWaiting() {
        NextChanges served;
        List<Change> changes = List.of();
        AittaException why;
        synchronized (this) {
            served = waiting;
            why = failure;
            if (served == null || batches.isEmpty() && why == null) {
                return;
            }
            waiting = null;
            if (!batches.isEmpty() && served.claim()) {
                changes = deliverBatch();
            }
        }
        if (!changes.isEmpty()) {
            stream.request(1);
            served.deliver(changes);
        } else if (why != null) {
            served.completeExceptionally(new CompletionException(why));
        }
    }

    /** Waits for the next change. An interrupt aborts this with {@link Unavailable}. */
    public Change take() {
        Optional<Change> change;
        do {
            change = poll(Duration.ofDays(1));
        } while (change.isEmpty());
        return change.get();
    }

    /**
     * Waits for the next change. An interrupt aborts this with {@link Unavailable}.
     *
     * @param timeout the maximum time to wait
     * @return empty if there was no change in that time
     */
    public Optional<Change> poll(Duration timeout) {
        long deadline = System.nanoTime() + Math.max(0, TimeUnit.NANOSECONDS.convert(timeout));
        Change change;
        boolean wasLast;
        synchronized (this) {
            while (batches.isEmpty()) {
                if (failure != null) {
                    throw failure.withCurrentStack();
                }
                long left = deadline - System.nanoTime();
                if (left <= 0) {
                    return Optional.empty();
                }
                try {
                    TimeUnit.NANOSECONDS.timedWait(this, left);
                } catch (InterruptedException e) {
                    Thread.currentThread().interrupt();
                    throw new Unavailable(ErrorReason.INTERRUPTED, "interrupted while waiting for changes");
                }
            }
            change = batches.peek().changes.poll();
            wasLast = batches.peek().changes.isEmpty();
            if (wasLast) {
                deliverBatch();
            }
        }
        if (wasLast) {
            stream.request(1);
        }
        return Optional.of(change);
    }

    @GuardedBy("this")
    private List<Change> deliverBatch() {
        var batch = batches.poll();
        if (!batch.token.isEmpty()) {
            delivered = batch.token;
        }
        return List.copyOf(batch.changes);
    }

    /**
     * Delivers every change to a listener, one at a time. While the listener blocks, only this feed waits.
     *
     * @return fails when the feed fails or is closed. If the listener throws, the feed is closed and this fails with the
     *     same exception
     */
    public CompletionStage<Void> forEach(Consumer<Change> listener) {
        var end = new CompletableFuture<Void>();
        subscribe(new Flow.Subscriber<Change>() {
            @Override
            public void onSubscribe(Flow.Subscription subscription) {
                end.whenComplete((_, why) -> subscription.cancel());
                subscription.request(Long.MAX_VALUE);
            }

            @Override
            public void onNext(Change change) {
                try {
                    listener.accept(change);
                } catch (RuntimeException | Error thrown) {
                    close();
                    end.completeExceptionally(thrown);
                }
            }

            @Override
            public void onError(Throwable why) {
                end.completeExceptionally(why);
            }

            @Override
            public void onComplete() {
                end.completeExceptionally(closedFeed());
            }
        });
        return end;
    }

    /**
     * Delivers the changes to a subscriber, as it requests them. The {@link #token} follows the delivered changes.
     * Cancelling the subscription closes the feed, and closing the feed completes the subscription. A feed has one
     * subscriber; any other gets an {@link IllegalStateException}.
     */
    @Override
    public void subscribe(Flow.Subscriber<? super Change> subscriber) {
        subscribe(subscriber, Function.identity());
    }

    <T> void subscribe(Flow.Subscriber<? super T> subscriber, Function<Change, T> convert) {
        PullSubscription.start(new Outgoing(), convert, subscriber, callbacks);
    }

    /**
     * The position in the feed after the changes that were delivered. A {@link AittaTable#watch(WatchTarget,
     * ByteString) watch} that resumes from here may repeat a few of them. Empty before the watch has
     * {@linkplain #standing started}.
     */
    public synchronized ByteString token() {
        return delivered;
    }

    /** Closes the feed. Callers that wait get an {@link Unavailable}. Idempotent, does not wait. */
    @Override
    public void close() {
        stream.close();
        fail(closedFeed());
    }

    private static Unavailable closedFeed() {
        return new Unavailable(ErrorReason.FEED_CLOSED, "the feed is closed");
    }

    private void fail(AittaException why) {
        synchronized (this) {
            if (failure != null) {
                return;
            }
            failure = why;
        }
        if (!standing.isDone()) {
            callbacks.execute(() -> standing.completeExceptionally(why));
        }
        wakeReaders();
    }

    private void wakeReaders() {
        boolean isAwaited;
        Runnable subscriber;
        synchronized (this) {
            isAwaited = waiting != null;
            subscriber = wakeSubscriber;
            notifyAll();
        }
        if (isAwaited) {
            callbacks.execute(this::serveWaiting);
        }
        if (subscriber != null) {
            subscriber.run();
        }
    }

    /** The feed as its subscriber sees it. */
    private final class Outgoing implements PullSubscription.Source<Change> {
        @Override
        public void open(Runnable onChange) {
            synchronized (ChangeFeed.this) {
                if (wakeSubscriber != null) {
                    throw new IllegalStateException("the feed already has a subscriber");
                }
                wakeSubscriber = onChange;
            }
        }

        @Override
        public boolean isExhausted() {
            synchronized (ChangeFeed.this) {
                if (failure == null || !batches.isEmpty()) {
                    return false;
                }
                if (failure.reason() != ErrorReason.FEED_CLOSED) {
                    throw failure;
                }
                return true;
            }
        }

        @Override
        public @Nullable Change poll() {
            synchronized (ChangeFeed.this) {
                if (batches.isEmpty()) {
                    return null;
                }
            }
            return ChangeFeed.this.poll(Duration.ZERO).orElse(null);
        }

        @Override
        public void close() {
            ChangeFeed.this.close();
        }
    }

    /** Handles watch responses. One without events reports progress: it only advances the token. */
    private final class Incoming implements ResumableStream.Handler<WatchResponse> {
        @Override
        public void next(WatchResponse response) {
            var changes = new ArrayList<Change>(response.getEventsCount());
            response.getEventsList().forEach(event -> changes.add(Change.of(event)));
            synchronized (ChangeFeed.this) {
                enqueue(response.getToken(), changes);
            }
            if (!standing.isDone()) {
                callbacks.execute(() -> standing.complete(null));
            }
            if (changes.isEmpty()) {
                stream.request(1);
            } else {
                wakeReaders();
            }
        }

        @GuardedBy("ChangeFeed.this")
        private void enqueue(ByteString token, List<Change> changes) {
            if (!changes.isEmpty()) {
                var batch = new Batch();
                batch.changes.addAll(changes);
                batches.add(batch);
            }
            if (!token.isEmpty()) {
                received = token;
                if (batches.isEmpty()) {
                    delivered = token;
                } else {
                    batches.peekLast().token = token;
                }
            }
        }

        @Override
        public boolean shouldResume(AittaException why) {
            if (why.retryAfter().isPresent()) {
                return true;
            }
            fail(why);
            return false;
        }

        @Override
        public void closed() {
            fail(new Unavailable(ErrorReason.CLIENT_CLOSED, "the client is closed"));
        }
    }
}
