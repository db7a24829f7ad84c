package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.proto.v1.GetRequest;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.ReadConsistency;
import io.aitta.proto.v1.SetRequest;
import io.aitta.proto.v1.WatchRequest;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Links between nodes are cut, and connections break. */
@Timeout(360)
@Tag("timing")
class SplitNetworkIT {
    /** Within this time, a node notices that it is cut off. */
    private static final Duration NOTICE_LIMIT = Timing.allowed(Duration.ofSeconds(10));

    /** After this time, one of two nodes that cannot reach each other has been found at fault, and has lost its primaries. */
    private static final Duration LONG_ENOUGH = Duration.ofSeconds(10);

    /** A node fails a watch 10 s after it has noticed that it is cut off. */
    private static final Duration WATCH_LIMIT = Duration.ofSeconds(120);

    private static final Duration BEGIN_LIMIT = Duration.ofSeconds(90);
    private static final Duration QUICKLY = Timing.allowed(Duration.ofMillis(500));
    /** Enough keys to use every partition of the table. */
    private static final int KEYS = 64;

    @RegisterExtension
    final Stage stage = new Stage();

    @Test
    void onlyTheMajorityServesAndAllNodesAgreeOnceTheLinkIsHealed() {
        var cluster = stage.shared(Cluster.Plan.of(3).withCuttableLinks());
        var table = stage.ownTable();
        try (var load = Load.on(cluster, table, stage.random()).withTransactions(stage.random())) {
            var lonely = cluster.withMostPrimaries();
            var stale = StaleReader.of(lonely, cluster, table, stage.random());
            var watch = KvGrpc.newBlockingStub(lonely.channel())
                    .withDeadlineAfter(WATCH_LIMIT.toSeconds(), TimeUnit.SECONDS)
                    .watch(WatchRequest.newBuilder().setTable("default").build());
            assertThat(watch.next().getToken()).isNotEmpty();
            stage.say("isolates %s", lonely);
            cluster.isolate(lonely);
            load.awaitProgress();
            stage.say("the majority serves");
            stale.overwriteAll();
            stale.readFromTheNode().verifyNoneIsStale();

            Await.until(() -> lonely + " rejects all quickly", NOTICE_LIMIT, () -> rejectsAllQuickly(lonely, table));
            servesEventualReads(lonely, table);
            stage.say("%s rejects writes and strong reads, and serves EVENTUAL ones", lonely);
            assertThat(isUnavailable(() -> watch.forEachRemaining(response -> {})))
                    .as("the watch, which gets no more changes, is ended")
                    .isTrue();

            cluster.heal();
            cluster.awaitWhole();
            stage.say("all know each other again");
            load.awaitProgress();
            load.verify();
            stage.say(load.summary());
        }
    }

    @Test
    void aBrokenLinkBetweenTwoOfThreeNodesBlocksNoClient() {
        var cluster = stage.shared(Cluster.Plan.of(3).withCuttableLinks());
        var table = stage.ownTable();
        try (var load = Load.on(cluster, table, stage.random()).withTransactions(stage.random())) {
            var one = cluster.node(1 + stage.random().nextInt(3));
            var other = cluster.allBut(one).get(stage.random().nextInt(2));
            stage.say("cuts %s and %s", one, other);
            cluster.cut(one, other);
            long until = System.nanoTime() + LONG_ENOUGH.toNanos();
            while (System.nanoTime() < until) {
                load.awaitProgress();
            }
            cluster.heal();
            cluster.awaitWhole();
            load.awaitProgress();
            load.verify();
            stage.say(load.summary());
        }
    }

    @Test
    void brokenConnectionsLoseNoAcknowledgedWrite() {
        var cluster = stage.shared(Cluster.Plan.of(3).withCuttableLinks());
        var table = stage.ownTable();
        try (var load = Load.on(cluster, table, stage.random()).withTransactions(stage.random())) {
            for (int i = 0; i < 5; i++) {
                var one = cluster.node(1 + stage.random().nextInt(3));
                cluster.allBut(one).forEach(other -> cluster.resetConnections(one, other));
                load.awaitProgress();
            }
            cluster.awaitWhole();
            load.verify();
            stage.say(load.summary());
        }
    }

    @Test
    void aNodeThatStartedAloneWhileCutOffRejoinsTheOthers() {
        var cluster = stage.shared(Cluster.Plan.of(3).withCuttableLinks());
        cluster.killAll();
        var n1 = cluster.node(1);
        int begun = timesBegun(n1);
        cluster.isolate(n1);
        cluster.nodes().forEach(cluster::begin);
        cluster.awaitReady(cluster.allBut(n1));
        Await.until("n1 has begun alone", BEGIN_LIMIT, () -> timesBegun(n1) > begun);
        stage.say("there are two parts");
        cluster.heal();
        cluster.awaitWhole();
    }

    private static int timesBegun(ClusterNode node) {
        return node.log().split("This node begins the cluster", -1).length - 1;
    }

    private static boolean rejectsAllQuickly(ClusterNode node, String table) {
        var kv = KvGrpc.newBlockingStub(node.channel());
        for (int i = 0; i < KEYS; i++) {
            var key = Load.bytes("minority-" + i);
            var set = SetRequest.newBuilder().setTable(table).setKey(key).build();
            var get = GetRequest.newBuilder().setTable(table).setKey(key).build();
            boolean rejected = isUnavailable(() -> kv.withDeadlineAfter(QUICKLY.toMillis(), TimeUnit.MILLISECONDS)
                            .set(set))
                    && isUnavailable(() -> kv.withDeadlineAfter(QUICKLY.toMillis(), TimeUnit.MILLISECONDS)
                            .get(get));
            if (!rejected) {
                return false;
            }
        }
        return true;
    }

    private static boolean isUnavailable(Runnable call) {
        try {
            call.run();
            return false;
        } catch (StatusRuntimeException e) {
            return e.getStatus().getCode() == Status.Code.UNAVAILABLE;
        }
    }

    private static void servesEventualReads(ClusterNode node, String table) {
        var kv = KvGrpc.newBlockingStub(node.channel());
        for (int i = 0; i < KEYS; i++) {
            var get = GetRequest.newBuilder()
                    .setTable(table)
                    .setKey(Load.bytes("minority-" + i))
                    .setConsistency(ReadConsistency.READ_CONSISTENCY_EVENTUAL)
                    .build();
            var response = kv.withDeadlineAfter(20, TimeUnit.SECONDS).get(get);
            assertThat(response.getFound()).as("a write that was rejected").isFalse();
        }
    }
}
