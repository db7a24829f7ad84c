package io.aitta.tools.cli.keys;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.SingleNodeFixture;
import io.aitta.tools.cli.Shell;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
class WatchCommandTest extends SingleNodeFixture {
    private final Shell shell = new Shell(endpoints());

    /** Repeats two writes until the watch has seen enough and ends. The test does not know when the watch begins. */
    private Shell.Result watch(String... words) throws Exception {
        var watch = CompletableFuture.supplyAsync(() -> shell.run(words));
        while (!watch.isDone()) {
            shell.run("set", "other", "0");
            shell.run("set", "user:1", "one\ttab");
        }
        return watch.get(30, TimeUnit.SECONDS);
    }

    @Test
    void eachChangeIsALineAndAResumeTokenComesLast() throws Exception {
        var result = watch("watch", "user:1", "--limit", "2");
        assertThat(result.status()).isZero();
        assertThat(result.out().lines()).hasSize(2).allMatch(line -> line.matches("set\tuser:1\t\\d+\tone\\\\ttab"));
        assertThat(result.err()).matches("aitta watch: resume with --from-token \\S+\n");
        String token = result.err().strip().replaceAll(".* ", "");
        var after = watch("watch", "user:1", "--limit", "1", "--from-token", token);
        assertThat(after.out()).startsWith("set\tuser:1\t");
    }

    @Test
    void aListingComesFirstAndChangesHavePreviousValues() {
        shell.runLine("table create t --previous-values on");
        assertThat(shell.runLine("table list").out()).contains("t keeps previous values");
        shell.runLine("-t t set a 1");
        var listing = shell.runLine("-t t watch --list --limit 2");
        assertThat(listing.out()).matches("listed\ta\t\\d+\t1\nend_of_listing\n");
        assertThat(shell.runLine("-t t -o json watch --list --limit 2").out())
                .matches(
                        "\\{.kind.:.listed.,.key.:.a.,.value.:.1.,.*type.:.string.,.token.*\n\\{.kind.:.end_of_listing.,.token.*\n");
        shell.runLine("-t t txn --then 'set a 2' --then 'set b 3'");
        String resume = "watch --limit 1 --from-token " + listing.err().strip().replaceAll(".* ", "");
        assertThat(shell.runLine("-t t " + resume + " --previous").out()).matches("set\ta\t\\d+\t2\nprevious: 1\n");
        var change = shell.runLine("-t t -o json " + resume).json();
        assertThat(change.get("previous").get("value").textValue()).isEqualTo("1");
        assertThat(change.get("continues").booleanValue()).isTrue();
    }

    @Test
    void inJsonEachLineHasItsToken() throws Exception {
        var result = watch("-o", "json", "watch", "--prefix", "user:", "--limit", "1");
        assertThat(result.out())
                .startsWith(
                        "{\"kind\":\"set\",\"key\":\"user:1\",\"value\":\"one\\ttab\",\"encoding\":\"utf-8\",\"version\":")
                .contains("\"token\":\"");
    }

    @Test
    void badInputIsNamed() {
        wrong("give either a KEY or --prefix, not both", "watch", "a", "--prefix", "b");
        wrong("--limit must be at least 1, not 0", "watch", "--limit", "0");
        wrong("--from-token takes what a watch printed at its end, not '???'", "watch", "--from-token", "???");
    }

    private void wrong(String message, String... words) {
        var result = shell.run(words);
        assertThat(result.err()).contains(message).hasLineCount(1);
        assertThat(result.status()).isEqualTo(2);
    }
}
