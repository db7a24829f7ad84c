package io.aitta.partition.watch;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.typesafe.config.ConfigFactory;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.KeySpan;
import io.aitta.partition.replica.FakeReplicaStore;
import io.aitta.partition.replica.FakeReplicas;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.v1.ErrorReason;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.LongStream;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.actor.testkit.typed.javadsl.TestProbe;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Watchers of a partition get its changes from any node, also while replicas move, lag or are lost. */
@Timeout(60)
class ChangeTailTest {
    private static final ActorTestKit KIT = ActorTestKit.create(
            "changes",
            ConfigFactory.parseString("pekko.actor.provider = local\npekko.actor.allow-java-serialization = off")
                    .withFallback(ConfigFactory.load()));
    private static final PartitionId P = ChangeNode.P;
    /** The size of a change that is larger than what is read together. */
    private static final int LARGE = 6 * ChangeTail.READ_BYTES;

    private final ChangeNode.Cluster cluster = new ChangeNode.Cluster();
    private final ChangeNode n1 = new ChangeNode("n1", cluster, KIT);
    private final ChangeNode n2 = new ChangeNode("n2", cluster, KIT);
    private final ChangeNode n3 = new ChangeNode("n3", cluster, KIT);
    private final FakeReplicaStore store = new FakeReplicaStore();

    @AfterAll
    static void stop() {
        KIT.shutdownTestKit();
    }

    /** Ends the watchers, which would poll for ever. */
    @AfterEach
    void dropTable() {
        cluster.gone = true;
        cluster.nodes.values().forEach(ChangeNode::drop);
    }

    private void holdOn(ChangeNode node, FakeReplicaStore replica) {
        cluster.holders.add(node.id);
        node.hold(replica);
    }

    /** Holds the partition on n1 and its primary n2, and returns a watcher on n1 that has seen the first entry. */
    private Watcher watchHereWithACopyOn(FakeReplicaStore second) {
        holdOn(n2, second);
        holdOn(n1, store);
        store.set("k", "v");
        second.follow(store, 1);
        var watcher = new Watcher(n1.access, P, 0, KeySpan.ALL);
        await(() -> assertThat(watcher.indexes()).isEqualTo(upTo(1)));
        return watcher;
    }

    private static KeySpan key(String key) {
        return KeySpan.ofKey(ByteString.copyFromUtf8(key));
    }

    private static List<Long> upTo(long last) {
        return LongStream.rangeClosed(1, last).boxed().toList();
    }

    private void await(Runnable assertion) {
        // The probe gets no messages. Only its awaitAssert is needed.
        TestProbe.create(KIT.system()).awaitAssert(Duration.ofSeconds(20), Duration.ofMillis(10), () -> {
            assertion.run();
            return null;
        });
    }

    private void awaitRejection(Watcher watcher, ErrorReason reason) {
        await(() -> assertThat(watcher.ended)
                .isInstanceOfSatisfying(
                        ChangeAccess.Response.Rejected.class,
                        rejected -> assertThat(rejected.rejection().reason()).isEqualTo(reason)));
    }

    private ChangeAccess.Response.RetainedRange where(ChangeNode node) throws Exception {
        var response = new CompletableFuture<ChangeAccess.Response>();
        node.access.where(P, response::complete);
        return (ChangeAccess.Response.RetainedRange) response.get(20, TimeUnit.SECONDS);
    }

    @Test
    void localChangesAreDeliveredInOrderFromAnyIndex() throws Exception {
        holdOn(n1, store);
        for (int i = 0; i < 50; i++) {
            store.set("k" + i, "v");
        }
        assertThat(where(n1)).isEqualTo(new ChangeAccess.Response.RetainedRange(0, 50, SlotRange.ALL));
        var all = new Watcher(n1.access, P, 0, KeySpan.ALL);
        var half = new Watcher(n1.access, P, 25, KeySpan.ALL);
        var none = new Watcher(n1.access, P, 50, KeySpan.ALL);
        for (int i = 50; i < 100; i++) {
            store.set("k" + i, "v");
            n1.notifyProgress();
        }
        await(() -> assertThat(all.indexes()).isEqualTo(upTo(100)));
        await(() -> assertThat(half.indexes()).isEqualTo(upTo(100).subList(25, 100)));
        await(() -> assertThat(none.indexes()).isEqualTo(upTo(100).subList(50, 100)));
    }

