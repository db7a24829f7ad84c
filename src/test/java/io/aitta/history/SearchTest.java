package io.aitta.history;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import net.jqwik.api.Arbitraries;
import net.jqwik.api.Arbitrary;
import net.jqwik.api.Combinators;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.Provide;
import net.jqwik.api.Tag;
import net.jqwik.api.Tuple;
import net.jqwik.api.statistics.Statistics;

/** The search comes to the same verdict as trying every possible order. */
@Tag("slow")
@Tag("simulation")
class SearchTest {
    @Property(tries = 10_000)
    void agreesWithABruteForceSearch(@ForAll("histories") List<Call> calls) {
        boolean possible = someOrderFits(calls, 0, State.EMPTY);
        Statistics.collect(possible ? "linearizable" : "not linearizable");
        var expected = possible ? Search.Verdict.POSSIBLE : Search.Verdict.IMPOSSIBLE;
        assertThat(Search.run(calls, 1_000_000)).isEqualTo(expected);
    }

    @Provide
    Arbitrary<List<Call>> histories() {
        return call().list().ofMinSize(1).ofMaxSize(6).map(calls -> {
            var numbered = new ArrayList<Call>();
            for (var call : calls) {
                numbered.add(new Call(
                        numbered.size(),
                        "c",
                        call.operation(),
                        call.invokedNanos(),
                        call.returnedNanos(),
                        call.response()));
            }
            return numbered;
        });
    }

    private static Arbitrary<Call> call() {
        var keys = Arbitraries.of("{k}a", "{k}a", "{k}b");
        var values = Arbitraries.of("1", "2");
        var found = values.optional();
        var did = Arbitraries.of(true, false);
        var results = Arbitraries.of("1", "2", "12", "21", "22", "3");
        var times = Arbitraries.of(0L, State.CLOCKS_NANOS + 2, State.CLOCKS_NANOS + 5);
        var gets = Combinators.combine(keys, found)
                .as((key, value) -> kind(new Operation.Get(key), new Response.Value(value)));
        var puts = Combinators.combine(keys, values, times)
                .as((key, value, time) -> kind(new Operation.Put(key, value, time), Response.NOTHING));
        var exchanges = Combinators.combine(keys, found, values, did)
                .as((key, expected, value, yes) -> kind(new Operation.Cas(key, expected, value), Response.did(yes)));
        var deletes = Combinators.combine(
                        keys, Arbitraries.of(Response.did(true), Response.did(false), Response.NOTHING))
                .as((key, response) -> kind(new Operation.Delete(key), response));
        var appends = Combinators.combine(keys, values, results)
                .as((key, suffix, result) -> kind(new Operation.Append(key, suffix), Response.value(result)));
        var increments = Combinators.combine(keys, results)
                .as((key, result) -> kind(new Operation.Increment(key, 1), Response.value(result)));
        var expirations = Combinators.combine(keys, times, did)
                .as((key, time, yes) -> kind(new Operation.Expire(key, time), Response.did(yes)));
        var kinds = Arbitraries.frequencyOf(
                Tuple.of(4, gets),
                Tuple.of(4, puts),
                Tuple.of(2, exchanges),
                Tuple.of(2, deletes),
                Tuple.of(2, appends),
                Tuple.of(1, increments),
                Tuple.of(1, expirations),
                Tuple.of(3, transactions()));
        var starts = Arbitraries.longs().between(0, 12);
        var lengths = Arbitraries.longs().between(1, 6);
        return Combinators.combine(
                        kinds, starts, lengths, Arbitraries.integers().between(0, 3))
                .as((kind, start, length, open) -> open == 0
                        ? new Call(0, "c", kind.operation(), start, Call.OPEN, null)
                        : new Call(0, "c", kind.operation(), start, start + length, kind.response()));
    }

    /** If the first key has the expected value, sets it and reads the second key; else sets the second key. */
    private static Arbitrary<Call> transactions() {
        var values = Arbitraries.of("1", "2");
        return Combinators.combine(values.optional(), values, values.optional(), Arbitraries.of(true, false))
                .as((expected, value, other, held) -> kind(
                        new Operation.Transaction(
                                List.of(new Operation.Compare("{k}a", expected)),
                                List.of(Operation.set("{k}a", value), new Operation.Get("{k}b")),
                                List.of(Operation.set("{k}b", value))),
                        new Response.Steps(held, List.of(held ? new Response.Value(other) : Response.NOTHING))));
    }

    private static Call kind(Operation operation, Response response) {
        return new Call(0, "c", operation, 0, 0, response);
    }

    /**
     * Whether all completed calls, with any of the open ones, can be put into a valid order.
     *
     * @param taken the calls that are already in the order, one bit for each id
     */
    private static boolean someOrderFits(List<Call> calls, int taken, State state) {
        if (calls.stream().allMatch(call -> call.isOpen() || isIn(taken, call))) {
            return true;
        }
        for (var next : calls) {
            boolean isFree = !isIn(taken, next)
                    && calls.stream()
                            .allMatch(other -> isIn(taken, other) || other.returnedNanos() >= next.invokedNanos());
            if (isFree && transitions(next, state).anyMatch(after -> someOrderFits(calls, taken | bit(next), after))) {
                return true;
            }
        }
        return false;
    }

    /** The possible states after the call, for every combination of keys that it may find expired. */
    private static Stream<State> transitions(Call call, State state) {
        return Stream.of(Set.<String>of(), Set.of("{k}a"), Set.of("{k}b"), Set.of("{k}a", "{k}b"))
                .map(missed -> call.operation()
                        .on(state, new Operation.When(call.invokedNanos(), call.returnedNanos(), missed)))
                .filter(transition -> call.isOpen() || call.response().agreesWith(transition.response()))
                .map(Operation.Transition::state)
                .distinct();
    }

    private static boolean isIn(int taken, Call call) {
        return (taken & bit(call)) != 0;
    }

    private static int bit(Call call) {
        return 1 << call.id();
    }
}
