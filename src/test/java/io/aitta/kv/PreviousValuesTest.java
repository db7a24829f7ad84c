package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.RedisCommand;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class PreviousValuesTest {
    private final MemoryState state = new MemoryState();

    @BeforeEach
    void enable() {
        state.hasPreviousValues = true;
    }

    @Test
    void aChunkedStringIsLoggedWholeUnlessItIsTooLargeForTheRequest() {
        String chunked = "c".repeat(100_000);
        run(1, Commands.command("set", "k", chunked));
        var replaced = run(1, Commands.command("set", "k", "h".repeat(Commands.MAX_BYTES / 3)));
        var deleted = run(1, Commands.command("del", "k"));

        assertThat(replaced.getPrevious().getValue().toStringUtf8()).isEqualTo(chunked);
        assertThat(deleted.getPrevious().getIsOmitted()).isTrue();
        assertThat(deleted.getPrevious().getValue()).isEmpty();
        assertThat(deleted.getPrevious().getVersion()).isEqualTo(replaced.getVersion());
    }

    @Test
    void anExpiredStringIsAPreviousValueButACollectionIsNot() {
        run(1, Commands.command("hset", "h", "f", "v"));
        run(1, Commands.command("set", "e", "v", "px", 5));

        assertThat(run(2, Commands.command("set", "h", "v")).hasPrevious()).isFalse();
        assertThat(run(100, Commands.command("set", "e", "w"))
                        .getPrevious()
                        .getValue()
                        .toStringUtf8())
                .isEqualTo("v");
    }

    @Test
    void aChangeAfterASupersededOneHasTheValueThatWatchersHaveSeen() {
        run(1, Commands.command("set", "k", "seen"));
        var last = run(1, Commands.command("set", "k", "t".repeat(5_000)), Commands.command("set", "k", "last"));

        assertThat(state.changes.get(state.changes.size() - 2).getIsSuperseded())
                .isTrue();
        assertThat(last.getPrevious().getValue().toStringUtf8()).isEqualTo("seen");
    }

    @Test
    void withoutTheOptionNoValueIsLoggedTwice() {
        state.hasPreviousValues = false;
        run(1, Commands.command("set", "k", "v"));
        assertThat(run(1, Commands.command("del", "k")).hasPrevious()).isFalse();
    }

    /** Runs a transaction, and returns its last change. */
    private Change run(long nowMillis, RedisCommand... commands) {
        state.apply(nowMillis, Commands.write(Commands.multi(List.of(commands))));
        return state.changes.stream()
                .filter(change -> change.getKind() != Change.Kind.KIND_UNSPECIFIED)
                .toList()
                .getLast();
    }
}
