package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.kv.space.Rejected;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.Waiting;
import io.aitta.proto.v1.ErrorReason;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class WriteDelayTest {
    @Test
    void onlyDeferredAndMisroutedOperationsReturnToTheirLane() {
        var deferred = Outcome.newBuilder().setDeferred(true).build();
        var misrouted = Rejected.outcome(ErrorReason.WRONG_PARTITION, "split");
        var blocked =
                Outcome.newBuilder().setWaiting(Waiting.getDefaultInstance()).build();
        var rejected = Rejected.outcome(ErrorReason.OVERLOADED, "busy");
        var canceled = Outcome.newBuilder().setCanceled(true).build();

        assertThat(Stream.of(deferred, misrouted, blocked, rejected, canceled)
                        .filter(outcome -> WriteDelay.mustBeSentAgain(outcome.toByteArray())))
                .containsExactly(deferred, misrouted);
    }
}
