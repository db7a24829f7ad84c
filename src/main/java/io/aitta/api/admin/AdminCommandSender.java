package io.aitta.api.admin;

import com.google.protobuf.Message;
import com.google.rpc.Code;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.common.NodeId;
import io.aitta.orchestrator.OrchestratorReply;
import io.aitta.orchestrator.TopologyView;
import io.aitta.proto.v1.ChangeResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.topology.Rejection;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand.ByAdmin;
import io.aitta.topology.rules.AdminRules;
import io.aitta.topology.rules.Decision;
import io.aitta.topology.rules.TopologyState;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletionStage;
import java.util.function.BiFunction;

/**
 * Sends admin commands to the orchestrator and converts its replies for the API. A command is a request that has a rule
 * in {@link AdminRules}. Thread-safe.
 *
 * @param orchestrator as {@link io.aitta.orchestrator.OrchestratorClient#submit}, whose stage never fails
 */
record AdminCommandSender(
        TopologyView view, BiFunction<Message, Long, CompletionStage<OrchestratorReply>> orchestrator) {
    /** As for a body by HTTP. The cluster port would drop a much larger message without a response. */
    private static final int MAX_COMMAND_BYTES = 64 << 10;

    /**
     * The reasons for which {@code _meta} rejects the write of a new topology. Clients get NO_ORCHESTRATOR instead,
     * because in other requests these reasons are about the client's own table.
     */
    private static final Set<ErrorReason> CANNOT_WRITE = Set.of(
            ErrorReason.NO_PRIMARY,
            ErrorReason.DISK_FULL,
            ErrorReason.DISK_STALLED,
            ErrorReason.TOO_STALE,
            ErrorReason.SCAN_EXPIRED,
            ErrorReason.STOPPING);

    /**
     * Rejects a command that can never be valid, even while there is no orchestrator. Whether it is valid now is left
     * to the orchestrator, because this node's topology may be outdated.
     *
     * @throws ApiException with the invalid field
     */
    void check(Message command) {
        AdminRules.invalidField(view.current(), command).ifPresent(rejection -> {
            throw rejected(rejection);
        });
    }

    /** @throws ApiException if the orchestrator would reject the command for this topology */
    static void dryRun(Topology topology, Message command, Set<NodeId> up) {
        if (TopologyState.decide(topology, new ByAdmin(command, up)) instanceof Decision.Rejected no) {
            throw rejected(no.rejection());
        }
    }

    /** Calls {@link #check} first. The stage fails with {@link ApiException} unless the command succeeds. */
    CompletionStage<OrchestratorReply.Done> send(Message command, Call call) {
        if (command.getSerializedSize() > MAX_COMMAND_BYTES) {
            throw ApiException.of(
                    ErrorReason.REQUEST_TOO_LARGE,
                    "an admin command has at most " + MAX_COMMAND_BYTES + " bytes, not " + command.getSerializedSize());
        }
        check(command);
        return orchestrator.apply(command, call.deadlineNanos()).thenApply(response -> done(response, call));
    }

    /** Like {@link #send}, for a change whose response is only the new epoch. */
    CompletionStage<ChangeResponse> change(Message command, Call call) {
        return send(command, call)
                .thenApply(done ->
                        ChangeResponse.newBuilder().setEpoch(done.epoch()).build());
    }

    private static OrchestratorReply.Done done(OrchestratorReply response, Call call) {
        if (response instanceof OrchestratorReply.Done done) {
            return done;
        }
        if (response instanceof OrchestratorReply.Rejected rejected) {
            throw rejected(new Rejection(rejected.reason(), rejected.message()));
        }
        throw ApiException.outcomeUnknown(((OrchestratorReply.Unknown) response).message(), call.isExpired());
    }

    static ApiException rejected(Rejection rejection) {
        ErrorReason reason =
                CANNOT_WRITE.contains(rejection.reason()) ? ErrorReason.NO_ORCHESTRATOR : rejection.reason();
        if (reason == ErrorReason.PARTITION_NOT_FOUND) {
            // Unlike for a key request, this is not retryable.
            return new ApiException(Code.NOT_FOUND, reason, rejection.message(), rejection.field(), 0, Map.of());
        }
        return rejection
                .field()
                .map(field -> ApiException.inField(reason, field, rejection.message()))
                .orElseGet(() -> ApiException.of(reason, rejection.message()));
    }
}
