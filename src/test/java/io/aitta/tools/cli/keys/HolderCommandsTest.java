package io.aitta.tools.cli.keys;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.SingleNodeFixture;
import io.aitta.client.AittaTable;
import io.aitta.tools.cli.Shell;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Executors;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** What the person on call sees of leases and locks, and how they are ended. */
@Timeout(60)
class HolderCommandsTest extends SingleNodeFixture {
    private final Shell shell = new Shell(endpoints());

    @Test
    void aLeaseIsListedAndDescribedWithAllItsKeys() {
        createTable("agents", 1);
        String id = run("-t agents lease grant 1h").strip();
        run("-t agents lease grant 1h --holder web-1");
        String entries =
                IntStream.range(0, 600).mapToObj(i -> "%d v".formatted(i)).collect(Collectors.joining(" "));
        run("-t agents mset --lease " + id + " " + entries);
        run("-t agents mset --lease " + id + " " + entries.replace(" v", "b v"));

        assertThat(run("-t agents lease list").lines())
                .hasSize(3)
                .anyMatch(line -> line.matches(id + " .* 1h .* 1200  anyone, 127.*"));
        assertThat(run("-t agents lease list")).contains("  web-1 (anyone, 127");
        var limited = shell.runLine("-t agents -o json lease list --limit 1");
        assertThat(limited.json().get("leases")).hasSize(1);
        assertThat(limited.err()).contains("there may be more");
        assertThat(run("-t agents lease describe " + id)).contains("unless it is renewed", "\nKEY\n0\n0b\n1\n");
        assertThat(shell.runLine("-t agents -o json lease describe " + id)
                        .json()
                        .get("keys"))
                .hasSize(1_200);
        assertThat(metric("aitta_leases")).isGreaterThanOrEqualTo(2);

        run("-t agents lease revoke " + id);
        shell.runLine("-t agents lease describe " + id).fails(1, "has ended, or is one of another table\n");
        shell.runLine("lease describe nonsense").fails(2, "(BAD_LEASE)\n");
    }

    @Test
    void aKeyShowsItsLeaseAndCanKeepItAndAWatchSeesItEnd() {
        String id = run("lease grant 1h --beside web").strip();
        run("set web 1 --lease " + id);
        run("set web 2 --keep-lease");
        shell.runLine("set web 3 --keep-lease --lease " + id).fails(2, "not both\n");

        var ttl = shell.runLine("ttl web");
        assertThat(ttl.out()).matches("(1h|5\\dm.*)\n");
        assertThat(ttl.err()).contains(id, "unless it is renewed");
        assertThat(shell.runLine("-o json ttl web")
                        .json()
                        .get("lease_remaining_millis")
                        .longValue())
                .isPositive();
        for (String read : List.of("ttl web", "get web", "mget web", "scan")) {
            assertThat(run("-o json " + read)).contains("\"lease\":\"" + id + "\"");
        }
        run("expire web 10d");
        assertThat(run("ttl web")).matches("(10|9)d.*\n");

        var snapshot = shell.runLine("-o json snapshot take").json();
        String before = snapshot.get("snapshot").textValue();
        run("lease revoke " + id);
        String watch =
                "watch --limit 1 --from-token " + snapshot.get("watch_token").textValue();
        assertThat(run(watch)).matches("delete\tweb\t\\d+\tlease_ended\n");
        assertThat(run("-o json " + watch)).contains("\"lease_ended\":true");
        assertThat(shell.runLine("ttl web --snapshot " + before).err()).contains("which ends now");
        run("snapshot close " + before);
    }

    @Test
    void anEndedLockGoesToItsWaiterOnlyWhenItsHolderHasReleasedIt() throws Exception {
        var mutex = aitta.client().table("default").mutex("nightly").withLease(Duration.ofHours(1));
        try (var threads = Executors.newVirtualThreadPerTaskExecutor();
                var first = mutex.withHolder("first\nline").acquire()) {
            var second = threads.submit(() -> {
                mutex.withHolder("second").acquire().close();
                return null;
            });
            Await.until(
                    "the second claim waits",
                    () -> run("locks describe nightly").contains("second (anyone, 127"));
            assertThat(run("locks list").lines())
                    .hasSize(2)
                    .anyMatch(line -> line.matches("nightly .* 1  first\\\\x0aline \\(anyone, 127.*"));
            assertThat(run("locks list --prefix other")).doesNotContain("nightly");
            assertThat(metric("aitta_locks_held")).isPositive();
            assertThat(metric("aitta_locks_waiters")).isPositive();
            var lock = shell.runLine("-o json locks describe nightly").json().get("lock");
            assertThat(lock.get("token").textValue()).isEqualTo(Long.toString(first.token()));

            shell.runLine("locks end nightly --claim other").fails(1, "does not hold the lock 'nightly'\n");
            shell.run("locks", "end", "nightly", "--claim", "").fails(2, "prints the claim\n");
            assertThat(run("locks end nightly --claim " + lock.get("claim").textValue()))
                    .startsWith("ended; ");

            assertThat(run("locks describe nightly")).contains("can no longer be renewed", "waiters:  1");
            assertThat(second).isNotDone();
        }
        shell.runLine("locks describe nightly").fails(1, "nobody holds the lock 'nightly'\n");
        shell.runLine("locks end nightly").fails(1, "nobody holds the lock 'nightly'\n");
    }

    @Test
    @SuppressWarnings("try") // The lock only has to be held.
    void thePauseAfterADropIsShownUntilItIsEnded() throws InterruptedException {
        AittaTable table = createTable("paused", 1);
        try (var held = table.mutex("job").withLease(Duration.ofHours(1)).acquire()) {
            dropTable("paused");
            createTable("paused", 1);
            assertThat(shell.runLine("-t paused locks list").err()).contains("paused for up to", "resume-locks");
            assertThat(shell.runLine("-t paused locks describe job").err()).contains("this lock is paused");

            run("table resume-locks paused");

            Await.until(
                    "the pause has ended",
                    () -> shell.runLine("-t paused locks list").err().isEmpty());
        }
    }

    @Test
    void aLeaseThatRunsOutCountsAsLost() {
        String lost = "aitta_holders_lost_total{kind=\"lease\"}";
        double before = metric(lost);
        run("lease grant 1s");
        Await.until("the loss is counted", () -> metric(lost) > before);
    }

    private String run(String line) {
        var result = shell.runLine(line);
        assertThat(result.status()).as(result.err()).isZero();
        return result.out();
    }

    private static double metric(String name) {
        var address = URI.create("http://127.0.0.1:" + aitta.httpAddress().getPort() + "/metrics");
        try (var page = address.toURL().openStream()) {
            return new String(page.readAllBytes(), StandardCharsets.UTF_8)
                    .lines()
                    .filter(line -> line.startsWith(name + " "))
                    .mapToDouble(line -> Double.parseDouble(line.substring(name.length())))
                    .findAny()
                    .orElseThrow();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
