package io.aitta.admin;

import io.aitta.core.topology.Order;
import io.aitta.gateway.Call;
import io.aitta.gateway.ErrorReason;
import io.aitta.gateway.Problem;
import io.aitta.orchestrator.OrchestratorReply;
import io.aitta.proto.v1.ChangeResponse;
import java.util.Set;
import java.util.concurrent.CompletionStage;

/** Sends orders to the orchestrator and converts its answers to the API's. Thread-safe. */
@FunctionalInterface
interface OrderSender {
    /**
     * The reasons for which {@code _meta} refuses to store a new topology. Clients get NO_ORCHESTRATOR instead, because
     * in other requests these reasons are about the client's own table.
     */
    Set<String> CANNOT_WRITE =
            Set.of("NO_PRIMARY", "DISK_FULL", "DISK_STALLED", "TOO_STALE", "SCAN_EXPIRED", "STOPPING");

    /** Like {@link io.aitta.orchestrator.OrchestratorClient#order}, whose stage never fails. */
    CompletionStage<OrchestratorReply> order(Order order, long deadlineNanos);

    /** The stage fails with {@link Problem} unless the order is done. */
    default CompletionStage<OrchestratorReply.Done> send(Order order, Call call) {
        return order(order, call.deadlineNanos()).thenApply(answer -> done(answer, call));
    }

    /** Like {@link #send}, for a change whose answer is only the new epoch. */
    default CompletionStage<ChangeResponse> change(Order order, Call call) {
        return send(order, call)
                .thenApply(done ->
                        ChangeResponse.newBuilder().setEpoch(done.epoch()).build());
    }

    private static OrchestratorReply.Done done(OrchestratorReply answer, Call call) {
        if (answer instanceof OrchestratorReply.Done done) {
            return done;
        }
        if (answer instanceof OrchestratorReply.Refused refused) {
            throw refused(refused.reason(), refused.message());
        }
        throw Problem.outcomeUnknown(((OrchestratorReply.Unknown) answer).message(), call.isExpired());
    }

    /** @param reason as the orchestrator names it */
    static Problem refused(String reason, String message) {
        if (reason.equals(ErrorReason.PARTITION_NOT_FOUND.name())) {
            return AdminChecks.noSuchPartition(message);
        }
        var known = CANNOT_WRITE.contains(reason)
                ? ErrorReason.NO_ORCHESTRATOR
                : ErrorReason.named(reason).orElse(ErrorReason.NO_ORCHESTRATOR);
        return Problem.of(known, message);
    }
}
