package io.aitta.partition.replica;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.LiveFiles;
import io.aitta.common.HeapShare;
import io.aitta.common.SizeLimits;
import io.aitta.kv.Operations;
import io.aitta.kv.TestOperations;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.GetReply;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WritePolicy;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.raft.Command;
import io.aitta.raft.Input;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Status;
import io.aitta.raft.Term;
import io.aitta.storage.journal.StalledDisk;
import java.lang.ref.WeakReference;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Real replicas at the limits of sizes and queues, and while their disks fail: a partition survives all of it. */
@Tag("slow")
class ReplicaLimitsTest extends LiveGroup {
    @Test
    void aReplicaThatMissedMoreEntriesThanFitIntoOneMessageCatchesUp() {
        start(Statuses.N1);
        var first = nodes.get(0);
        var second = node("n2", dir.resolve("n2"));
        first.await("it knows n2", () -> first.health.isReachable(Statuses.N2));
        assignments.give(P, Statuses.N1, Statuses.N2);
        second.review();
        first.replicas
                .get(P)
                .actor()
                .tell(new ReplicaLog.Decide(new Input.ChangeMembership(new Input.Change.AddLearner(Statuses.N2))));
        first.write(P, "first", new byte[10]);
        second.await("n2 follows", () -> reached(second) > 1 && reached(second) == reached(first));
        first.takeForDead(second);
        second.close();
        nodes.remove(second);
        first.await("n2 is away", () -> !first.health.isReachable(Statuses.N2));
        // Two and a half megabytes, most of them no longer in memory.
        for (int i = 0; i < 600; i++) {
            first.write(P, "key" + i, new byte[4096]);
        }
        var again = node("n2", dir.resolve("n2"));
        again.review();
        again.await("n2 has caught up", () -> reached(again) == reached(first));
    }

    /** Otherwise the node could not take the memory back from an idle replica. */
    @Test
    void onlyTheNodesCacheHoldsAppliedEntries() {
        start(Statuses.N1, Statuses.N2);
        var applied = new CopyOnWriteArrayList<WeakReference<Command>>();
        for (var node : nodes) {
            node.replicas.get(P).appliedListeners().add(entry -> {
                if (entry.command() instanceof Command.Data) {
                    applied.add(new WeakReference<>(entry.command()));
                }
            });
        }
        var primary = primary().orElseThrow();
        primary.write(P, "k", new byte[100_000]);
        primary.await("both have applied it", () -> applied.size() >= 2);
        for (var node : nodes) {
            assertThat(node.resources.heap().usedBytes(HeapShare.LOG_CACHE)).isGreaterThan(100_000);
            node.replicas.get(P).cachedEntries.clear();
        }

        primary.await("the entries are collected", () -> {
            System.gc();
            return applied.stream().allMatch(command -> command.refersTo(null));
        });
    }

    /** The request has more bytes than a message between nodes. */
    @Test
    void manyLongKeysAreReadFromAnotherNode() {
        start(Statuses.N1, Statuses.N2);
        var primary = primary().orElseThrow();
        var other = otherThan(primary);
        primary.write(P, "k", new byte[3]);
        var keys = IntStream.range(0, 3_000)
                .mapToObj(i -> ("k".repeat(1_000) + i).getBytes(StandardCharsets.UTF_8))
                .toList();
        var response = other.router.read(P, keys, ReadLevel.STRONG, System.nanoTime() + TimeUnit.SECONDS.toNanos(10));
        assertThat(response.toCompletableFuture()
                        .orTimeout(20, TimeUnit.SECONDS)
                        .join())
                .isInstanceOfSatisfying(
                        GetReply.Found.class,
                        found -> assertThat(found.outcomes()).hasSize(keys.size()));
    }

    private static long reached(LiveNode node) {
        var replica = node.replicas.get(P);
        return replica == null ? 0 : replica.appliedIndex();
    }

    @Test
    void aBusyReplicaRestartsHoweverMuchWasWrittenDuringAFlush() {
        start(Statuses.N1);
        var node = nodes.get(0);
        node.write(P, "first", new byte[3]);
        var applyState = node.replicas.get(P).store().applyState();
        node.store.flush();
        for (int i = 0; i < 1_200; i++) {
            node.write(P, "key" + i, new byte[3]);
        }
        long before = node.journal.queueDepth();
        node.replicas
                .get(P)
                .decide(new Input.StoreFlushed(
                        new LogIndex(applyState.getAppliedIndex()), new Term(applyState.getAppliedTerm())));
        node.write(P, "last", new byte[3]);
        node.await("the checkpoint is saved", () -> node.journal.queueDepth() <= before);
        // The copy is like the disk after a kill: data that the store has not flushed is lost.
        var killed = dir.resolve("killed");
        LiveFiles.copy(dir.resolve("n1"), killed);
        node.close();
        nodes.clear();
        var again = node("n1", killed);
        again.review();
        again.await("it is primary", () -> again.isPrimary(P));
        assertThat(again.read(P, "last", ReadLevel.STRONG)).hasSize(3);
        assertThat(again.read(P, "key1199", ReadLevel.STRONG)).hasSize(3);
    }

