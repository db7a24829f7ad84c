package io.aitta.journal;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.metrics.JournalMetrics;
import java.io.NotSerializableException;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** While a disk is full or broken, the journal acknowledges only rows that are stored. It recovers when the disk does. */
class JournalFailureTest {
    @TempDir
    Path directory;

    private Journal journal;
    private final Set<Long> acknowledged = new ConcurrentSkipListSet<>();
    private long next = 1;
    private volatile boolean begun;

    @BeforeEach
    void open() {
        FaultyFilePath.register();
        journal = Rig.open(Rig.h2(directory, "faulty:"));
    }

    @AfterEach
    void close() {
        FaultyFilePath.full = false;
        FaultyFilePath.cannotForce = false;
        journal.close();
    }

    @Test
    void aFullDiskFailsWritesAndTheJournalIsOpenAgainWhenThereIsSpace() throws Exception {
        writeSome(50);
        FaultyFilePath.full = true;
        assertFails();
        assertFails();
        FaultyFilePath.full = false;
        writeUntilItWorks();
        writeSome(50);
        assertAllThere();
    }

    @Test
    void afterAFailedForceNothingIsAcknowledgedUntilTheFileWasOpenedAnew() throws Exception {
        writeSome(50);
        FaultyFilePath.cannotForce = true;
        assertFails();
        assertFails();
        FaultyFilePath.cannotForce = false;
        writeUntilItWorks();
        assertAllThere();
        journal.close();
        journal = Rig.open(Rig.h2(directory, "faulty:"));
        assertAllThere();
    }

    @Test
    void theJournalIsOpenAgainForReadersThoughNobodyWrites() {
        writeSome(50);
        FaultyFilePath.full = true;
        assertFails();
        FaultyFilePath.full = false;
        long until = System.nanoTime() + TimeUnit.SECONDS.toNanos(20);
        while (!isReadable()) {
            assertThat(System.nanoTime()).as("still not readable").isLessThan(until);
        }
        assertAllThere();
    }

    @Test
    void connectionsFromBeforeAFailureDoNotStandInTheWayOfThoseAfterIt() throws Exception {
        for (int i = 0; i < 5; i++) {
            writeSome(50);
            assertAllThere();
            FaultyFilePath.full = true;
            assertFails();
            FaultyFilePath.full = false;
            writeUntilItWorks();
            // The first read may find that its connection is dead.
            isReadable();
            assertAllThere();
        }
    }

    @Test
    void aReadThatFailsWithAnUndeclaredExceptionIsAnswered() {
        writeSome(1);
        assertAllThere();
        var read = journal.read("a", 0, (rows, replica) -> throwUndeclared(new NotSerializableException("an event")));
        assertThatThrownBy(() -> read.get(20, TimeUnit.SECONDS)).hasRootCauseInstanceOf(NotSerializableException.class);
        assertAllThere();
    }

    @Test
    void aReadThatFailsWithAnErrorIsAnswered() {
        writeSome(1);
        var read = journal.read("a", 0, (rows, replica) -> {
            throw new NoClassDefFoundError("a class whose file was replaced");
        });
        assertThatThrownBy(() -> read.get(20, TimeUnit.SECONDS)).hasRootCauseInstanceOf(NoClassDefFoundError.class);
        assertAllThere();
    }

