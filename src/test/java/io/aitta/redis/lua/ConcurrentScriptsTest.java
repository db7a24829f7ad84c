package io.aitta.redis.lua;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Scripts on many threads that come and go. */
class ConcurrentScriptsTest {
    private static final String ABORTED = "the script exceeded its share of the 128 MiB";

    /** The scripts that wait in {@code redis.pause} cannot notice an abort, as in one long instruction. */
    private final CompletableFuture<Void> resumed = new CompletableFuture<>();

    private final List<CompletableFuture<String>> started = new ArrayList<>();

    @AfterEach
    void finish() {
        resumed.complete(null);
        started.forEach(CompletableFuture::join);
    }

    @Test
    void theLargestScriptIsAbortedSoThatASmallerOneCanRun() {
        var largest = hold(28);
        var others = List.of(hold(16), hold(16));
        assertThat(run("return tostring(#('x'):rep(2^20):rep(5))")).isEqualTo("5242880");
        resumed.complete(null);
        assertThat(largest.join()).startsWith(ABORTED);
        assertThat(others).map(CompletableFuture::join).containsOnly("done");
    }

    @Test
    void anExpendableScriptIsAbortedBeforeALargerOne() {
        var largest = hold(28);
        var expendable = hold(16, true);
        var other = hold(16);
        assertThat(run("return tostring(#('x'):rep(2^20):rep(5))")).isEqualTo("5242880");
        resumed.complete(null);
        assertThat(expendable.join()).startsWith(ABORTED);
        assertThat(List.of(largest, other)).map(CompletableFuture::join).containsOnly("done");
    }

    @Test
    void unstoppableScriptsAreBoundedAndASmallScriptStillRuns() {
        var hogs = IntStream.range(0, 6).mapToObj(i -> hold(28)).toList();
        assertThat(hogs.get(5).getNow("still running")).startsWith(ABORTED);
        assertThat(run("return tostring(#('x'):rep(1e5))")).isEqualTo("100000");
        finish();
        assertThat(hold(28).join()).isEqualTo("done");
    }

    @Test
    void buffersOnTheHeapCountToo() {
        var hogs = List.of(hold(28), hold(28));
        run("local s = ('x'):rep(2000) return tostring(#s:gsub('.', s))");
        resumed.complete(null);
        assertThat(hogs).map(CompletableFuture::join).anyMatch(reply -> reply.startsWith(ABORTED));
    }

    @Test
    void enginesPassBetweenThreads() {
        var replies = IntStream.range(0, 64)
                .mapToObj(i -> onNewThread(() -> Primary.eval("for i = 1, 200 do redis.call('incr', 'k') end"
                        + " return redis.call('get', 'k') .. ' " + i + "'")))
                .toList();
        IntStream.range(0, 64).forEach(i -> assertThat(replies.get(i).join()).isEqualTo("200 " + i));
    }

    @Test
    void theWatchdogExitsWhenIdleAndReturnsWhenNeeded() {
        Primary.eval("return 1");
        Await.until(
                "the watchdog exits",
                () -> Thread.getAllStackTraces().keySet().stream()
                        .noneMatch(thread -> thread.getName().equals("aitta-script-watchdog")));
        assertThat(run("while true do end", 1, false, stack -> 0)).contains("the time limit");
    }

    /** Starts a script that holds 2 MiB for each of its strings, and waits until it has them or is aborted. */
    private CompletableFuture<String> hold(int strings) {
        return hold(strings, false);
    }

    private CompletableFuture<String> hold(int strings, boolean isExpendable) {
        var paused = new CompletableFuture<Void>();
        String source = "local s, t = ('x'):rep(2^10):rep(2^11), {} collectgarbage() for i = 2, " + strings
                + " do t[i] = s .. i end redis.pause() return 'done'";
        var reply = onNewThread(() -> run(source, TimeUnit.MINUTES.toNanos(1), isExpendable, stack -> {
            paused.complete(null);
            resumed.join();
            return 0;
        }));
        started.add(reply);
        CompletableFuture.anyOf(paused, reply).join();
        return reply;
    }

    private static CompletableFuture<String> onNewThread(Supplier<String> work) {
        return CompletableFuture.supplyAsync(work, task -> new Thread(task).start());
    }

    private static String run(String source) {
        return run(source, TimeUnit.MINUTES.toNanos(1), false, stack -> 0);
    }

    private static String run(String source, long limitNanos, boolean isExpendable, LuaFunction pause) {
        try (var sandbox = new Sandbox(Map.of("redis.pause", pause))) {
            sandbox.setExpendable(isExpendable);
            return sandbox.run(limitNanos, stack -> {
                assertThat(sandbox.load("id", source::getBytes) && sandbox.call())
                        .isTrue();
                return stack.string(-1);
            });
        } catch (Limits.Exceeded aborted) {
            return aborted.getMessage();
        }
    }
}
