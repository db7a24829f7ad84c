package io.aitta.kv;

import io.aitta.proto.record.v1.Outcome;

/** The result of running an operation once. Only {@link Completed} leaves writes behind. */
public sealed interface Execution permits Execution.Completed, Execution.Failed, Delayed {
    /** The operation has completed. The caller must commit its writes or roll them back before the next operation. */
    record Completed(Outcome outcome) implements Execution {}

    /** The operation was rejected, and has had no effect. */
    record Failed(Outcome rejection) implements Execution {}
}
