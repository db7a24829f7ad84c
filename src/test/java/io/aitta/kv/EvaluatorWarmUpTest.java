package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.Outcome.KindCase;
import io.aitta.proto.v1.RedisReply;
import org.junit.jupiter.api.Test;

class EvaluatorWarmUpTest {
    /** A write that fails early would leave most of its code unused. */
    @Test
    void allWritesSucceed() {
        var result = EvaluatorWarmUp.run();
        assertThat(result.bugs()).isEmpty();
        assertThat(result.outcomes())
                .map((byte[] outcome) -> Outcome.parseFrom(outcome))
                .noneMatch(outcome -> outcome.getRedis().getKind() == RedisReply.Kind.ERROR)
                .extracting(Outcome::getKindCase)
                .containsExactly(KindCase.SET, KindCase.INCREMENT, KindCase.REDIS, KindCase.REDIS);
    }
}
