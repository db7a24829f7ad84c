package io.aitta.storage.journal;

import static org.assertj.core.api.Assertions.assertThat;

import com.typesafe.config.ConfigFactory;
import java.io.NotSerializableException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.LongStream;
import org.apache.pekko.actor.ActorIdentity;
import org.apache.pekko.actor.ActorRef;
import org.apache.pekko.actor.ActorSystem;
import org.apache.pekko.persistence.AtomicWrite;
import org.apache.pekko.persistence.DeleteMessagesSuccess;
import org.apache.pekko.persistence.DeleteSnapshotSuccess;
import org.apache.pekko.persistence.DeleteSnapshotsSuccess;
import org.apache.pekko.persistence.JournalProtocol;
import org.apache.pekko.persistence.JournalProtocol.DeleteMessagesTo;
import org.apache.pekko.persistence.JournalProtocol.RecoverySuccess;
import org.apache.pekko.persistence.JournalProtocol.ReplayMessages;
import org.apache.pekko.persistence.JournalProtocol.ReplayedMessage;
import org.apache.pekko.persistence.JournalProtocol.WriteMessageRejected;
import org.apache.pekko.persistence.JournalProtocol.WriteMessageSuccess;
import org.apache.pekko.persistence.JournalProtocol.WriteMessages;
import org.apache.pekko.persistence.Persistence;
import org.apache.pekko.persistence.PersistentEnvelope;
import org.apache.pekko.persistence.PersistentRepr;
import org.apache.pekko.persistence.SaveSnapshotSuccess;
import org.apache.pekko.persistence.SelectedSnapshot;
import org.apache.pekko.persistence.SnapshotMetadata;
import org.apache.pekko.persistence.SnapshotProtocol.DeleteSnapshot;
import org.apache.pekko.persistence.SnapshotProtocol.DeleteSnapshots;
import org.apache.pekko.persistence.SnapshotProtocol.LoadSnapshot;
import org.apache.pekko.persistence.SnapshotProtocol.LoadSnapshotResult;
import org.apache.pekko.persistence.SnapshotProtocol.SaveSnapshot;
import org.apache.pekko.persistence.SnapshotSelectionCriteria;
import org.apache.pekko.testkit.TestProbe;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import scala.Option;
import scala.concurrent.duration.FiniteDuration;
import scala.jdk.javaapi.CollectionConverters;
import scala.jdk.javaapi.OptionConverters;

/** What Pekko Persistence requires of a journal and a snapshot store, tested with the messages that a persistent actor sends them. */
class SegmentPluginsTest {
    private static final long ALL = Long.MAX_VALUE;
    private static final FiniteDuration TIMEOUT = FiniteDuration.create(30, TimeUnit.SECONDS);
    private static final AtomicInteger IDS = new AtomicInteger();
    private static Journal files;
    private static ActorSystem system;
    private static ActorRef journal;
    private static ActorRef snapshots;

    private final String id = "actor-" + IDS.incrementAndGet();
    private final TestProbe actor = new TestProbe(system);

    /** @param events the sequence numbers of the replayed events */
    private record Replay(List<Long> events, long highest) {}

    @BeforeAll
    static void open(@TempDir Path directory) {
        var config = Rig.segments(directory);
        files = Rig.open(config);
        system = ActorSystem.create("plugins", files.overrides().withFallback(config));
        var persistence = Persistence.get(system);
        journal = persistence.journalFor("segment-journal", ConfigFactory.empty());
        snapshots = persistence.snapshotStoreFor("segment-snapshot-store", ConfigFactory.empty());
    }

    @AfterAll
    static void close() {
        system.terminate();
        Rig.await(system.getWhenTerminated());
        files.close();
    }

    @Test
    void aReplayRespectsEveryCombinationOfBoundsAndLimit() {
        writeFiveEvents();
        for (long from = 1; from <= 6; from++) {
            for (long to : List.of(1L, 2L, 3L, 5L, ALL)) {
                for (long max : List.of(0L, 1L, 2L, 3L, ALL)) {
                    var expected = LongStream.rangeClosed(from, Math.min(to, 5))
                            .limit(max)
                            .boxed()
                            .toList();
                    assertThat(replay(id, from, to, max))
                            .as("%d to %d, at most %d", from, to, max)
                            .isEqualTo(new Replay(expected, 5));
                }
            }
        }
    }

    @Test
    void anotherActorHasNoEventsAndNoSnapshot() {
        writeFiveEvents();
        save(5, "state");
        assertThat(replay("other", 0, ALL, ALL)).isEqualTo(new Replay(List.of(), 0));
        assertThat(load("other", upTo(ALL, ALL), ALL)).isEmpty();
    }

    @Test
    void deletedEventsAreNotReplayedButTheHighestSequenceNumberStays() {
        writeFiveEvents();
        deleteEvents(3);
        assertThat(replay(id, 0, ALL, ALL)).isEqualTo(new Replay(List.of(4L, 5L), 5));
        deleteEvents(ALL);
        assertThat(replay(id, 0, ALL, ALL)).isEqualTo(new Replay(List.of(), 5));
    }

    @Test
    void anEventThatCannotBeSerializedIsRejectedAlone() {
        write(atomic(event(1)), atomic(event(2).withPayload(new Object())), atomic(event(3)));
        expectWritten(1);
        var rejected = expect(WriteMessageRejected.class);
        assertThat(rejected.message().sequenceNr()).isEqualTo(2);
        assertThat(rejected.cause()).isInstanceOf(NotSerializableException.class);
        expectWritten(3);
        assertThat(replay(id, 1, ALL, ALL)).isEqualTo(new Replay(List.of(1L, 3L), 3));
    }