    @Test
    void aWatcherOfAKeyOrAPrefixGetsNothingElse() {
        holdOn(n1, store);
        var one = new Watcher(n1.access, P, 0, key("b1"));
        var prefix = new Watcher(n1.access, P, 0, KeySpan.ofPrefix(ByteString.copyFromUtf8("b")));
        store.set("a1", "v");
        store.set("b1", "v");
        n1.notifyProgress();
        store.set("b2", "v");
        store.apply(Change.newBuilder()
                .setKind(Change.Kind.RANGE_DELETED)
                .setKey(ByteString.copyFromUtf8("a"))
                .setTo(ByteString.copyFromUtf8("b15"))
                .build());
        n1.notifyProgress();
        await(() -> assertThat(one.keys()).containsExactly("b1", "b1"));
        await(() -> assertThat(prefix.keys()).containsExactly("b1", "b2", "b"));
        var range = prefix.seen.get(prefix.seen.size() - 1).changes().getChanges(0);
        assertThat(range.getTo().toStringUtf8()).isEqualTo("b15");
    }

    @Test
    void aWaitingRequestFollowsTheLogWhileAReplicaIsInReach() {
        holdOn(n1, store);
        var idle = new Watcher(n2.access, P, 0, key("idle"));
        await(() -> assertThat(idle.unchangedTo()).hasValue(0));

        store.set("other", "v");
        store.set("other", "w");
        n1.notifyProgress();

        await(() -> assertThat(idle.unchangedTo()).hasValue(2));
        assertThat(idle.after).as("it got no response").isZero();
        cluster.lose(n1);
        await(() -> assertThat(idle.unchangedTo()).isEmpty());
    }

    @Test
    void theProgressOfARequestNeverPassesTheChangesInItsResponse() {
        holdOn(n1, store);
        store.set("k", "v");
        var response = new CompletableFuture<ChangeAccess.Response>();

        var pending = n1.access.changes(P, 0, KeySpan.ALL, 200, response::complete);

        response.join();
        assertThat(pending.unchangedTo().orElse(0)).isZero();
    }

    @Test
    void aWatcherThatPausesResumesWhereItWas() {
        holdOn(n1, store);
        var watcher = new Watcher(n1.access, P, 0, KeySpan.ALL);
        watcher.paused = true;
        store.set("k", "v");
        n1.notifyProgress();
        await(() -> assertThat(watcher.indexes()).isEqualTo(upTo(1)));
        for (int i = 0; i < 200; i++) {
            store.set("k" + i, "v");
            n1.notifyProgress();
        }
        watcher.resume();
        await(() -> assertThat(watcher.indexes()).isEqualTo(upTo(201)));
    }

    @Test
    void aRequestForTrimmedChangesIsRejectedWithTheOldestRetainedIndex() {
        holdOn(n1, store);
        for (int i = 0; i < 20; i++) {
            store.set("k" + i, "v");
        }
        store.forgetUpTo(12);
        var late = new Watcher(n1.access, P, 11, KeySpan.ALL);
        await(() -> assertThat(late.ended).isEqualTo(new ChangeAccess.Response.RetainedRange(12, 20, SlotRange.ALL)));
        var inTime = new Watcher(n1.access, P, 12, KeySpan.ALL);
        await(() -> assertThat(inTime.indexes()).isEqualTo(upTo(20).subList(12, 20)));
    }

    @Test
    void changesThatOnlyThePrimaryRetainsAreReadFromThere() {
        var second = new FakeReplicaStore();
        holdOn(n2, second);
        holdOn(n1, store);
        for (int i = 0; i < 20; i++) {
            second.set("k" + i, "v");
        }
        store.follow(second, 20);
        store.forgetUpTo(12);
        var late = new Watcher(n1.access, P, 5, KeySpan.ALL);
        await(() -> assertThat(late.ended != null || late.after == 20).isTrue());
        assertThat(late.indexes()).isEqualTo(upTo(20).subList(5, 20));
    }

