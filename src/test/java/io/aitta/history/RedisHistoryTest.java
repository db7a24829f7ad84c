package io.aitta.history;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.history.RedisHistory.Clocks;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.Test;

class RedisHistoryTest {
    private final List<RedisOperation> calls = new ArrayList<>();

    @Test
    void twoPartitionsMayShowTheSameMicrosecondButOnePartitionMayNot() {
        readTime(0, "string1", 761, 1, 4);
        readTime(1, "string2", 761, 2, 3);

        assertThat(RedisHistory.check(calls, Clocks.PER_KEY)).isZero();
        assertImpossible(Clocks.ONE, "connection 0 EVAL");
    }

    @Test
    void theTimeOfOneKeyMustIncreaseInASplitTableToo() {
        readTime(0, "string1", 761, 1, 2);
        readTime(1, "string1", 761, 3, 4);

        assertImpossible(Clocks.PER_KEY, "connection 1 EVAL");
    }

    @Test
    void aReadMayMissAWriteOnlyUntilAnotherReadHasSeenIt() {
        call(0, "SET string1 1", "OK", 1, 10);
        call(1, "GET string1", null, 2, 3);
        call(1, "GET string1", "1", 4, 5);
        assertThat(RedisHistory.check(calls, Clocks.ONE)).isZero();

        call(2, "GET string1", null, 6, 7);
        assertImpossible(Clocks.ONE, "connection 2 GET");
    }

    @Test
    void aReadCannotSeeAWriteThatBeginsLater() {
        call(0, "GET string1", "1", 1, 2);
        call(1, "SET string1 1", "OK", 3, 4);

        assertImpossible(Clocks.ONE, "connection 0 GET");
    }

    /** Each EXEC begins and ends before the SET does, so a search that takes the first fitting order counts them all. */
    @Test
    void onlyTheAbortsThatNoOrderExplainsAreCountedInALongHistory() {
        long now = 0;
        for (; now < 20_000; now += 10) {
            call(0, "WATCH string1", "OK", now, now + 1);
            abort(0, now + 2, now + 4);
            call(1, "SET string1 " + now, "OK", now + 3, now + 5);
        }
        call(0, "WATCH string1", "OK", now, now + 1);
        abort(0, now + 2, now + 3);

        assertThat(RedisHistory.check(calls, Clocks.ONE)).isEqualTo(1);
    }

    private void assertImpossible(Clocks clocks, String call) {
        assertThatThrownBy(() -> RedisHistory.check(calls, clocks))
                .hasMessageStartingWith("no order explains the reply of " + call);
    }

    private void call(int connection, String command, Object reply, long invoked, long returned) {
        calls.add(new RedisOperation(connection, List.of(command.split(" ")), List.of(), reply, invoked, returned));
    }

    private void abort(int connection, long invoked, long returned) {
        var queued = List.of(List.of("GET", "string1"));
        calls.add(new RedisOperation(connection, List.of("EXEC"), queued, null, invoked, returned));
    }

    private void readTime(int connection, String key, long micros, long invoked, long returned) {
        var words = List.of("EVAL", RedisOperation.TIME_AND_GET, "1", key);
        calls.add(new RedisOperation(connection, words, List.of(), Arrays.asList(micros, null), invoked, returned));
    }
}
