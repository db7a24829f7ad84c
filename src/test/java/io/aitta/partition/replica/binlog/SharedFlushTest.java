package io.aitta.partition.replica.binlog;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.reflect.Reflection;
import io.aitta.Await;
import io.aitta.storage.rocksdb.Store;
import io.aitta.storage.rocksdb.StoreException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Test;

class SharedFlushTest {
    private static final ActorTestKit KIT = ActorTestKit.create();
    private static final Duration LIMIT = Duration.ofSeconds(20);

    private final SharedFlush shared = new SharedFlush();
    private final AtomicInteger flushes = new AtomicInteger();
    private final Semaphore mayEnd = new Semaphore(0);
    private volatile boolean fails;

    private final Store store = Reflection.newProxy(Store.class, (proxy, flush, none) -> {
        flushes.incrementAndGet();
        mayEnd.acquire();
        if (fails) {
            throw new StoreException("the disk is full");
        }
        return null;
    });

    @AfterAll
    static void stop() {
        KIT.shutdownTestKit();
    }

    @Test
    void allRequestsDuringAFlushShareTheNextOne() {
        var first = request();
        Await.until("the first flush has begun", () -> flushes.get() == 1);
        var later = Stream.generate(this::request).limit(4_000).toList();
        mayEnd.release();
        assertThat(first).succeedsWithin(LIMIT);
        assertThat(later).noneMatch(CompletableFuture::isDone);
        mayEnd.release();
        later.forEach(request -> assertThat(request).succeedsWithin(LIMIT));
        assertThat(flushes).hasValue(2);
    }

    @Test
    void aFailedFlushFailsOnlyItsOwnRequests() {
        mayEnd.release(2);
        fails = true;
        assertThat(request()).failsWithin(LIMIT).withThrowableThat().withMessageContaining("the disk is full");
        fails = false;
        assertThat(request()).succeedsWithin(LIMIT);
    }

    private CompletableFuture<Void> request() {
        return shared.request(store, KIT.system()).toCompletableFuture();
    }
}
