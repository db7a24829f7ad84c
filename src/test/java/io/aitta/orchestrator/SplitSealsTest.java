package io.aitta.orchestrator;

import static java.util.concurrent.CompletableFuture.completedFuture;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.reflect.Reflection;
import com.google.protobuf.ByteString;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.raft.Term;
import io.aitta.redis.search.service.IndexSplitVeto;
import io.aitta.topology.Primary;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.TopologyCommand.BeginSplits;
import io.aitta.topology.reconciler.Reconciler.Actions;
import io.aitta.topology.rules.Topologies;
import io.aitta.topology.rules.TopologyDriver;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalInt;
import java.util.Set;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class SplitSealsTest {
    private Topology planned;
    private PartitionId partition;

    @BeforeEach
    void createTable() {
        var cluster = new TopologyDriver("n1", "n2", "n3");
        cluster.accept(CreateTableRequest.newBuilder().setName("t").build());
        var created = cluster.topology().partitionsOf("t").get(0);
        partition = created.id();
        var elected =
                new TopologyCommand.PrimaryReport(partition, new Primary(new Term(1), created.preferredPrimary()));
        planned = Topologies.after(cluster.topology(), new TopologyCommand.ReportPrimaries(List.of(elected)));
    }

    @Test
    void aSealLastsUntilTheEpochOfItsSplitAndBeyondOnlyIfTheSplitBegins() {
        long epoch = Long.parseLong(sealFor(planned).get(1));

        assertThat(planned.isFirstSplitWithdrawn(partition, epoch)).isFalse();
        assertThat(Topologies.after(planned, split()).isFirstSplitWithdrawn(partition, epoch))
                .isFalse();
        assertThat(planned.toBuilder().build().isFirstSplitWithdrawn(partition, epoch))
                .isTrue();
    }

    private BeginSplits split() {
        return new BeginSplits(
                planned.epoch(), List.of(new TopologyCommand.PlannedSplit(partition, OptionalInt.empty(), "")), false);
    }

    /** The command that is sent to the partition, whose response is lost. */
    private List<String> sealFor(Topology topology) {
        var sent = new ArrayList<ByteString>();
        var access = Reflection.newProxy(PartitionAccess.class, (proxy, method, arguments) -> {
            sent.addAll(Operation.parseFrom((byte[]) arguments[1])
                    .getRedis()
                    .getCommands(0)
                    .getArgumentsList());
            return completedFuture(new WriteReply.Unknown("no response"));
        });
        new SplitSeals(new IndexSplitVeto(access))
                .apply(new Actions(List.of(split()), List.of(), Set.of(), 0, List.of(), "", 0), topology);
        return sent.stream().map(ByteString::toStringUtf8).toList();
    }
}
