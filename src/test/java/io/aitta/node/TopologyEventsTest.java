package io.aitta.node;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.Message;
import io.aitta.platform.metrics.EventLog;
import io.aitta.proto.record.v1.LoadCommand;
import io.aitta.proto.v1.AddReplicaRequest;
import io.aitta.proto.v1.BeginLoadRequest;
import io.aitta.proto.v1.ClusterEvent;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.LoadMode;
import io.aitta.topology.Move;
import io.aitta.topology.rules.TopologyDriver;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class TopologyEventsTest {
    private final TopologyDriver cluster = new TopologyDriver("n1", "n2");
    private final EventLog log = new EventLog(
            "n1", () -> TimeUnit.SECONDS.toNanos(10 * cluster.topology().epoch().value()));
    private boolean isOrchestrator = true;
    private final TopologyEvents events = new TopologyEvents(log, () -> isOrchestrator);

    private void accept(Message.Builder command) {
        cluster.accept(command.build());
        events.accept(cluster.topology());
    }

    private static LoadCommand.Builder beginLoad(String table) {
        return LoadCommand.newBuilder()
                .setTable(table)
                .setBegin(BeginLoadRequest.newBuilder()
                        .setMode(LoadMode.LOAD_MODE_OVERWRITE)
                        .setDefinition(CreateTableRequest.newBuilder()
                                .setName(table)
                                .setPartitions(1)
                                .setReplicas(1))
                        .setDescription("restore from /secret")
                        .setSource("s"));
    }

    @Test
    void theOrchestratorsNodeRecordsEachBeginningAndEndOnce() {
        accept(CreateTableRequest.newBuilder().setName("t").setPartitions(1).setReplicas(1));
        var partition = cluster.topology().partitionsOf("t").get(0);
        String free = Stream.of("n1", "n2")
                .filter(node -> !partition.isHeldBy(cluster.node(node).id()))
                .findFirst()
                .orElseThrow();
        accept(AddReplicaRequest.newBuilder().setTable("t").setNode(free));
        accept(beginLoad("u"));
        accept(LoadCommand.newBuilder()
                .setTable("u")
                .setGeneration(cluster.topology().load("u").orElseThrow().generation())
                .setCancel(true));
        isOrchestrator = false;
        accept(beginLoad("v"));
        isOrchestrator = true;
        var move = cluster.topology().moves().inProgress().get(0);
        var ended = cluster.topology().toBuilder()
                .end(move, Move.Outcome.CANCELLED, "", 0)
                .build();
        events.accept(ended);
        events.accept(ended);

        assertThat(log.events())
                .extracting(ClusterEvent::getDescription)
                .containsExactly(
                        "the move of t/0 to " + free + " began",
                        "the load of table u began",
                        "the load of table u ended",
                        "the move of t/0 to " + free + " was cancelled");
    }
}
