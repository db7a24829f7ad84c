package io.aitta.api.admin;

import io.aitta.api.ApiException;
import io.aitta.api.TopologySource;
import io.aitta.orchestrator.OrchestratorClient.HistoryReply;
import io.aitta.proto.v1.DiffTopologyRequest;
import io.aitta.proto.v1.DiffTopologyResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.GetTopologyRequest;
import io.aitta.proto.v1.TopologyHistory;
import io.aitta.topology.Epoch;
import io.aitta.topology.Rejection;
import io.aitta.topology.Topology;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.BiFunction;
import java.util.function.Function;

/**
 * Reports the current topology, past ones, and the changes between them, from the history in {@code _meta}. The past
 * states of nodes (up or down) are not known. Thread-safe.
 *
 * @param past reads the topology of an earlier epoch, like {@link io.aitta.orchestrator.OrchestratorClient#topologyAt}
 * @param history reads the changes between two epochs, like {@link io.aitta.orchestrator.OrchestratorClient#history}
 */
record TopologyService(
        TopologySource messages,
        Function<Epoch, CompletionStage<HistoryReply<Topology>>> past,
        BiFunction<Epoch, Epoch, CompletionStage<HistoryReply<List<TopologyHistory>>>> history) {
    /** The maximum number of topology epochs whose changes a diff lists one by one. */
    private static final int MAX_EPOCHS_LISTED = 1_000;

    CompletionStage<io.aitta.proto.v1.Topology> getTopology(GetTopologyRequest request) {
        var now = messages.current();
        if (!request.hasEpoch() || request.getEpoch() == now.getEpoch()) {
            return CompletableFuture.completedFuture(now);
        }
        checkEpoch(now, "epoch", request.getEpoch());
        return at(request.getEpoch())
                .thenApply(topology -> PublicTopology.of(topology).build());
    }

    CompletionStage<DiffTopologyResponse> diffTopology(DiffTopologyRequest request) {
        var now = messages.current();
        long from = request.getFromEpoch();
        long asked = request.hasToEpoch() ? request.getToEpoch() : now.getEpoch();
        checkEpoch(now, "from_epoch", from);
        checkEpoch(now, "to_epoch", asked);
        if (from > asked && request.hasToEpoch()) {
            throw ApiException.inField(
                    ErrorReason.BAD_OPTION,
                    "from_epoch",
                    "epoch " + from + " is after epoch " + asked + "; the earlier one comes first");
        }
        // The client may have seen a newer topology epoch at another node than this node knows.
        long to = Math.max(from, asked);
        return at(from).thenCombine(at(to), TopologyService::between)
                .thenCompose(changes -> history.apply(new Epoch(Math.max(from, to - MAX_EPOCHS_LISTED)), new Epoch(to))
                        .thenApply(epochs ->
                                changes.toBuilder().addAllHistory(found(epochs)).build()));
    }

    private static void checkEpoch(io.aitta.proto.v1.Topology now, String field, long epoch) {
        if (epoch < 0) {
            throw ApiException.inField(
                    ErrorReason.EPOCH_NOT_FOUND,
                    field,
                    "there is no epoch " + Long.toUnsignedString(epoch) + "; the newest is about " + now.getEpoch());
        }
    }

    private CompletionStage<Topology> at(long epoch) {
        return past.apply(new Epoch(epoch)).thenApply(TopologyService::found);
    }

    private static <T> T found(HistoryReply<T> response) {
        if (response instanceof HistoryReply.Rejected<T> rejected) {
            throw AdminCommandSender.rejected(new Rejection(rejected.reason(), rejected.message()));
        }
        return ((HistoryReply.Found<T>) response).past();
    }

    private static DiffTopologyResponse between(Topology from, Topology to) {
        return DiffTopologyResponse.newBuilder()
                .setChanges(TopologyDiff.between(
                        PublicTopology.of(from).build(), PublicTopology.of(to).build()))
                .build();
    }
}