    @Test
    void aNodeWithoutAReplicaReadsFromAnotherNode() throws Exception {
        holdOn(n1, store);
        store.set("early", "v");
        assertThat(where(n2).index()).isEqualTo(1);
        var all = new Watcher(n2.access, P, 0, KeySpan.ALL);
        var one = new Watcher(n2.access, P, 0, key("late"));
        store.set("late", "v".repeat(LARGE));
        n1.notifyProgress();
        await(() -> assertThat(all.keys()).containsExactly("early", "late"));
        await(() -> assertThat(one.keys()).containsExactly("late"));
        assertThat(all.seen.get(1).changes().getChanges(0).getValue().size()).isEqualTo(LARGE);
    }

    @Test
    void manyWatchersOfARemotePartitionShareOneRequest() throws Exception {
        holdOn(n1, store);
        store.set("k", "v");
        assertThat(where(n2).index()).isEqualTo(1);
        var watchers = new ArrayList<Watcher>();
        for (int i = 0; i < 1_000; i++) {
            watchers.add(new Watcher(n2.access, P, 1, KeySpan.ALL));
        }
        where(n2);
        store.set("k", "w");
        n1.notifyProgress();
        await(() -> assertThat(watchers).allMatch(watcher -> watcher.indexes().equals(List.of(2L))));
        assertThat(store.reads()).isLessThan(20);
    }

    @Test
    void anotherNodeTakesOverWhenTheSourceNodeIsLost() {
        var second = new FakeReplicaStore();
        holdOn(n1, store);
        holdOn(n2, second);
        for (int i = 0; i < 10; i++) {
            store.set("k" + i, "v");
        }
        second.follow(store, 10);
        var watcher = new Watcher(n3.access, P, 0, KeySpan.ALL);
        await(() -> assertThat(watcher.indexes()).isEqualTo(upTo(10)));
        cluster.lose(n1);
        store.set("k", "v");
        second.follow(store, 11);
        n2.notifyProgress();
        await(() -> assertThat(watcher.indexes()).isEqualTo(upTo(11)));
    }

    @Test
    void theWatchersOfALeavingReplicaContinueOnAnotherReplica() {
        var second = new FakeReplicaStore();
        var watcher = watchHereWithACopyOn(second);
        cluster.holders.remove(n1.id);
        n1.drop();
        store.set("k", "w");
        second.follow(store, 2);
        n2.notifyProgress();
        await(() -> assertThat(watcher.indexes()).isEqualTo(upTo(2)));
    }

    @Test
    void whileTheLocalDiskHangsAnotherNodeServesTheChanges() {
        var second = new FakeReplicaStore();
        var watcher = watchHereWithACopyOn(second);
        FakeReplicas.stall(n1.resources, true);
        second.set("k", "w");
        n2.notifyProgress();
        await(() -> assertThat(watcher.indexes()).isEqualTo(upTo(2)));
    }

    @Test
    void whileTheLocalBinlogHasFailedAnotherNodeServesTheChanges() {
        var second = new FakeReplicaStore();
        var watcher = watchHereWithACopyOn(second);
        n1.failBinlogs();
        second.set("k", "w");
        n2.notifyProgress();
        await(() -> assertThat(watcher.indexes()).isEqualTo(upTo(2)));
    }

    @Test
    void remoteReplicasThatGetNoNewEntriesAreBypassed() {
        var n4 = new ChangeNode("n4", cluster, KIT);
        var third = new FakeReplicaStore();
        store.set("k", "v");
        third.follow(store, 1);
        holdOn(n1, store);
        holdOn(n2, store);
        holdOn(n3, third);
        var watcher = new Watcher(n4.access, P, 0, KeySpan.ALL);
        await(() -> assertThat(watcher.indexes()).isEqualTo(upTo(1)));
        cluster.elect(n3);
        n1.failBinlogs();
        n2.reachMajority(false);
        third.set("k", "w");
        n3.notifyProgress();
        await(() -> assertThat(watcher.indexes()).isEqualTo(upTo(2)));
    }

