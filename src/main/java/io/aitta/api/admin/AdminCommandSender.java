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
 * @param orchestrator submits a command with a deadline, like {@link io.aitta.orchestrator.OrchestratorClient#submit}.
 *     The returned stage never fails
 */
record AdminCommandSender(
        TopologyView view, BiFunction<Message, Long, CompletionStage<OrchestratorReply>> orchestrator) {
    /**
     * The maximum size of an admin command, which is also the limit for a JSON body at the HTTP port. The cluster port
     * would drop a much larger message without a response.
     */
    private static final int MAX_COMMAND_BYTES = 64 << 10;

    /**
     * The errors with which the table {@code _meta} can reject the write of a new topology. They are reported as
     * NO_ORCHESTRATOR, because a client would otherwise think that its own table has the problem.
     */
    private static final Set<ErrorReason> CANNOT_WRITE = Set.of(
            ErrorReason.NO_PRIMARY,
            ErrorReason.DISK_FULL,
            ErrorReason.DISK_STALLED,
            ErrorReason.TOO_STALE,
            ErrorReason.SCAN_EXPIRED,
            ErrorReason.STOPPING);

    /**
     * Rejects a command that is invalid whatever the state of the cluster, such as one with a malformed name. This
     * check needs no orchestrator. Checks that depend on the current topology are left to the orchestrator, because
     * this node's copy may be outdated.
     *
     * @throws ApiException naming the invalid field
     */
    void check(Message command) {
        AdminRules.invalidField(view.current(), command).ifPresent(rejection -> {
            throw rejected(rejection);
        });
    }

    /**
     * Evaluates a command against a topology without changing anything.
     *
     * @throws ApiException if the orchestrator would reject the command for this topology
     */
    static void dryRun(Topology topology, Message command, Set<NodeId> up) {
        if (TopologyState.decide(topology, new ByAdmin(command, up)) instanceof Decision.Rejected no) {
            throw rejected(no.rejection());
        }
    }

    /**
     * Validates a command with {@link #check} and sends it to the orchestrator. The stage fails with
     * {@link ApiException} unless the command succeeds.
     */
    CompletionStage<OrchestratorReply.Done> send(Message command, Call call) {
        return send(command, call, call.deadlineNanos());
    }

    CompletionStage<OrchestratorReply.Done> send(Message command, Call call, long deadlineNanos) {
        if (command.getSerializedSize() > MAX_COMMAND_BYTES) {
            throw ApiException.of(
                    ErrorReason.REQUEST_TOO_LARGE,
                    "an admin command has at most " + MAX_COMMAND_BYTES + " bytes, not " + command.getSerializedSize());
        }
        check(command);
        return orchestrator.apply(command, deadlineNanos).thenApply(response -> done(response, call));
    }

    /** Like {@link #send}, for a command whose response contains only the new topology epoch. */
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
            // For a key request this reason is retryable. For an admin command it is a permanent error, so it gets the
            // code NOT_FOUND.
            return new ApiException(Code.NOT_FOUND, reason, rejection.message(), rejection.field(), 0, Map.of());
        }
        return rejection
                .field()
                .map(field -> ApiException.inField(reason, field, rejection.message()))
                .orElseGet(() -> ApiException.of(reason, rejection.message()));
    }
}
