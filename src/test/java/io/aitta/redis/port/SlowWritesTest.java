package io.aitta.redis.port;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.api.Eventually;
import io.aitta.proto.v1.GetSlowLogRequest;
import io.aitta.proto.v1.SlowRequest;
import java.util.Collections;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Isolated;

/** What the slow log of a real node says about a slow script, and about the writes behind it. */
@Isolated
class SlowWritesTest extends RedisNodeFixture {
    private static final int WAITERS = 30;
    private static final String SCRIPT =
            "redis.call('SET', KEYS[1], 1) local done = os.clock() + 0.3 while os.clock() < done do end";

    private int attempts;

    @Test
    void theScriptHasRunAndTheOtherWritesHaveWaitedForIt() {
        // On a busy machine, the writes may wait much longer for a core than for the script.
        Eventually.holds(() -> checkOnce("report" + ++attempts));
    }

    private void checkOnce(String key) {
        String sha = (String) client.call("SCRIPT", "LOAD", SCRIPT);
        client.call("CLIENT", "SETNAME", "culprit");
        // In one pipeline, the writes are certain to arrive before the script ends.
        send(
                client,
                "EVALSHA " + sha + " 1 " + key + "\r\n"
                        + String.join("\r\n", Collections.nCopies(WAITERS, "SET " + key + " v")));
        for (int i = 0; i <= WAITERS; i++) {
            client.reply();
        }

        var script = entriesOf("redis_evalsha", key).get(0);
        assertThat(script.getStages().getExecutionMillis()).isGreaterThanOrEqualTo(300);
        assertThat(script.getStages().getQueueMillis()).isLessThanOrEqualTo(script.getMillis() - 300);
        assertThat(script.getScript()).isEqualTo(sha);
        assertThat(script.getClient()).matches("127.0.0.1:\\d+ culprit");
        assertThat(script.getWaitedFor()).doesNotContain(key);
        var waiters = entriesOf("redis_set", key);
        assertThat(waiters)
                .hasSizeLessThan(WAITERS / 2)
                .anyMatch(waiter ->
                        waiter.getWaitedFor().startsWith("script " + sha.substring(0, 8) + " on '" + key + "' ("));
        assertThat(waiters.stream()
                        .mapToInt(waiter -> 1 + waiter.getFurtherWaiters())
                        .sum())
                .isEqualTo(WAITERS);
    }

    private List<SlowRequest> entriesOf(String operation, String key) {
        var request = GetSlowLogRequest.newBuilder().setTable(table).build();
        return aitta.client().admin().getSlowLog(request).getRequestsList().stream()
                .filter(slow ->
                        slow.getOperation().equals(operation) && slow.getKey().equals(key))
                .toList();
    }
}
