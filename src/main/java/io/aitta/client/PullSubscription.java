package io.aitta.client;

import java.util.Objects;
import java.util.concurrent.Executor;
import java.util.concurrent.Flow;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Delivers the items of a scan or a feed to a subscriber, by the rules of Reactive Streams. It has no buffer: an item
 * leaves its source only when the subscriber has asked for it, so a feed's token never runs ahead of the subscriber. All
 * signals run on the callback executor, one at a time, and no thread waits for the source. Thread-safe.
 *
 * @param <S> the items of the source
 * @param <T> the items of the subscriber
 */
final class PullSubscription<S, T> implements Flow.Subscription {
    /** Used by one thread at a time. No method blocks. */
    interface Source<S> {
        /** @param onChange must be run whenever one of the other methods may have a new result */
        void open(Runnable onChange);

        /**
         * Returns whether all items have been taken, and no more will come.
         *
         * @throws RuntimeException if the source has failed, and has no items left
         */
        boolean isExhausted();

        /** Takes the next item; null if none is available now. */
        @Nullable
        S poll();

        void close();
    }

    private enum State {
        NEW,
        ACTIVE,
        ENDED
    }

    private final Source<S> source;
    private final Function<S, T> convert;
    private final Flow.Subscriber<? super T> subscriber;
    private final Executor callbacks;
    private final AtomicLong demand = new AtomicLong();
    /** Elects the delivering thread. It counts the calls of {@link #wake} that this thread has yet to serve. */
    private final AtomicInteger wakeUps = new AtomicInteger();

    private volatile boolean isCancelled;
    private volatile boolean hasInvalidDemand;
    /** Only the delivering thread uses it. */
    private State state = State.NEW;

    private PullSubscription(
            Source<S> source, Function<S, T> convert, Flow.Subscriber<? super T> subscriber, Executor callbacks) {
        this.source = source;
        this.convert = convert;
        this.subscriber = Objects.requireNonNull(subscriber, "subscriber");
        this.callbacks = callbacks;
    }

    /** @param convert if it throws, the subscriber gets the exception */
    static <S, T> void start(
            Source<S> source, Function<S, T> convert, Flow.Subscriber<? super T> subscriber, Executor callbacks) {
        new PullSubscription<>(source, convert, subscriber, callbacks).wake();
    }

    @Override
    public void request(long items) {
        if (items <= 0) {
            hasInvalidDemand = true;
        } else {
            demand.accumulateAndGet(items, (old, more) -> old + more < 0 ? Long.MAX_VALUE : old + more);
        }
        wake();
    }

    @Override
    public void cancel() {
        isCancelled = true;
        wake();
    }

    private void wake() {
        if (wakeUps.getAndIncrement() == 0) {
            callbacks.execute(this::deliver);
        }
    }

    private void deliver() {
        try {
            for (int seen = 1; seen != 0; seen = wakeUps.addAndGet(-seen)) {
                if (state == State.NEW) {
                    state = State.ACTIVE;
                    subscriber.onSubscribe(this);
                    open();
                }
                for (T item = next(); item != null; item = next()) {
                    subscriber.onNext(item);
                }
            }
        } catch (RuntimeException | Error brokenSubscriber) {
            end(); // as rule 2.13 demands
            throw brokenSubscriber;
        }
    }

    private void open() {
        try {
            source.open(this::wake);
        } catch (IllegalStateException taken) {
            state = State.ENDED; // the source stays open for its other subscriber
            subscriber.onError(taken);
        }
    }

    /** Returns the next item that the subscriber has asked for, or else null. Signals the end if it has come. */
    private @Nullable T next() {
        if (isCancelled || state == State.ENDED) {
            end();
            return null;
        }
        try {
            if (hasInvalidDemand) {
                throw new IllegalArgumentException("a subscriber must request a positive number of items (rule 3.9)");
            }
            if (!source.isExhausted()) {
                S item = demand.get() > 0 ? source.poll() : null;
                if (item == null) {
                    return null;
                }
                demand.decrementAndGet();
                return convert.apply(item);
            }
        } catch (RuntimeException e) {
            end();
            subscriber.onError(e);
            return null;
        }
        end();
        subscriber.onComplete();
        return null;
    }

    private void end() {
        if (state != State.ENDED) {
            state = State.ENDED;
            source.close();
        }
    }
}
