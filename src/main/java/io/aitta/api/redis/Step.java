package io.aitta.api.redis;

import io.aitta.api.ApiException;
import io.aitta.common.PartitionId;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;

/** An operation of a command in one partition. It completes with either an outcome or an error. */
final class Step {
    final PartitionId partition;
    final Operation.Builder operation;
    /** The command that it belongs to; set when that is begun. */
    CommandRun run;
    /** Null: it has not been done, or there is an error. */
    Outcome outcome;

    ApiException problem;
    /** Whether it was sent at least once with an unknown outcome. */
    boolean isPerhapsDone;

    Step(PartitionId partition, Operation.Builder operation) {
        this.partition = partition;
        this.operation = operation;
    }

    boolean isRead() {
        return operation.hasGet();
    }

    boolean mayHaveWritten() {
        return !isRead() && (problem == null ? !outcome.hasRejected() : problem.isOutcomeUnknown());
    }

    GetOperation read() {
        return operation.getGet();
    }
}