    /** Nobody would start the writer's thread again, and all replicas of the node would wait for it. */
    @Test
    void theWriterOutlivesAnErrorWhileItTidiesUpOrOpensTheDatabase() throws Exception {
        var settings = JournalSettings.from(Rig.rocks(directory.resolve("other")));
        var errors = new LinkedBlockingQueue<>(List.of("tidy", "openForWriting"));
        var real = new RocksDatabase(settings);
        var database = (JournalDatabase) Proxy.newProxyInstance(
                getClass().getClassLoader(), new Class<?>[] {JournalDatabase.class}, (self, method, arguments) -> {
                    if (begun && method.getName().equals(errors.peek())) {
                        throw new NoClassDefFoundError(errors.remove());
                    }
                    try {
                        return method.invoke(real, arguments);
                    } catch (InvocationTargetException failure) {
                        throw failure.getCause();
                    }
                });
        try (var writer = new JournalWriter(database, settings, new ReplicaNumbers(), JournalMetrics.none())) {
            begun = true;
            long next = 1;
            while (!errors.isEmpty() || next < 3) {
                var row = Rig.row(next, new byte[10]);
                try {
                    writer.insert("a", List.of(row)).get(20, TimeUnit.SECONDS);
                    next++;
                } catch (java.util.concurrent.ExecutionException failed) {
                    assertThat(failed).hasCauseInstanceOf(JournalException.class);
                }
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

    private boolean isReadable() {
        try {
            Rig.rows(journal, "a");
            return true;
        } catch (JournalException notOpen) {
            return false;
        }
    }

    @Test
    void aNodeThatEndsWithAFullDiskStartsAgainWithAllThatWasAcknowledged() throws Exception {
        writeSome(50);
        FaultyFilePath.full = true;
        assertFails();
        journal.close();
        assertThatThrownBy(() -> Rig.open(Rig.h2(directory, "faulty:")))
                .isInstanceOf(JournalException.class)
                .hasMessageContaining("No space left on device");
        FaultyFilePath.full = false;
        journal = Rig.open(Rig.h2(directory, "faulty:"));
        assertAllThere();
        writeSome(10);
        assertAllThere();
    }

    @Test
    void whileTheDiskHangsTheJournalTellsForHowLongWithoutHangingItself() throws Exception {
        writeSome(50);
        awaitUnanswered(0);
        FaultyFilePath.hanging = new CountDownLatch(1);
        var unanswered = write();
        var queued = write();
        awaitUnanswered(100);
        assertThat(journal.whyClosed()).isEmpty();
        assertThat(unanswered).isNotDone();
        FaultyFilePath.hanging.countDown();
        FaultyFilePath.hanging = null;
        Rig.await(queued);
        awaitUnanswered(0);
        writeSome(10);
        assertAllThere();
    }

    private void awaitUnanswered(int millis) {
        long until = System.nanoTime() + TimeUnit.SECONDS.toNanos(20);
        while (millis == 0
                ? journal.unansweredNanos() > 0
                : journal.unansweredNanos() < TimeUnit.MILLISECONDS.toNanos(millis)) {
            assertThat(System.nanoTime()).as("unanswered for %d ms", millis).isLessThan(until);
            Thread.onSpinWait();
        }
    }

    @Test
    void whyTheJournalFailsWritesIsToldUntilItIsOpenAgain() throws Exception {
        writeSome(10);
        assertThat(journal.whyClosed()).isEmpty();
        FaultyFilePath.full = true;
        assertFails();
        assertThat(journal.whyClosed().orElseThrow()).contains("No space left on device");
        FaultyFilePath.full = false;
        writeUntilItWorks();
        assertThat(journal.whyClosed()).isEmpty();
    }

    private CompletableFuture<Void> write() {
        long n = next++;
        return Rig.write(journal, "a", n, new byte[300])
                .thenRun(() -> acknowledged.add(n))
                .toCompletableFuture();
    }

    private void writeSome(int rows) {
        for (int i = 0; i < rows; i++) {
            Rig.await(write());
        }
    }

    private void assertFails() {
        assertThatThrownBy(() -> Rig.await(write()))
                .isInstanceOf(JournalException.class)
                .hasMessageContaining("whether the write is in it is not known");
    }

    private void writeUntilItWorks() throws Exception {
        long until = System.nanoTime() + TimeUnit.SECONDS.toNanos(20);
        while (true) {
            try {
                write().get(20, TimeUnit.SECONDS);
                return;
            } catch (java.util.concurrent.ExecutionException e) {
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
