package io.aitta.common.netty;

import io.aitta.common.round.RoundExecutor;
import io.netty.buffer.AbstractByteBufAllocator;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.ByteBufAllocator;
import io.netty.buffer.UnpooledDirectByteBuf;
import io.netty.buffer.UnpooledHeapByteBuf;
import io.netty.channel.Channel;
import io.netty.channel.ChannelFuture;
import io.netty.channel.ChannelPromise;
import io.netty.channel.DefaultChannelPromise;
import io.netty.channel.EventLoopGroup;
import io.netty.channel.IoEventLoop;
import io.netty.channel.IoHandle;
import io.netty.channel.IoHandler;
import io.netty.channel.IoRegistration;
import io.netty.channel.nio.NioIoHandle;
import io.netty.util.concurrent.AbstractScheduledEventExecutor;
import io.netty.util.concurrent.Future;
import io.netty.util.concurrent.ImmediateEventExecutor;
import io.netty.util.concurrent.Promise;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A Netty event loop that is not tied to one thread. The worker of a {@link RoundExecutor} alternates between Netty's
 * I/O and a round of the connections' commands, so a request is read, run and answered on one thread. If a command is
 * slow, another thread takes over the loop, and only the command's own connection waits. Netty's own loops cannot do
 * that, because they keep their thread for life.
 *
 * <p>One thread at a time is {@linkplain #inEventLoop in the event loop}: the polling thread while it handles I/O, or
 * otherwise a caller of {@link #executeHereIfFree}. So the tasks of {@link #execute} and the channels' handlers must be
 * short, and the tasks of {@link #executeInRound} must not touch a channel. Thread-safe.
 */
public final class RoundEventLoop extends AbstractScheduledEventExecutor implements IoEventLoop {
    private static final Logger LOG = LoggerFactory.getLogger(RoundEventLoop.class);
    /** The longest wait for I/O, if no task is scheduled. */
    private static final long IDLE_NANOS = TimeUnit.HOURS.toNanos(1);

    private final Queue<Runnable> ioTasks = new ConcurrentLinkedQueue<>();
    private final Promise<Void> terminated = ImmediateEventExecutor.INSTANCE.newPromise();
    private final ChannelSelector selector = new ChannelSelector();
    private final RoundExecutor rounds;
    private final ByteBufAllocator allocator;

    /**
     * Held by the thread that is in the event loop. It guards the channels and the scheduled tasks. Invariant: nobody
     * holds it while waiting for I/O, and only the polling thread ever waits for it.
     */
    private final LoopLock lock = new LoopLock();

    private volatile boolean isShuttingDown;

    /**
     * Starts the loop, which runs until {@link #shutdownGracefully}.
     *
     * @param smallReadBytes reads up to this size share one buffer
     */
    public RoundEventLoop(ThreadFactory threads, int smallReadBytes) {
        this(threads, smallReadBytes, null);
    }

    /** @param pool provides the heap buffers of the loop's channels; if it is null, each buffer is a new array */
    public RoundEventLoop(ThreadFactory threads, int smallReadBytes, @Nullable ByteBufAllocator pool) {
        allocator = new HeapAllocator(smallReadBytes, pool);
        rounds = RoundExecutor.eventLoop(new Poller(), threads);
        rounds.execute(() -> {});
    }

    /** The allocator for the channels of this loop. */
    public ByteBufAllocator allocator() {
        return allocator;
    }

    /** Runs a task that may be slow, outside of Netty. Tasks may overlap. After the shutdown, the task is dropped. */
    public void executeInRound(Runnable task) {
        try {
            rounds.execute(task);
        } catch (RejectedExecutionException shutDown) {
            LOG.debug("Dropping a task, because its event loop has stopped");
        }
    }

    /**
     * Runs a short task in the event loop. If the caller is such a task, or a scheduled one, the sockets are polled in
     * between, so tasks cannot starve the I/O. After the shutdown, the task is dropped: all channels are closed.
     */
    @Override
    public void execute(Runnable task) {
        if (!isTerminated()) {
            ioTasks.add(task);
            selector.wakeUp();
        }
    }

    /**
     * Runs a short task in the event loop, on the calling thread, which saves waking the polling thread. If a thread is
     * in the event loop already, this is {@link #execute}. The task may overtake the tasks that wait. Never blocks.
     */
    public void executeHereIfFree(Runnable task) {
        if (lock.isLocked() || !lock.tryLock()) {
            execute(task);
            return;
        }
        try {
            if (!isShuttingDown) {
                long deadline = nextScheduledTaskDeadlineNanos();
                safeExecute(task);
                if (nextScheduledTaskDeadlineNanos() != deadline) {
                    // The polling thread has to compute its timeout again.
                    execute(() -> {});
                }
            }
        } finally {
            lock.unlock();
        }
    }

    private final class Poller implements RoundExecutor.Poller {
        @Override
        public void poll(BooleanSupplier mayBlock) {
            long timeoutNanos;
            lock.lock();
            try {
                runIoTasks();
                if (isShuttingDown) {
                    terminate();
                    return;
                }
                long deadline = nextScheduledTaskDeadlineNanos();
                timeoutNanos = deadline < 0 ? IDLE_NANOS : deadline - ticker().nanoTime();
            } finally {
                lock.unlock();
            }
            selector.await(timeoutNanos, () -> ioTasks.isEmpty() && !isShuttingDown && mayBlock.getAsBoolean());
            lock.lock();
            try {
                selector.handleReady();
            } finally {
                lock.unlock();
            }
        }

        @Override
        public void wakeUp() {
            selector.wakeUp();
        }
    }

    private static final class LoopLock extends ReentrantLock {
        private static final long serialVersionUID = 1;

        boolean isHeldBy(Thread thread) {
            return getOwner() == thread;
        }
    }

    private void runIoTasks() {
        for (int waiting = ioTasks.size(); waiting > 0; waiting--) {
            safeExecute(ioTasks.remove());
        }
        long now = ticker().nanoTime();
        for (Runnable task; (task = pollScheduledTask(now)) != null; ) {
            safeExecute(task);
        }
    }

    private void terminate() {
        runIoTasks();
        do {
            selector.closeChannels();
            runIoTasks();
        } while (!ioTasks.isEmpty());
        cancelScheduledTasks();
        selector.close();
        rounds.shutdown();
        terminated.setSuccess(null);
    }

    @Override
    public boolean inEventLoop(Thread thread) {
        return lock.isHeldBy(thread);
    }

    @Override
    public RoundEventLoop next() {
        return this;
    }

    /** Returns null, because the loop belongs to no group. */
    @Override
    public @Nullable EventLoopGroup parent() {
        return null;
    }

    @Override
    public ChannelFuture register(Channel channel) {
        return register(new DefaultChannelPromise(channel, this));
    }

    @Override
    public ChannelFuture register(ChannelPromise promise) {
        return register(promise.channel(), promise);
    }

    @Override
    public ChannelFuture register(Channel channel, ChannelPromise promise) {
        channel.unsafe().register(this, promise);
        return promise;
    }

    /** A channel calls this in the event loop. */
    @Override
    public Future<IoRegistration> register(IoHandle handle) {
        try {
            return newSucceededFuture(selector.register((NioIoHandle) handle));
        } catch (Exception failure) {
            return newFailedFuture(failure);
        }
    }

    @Override
    public boolean isCompatible(Class<? extends IoHandle> handleType) {
        return NioIoHandle.class.isAssignableFrom(handleType);
    }

    @Override
    public boolean isIoType(Class<? extends IoHandler> handlerType) {
        return false;
    }

    /** Runs the waiting tasks, and closes all channels. There is no quiet period. Idempotent. */
    @Override
    public Future<?> shutdownGracefully(long quietPeriod, long timeout, TimeUnit unit) {
        isShuttingDown = true;
        execute(() -> {});
        return terminated;
    }

    @Override
    public void shutdown() {
        shutdownGracefully();
    }

    @Override
    public Future<?> terminationFuture() {
        return terminated;
    }

    @Override
    public boolean isShuttingDown() {
        return isShuttingDown;
    }

    @Override
    public boolean isShutdown() {
        return isTerminated();
    }

    @Override
    public boolean isTerminated() {
        return terminated.isDone();
    }

    @Override
    public boolean awaitTermination(long timeout, TimeUnit unit) throws InterruptedException {
        return terminated.await(timeout, unit);
    }

    /** Keeps buffers in the heap, which has a budget. Netty's default pools would hold native memory, which has none. */
    private static final class HeapAllocator extends AbstractByteBufAllocator {
        /** The buffer that all small reads and writes reuse. A TLS handler keeps it while a record is incomplete, and a full socket until it is sent. */
        private final ByteBuf reused;

        private final @Nullable ByteBufAllocator pool;

        HeapAllocator(int reusedBytes, @Nullable ByteBufAllocator pool) {
            this.pool = pool;
            reused = new UnpooledHeapByteBuf(this, reusedBytes, reusedBytes);
        }

        @Override
        public ByteBuf ioBuffer(int initialCapacity) {
            return initialCapacity <= reused.capacity() && reused.refCnt() == 1
                    ? reused.clear().retain()
                    : heapBuffer(initialCapacity);
        }

        @Override
        protected ByteBuf newHeapBuffer(int initialCapacity, int maxCapacity) {
            return pool == null
                    ? new UnpooledHeapByteBuf(this, initialCapacity, maxCapacity)
                    : pool.heapBuffer(initialCapacity, maxCapacity);
        }

        @Override
        protected ByteBuf newDirectBuffer(int initialCapacity, int maxCapacity) {
            return new UnpooledDirectByteBuf(this, initialCapacity, maxCapacity);
        }

        @Override
        public boolean isDirectBufferPooled() {
            return false;
        }
    }
}
