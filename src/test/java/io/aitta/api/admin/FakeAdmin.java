package io.aitta.api.admin;

import com.google.protobuf.Message;
import io.aitta.api.Call;
import io.aitta.api.TopologySource;
import io.aitta.common.NodeId;
import io.aitta.orchestrator.FailoverAgent.Holdings;
import io.aitta.orchestrator.OrchestratorClient.HistoryReply;
import io.aitta.orchestrator.OrchestratorReply;
import io.aitta.orchestrator.RegionFailover;
import io.aitta.orchestrator.TestViews;
import io.aitta.orchestrator.TopologyView;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.platform.config.LimitSettings;
import io.aitta.platform.config.LiveSettings;
import io.aitta.platform.config.TestSettings;
import io.aitta.platform.health.ClusterHealth.NodeState;
import io.aitta.platform.security.Authorizer;
import io.aitta.proto.v1.Admin;
import io.aitta.proto.v1.TransferPrimaryRequest;
import io.aitta.redis.search.service.IndexSplitVeto;
import io.aitta.topology.Epoch;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.Primary;
import io.aitta.topology.Topology;
import io.aitta.topology.reconciler.SplitSettings;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Function;

/**
 * The admin services with a fake orchestrator, whose response a test sets. For tests of the servers in front of them.
 */
public final class FakeAdmin {
    /** Admin commands that the orchestrator received, oldest first. */
    public final List<Message> submitted = new CopyOnWriteArrayList<>();

    /** The stack of the thread that submitted the last admin command. */
    public volatile List<StackTraceElement> lastStack = List.of();

    public volatile OrchestratorReply response = new OrchestratorReply.Done(4, 0);
    public final Function<Call, Admin> service;

    public FakeAdmin(TopologySource messages, PartitionAccess partitions, LimitSettings limits) {
        // A change of a user is complete when most nodes have applied it.
        var nodes = new FakeNodes().with("n001", NodeState.UP).with("n002", NodeState.UP);
        nodes.health
                .keySet()
                .forEach(node -> nodes.report(
                        node,
                        report -> report.setAppliedEpoch(Long.MAX_VALUE)
                                .getVitalsBuilder()
                                .setNode(node.value())));
        var view = TestViews.of(PublicTopologyTest.cluster(3, Map.of("default", 16)));
        service = new AdminServiceFactory(
                        view,
                        messages,
                        nodes,
                        Authorizer.OPEN,
                        nodes.agents,
                        new LiveSettings(TestSettings.DEFAULTS.current()),
                        partitions,
                        new IndexSplitVeto(partitions),
                        limits,
                        SplitSettings.DEFAULT,
                        millis -> {})
                .create(
                        (command, deadlineNanos) -> {
                            submitted.add(command);
                            lastStack = List.of(Thread.currentThread().getStackTrace());
                            if (response instanceof OrchestratorReply.Done
                                    && command instanceof TransferPrimaryRequest transfer) {
                                elect(transfer, view);
                            }
                            return CompletableFuture.completedFuture(response);
                        },
                        epoch -> CompletableFuture.completedFuture(new HistoryReply.Found<>(Topology.EMPTY)),
                        (after, to) -> CompletableFuture.completedFuture(new HistoryReply.Found<>(List.of())),
                        () -> CompletableFuture.completedFuture(OrchestratorReply.Status.UNKNOWN),
                        new RegionFailover(view::current, new NobodyResponds())::run);
    }

    private static final class NobodyResponds implements RegionFailover.Environment {
        @Override
        public boolean isRunning(NodeId node) {
            return false;
        }

        @Override
        public boolean mayContact(String clusterEndpoint) {
            return true;
        }

        @Override
        public CompletionStage<Optional<Holdings>> holdingsOf(NodeInfo node, Epoch known) {
            return CompletableFuture.completedFuture(Optional.empty());
        }

        @Override
        public CompletionStage<Optional<String>> adopt(NodeInfo node, Topology successor) {
            throw new AssertionError("a failover without survivors must be rejected");
        }

        @Override
        public long uptimeMillis() {
            return Long.MAX_VALUE;
        }

        @Override
        public long nowMillis() {
            return 1;
        }

        @Override
        public String newClusterId() {
            return "new";
        }
    }

    /** Makes the target the primary at once, as if the transfer had succeeded. */
    private static void elect(TransferPrimaryRequest transfer, TopologyView view) {
        view.current().partition(transfer.getTable(), transfer.getPartition()).ifPresent(partition -> {
            var primary = new Primary(partition.term().next(), new NodeId(transfer.getNode()));

            TestViews.offer(
                    view,
                    view.current().toBuilder()
                            .update(partition.id(), old -> old.withPrimary(primary))
                            .build());
        });
    }
}
