package io.aitta.partition.replica.requests;

import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.kv.Operations;
import io.aitta.platform.metrics.WriteStages;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.ErrorReason;
import org.jspecify.annotations.Nullable;

/** The response to a write. */
public sealed interface WriteReply permits WriteReply.Done, WriteReply.Ordered, WriteReply.Unknown, Rejection {
    /** The log index of the write; 0 if it was rejected or its outcome is unknown. */
    default long index() {
        return 0;
    }

    /**
     * The write is committed and applied.
     *
     * @param outcome a serialized {@code aitta.record.v1.Outcome}, which may say that the operation was rejected
     * @param index log index of the write
     * @param stages how long each stage took, for slow writes; else null
     */
    record Done(byte[] outcome, long index, @Nullable WriteStages stages) implements WriteReply {
        public Done(byte[] outcome, long index) {
            this(outcome, index, null);
        }

        /** Whether the outcome is of this kind, without decoding it. */
        public boolean is(Outcome.KindCase kind) {
            return Operations.kindOf(outcome) == kind;
        }

        /** Whether the partition has rejected the write because it does not own its slots. */
        public boolean isMisrouted() {
            return is(Outcome.KindCase.REJECTED) && decode().getRejected().getReason() == ErrorReason.WRONG_PARTITION;
        }

        public Outcome decode() {
            try {
                return Outcome.parseFrom(outcome);
            } catch (InvalidProtocolBufferException corrupt) {
                throw new IllegalStateException("an outcome does not decode", corrupt);
            }
        }
    }

    /**
     * Acknowledges a {@link Acknowledgement#FAST} write: it is in the primary's log at this index, but may still be
     * lost.
     */
    record Ordered(long index) implements WriteReply {}

    /** The write may have happened, or may still happen. */
    record Unknown(String message) implements WriteReply {}
}
