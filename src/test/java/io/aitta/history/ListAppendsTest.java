package io.aitta.history;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.history.ListAppends.Outcome;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;

class ListAppendsTest {
    private static final Set<String> BOTH = Set.of("a", "b");

    private final ListAppends history = new ListAppends();

    private static Map<String, List<Long>> lists(List<Long> a, List<Long> b) {
        return Map.of("a", a, "b", b);
    }

    @Test
    void concurrentTransactionsMayTakeEffectInAnyOrderAndUnknownOnesLateOrNever() {
        history.append(1, BOTH, Outcome.UNKNOWN, 0, 1);
        history.append(2, BOTH, Outcome.DONE, 2, 10);
        history.append(3, BOTH, Outcome.DONE, 3, 9);
        history.append(4, BOTH, Outcome.UNKNOWN, 3, 9);
        history.read(lists(List.of(3L), List.of(3L)), 4, 5);

        assertThat(history.check(lists(List.of(3L, 2L, 1L), List.of(3L, 2L, 1L))))
                .isEmpty();
    }

    @Test
    void halfRepeatedLostAndRejectedTransactionsAreFound() {
        history.append(1, BOTH, Outcome.UNKNOWN, 0, 9);
        history.append(2, Set.of("a"), Outcome.DONE, 0, 9);
        history.append(3, BOTH, Outcome.DONE, 0, 9);
        history.append(4, Set.of("b"), Outcome.REJECTED, 0, 9);

        assertThat(history.check(lists(List.of(1L, 2L, 2L), List.of(4L)))).hasSize(4);
    }

    @Test
    void listsThatDisagreeOnTheOrderAreFound() {
        history.append(1, BOTH, Outcome.DONE, 0, 9);
        history.append(2, BOTH, Outcome.DONE, 0, 9);

        assertThat(history.check(lists(List.of(1L, 2L), List.of(2L, 1L)))).isNotEmpty();
    }

    @Test
    void aReadOfHalfATransactionIsFound() {
        history.append(1, BOTH, Outcome.DONE, 0, 9);
        history.read(lists(List.of(1L), List.of()), 0, 9);

        assertThat(history.check(lists(List.of(1L), List.of(1L)))).isNotEmpty();
    }

    @Test
    void aStaleReadIsFound() {
        history.append(1, BOTH, Outcome.DONE, 0, 1);
        history.read(lists(List.of(), List.of()), 2, 3);

        assertThat(history.check(lists(List.of(1L), List.of(1L)))).isNotEmpty();
    }
}