    @Test
    void theNewestSnapshotWithinTheBoundsIsLoaded() {
        var first = save(10, "first");
        var second = save(20, "second");
        var third = save(30, "third");
        assertThat(load(id, upTo(ALL, ALL), ALL)).contains(third);
        assertThat(load(id, upTo(20, ALL), ALL)).contains(second);
        assertThat(load(id, upTo(ALL, ALL), 29)).contains(second);
        assertThat(load(id, upTo(20, timeOf(second)), ALL)).contains(second);
        assertThat(load(id, upTo(ALL, timeOf(second)), 20)).contains(second);
        assertThat(load(id, upTo(9, ALL), ALL)).isEmpty();
        assertThat(load(id, upTo(ALL, ALL), 9)).isEmpty();
        assertThat(load(id, upTo(ALL, timeOf(first) - 1), ALL)).isEmpty();
    }

    @Test
    void oneSnapshotIsDeletedByItsSequenceNumberAlone() {
        var first = save(10, "first");
        save(20, "second");
        var third = save(30, "third");
        actor.send(snapshots, new DeleteSnapshot(new SnapshotMetadata(id, 20, 0)));
        expect(DeleteSnapshotSuccess.class);
        assertThat(load(id, upTo(20, ALL), ALL)).contains(first);
        assertThat(load(id, upTo(ALL, ALL), ALL)).contains(third);
    }

    @Test
    void snapshotsAreDeletedOnlyWithinBothBounds() {
        save(10, "first");
        var second = save(20, "second");
        var third = save(30, "third");
        deleteSnapshots(upTo(20, timeOf(second) - 1));
        assertThat(load(id, upTo(20, ALL), ALL)).contains(second);
        deleteSnapshots(upTo(20, timeOf(second)));
        assertThat(load(id, upTo(20, ALL), ALL)).isEmpty();
        deleteSnapshots(upTo(29, ALL));
        assertThat(load(id, upTo(ALL, ALL), ALL)).contains(third);
    }

    @Test
    void aLargeSnapshotReplacesOneWithTheSameSequenceNumber() {
        save(10, "small");
        var large = save(10, "x".repeat(100_000));
        assertThat(load(id, upTo(ALL, ALL), ALL)).contains(large);
    }

    /** The serializer of this payload needs a manifest, and the actor system to resolve the reference. */
    private Object payload(String text) {
        return new ActorIdentity(text, Option.apply(actor.ref()));
    }

    private PersistentRepr event(long number) {
        return PersistentRepr.apply(payload("event " + number), number, id, "manifest", false, null, "writer");
    }

    private static PersistentEnvelope atomic(PersistentRepr... events) {
        return new AtomicWrite(CollectionConverters.asScala(List.of(events)).toList());
    }

    private void write(PersistentEnvelope... writes) {
        actor.send(
                journal,
                new WriteMessages(CollectionConverters.asScala(List.of(writes)).toList(), actor.ref(), 1));
        expect(JournalProtocol.WriteMessagesSuccessful$.class);
    }

    private void writeFiveEvents() {
        write(atomic(event(1)), atomic(event(2), event(3), event(4)), atomic(event(5)));
        LongStream.rangeClosed(1, 5).forEach(this::expectWritten);
    }

    private void expectWritten(long number) {
        assertThat(expect(WriteMessageSuccess.class).persistent()).isEqualTo(event(number));
    }

    /** Also checks that each replayed event equals the written one. */
    private Replay replay(String persistenceId, long from, long to, long max) {
        actor.send(journal, new ReplayMessages(from, to, max, persistenceId, actor.ref()));
        var numbers = new ArrayList<Long>();
        Object response = expect(Object.class);
        while (response instanceof ReplayedMessage replayed) {
            long number = replayed.persistent().sequenceNr();
            assertThat(replayed.persistent()).isEqualTo(event(number));
            numbers.add(number);
            response = expect(Object.class);
        }
        assertThat(response).isInstanceOf(RecoverySuccess.class);
        return new Replay(numbers, ((RecoverySuccess) response).highestSequenceNr());
    }

    private void deleteEvents(long to) {
        actor.send(journal, new DeleteMessagesTo(id, to, actor.ref()));
        expect(DeleteMessagesSuccess.class);
    }

    private SelectedSnapshot save(long number, String state) {
        actor.send(snapshots, new SaveSnapshot(new SnapshotMetadata(id, number, 0), payload(state)));
        return SelectedSnapshot.create(expect(SaveSnapshotSuccess.class).metadata(), payload(state));
    }

    private Optional<SelectedSnapshot> load(String persistenceId, SnapshotSelectionCriteria criteria, long to) {
        actor.send(snapshots, new LoadSnapshot(persistenceId, criteria, to));
        return OptionConverters.toJava(expect(LoadSnapshotResult.class).snapshot());
    }

    private void deleteSnapshots(SnapshotSelectionCriteria criteria) {
        actor.send(snapshots, new DeleteSnapshots(id, criteria));
        expect(DeleteSnapshotsSuccess.class);
    }

    private static SnapshotSelectionCriteria upTo(long number, long millis) {
        return SnapshotSelectionCriteria.create(number, millis);
    }

    private static long timeOf(SelectedSnapshot snapshot) {
        return snapshot.metadata().timestamp();
    }

    private <T> T expect(Class<T> type) {
        return actor.expectMsgClass(TIMEOUT, type);
    }
}
