package io.aitta.api.admin;

import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.orchestrator.OrchestratorReply;
import io.aitta.proto.v1.ChangeResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.topology.AdminCommand;
import java.util.Set;
import java.util.concurrent.CompletionStage;

/** Sends admin commands to the orchestrator and converts its replies for the API. Thread-safe. */
@FunctionalInterface
interface AdminCommandSender {
    /**
     * The reasons for which {@code _meta} rejects the write of a new topology. Clients get NO_ORCHESTRATOR instead,
     * because in other requests these reasons are about the client's own table.
     */
    Set<ErrorReason> CANNOT_WRITE = Set.of(
            ErrorReason.NO_PRIMARY,
            ErrorReason.DISK_FULL,
            ErrorReason.DISK_STALLED,
            ErrorReason.TOO_STALE,
            ErrorReason.SCAN_EXPIRED,
            ErrorReason.STOPPING);

    /** Like {@link io.aitta.orchestrator.OrchestratorClient#submit}, whose stage never fails. */
    CompletionStage<OrchestratorReply> submit(AdminCommand command, long deadlineNanos);

    /** The stage fails with {@link ApiException} unless the command succeeds. */
    default CompletionStage<OrchestratorReply.Done> send(AdminCommand command, Call call) {
        return submit(command, call.deadlineNanos()).thenApply(response -> done(response, call));
    }

    /** Like {@link #send}, for a change whose response is only the new epoch. */
    default CompletionStage<ChangeResponse> change(AdminCommand command, Call call) {
        return send(command, call)
                .thenApply(done ->
                        ChangeResponse.newBuilder().setEpoch(done.epoch()).build());
    }

    private static OrchestratorReply.Done done(OrchestratorReply response, Call call) {
        if (response instanceof OrchestratorReply.Done done) {
            return done;
        }
        if (response instanceof OrchestratorReply.Rejected rejected) {
            throw rejected(rejected.reason(), rejected.message());
        }
        throw ApiException.outcomeUnknown(((OrchestratorReply.Unknown) response).message(), call.isExpired());
    }

    /** @param reason the reason that the orchestrator returned */
    static ApiException rejected(ErrorReason reason, String message) {
        if (reason == ErrorReason.PARTITION_NOT_FOUND) {
            return AdminValidator.noSuchPartition(message);
        }
        return ApiException.of(CANNOT_WRITE.contains(reason) ? ErrorReason.NO_ORCHESTRATOR : reason, message);
    }
}
