package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.client.AittaTable;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.PauseBalancingRequest;
import io.aitta.proto.v1.Replica;
import io.aitta.proto.v1.WatchRequest;
import io.aitta.proto.v1.WatchResponse;
import io.grpc.stub.StreamObserver;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/**
 * A counter is incremented all the time, and watched on each of four nodes, one of which has no replica. The watchers
 * use plain gRPC streams, so no client library hides a repeated event or a failed stream.
 */
@Timeout(600)
class WatchResumeIT {
    private static final String TABLE = "watched";
    private static final Duration LIMIT = Duration.ofSeconds(60);

    @RegisterExtension
    final Stage stage = new Stage();

    private final AtomicLong counter = new AtomicLong();
    private final Map<ClusterNode, Watcher> watchers = new HashMap<>();
    private volatile boolean isDone;

    @Test
    void aWatchResumesAcrossFailoverRestartAndAMoveWithoutAGapOrADuplicate() {
        var cluster = stage.cluster(Cluster.Plan.of(4)).start();
        var commands = new AdminCommands(cluster);
        var client = cluster.client(LIMIT);
        client.admin()
                .pauseBalancing(
                        PauseBalancingRequest.newBuilder().setPaused(true).build());
        client.admin()
                .createTable(CreateTableRequest.newBuilder()
                        .setName(TABLE)
                        .setPartitions(1)
                        .setReplicas(3)
                        .build());
        cluster.awaitWhole();
        var holders = holders(commands);
        var primary = cluster.node(holders.get(0));
        var outsider = cluster.nodes().stream()
                .filter(node -> !holders.contains(node.id))
                .findFirst()
                .orElseThrow();
        commands.transferPrimary(TABLE, 0, primary.id);
        cluster.nodes().forEach(node -> watchers.put(node, new Watcher(node, ByteString.EMPTY, 0)));
        var beginning = watchers.get(outsider).token;
        var writer = CompletableFuture.runAsync(() -> increment(client.table(TABLE)));
        try {
            verify("at first");

            cluster.kill(primary);
            var interrupted = watchers.remove(primary);
            verify("after a failover");

            cluster.restart(primary);
            watchers.put(primary, interrupted.resumeAt(primary));
            verify("after a restart");

            cluster.awaitWhole();
            commands.transferPrimary(TABLE, 0, primary.id);
            assertThat(holders(commands)).doesNotContain(outsider.id);
            commands.migrate(TABLE, 0, primary.id, outsider.id);
            Await.until("the replica has moved", LIMIT, () -> !holders(commands).contains(primary.id));
            verify("after a move");
        } finally {
            isDone = true;
        }
        writer.join();
        // The oldest token works on the new replica, and through the node that has none now.
        for (var node : List.of(outsider, primary)) {
            new Watcher(node, beginning, 0).verifyUpTo(counter.get());
        }
    }

    private static List<String> holders(AdminCommands commands) {
        return commands.describe(TABLE, 0).getReplicasList().stream()
                .map(Replica::getNode)
                .toList();
    }

    private void increment(AittaTable table) {
        while (!isDone) {
            counter.set(table.increment("counter", 1).await().value());
            Await.pass(Duration.ofMillis(10));
        }
    }

    private void verify(String when) {
        long target = counter.get() + 20;
        Await.until("writes succeed " + when, LIMIT, () -> counter.get() >= target);
        watchers.values().forEach(watcher -> watcher.verifyUpTo(target));
        stage.say("%s, all watchers have counted to %d", when, target);
    }

    private static final class Watcher implements StreamObserver<WatchResponse> {
        private final ClusterNode node;
        private final long after;
        private final List<Long> values = new CopyOnWriteArrayList<>();
        private volatile ByteString token;
        private volatile Throwable end;

        /** @param after the counter's value at {@code from} */
        Watcher(ClusterNode node, ByteString from, long after) {
            this.node = node;
            this.after = after;
            KvGrpc.newStub(node.channel())
                    .withWaitForReady()
                    .watch(
                            WatchRequest.newBuilder()
                                    .setTable(TABLE)
                                    .setToken(from)
                                    .build(),
                            this);
            Await.until("the watch on " + node + " has begun", LIMIT, () -> token != null || end != null);
        }

        Watcher resumeAt(ClusterNode next) {
            Await.until("the old stream has failed", LIMIT, () -> end != null);
            return new Watcher(next, token, after + values.size());
        }

        void verifyUpTo(long last) {
            Await.until("the watch on " + node + " reaches " + last, LIMIT, () -> end != null || values.contains(last));
            assertThat(end).as("the end of the watch on %s", node).isNull();
            var seen = List.copyOf(values);
            assertThat(seen)
                    .as("the values on %s", node)
                    .isEqualTo(LongStream.rangeClosed(after + 1, after + seen.size())
                            .boxed()
                            .toList());
        }

        @Override
        public void onNext(WatchResponse response) {
            response.getEventsList()
                    .forEach(event -> values.add(Long.parseLong(event.getValue().toStringUtf8())));
            if (!response.getToken().isEmpty()) {
                token = response.getToken();
            }
        }

        @Override
        public void onError(Throwable failure) {
            end = failure;
        }

        @Override
        public void onCompleted() {
            end = new AssertionError("the node has completed the watch");
        }
    }
}
