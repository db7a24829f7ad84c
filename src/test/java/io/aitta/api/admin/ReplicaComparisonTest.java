package io.aitta.api.admin;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.orchestrator.TestViews;
import io.aitta.orchestrator.TopologyView;
import io.aitta.partition.agent.Digest;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.platform.health.ClusterHealth.NodeState;
import io.aitta.proto.v1.CompareReplicasRequest;
import io.aitta.proto.v1.CompareReplicasResponse;
import io.aitta.proto.v1.ComparisonResult;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ReplicaDigest;
import io.aitta.storage.rocksdb.ContentDigest.Content;
import java.lang.reflect.Proxy;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

/** Compares the digests of a partition that has replicas on n001, n002 and n003. */
class ReplicaComparisonTest {
    private static final Content SAME = new Content("v", "s", "e", "m", 10, 1_000);
    private static final Content OTHER = new Content("w", "s", "e", "n", 11, 1_100);

    private final FakeNodes nodes = new FakeNodes()
            .with("n001", NodeState.UP)
            .with("n002", NodeState.UP)
            .with("n003", NodeState.UP);
    private final List<byte[]> written = new ArrayList<>();
    private WriteReply writing = new WriteReply.Done(new byte[0], 77);
    private final PartitionAccess partitions = (PartitionAccess) Proxy.newProxyInstance(
            PartitionAccess.class.getClassLoader(), new Class<?>[] {PartitionAccess.class}, (proxy, method, given) -> {
                assertThat(method.getName()).isEqualTo("write");
                assertThat(nodes.begun)
                        .as("all know of it before it is written")
                        .hasSize(3);
                written.add((byte[]) given[1]);
                return CompletableFuture.<WriteReply>completedFuture(writing);
            });
    private final TopologyView view = TestViews.of(PublicTopologyTest.cluster(3, Map.of("users", 1)));
    private final ReplicaComparison comparison = new ReplicaComparison(
            view, new TopologyMessageCache(view, nodes), new LiveStateCollector(nodes.agents, nodes), partitions);

    private void digest(String node, long index, Content content) {
        nodes.digests.put(new NodeId(node), new Digest(Digest.State.DONE, index, 3, content, ""));
    }

    private void digest(String node, Digest.State state, String message) {
        nodes.digests.put(new NodeId(node), new Digest(state, 0, 0, null, message));
    }

    private CompareReplicasResponse compare(String of) {
        return Responses.done(comparison.compareReplicas(
                CompareReplicasRequest.newBuilder()
                        .setTable("users")
                        .setComparison(of)
                        .build(),
                Responses.withinMillis(5_000)));
    }

    @Test
    void replicasWithTheSameDataAtOneIndexAreEqual() {
        for (var node : List.of("n001", "n002", "n003")) {
            digest(node, 77, SAME);
        }
        var response = compare("");
        assertThat(response.getResult()).isEqualTo(ComparisonResult.COMPARISON_RESULT_EQUAL);
        assertThat(response.getLogIndex()).isEqualTo(77);
        assertThat(written).containsExactly(Digest.marker(response.getComparison()));
        assertThat(response.getReplicasList())
                .extracting(ReplicaDigest::getDigest)
                .containsOnly(SAME.whole());
    }

    @Test
    void aDivergentReplicaIsNamedWithTheDifference() {
        digest("n001", 77, OTHER);
        digest("n002", 77, SAME);
        digest("n003", 77, SAME);
        var response = compare("");
        assertThat(response.getResult()).isEqualTo(ComparisonResult.COMPARISON_RESULT_DIFFERENT);
        assertThat(response.getReplicasList())
                .extracting(ReplicaDigest::getResult)
                .containsExactly(
                        ComparisonResult.COMPARISON_RESULT_DIFFERENT,
                        ComparisonResult.COMPARISON_RESULT_EQUAL,
                        ComparisonResult.COMPARISON_RESULT_EQUAL);
        assertThat(response.getReplicas(0).getMessage())
                .isEqualTo("its values and its apply state differ: it holds 11 rows of 1100 bytes, others 10 of 1000");
    }

    @Test
    void aReplicaWithTheEntryAtAnotherIndexDiffersRegardlessOfItsData() {
        digest("n001", 77, SAME);
        digest("n002", 77, SAME);
        digest("n003", 78, SAME);
        assertThat(compare("").getReplicas(2).getMessage())
                .isEqualTo(
                        "its log has the same entry at index 78 of term 3, but the others have it at index 77 of term 3");
    }

    @Test
    void aRepeatedRequestWaitsForUnfinishedReplicas() {
        digest("n001", 77, SAME);
        digest("n002", 77, SAME);
        digest("n003", Digest.State.READING, "");
        var response = compare("");
        assertThat(response.getResult()).isEqualTo(ComparisonResult.COMPARISON_RESULT_COMPARING);
        digest("n003", 77, SAME);
        assertThat(compare(response.getComparison()).getResult()).isEqualTo(ComparisonResult.COMPARISON_RESULT_EQUAL);
        assertThat(written).hasSize(1);
    }

    @Test
    void aReplicaThatCannotBeComparedIsReportedWithTheReason() {
        digest("n001", 77, SAME);
        digest("n002", Digest.State.FAILED, "it is not there");
        nodes.with("n003", NodeState.DOWN);
        nodes.begun.add(new NodeId("n003")); // a node that is down is not asked, but the stub above expects all 3
        var response = compare("");
        assertThat(response.getResult()).isEqualTo(ComparisonResult.COMPARISON_RESULT_NOT_COMPARED);
        assertThat(response.getReplicasList())
                .extracting(ReplicaDigest::getMessage)
                .containsExactly("", "it is not there", "its node is down");
        nodes.digests.remove(new NodeId("n002"));
        assertThat(compare(response.getComparison()).getReplicas(1).getMessage())
                .isEqualTo("its node does not respond");
    }

    @Test
    void aNodeThatIsSilentInTheFirstRequestIsAskedAgain() {
        assertThat(compare("").getResult()).isEqualTo(ComparisonResult.COMPARISON_RESULT_COMPARING);
    }

    @Test
    void aPartitionThatTakesNoWritesCannotBeCompared() {
        for (var node : List.of("n001", "n002", "n003")) {
            digest(node, Digest.State.WAITING, "");
        }
        writing = new Rejection(ErrorReason.NO_PRIMARY, "no primary was found");
        var response = compare("");
        assertThat(response.getResult()).isEqualTo(ComparisonResult.COMPARISON_RESULT_NOT_COMPARED);
        assertThat(response.getReplicas(0).getMessage())
                .isEqualTo("the entry for comparison was not written: no primary was found");
    }

    @Test
    void anUnknownPartitionIsRejected() {
        var absent = CompareReplicasRequest.newBuilder()
                .setTable("users")
                .setPartition(1)
                .build();
        assertThat(Responses.rejection(() -> comparison.compareReplicas(absent, Responses.soon()))
                        .reason())
                .isEqualTo(ErrorReason.PARTITION_NOT_FOUND);
    }
}
