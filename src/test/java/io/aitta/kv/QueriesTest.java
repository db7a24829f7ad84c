package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.common.Invariant;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.redis.DataCommands;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class QueriesTest {
    private final List<RuntimeException> bugs = new ArrayList<>();

    @Test
    void aBugFailsOnlyItsReadAndIsReportedWithItsStackTrace() {
        var bug = new ArithmeticException("planted");
        assertThat(readThatThrows(bug).getRedis().getText().toStringUtf8()).contains("planted");
        assertThat(bugs).containsExactly(bug);
    }

    @Test
    void aBrokenInvariantIsLeftToTheReplica() {
        var broken = Invariant.broken("planted");
        assertThatThrownBy(() -> readThatThrows(broken)).isSameAs(broken);
    }

    private GetOutcome readThatThrows(RuntimeException failure) {
        var get = GetOperation.newBuilder()
                .setRedis(Commands.request(Commands.command("get", "k")))
                .build();
        return Queries.serve(
                get,
                DataCommands.TABLE,
                new ReadView(
                        key -> {
                            throw failure;
                        },
                        0),
                null,
                bugs::add);
    }
}
