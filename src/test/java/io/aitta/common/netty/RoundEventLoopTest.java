package io.aitta.common.netty;

import static org.assertj.core.api.Assertions.assertThat;

import io.netty.buffer.Unpooled;
import io.netty.channel.socket.nio.NioSocketChannel;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** An idle loop waits for an hour, so a missing wake-up makes a test hang. */
@Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class RoundEventLoopTest {
    private final RoundEventLoop loop = new RoundEventLoop(Executors.defaultThreadFactory(), 1024);

    @AfterEach
    void stop() throws InterruptedException {
        assertThat(loop.shutdownGracefully().await(20, TimeUnit.SECONDS)).isTrue();
    }

    @Test
    void aCallerIsInTheEventLoopOnlyDuringItsTask() throws InterruptedException {
        var wasInLoop = new AtomicBoolean();
        runAsCaller(() -> wasInLoop.set(loop.inEventLoop()));
        assertThat(wasInLoop).isTrue();
        assertThat(loop.inEventLoop()).isFalse();
    }

    @Test
    void aCallerDoesNotWaitForABusyLoopButLeavesItsTaskThere() throws Exception {
        var begun = new CompletableFuture<Thread>();
        var gate = new CompletableFuture<Void>();
        loop.execute(() -> {
            begun.complete(Thread.currentThread());
            gate.join();
        });
        begun.get();
        var ranOn = new CompletableFuture<Thread>();
        loop.executeHereIfFree(() -> ranOn.complete(Thread.currentThread()));
        assertThat(ranOn).isNotDone();
        gate.complete(null);
        assertThat(ranOn.get()).isNotEqualTo(Thread.currentThread());
    }

    @Test
    void aTimerThatACallerHasSetFires() throws Exception {
        var fired = new CompletableFuture<Boolean>();
        runAsCaller(() -> loop.schedule(() -> fired.complete(true), 1, TimeUnit.MILLISECONDS));
        assertThat(fired.get()).isTrue();
    }

    @Test
    void thePollingThreadWritesWhatACallerCouldNot() throws Exception {
        var channel = new NioSocketChannel();
        channel.config().setSendBufferSize(4096);
        try (var peer = connect(channel)) {
            var bytes = new byte[1 << 20];
            var wasComplete = new AtomicBoolean();
            runAsCaller(() -> wasComplete.set(
                    channel.writeAndFlush(Unpooled.wrappedBuffer(bytes)).isDone()));
            assertThat(wasComplete).isFalse();
            assertThat(peer.getInputStream().readNBytes(bytes.length)).isEqualTo(bytes);
        }
    }

    @Test
    void thePeerLearnsThatACallerHasClosedAChannel() throws Exception {
        var channel = new NioSocketChannel();
        try (var peer = connect(channel)) {
            runAsCaller(channel::close);
            assertThat(peer.getInputStream().read()).isEqualTo(-1);
        }
    }

    @Test
    void theTasksOfManyCallersAllRunAndNeverOverlap() throws InterruptedException {
        var inLoop = new Semaphore(1);
        var done = new Semaphore(0);
        var overlapped = new AtomicBoolean();
        IntStream.range(0, 20_000)
                .parallel()
                .forEach(i -> loop.executeHereIfFree(() -> {
                    if (inLoop.tryAcquire()) {
                        inLoop.release();
                    } else {
                        overlapped.set(true);
                    }
                    done.release();
                }));
        done.acquire(20_000);
        assertThat(overlapped).isFalse();
    }

    private Socket connect(NioSocketChannel channel) throws IOException, InterruptedException {
        try (var server = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            channel.config().setAllocator(loop.allocator());
            loop.register(channel).sync();
            channel.connect(server.getLocalSocketAddress()).sync();
            return server.accept();
        }
    }

    /** Runs a task in the event loop on this thread. The pause lets the polling thread begin to wait. */
    private void runAsCaller(Runnable task) throws InterruptedException {
        var caller = Thread.currentThread();
        var hasRun = new AtomicBoolean();
        while (!hasRun.get()) {
            Thread.sleep(20);
            loop.executeHereIfFree(() -> {
                if (Thread.currentThread() == caller) {
                    task.run();
                    hasRun.set(true);
                }
            });
        }
    }
}
