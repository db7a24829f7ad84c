package io.aitta.storage.journal;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.io.NotSerializableException;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * The journal survives errors of its database and of its callers. {@link JournalDiskFaultsTest} has the faults of a
 * real disk.
 */
class JournalFailureTest {
    @TempDir
    Path directory;

    private Journal journal;
    private final Set<Long> acknowledged = new ConcurrentSkipListSet<>();
    private long next = 1;
    private volatile boolean begun;

    @BeforeEach
    void open() {
        journal = Rig.open(Rig.segments(directory));
    }

    @AfterEach
    void close() {
        journal.close();
    }

    /**
     * The kernel may drop the pages that it failed to write, so a second fsync of the same open file proves nothing.
     */
    @ParameterizedTest
    @ValueSource(strings = {"segments", "h2"})
    void nothingIsAcknowledgedAfterAFailedFsyncUntilTheJournalHasRecovered(String backend) throws Exception {
        var config = Rig.config(backend, directory.resolve("other"));
        var failNextFsync = new AtomicBoolean();
        var mustReopen = new AtomicBoolean();
        Rig.Interceptor interceptor = method -> {
            // The fsyncs of H2's maintenance are not meant.
            boolean isOfWrite = !Thread.currentThread().getName().equals("aitta-journal-sql");
            if (method.equals("sync") && isOfWrite && failNextFsync.getAndSet(false)) {
                mustReopen.set(true);
                throw new IOException("Input/output error");
            }
            if (method.equals("truncate") || method.equals("open")) {
                mustReopen.set(false);
            }
            return true;
        };
        try (var target = Rig.openIntercepted(config, interceptor)) {
            writeUntilAcknowledged(target);
            failNextFsync.set(true);
            assertThatThrownBy(() -> Rig.await(write(target)))
                    .isInstanceOf(JournalException.class)
                    .hasMessageContainingAll("Input/output error", "whether the write is in it is not known");
            writeUntilAcknowledged(target);
            assertThat(mustReopen).isFalse();
        }
        try (var reopened = Rig.open(config)) {
            assertThat(Rig.rows(reopened, "a")).map(EventRow::sequenceNumber).containsAll(acknowledged);
        }
    }

    @Test
    void aReadThatThrowsAnUndeclaredExceptionFailsItsFuture() {
        writeSome(1);
        assertAllThere();
        var read = journal.readers().submit(() -> throwUndeclared(new NotSerializableException("an event")));
        assertThatThrownBy(() -> read.get(20, TimeUnit.SECONDS)).hasRootCauseInstanceOf(NotSerializableException.class);
        assertAllThere();
    }

    @Test
    void aReadThatThrowsAnErrorFailsItsFuture() {
        writeSome(1);
        var read = journal.readers().submit(() -> {
            throw new NoClassDefFoundError("a class whose file was replaced");
        });
        assertThatThrownBy(() -> read.get(20, TimeUnit.SECONDS)).hasRootCauseInstanceOf(NoClassDefFoundError.class);
        assertAllThere();
    }

    /** Nobody would start the writer's thread again, and all replicas of the node would wait for it. */
    @ParameterizedTest
    @CsvSource({"segments, write, truncate", "h2, tidy, open"})
    void theJournalOutlivesAnErrorWhileItWorksOrRecovers(String backend, String working, String recovering) {
        var errors = new LinkedBlockingQueue<>(List.of(working, recovering));
        Rig.Interceptor interceptor = method -> {
            if (begun && method.equals(errors.peek())) {
                throw new NoClassDefFoundError(errors.remove());
            }
            return true;
        };
        try (var target = Rig.openIntercepted(Rig.config(backend, directory.resolve("other")), interceptor)) {
            begun = true;
            while (!errors.isEmpty() || acknowledged.size() < 2) {
                writeUntilAcknowledged(target);
            }
        }
    }

    @Test
    void aResultThatCannotBeConvertedFailsItsFuture() {
        var read = Futures.toScala(CompletableFuture.completedFuture("a row"), row -> {
            throw new IllegalStateException("it does not decode");
        });
        assertThat(read.isCompleted()).isTrue();
        assertThat(read.value().get().isFailure()).isTrue();
    }

    @SuppressWarnings("unchecked")
    private static <E extends Exception> int throwUndeclared(Exception failure) throws E {
        throw (E) failure;
    }

    @Test
    @SuppressWarnings("try")
    void theJournalReportsTheDurationOfADiskHangWithoutBlocking() {
        writeSome(50);
        awaitBusy(0);
        CompletableFuture<Void> queued;
        try (var disk = new StalledDisk(journal, "a")) {
            queued = write(journal);
            awaitBusy(100);
            assertThat(journal.whyClosed()).isEmpty();
            assertThat(queued).isNotDone();
        }
        Rig.await(queued);
        awaitBusy(0);
        writeSome(10);
        assertAllThere();
    }

    @Test
    void aDatabaseThatHangsIsReportedToo() {
        var hang = new CompletableFuture<Boolean>();
        journal.close();
        journal = Rig.openIntercepted(
                Rig.h2(directory.resolve("other")), method -> !begun || !method.equals("sync") || hang.join());
        begun = true;
        try {
            var queued = write(journal);
            awaitBusy(100);
            assertThat(queued).isNotDone();
        } finally {
            hang.complete(true);
        }
        awaitBusy(0);
    }

    private void awaitBusy(int millis) {
        long until = System.nanoTime() + TimeUnit.SECONDS.toNanos(20);
        while (millis == 0 ? journal.busyNanos() > 0 : journal.busyNanos() < TimeUnit.MILLISECONDS.toNanos(millis)) {
            assertThat(System.nanoTime()).as("busy for %d ms", millis).isLessThan(until);
            Thread.onSpinWait();
        }
    }

    private CompletableFuture<Void> write(Journal target) {
        long n = next++;
        return Rig.write(target, "a", n, new byte[300])
                .thenRun(() -> acknowledged.add(n))
                .toCompletableFuture();
    }

    private void writeSome(int rows) {
        for (int i = 0; i < rows; i++) {
            Rig.await(write(journal));
        }
    }

    private void writeUntilAcknowledged(Journal target) {
        long until = System.nanoTime() + TimeUnit.SECONDS.toNanos(20);
        while (true) {
            try {
                Rig.await(write(target));
                return;
            } catch (JournalException e) {
                assertThat(System.nanoTime())
                        .as("still failing: %s", e.getMessage())
                        .isLessThan(until);
            }
        }
    }

    private void assertAllThere() {
        Set<Long> there =
                Rig.rows(journal, "a").stream().map(EventRow::sequenceNumber).collect(Collectors.toSet());
        assertThat(there).containsAll(acknowledged);
    }
}