    @Test
    void aNodeThatIsCutOffEndsItsWatches() {
        var hasty = new ChangeNode("n4", cluster, KIT, Duration.ofSeconds(1));
        holdOn(hasty, store);
        holdOn(n2, new FakeReplicaStore());
        store.set("k", "v");
        var watcher = new Watcher(hasty.access, P, 0, KeySpan.ALL);
        await(() -> assertThat(watcher.indexes()).isEqualTo(upTo(1)));
        cluster.lose(n2);
        hasty.reachMajority(false);
        awaitRejection(watcher, ErrorReason.NO_QUORUM);
    }

    /** Otherwise a watch of a table could not even begin while one of its partitions has no majority. */
    @Test
    void withoutAMajorityExistingChangesAreDeliveredBeforeTheWatchFails() throws Exception {
        store.set("k", "v");
        store.set("k", "w");
        for (var node : List.of(n1, n2)) {
            holdOn(node, store);
            node.reachMajority(false);
        }
        assertThat(where(n1).index()).isEqualTo(2);
        var watcher = new Watcher(n3.access, P, 0, KeySpan.ALL);
        await(() -> assertThat(watcher.indexes()).isEqualTo(upTo(2)));
        var hasty = new ChangeNode("n4", cluster, KIT, Duration.ofSeconds(1));
        awaitRejection(new Watcher(hasty.access, P, 2, KeySpan.ALL), ErrorReason.NO_QUORUM);
    }

    @Test
    void aWatcherThatPausesWhileTheReplicaLeavesContinuesOnAnotherReplica() {
        var second = new FakeReplicaStore();
        holdOn(n1, store);
        holdOn(n2, second);
        store.set("k", "v");
        second.follow(store, 1);
        var watcher = new Watcher(n1.access, P, 1, KeySpan.ALL);
        watcher.paused = true;
        store.set("k", "w");
        second.follow(store, 2);
        n1.notifyProgress();
        await(() -> assertThat(watcher.indexes()).containsExactly(2L));
        cluster.elect(n2);
        cluster.holders.remove(n1.id);
        n1.drop();
        watcher.resume();
        second.set("k", "x");
        n2.notifyProgress();
        await(() -> assertThat(watcher.indexes()).containsExactly(2L, 3L));
    }

    @Test
    void aReplicaThatLagsBehindTheTokenIsWaitedFor() {
        holdOn(n1, store);
        store.set("k1", "v");
        var watcher = new Watcher(n1.access, P, 3, KeySpan.ALL);
        for (int i = 2; i <= 5; i++) {
            store.set("k" + i, "v");
            n1.notifyProgress();
        }
        await(() -> assertThat(watcher.indexes()).containsExactly(4L, 5L));
    }

    @Test
    void aReplicaThatLagsForLongIsBypassedUntilItHasCaughtUp() {
        var second = new FakeReplicaStore();
        holdOn(n2, store);
        holdOn(n1, second);
        for (int i = 1; i <= 10; i++) {
            store.set("k" + i, "v");
        }
        second.follow(store, 4);
        var watcher = new Watcher(n1.access, P, 6, KeySpan.ALL);
        await(() -> assertThat(watcher.indexes()).isEqualTo(upTo(10).subList(6, 10)));
        second.follow(store, 10);
        n1.notifyProgress();
        cluster.lose(n2);
        second.set("more", "v");
        n1.notifyProgress();
        await(() -> assertThat(watcher.indexes()).isEqualTo(upTo(11).subList(6, 11)));
    }

