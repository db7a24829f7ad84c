package io.aitta.common.netty;

import io.netty.channel.IoOps;
import io.netty.channel.IoRegistration;
import io.netty.channel.nio.NioIoEvent;
import io.netty.channel.nio.NioIoHandle;
import io.netty.channel.nio.NioIoOps;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.channels.CancelledKeyException;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Waits until Netty's NIO channels are ready. Netty's own {@code NioIoHandler} waits and runs the channels' handlers in
 * one call. Here these are two calls, so that another thread can use the channels during the wait.
 *
 * <p>The polling thread calls {@link #await} outside of the event loop. Any thread may call {@link #wakeUp}. All other
 * methods are called in the event loop.
 */
final class ChannelSelector {
    private static final Logger LOG = LoggerFactory.getLogger(ChannelSelector.class);

    private final Selector selector;

    /** The keys that the last wait has found ready. Only the polling thread uses the list. */
    private final List<SelectionKey> ready = new ArrayList<>();

    private final Consumer<SelectionKey> addReady = ready::add;

    /**
     * Invariant: this is set before the polling thread decides to block. So a thread that creates work and then reads
     * false here needs no system call, because the decision will see that work.
     */
    private volatile boolean mayBeBlocked;

    ChannelSelector() {
        try {
            selector = Selector.open();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    IoRegistration register(NioIoHandle handle) throws IOException {
        var registration = new Registration(handle, handle.selectableChannel().register(selector, 0));
        registration.key.attach(registration);
        handle.registered();
        return registration;
    }

    /**
     * Finds the channels that are ready. If there are none, waits for one, for the timeout or for {@link #wakeUp}.
     *
     * @param mayBlock tells whether the call may wait
     */
    void await(long timeoutNanos, BooleanSupplier mayBlock) {
        mayBeBlocked = true;
        try {
            if (timeoutNanos > 0 && mayBlock.getAsBoolean()) {
                selector.select(addReady, TimeUnit.NANOSECONDS.toMillis(timeoutNanos - 1) + 1);
            } else {
                selector.selectNow(addReady);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        } finally {
            mayBeBlocked = false;
        }
        if (Thread.interrupted()) {
            LOG.debug("Ignoring an interrupt, which would end every further wait at once");
        }
    }

    /** Ends the wait in progress, if there is one. */
    void wakeUp() {
        if (mayBeBlocked) {
            selector.wakeup();
        }
    }

    /** Lets the channels that {@link #await} has found do their I/O. */
    void handleReady() {
        for (var key : ready) {
            ((Registration) key.attachment()).handle();
        }
        ready.clear();
    }

    void closeChannels() {
        List.copyOf(selector.keys()).forEach(key -> ((Registration) key.attachment()).closeChannel());
    }

    void close() {
        try {
            selector.close();
        } catch (IOException e) {
            LOG.warn("A selector cannot be closed", e);
        }
    }

    /** A wait in progress does not see the changes of a key, so each change ends the wait. */
    private final class Registration implements IoRegistration, NioIoEvent {
        private final NioIoHandle handle;
        private final SelectionKey key;
        private boolean isCancelled;

        Registration(NioIoHandle handle, SelectionKey key) {
            this.handle = handle;
            this.key = key;
        }

        void handle() {
            try {
                if (isValid()) {
                    handle.handle(this, this);
                }
            } catch (CancelledKeyException closed) {
                closeChannel();
            } catch (RuntimeException | Error e) {
                // The other channels must still be served.
                LOG.warn("The I/O of a connection has failed unexpectedly", e);
            }
        }

        void closeChannel() {
            try {
                // A cancelled channel is closed already, or belongs to another loop.
                if (cancel()) {
                    handle.close();
                }
            } catch (Exception e) {
                LOG.debug("A channel cannot be closed", e);
            }
        }

        @Override
        public NioIoOps ops() {
            return NioIoOps.valueOf(key.readyOps());
        }

        @Override
        @SuppressWarnings({"unchecked", "TypeParameterUnusedInFormals"}) // Netty's signature.
        public <T> T attachment() {
            return (T) key;
        }

        @Override
        public long submit(IoOps ops) {
            if (!isValid()) {
                return -1;
            }
            int interest = ((NioIoOps) ops).value();
            key.interestOps(interest);
            wakeUp();
            return interest;
        }

        @Override
        public boolean isValid() {
            return key.isValid();
        }

        @Override
        public boolean cancel() {
            if (isCancelled) {
                return false;
            }
            isCancelled = true;
            key.cancel();
            wakeUp();
            handle.unregistered();
            return true;
        }
    }
}
