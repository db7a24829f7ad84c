package io.aitta.kv;

import static io.aitta.kv.Commands.command;
import static io.aitta.kv.Commands.script;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.RedisRequest;
import java.util.List;
import org.junit.jupiter.api.Test;

/** When a replica declines a read attempt. */
class DeclinedAttemptsTest {
    private final MemoryState state = new MemoryState();

    private GetOutcome attempt(RedisRequest request, boolean isStrong, long nowMillis) {
        return state.get(ReadAttempts.of(Operation.newBuilder().setRedis(request), isStrong), nowMillis);
    }

    @Test
    void aStrongAttemptLeavesAnExpiredKeyToTheEvaluatorWhichKnowsOfRenewals() {
        state.apply(1_000, Commands.write("set", "heartbeat", "1", "px", 100));
        var exists = Commands.request(script("return redis.call('exists', 'heartbeat')"));

        assertThat(attempt(exists, true, 1_099).getAttempt().getRedis().getInteger())
                .isOne();
        assertThat(attempt(exists, true, 1_100)).isEqualTo(GetOutcome.getDefaultInstance());
        assertThat(attempt(exists, false, 1_100).getAttempt().getMisses()).isOne();
    }

    @Test
    void aStrongAttemptLeavesAnExpiredFieldToTheEvaluator() {
        state.apply(
                1_000,
                Commands.write("hset", "workers", "a", 1, "b", 1),
                Commands.write("hpexpire", "workers", 100, "fields", 1, "a"));
        var exists = Commands.multi(List.of(command("hexists", "workers", "a")));

        assertThat(attempt(exists, true, 1_099).hasAttempt()).isTrue();
        assertThat(attempt(exists, true, 1_100).hasAttempt()).isFalse();
    }

    @Test
    void aScriptThatWritesPublishesOrReadsTheTimeIsDeclined() {
        for (String call : List.of("'del', 'missing'", "'publish', 'channel', 'message'", "'time'")) {
            var outcome = attempt(Commands.request(script("redis.pcall(" + call + ") return 1")), true, 1_000);

            assertThat(outcome.hasAttempt()).as(call).isFalse();
            assertThat(outcome.getDeclineMayRecur()).as(call).isTrue();
        }
    }
}