    /**
     * Otherwise the watch would begin at index 0, and fail when the snapshot arrives, because that does not have all
     * changes since then.
     */
    @Test
    void aWatchStartsOnAnotherNodeWhileTheLocalReplicaAwaitsItsFirstSnapshot() throws Exception {
        var copy = new FakeReplicaStore();
        holdOn(n2, store);
        holdOn(n1, copy);
        for (int i = 1; i <= 20; i++) {
            store.set("k" + i, "v");
        }
        store.forgetUpTo(12);
        long begin = where(n1).index();
        assertThat(begin).isEqualTo(20);
        var watcher = new Watcher(n1.access, P, begin, KeySpan.ALL);
        copy.follow(store, 20);
        copy.forgetUpTo(12);
        n1.notifyProgress();
        store.set("more", "v");
        n2.notifyProgress();
        copy.follow(store, 21);
        n1.notifyProgress();
        await(() -> assertThat(watcher.indexes()).containsExactly(21L));
        assertThat(watcher.ended).isNull();
    }

    @Test
    void aTokenBeyondTheLogDoesNotHinderOtherWatchers() {
        holdOn(n1, store);
        store.set("k", "v");
        var forged = new Watcher(n2.access, P, Long.MAX_VALUE, KeySpan.ALL);
        var watcher = new Watcher(n2.access, P, 0, KeySpan.ALL);
        await(() -> assertThat(watcher.indexes()).isEqualTo(upTo(1)));
        store.set("k", "w");
        n1.notifyProgress();
        await(() -> assertThat(watcher.indexes()).isEqualTo(upTo(2)));
        assertThat(forged.seen).isEmpty();
    }

    @Test
    void aNewWatchWorksAfterAForcedRecoveryHasShortenedTheLog() throws Exception {
        var survivor = new FakeReplicaStore();
        holdOn(n1, store);
        holdOn(n2, survivor);
        for (int i = 0; i < 10; i++) {
            store.set("k", "v");
        }
        survivor.follow(store, 3);
        new Watcher(n3.access, P, where(n3).index(), KeySpan.ALL);
        cluster.elect(n2);
        cluster.lose(n1);
        var watcher = new Watcher(n3.access, P, where(n3).index(), KeySpan.ALL);
        for (long index = 4; index <= 5; index++) {
            long last = survivor.set("k", "w");
            n2.notifyProgress();
            await(() -> assertThat(watcher.indexes()).isEqualTo(upTo(last).subList(3, (int) last)));
        }
    }

    @Test
    void aDroppedTableEndsItsWatches() {
        holdOn(n1, store);
        var here = new Watcher(n1.access, P, 0, KeySpan.ALL);
        var there = new Watcher(n2.access, P, 0, KeySpan.ALL);
        store.set("k", "v");
        n1.notifyProgress();
        await(() -> assertThat(there.seen).hasSize(1));
        cluster.gone = true;
        n1.drop();
        awaitRejection(here, ErrorReason.PARTITION_NOT_FOUND);
        awaitRejection(there, ErrorReason.PARTITION_NOT_FOUND);
    }

    @Test
    void withoutAnySourceTheWatchIsRejectedAfterAWhile() {
        cluster.holders.add(n2.id);
        cluster.lose(n2);
        var hasty = new ChangeNode("n4", cluster, KIT, Duration.ofSeconds(1));
        var watcher = new Watcher(hasty.access, P, 0, KeySpan.ALL);
        awaitRejection(watcher, ErrorReason.NO_QUORUM);
    }

    @Test
    void whileTheLocalDiskHangsANodeThatComesBackServesTheChanges() throws Exception {
        var second = new FakeReplicaStore();
        var watcher = watchHereWithACopyOn(second);
        cluster.lose(n2);
        FakeReplicas.stall(n1.resources, true);
        // When this has completed, the tail has handled the stall.
        where(n1);
        cluster.unreachable.remove(n2.id);
        second.set("k", "w");
        n2.notifyProgress();
        await(() -> assertThat(watcher.indexes()).isEqualTo(upTo(2)));
    }

