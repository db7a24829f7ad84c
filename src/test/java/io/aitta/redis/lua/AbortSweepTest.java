package io.aitta.redis.lua;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.Seeds;
import io.aitta.Tier;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.Predicate;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * Aborts scripts at each of their allocations in turn, from compiling to the reply. If Lua cannot handle one, this JVM
 * crashes, or exits with the message PANIC. A seed chooses every fourth allocation, and the nightly run has four seeds.
 */
class AbortSweepTest {
    private static final int STRIDE = 4;
    private static final List<String> SCRIPTS = new String(
                    LuaLibrary.resource("/scripts/abort-sweep.txt"), StandardCharsets.UTF_8)
            .lines()
            .filter(line -> !line.isBlank() && !line.startsWith("#"))
            .toList();

    private enum Limit {
        /** The allocation fails. */
        MEMORY,
        /** The allocation succeeds, and the watchdog fires right after it. */
        TIME
    }

    @Test
    void someScriptsSurviveTheMemoryLimitAtEveryAllocation() {
        sweep(SCRIPTS.subList(0, 3), List.of(Limit.MEMORY), 0, 1);
    }

    @Test
    @Tag("slow")
    void allScriptsSurviveBothLimitsAtAnyAllocation() {
        Seeds.each(
                Tier.amount(1, STRIDE), seed -> sweep(SCRIPTS, List.of(Limit.values()), (int) (seed % STRIDE), STRIDE));
    }

    /** The watchdog can also fire between allocations, such as at a call or return that has no values. */
    @Test
    @Tag("slow")
    void aScriptSurvivesAnAbortFromAnotherThreadAtAnyTime() {
        byte[] source = ("local function none() end local function tail() return gcinfo() end"
                        + " local co = coroutine.wrap(function() while true do coroutine.yield() end end)"
                        + " redis.arm() while true do none() tail() for i = 1, 9 do gcinfo() none() end co() end")
                .getBytes(StandardCharsets.UTF_8);
        LuaFunction arm = stack -> {
            CompletableFuture.runAsync(() -> stack.limits.abort(new Limits.Exceeded("the time limit")));
            return 0;
        };
        for (int i = 0; i < 1_000; i++) {
            try (var sandbox = new Sandbox(Map.of("redis.arm", arm))) {
                assertThatThrownBy(() -> sandbox.run(
                                Long.MAX_VALUE, stack -> sandbox.load("id", () -> source) && sandbox.call()))
                        .hasMessageContaining("the time limit");
            }
        }
    }

    private static void sweep(List<String> lines, List<Limit> limits, int first, int stride) {
        int points = 0;
        for (String line : lines) {
            String[] scriptAndReply = line.split(" ==> ");
            for (var limit : limits) {
                // A source of its own, so that no pooled engine has compiled it.
                String script = scriptAndReply[0] + " -- " + limits + limit + first;
                points += sweep(script, scriptAndReply[1], limit, first, stride);
            }
        }
        System.out.printf("%d scripts were aborted at %d points without a crash%n", lines.size(), points);
    }

    /** Returns the number of aborts. */
    private static int sweep(String script, String expected, Limit limit, int first, int stride) {
        var original = Limits.injectedFailure;
        try {
            for (int point = first; ; point += stride) {
                var fault = new Fault(limit, point);
                Limits.injectedFailure = fault;
                String reply = Primary.eval(script);
                if (fault.allocationsLeft >= 0) {
                    assertThat(reply).as(script).contains(expected);
                    assertThat(point).as(script).isGreaterThan(first);
                    return point / stride;
                }
                assertThat(reply)
                        .as("%s at allocation %d", script, point)
                        .containsIgnoringCase("the script exceeded the " + limit + " limit");
            }
        } finally {
            Limits.injectedFailure = original;
        }
    }

    private static final class Fault implements Predicate<Limits> {
        private final Thread thread = Thread.currentThread();
        private final Limit limit;
        private int allocationsLeft;

        Fault(Limit limit, int allocations) {
            this.limit = limit;
            allocationsLeft = allocations;
        }

        @Override
        public boolean test(Limits limits) {
            if (Thread.currentThread() != thread || !limits.isRunning() || allocationsLeft-- != 0) {
                return false;
            } else if (limit == Limit.TIME) {
                limits.abort(new Limits.Exceeded("the time limit"));
            }
            return limit == Limit.MEMORY;
        }
    }
}