    /** Each append changes the whole value, so the first ones use up what one log entry may change. */
    @Test
    void noFastWriteIsAcknowledgedAndThenRejected() {
        start(Statuses.N1);
        var node = nodes.get(0);
        int before = 200_000;
        node.write(P, "k", new byte[before]);
        var append =
                TestOperations.append(ByteString.copyFromUtf8("k"), ByteString.copyFromUtf8("+"), 0, 512 << 10, null);
        var responses = new CopyOnWriteArrayList<WriteReply>();
        node.router.write(
                Collections.nCopies(10, Write.toPartition(P, append)),
                Acknowledgement.FAST,
                System.nanoTime() + TimeUnit.SECONDS.toNanos(20),
                WritePolicy.FAIL_FAST,
                response -> responses.add(response.reply()));
        node.await("all responses", () -> responses.size() == 10);
        node.write(P, "later", new byte[1]);
        long acknowledged =
                responses.stream().filter(response -> !isRejection(response)).count();
        assertThat(node.read(P, "k", ReadLevel.STRONG).length - before)
                .isPositive()
                .isEqualTo(acknowledged);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aFastWriteThatNeedsTheOldValueIsNotAcknowledgedAndThenRejected(boolean delete) {
        int valueBytes = 256 << 10;
        int keys = SizeLimits.ENTRY_WORK / valueBytes + 6;
        start(Statuses.N1);
        var node = nodes.get(0);
        var operations = new ArrayList<byte[]>();
        for (int i = 0; i < keys; i++) {
            node.write(P, "k" + i, new byte[valueBytes]);
            var key = ByteString.copyFromUtf8("k" + i);
            operations.add(
                    delete
                            ? Operations.delete(key, null, true, null)
                            : TestOperations.set(key, ByteString.copyFromUtf8("new"), 0, null, true, null));
        }
        var responses = new ConcurrentHashMap<Integer, WriteReply>();
        node.router.write(
                operations.stream()
                        .map(operation -> Write.toPartition(P, operation))
                        .toList(),
                Acknowledgement.FAST,
                System.nanoTime() + TimeUnit.SECONDS.toNanos(20),
                WritePolicy.FAIL_FAST,
                response -> responses.put(response.position(), response.reply()));
        node.await("all responses", () -> responses.size() == keys);
        node.write(P, "later", new byte[1]);
        var dropped = IntStream.range(0, keys)
                .filter(i -> responses.get(i) instanceof WriteReply.Ordered)
                .filter(i -> {
                    byte[] now = node.read(P, "k" + i, ReadLevel.STRONG);
                    return now != null && now.length == valueBytes;
                })
                .boxed()
                .toList();
        assertThat(dropped).as("acknowledged, but never applied").isEmpty();
    }

    private static boolean isRejection(WriteReply response) {
        try {
            return response instanceof WriteReply.Done done
                    && Outcome.parseFrom(done.outcome()).hasRejected();
        } catch (InvalidProtocolBufferException corrupt) {
            throw new AssertionError(corrupt);
        }
    }

    @Test
    @SuppressWarnings("try")
    void anotherReplicaTakesOverWhenTheBinlogOfANewPrimaryFails() {
        start(Statuses.N1, Statuses.N2, Statuses.N3);
        var old = primary().orElseThrow();
        var target = otherThan(old);
        old.write(P, "k", new byte[3]);
        target.await("it follows", () -> reached(target) == reached(old));
        old.await("it has the acknowledgement", () -> {
            var report = old.replicas.get(P).report().join().orElseThrow();
            return report.peers().get(target.id).match().equals(report.last());
        });
        old.replicas.get(P).actor().tell(new ReplicaLog.Decide(new Input.TransferPrimary(Optional.of(target.id))));
        target.await(
                "it is elected",
                () -> target.status(P)
                        .filter(status -> status.role() == Status.Role.PRIMARY)
                        .isPresent());
        try (var disk = new StalledDisk(target.journal, ReplicaLog.persistenceId(target.id, P))) {
            // This write reveals that the binlog has failed. Its own outcome is unknown.
            old.router.write(
                    P,
                    Operations.set(ByteString.copyFromUtf8("k"), ByteString.copyFrom(new byte[4]), null),
                    Acknowledgement.QUORUM,
                    System.nanoTime() + TimeUnit.SECONDS.toNanos(1));
            old.await(
                    "another than " + target.id + " is primary",
                    () -> nodes.stream().anyMatch(node -> node != target && node.isPrimary(P)));
            old.write(P, "k", new byte[5]);
        }
        target.await("its binlog is back", () -> target.status(P).isPresent());
        assertThat(old.read(P, "k", ReadLevel.STRONG)).hasSize(5);
    }

    @Test
    @SuppressWarnings("try")
    void readsThatWaitForASlowDiskDoNotStopThePartition() throws Exception {
        start(Statuses.N1, Statuses.N2);
        var node = primary().orElseThrow();
        node.write(P, "k", new byte[3]);
        node.store.flush();
        var local = node.replicas.get(P);
        var applyState = local.store().applyState();
        var key = List.of("k".getBytes(StandardCharsets.UTF_8));
        try (var disk = new StalledDisk(node.journal, ReplicaLog.persistenceId(node.id, P))) {
            local.decide(new Input.StoreFlushed(
                    new LogIndex(applyState.getAppliedIndex()), new Term(applyState.getAppliedTerm())));
            long until = System.nanoTime() + TimeUnit.SECONDS.toNanos(3);
            for (int i = 0; i < 40_000 && System.nanoTime() < until; i++) {
                node.router.read(P, key, ReadLevel.STRONG, System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(100));
            }
        }
        // Until the other node has heard that the disk responds again, writes get DISK_STALLED.
        byte[] set = Operations.set(ByteString.copyFromUtf8("k"), ByteString.copyFrom(new byte[4]), null);
        node.await(
                "a write succeeds",
                () -> node.router
                                .write(P, set, Acknowledgement.QUORUM, System.nanoTime() + TimeUnit.SECONDS.toNanos(5))
                                .toCompletableFuture()
                                .join()
                        instanceof WriteReply.Done);
        assertThat(node.read(P, "k", ReadLevel.STRONG)).hasSize(4);
    }
}