    @Test
    void corruptChangesOfTheOnlyReplicaEndOnlyTheWatchThatNeedsThem() throws Exception {
        var hasty = new ChangeNode("n4", cluster, KIT, Duration.ofSeconds(1));
        var current = watchAfterCorruptChanges(hasty);
        var late = new Watcher(hasty.access, P, 0, KeySpan.ALL);
        await(() -> assertThat(store.failedReads()).isPositive());
        store.set("k", "w");
        hasty.notifyProgress();
        await(() -> assertThat(current.indexes()).containsExactly(2L));
        await(() -> assertThat(late.ended).isInstanceOf(ChangeAccess.Response.Rejected.class));
    }

    @Test
    void corruptChangesOfTheOnlyReplicaEndOnlyThatWatchOnAnotherNodeToo() {
        holdOn(n1, store);
        store.corruptUpTo(store.set("k", "v"));
        var hasty = new ChangeNode("n4", cluster, KIT, Duration.ofSeconds(1));
        var current = new Watcher(hasty.access, P, 1, KeySpan.ALL);
        var late = new Watcher(hasty.access, P, 0, KeySpan.ALL);
        await(() -> assertThat(late.ended).isNotNull());
        store.set("k", "w");
        n1.notifyProgress();
        await(() ->
                assertThat(current.indexes()).as("ended by %s", current.ended).containsExactly(2L));
        awaitRejection(late, ErrorReason.NO_PRIMARY);
    }

    @Test
    void changesThatAreCorruptOnOneNodeAreReadFromAnother() {
        var second = new FakeReplicaStore();
        holdOn(n1, store);
        holdOn(n2, second);
        store.corruptUpTo(store.set("k", "v"));
        second.follow(store, 1);
        var watcher = new Watcher(n3.access, P, 0, KeySpan.ALL);
        await(() -> assertThat(watcher.indexes()).isEqualTo(upTo(1)));
    }

    @Test
    void aRemoteRequestForCorruptChangesDoesNotStopLocalWatchers() throws Exception {
        var current = watchAfterCorruptChanges(n1);
        var late = new Watcher(new ChangeNode("n4", cluster, KIT, Duration.ofMillis(100)).access, P, 0, KeySpan.ALL);
        await(() -> assertThat(store.failedReads()).isPositive());
        store.set("k", "w");
        n1.notifyProgress();
        await(() -> assertThat(current.indexes()).containsExactly(2L));
        awaitRejection(late, ErrorReason.NO_PRIMARY);
    }

    /** Returns a watcher that waits for the second entry. The changes of the first one cannot be read. */
    private Watcher watchAfterCorruptChanges(ChangeNode node) throws Exception {
        holdOn(node, store);
        store.corruptUpTo(store.set("k", "v"));
        var watcher = new Watcher(node.access, P, 1, KeySpan.ALL);
        where(node);
        return watcher;
    }

    @Test
    void aWatcherWithoutMatchingChangesGetsProgressNotifications() {
        holdOn(n1, store);
        var watcher = new Watcher(n1.access, P, 0, key("other"));
        for (int i = 0; i < 3 * ChangeWaiters.PROGRESS_ENTRIES; i++) {
            store.set("k", "v");
            n1.notifyProgress();
        }
        await(() -> assertThat(watcher.after).isGreaterThan(ChangeWaiters.PROGRESS_ENTRIES));
        assertThat(watcher.seen).isEmpty();
    }

    @Test
    void aWaitingWatcherCostsNoReadsAndACanceledOneGetsNothing() throws Exception {
        holdOn(n1, store);
        store.set("k", "v");
        var idle = new ArrayList<Watcher>();
        for (int i = 0; i < 10_000; i++) {
            idle.add(new Watcher(n1.access, P, 1, i % 2 == 0 ? KeySpan.ALL : key("key-" + i)));
        }
        where(n1);
        assertThat(store.reads()).isZero();
        idle.forEach(Watcher::withdraw);
        where(n1);
        store.set("k", "w");
        n1.notifyProgress();
        where(n1);
        assertThat(idle).allMatch(watcher -> watcher.seen.isEmpty());
        assertThat(store.reads())
                .as("only the long poll that was in flight reads")
                .isLessThanOrEqualTo(1);
    }
}
