package io.aitta.tools.cli.keys;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.SingleNodeFixture;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.proto.v1.Acknowledgement;
import io.aitta.proto.v1.ExpireRequest;
import io.aitta.proto.v1.GetRequest;
import io.aitta.proto.v1.KeyError;
import io.aitta.proto.v1.ReadConsistency;
import io.aitta.proto.v1.SetRequest;
import io.aitta.tools.cli.Shell;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

@Timeout(60)
@Tag("slow")
class OneKeyCommandsTest extends SingleNodeFixture {
    @RegisterExtension
    final GrpcProxy proxy = new GrpcProxy(aitta.endpoint());

    private final Shell shell = new Shell(endpoints());
    private final Shell proxied = new Shell(proxy.endpoints());

    /** At a prompt, Ctrl-C interrupts the thread that runs the command. */
    @Test
    void anInterruptAbortsACommandAndNotOnlyTheWaitForOneOfItsKeys() {
        for (String command : List.of("exists", "del")) {
            Thread.currentThread().interrupt();
            var result = new Shell("127.0.0.1:1").run(command, "a", "b");
            assertThat(Thread.interrupted()).as("the prompt sees it").isTrue();
            assertThat(result.out()).isEmpty();
            assertThat(result.err()).startsWith("aitta " + command + ": ").hasLineCount(1);
        }
    }

    @Test
    void aTerminalGetsNoControlCharacterOfAKeyOrValueAndAPipeGetsAll() {
        String hostile = "\u001b]0;x\u0007";
        shell.run("set", hostile, hostile + "\n\t").prints("OK\n");
        shell.atTerminal().run("get", hostile).prints("\\x1b]0;x\\x07\n\t\n");
        assertThat(shell.run("get", hostile).out()).startsWith(hostile);
        assertThat(shell.atTerminal().run("scan").out()).contains("\\x1b]0;x").doesNotContain("\u001b");
        assertThat(shell.run("get", hostile + "\n").err())
                .contains("\\x1b]0;x\\x07\\x0a")
                .hasLineCount(1);
    }

    // ---- conditions

    @Test
    void aConditionalSetIsAppliedIfItsConditionHolds() {
        restartVersions();
        shell.run("set", "a", "1", "--if-absent").prints("OK\n");
        shell.run("set", "a", "2", "--if-present").prints("OK\n");
        shell.run("set", "a", "3", "--if-version", "" + version(2)).prints("OK\n");
        shell.run("set", "a", "4", "--if-value", "3").prints("OK\n");
        shell.run("get", "a").prints("4\n");
    }

    @Test
    void aFailedConditionExitsWith1AndAMessage() {
        restartVersions();
        shell.run("set", "a", "1", "--if-present")
                .fails(1, "aitta set: the condition does not hold, nothing happened: key 'a' has no value\n");
        shell.run("set", "a", "1").prints("OK\n");
        shell.run("set", "a", "2", "--if-absent")
                .fails(
                        1,
                        versioned("aitta set: the condition does not hold, nothing happened: key 'a' has version 1\n"));
        shell.run("set", "a", "2", "--if-version", "7").fails(1, versioned("key 'a' has version 1\n"));
        shell.run("set", "a", "2", "--if-value", "7").fails(1, versioned("key 'a' has version 1\n"));
        shell.run("get", "a").prints("1\n");
        shell.run("-o", "json", "set", "a", "2", "--if-absent")
                .prints(1, versioned("{\"key\":\"a\",\"applied\":false,\"version\":1}\n"));
    }

    @Test
    void thePreviousValueIsReturnedOnRequest() {
        restartVersions();
        shell.run("set", "a", "one\ttwo", "--previous").prints("OK\nprevious (none)\n");
        shell.run("set", "a", "3", "--previous").prints("OK\nprevious: one\\ttwo\n");
        shell.run("set", "a", "4", "--previous", "--if-absent").prints(1, "previous: 3\n");
        shell.run("-o", "json", "set", "a", "5", "--previous")
                .prints(versioned("{\"key\":\"a\",\"applied\":true,\"version\":3,"
                        + "\"previous\":{\"value\":\"3\",\"encoding\":\"utf-8\",\"version\":2}}\n"));
        shell.run("-o", "json", "set", "b", "1", "--previous")
                .prints(versioned("{\"key\":\"b\",\"applied\":true,\"version\":4,\"previous\":null}\n"));
    }

    @Test
    void aKeyIsRemovedUnderAConditionToo() {
        restartVersions();
        shell.run("set", "a", "1");
        shell.run("del", "a", "--if-version", "9")
                .fails(
                        1,
                        versioned("aitta del: the condition does not hold, nothing happened: key 'a' has version 1\n"));
        shell.run("-o", "json", "del", "a", "--if-value", "x", "--previous")
                .prints(
                        1,
                        versioned("{\"key\":\"a\",\"applied\":false,\"existed\":true,\"version\":1,"
                                + "\"previous\":{\"value\":\"1\",\"encoding\":\"utf-8\",\"version\":1}}\n"));
        shell.run("del", "a", "--if-value", "1", "--previous").prints("removed 1 of 1\nprevious: 1\n");
        shell.run("del", "a", "--if-absent").prints(1, "removed 0 of 1\n");
        shell.run("del", "a", "--if-present").fails(1, "key 'a' has no value\n");
    }

    // ---- times to live

    @Test
    void aKeyGetsTheGivenTimeToLive() {
        restartVersions();
        proxied.run("set", "a", "1", "--ttl", "1h30m").prints("OK\n");
        assertThat(shell.run("ttl", "a").out()).matches("1h(30m|29m.*s)\n");
        shell.run("-o", "json", "ttl", "a")
                .printsWithNumber(
                        versioned("{\"key\":\"a\",\"found\":true,\"version\":1,\"remaining_millis\":#}\n"),
                        5_340_000,
                        5_400_000);
        shell.run("-o", "json", "get", "a")
                .printsWithNumber(
                        versioned("{\"key\":\"a\",\"found\":true,\"value\":\"1\",\"encoding\":\"utf-8\",\"version\":1,"
                                + "\"remaining_millis\":#}\n"),
                        5_340_000,
                        5_400_000);
        shell.run("persist", "a").prints("OK\n");
        shell.run("ttl", "a").prints("never\n");
        shell.run("-o", "json", "ttl", "a").prints(versioned("{\"key\":\"a\",\"found\":true,\"version\":2}\n"));
        proxied.run("expire", "a", "59.95s").prints("OK\n");
        assertThat(proxy.requests(ExpireRequest.class))
                .extracting(ExpireRequest::getTimeToLiveMillis)
                .containsExactly(59_950L);
        assertThat(shell.run("ttl", "a").out()).matches("\\d\\d(\\.\\d{3})?s\n");
        proxied.run("set", "a", "1", "--never-expires").prints("OK\n");
        shell.run("ttl", "a").prints("never\n");
        assertThat(proxy.requests(SetRequest.class).stream()
                        .map(set -> set.hasTimeToLiveMillis() ? set.getTimeToLiveMillis() : -1))
                .containsExactly(5_400_000L, 0L);
    }

    @Test
    void aMissingKeyHasNoTimeToLiveAndGetsNone() {
        shell.run("ttl", "x").fails(1, "aitta ttl: key 'x' not found\n");
        shell.run("expire", "x", "5s").fails(1, "aitta expire: key 'x' not found\n");
        shell.run("persist", "x").fails(1, "aitta persist: key 'x' not found\n");
        shell.run("-o", "json", "ttl", "x").prints(1, "{\"key\":\"x\",\"found\":false}\n");
        shell.run("-o", "json", "expire", "x", "5").prints(1, "{\"key\":\"x\",\"existed\":false}\n");
        shell.run("-o", "json", "persist", "x").prints(1, "{\"key\":\"x\",\"existed\":false}\n");
    }

    // ---- exists, append, incr

    @Test
    void existsReportsEachKeyAndExitsWith1IfAnyIsMissing() {
        shell.run("set", "a", "1");
        shell.run("set", "b\t", "");
        shell.run("exists", "a").prints("a\tyes\n");
        shell.run("exists", "b\t", "x", "a").prints(1, "b\\t\tyes\nx\tno\na\tyes\n");
        shell.run("-o", "json", "exists", "a", "x")
                .prints(1, "{\"exists\":[{\"key\":\"a\",\"exists\":true},{\"key\":\"x\",\"exists\":false}]}\n");
        var failed = shell.run("exists", "");
        assertThat(failed.status()).isEqualTo(2);
        assertThat(failed.out()).isEqualTo(" (error: EMPTY_KEY)\n");
    }

    @Test
    void appendPrintsTheNewLength() {
        restartVersions();
        shell.run("append", "log", "ab").prints("2\n");
        shell.run("append", "log", "--hex", "00ff").prints("4\n");
        shell.withInput("xyz")
                .run("-o", "json", "append", "log", "-")
                .prints(versioned("{\"key\":\"log\",\"version\":3,\"length\":7}\n"));
    }

    @Test
    void incrPrintsTheNewNumber() {
        restartVersions();
        shell.run("incr", "n").prints("1\n");
        shell.run("incr", "n", "41").prints("42\n");
        shell.run("incr", "n", "-2").prints("40\n");
        shell.run("incr", "n", "--by", "-40").prints("0\n");
        shell.run("incr", "n", "--by=-5").prints("-5\n");
        shell.run("incr", "--", "n", "-5").prints("-10\n");
        shell.run("-o", "json", "incr", "n", "0").prints(versioned("{\"key\":\"n\",\"version\":7,\"value\":-10}\n"));
        shell.run("set", "n", "x");
        shell.run("incr", "n").fails(3, "(NOT_A_NUMBER)\n");
    }

    // ---- consistency and acknowledgement

    @Test
    void aReadSendsTheRequestedConsistency() {
        proxied.run("set", "a", "1");
        proxied.run("get", "a").prints("1\n");
        proxied.run("get", "a", "--consistency", "default").prints("1\n");
        proxied.run("get", "a", "--consistency", "strong").prints("1\n");
        proxied.run("get", "a", "--consistency", "lease").prints("1\n");
        proxied.run("get", "a", "--consistency", "session").prints("1\n");
        proxied.run("get", "a", "--consistency", "eventual").prints("1\n");
        proxied.run("get", "a", "--consistency", "eventual", "--max-staleness", "2s")
                .prints("1\n");
        assertThat(proxy.received(GetRequest.class).stream().map(call -> ((GetRequest) call.request())))
                .extracting(GetRequest::getConsistency)
                .endsWith(
                        ReadConsistency.READ_CONSISTENCY_STRONG,
                        ReadConsistency.READ_CONSISTENCY_LEASE,
                        ReadConsistency.READ_CONSISTENCY_SESSION,
                        ReadConsistency.READ_CONSISTENCY_EVENTUAL,
                        ReadConsistency.READ_CONSISTENCY_EVENTUAL);
        var last = proxy.received(GetRequest.class);
        assertThat(((GetRequest) last.get(last.size() - 1).request()).getMaxStalenessMillis())
                .isEqualTo(2_000);
    }

    @Test
    void aFastWriteIsOnlyReportedAsSent() {
        proxied.run("set", "a", "1", "--ack", "quorum").prints("OK\n");
        proxied.run("set", "a", "1", "--ack", "fast").prints("SENT\n");
        proxied.run("-o", "json", "set", "a", "1", "--ack", "fast").prints("{\"key\":\"a\",\"sent\":true}\n");
        proxied.run("append", "a", "1", "--ack", "fast").prints("SENT\n");
        proxied.run("incr", "a", "--ack", "fast").prints("SENT\n");
        proxied.run("expire", "a", "1h", "--ack", "fast").prints("SENT\n");
        proxied.run("persist", "a", "--ack", "fast").prints("SENT\n");
        proxied.run("mset", "a", "1", "b", "2", "--ack", "fast").prints("SENT\n");
        proxied.run("-o", "json", "mset", "a", "1", "--ack", "fast")
                .prints("{\"writes\":[{\"key\":\"a\",\"sent\":true}]}\n");
        proxied.run("mdel", "a", "x", "--ack", "fast").prints("SENT\n");
        proxied.run("-o", "json", "del", "a", "--ack", "fast")
                .prints("{\"deletes\":[{\"key\":\"a\",\"sent\":true}]}\n");
        proxied.run("del", "b", "--ack", "fast", "--if-version", "5").prints("SENT\n");
        proxied.run("txn", "--then", "incr n", "--ack", "fast").prints("SENT\n");
        assertThat(proxy.received(SetRequest.class).stream()
                        .map(call -> ((SetRequest) call.request()).getHeader().getAcknowledgement()))
                .hasSize(3)
                .endsWith(Acknowledgement.ACKNOWLEDGEMENT_FAST, Acknowledgement.ACKNOWLEDGEMENT_FAST)
                .satisfies(
                        first -> assertThat(first).isNotEqualTo(Acknowledgement.ACKNOWLEDGEMENT_FAST),
                        org.assertj.core.data.Index.atIndex(0));
    }

    // ---- many keys

    @Test
    void mdelPrintsTheNumberOfRemovedKeys() {
        shell.run("mset", "a", "1", "b", "2", "--ttl", "1h").prints("OK\n");
        assertThat(shell.run("ttl", "b").out()).matches("(1h|59m.*s)\n");
        shell.run("mdel", "a", "b").prints("removed 2 of 2\n");
        shell.run("mdel", "a").fails(1, "aitta mdel: key 'a' not found\n");
        shell.run("-o", "json", "mdel", "a").prints(1, "{\"deletes\":[{\"key\":\"a\",\"existed\":false}]}\n");
        proxy.failEntriesOfNext(KeyError.Kind.KIND_REJECTED, "NOT_NOW", 0);
        proxied.run("mdel", "a").fails(3, "aitta mdel: key 'a': because of NOT_NOW (NOT_NOW)\n");
    }

    @Test
    void mgetReportsTimesToLive() {
        restartVersions();
        shell.run("set", "a", "1", "--ttl", "1h");
        shell.run("-o", "json", "mget", "a", "--consistency", "eventual")
                .printsWithNumber(
                        versioned(
                                "{\"reads\":[{\"key\":\"a\",\"found\":true,\"value\":\"1\",\"encoding\":\"utf-8\",\"version\":1,"
                                        + "\"remaining_millis\":#}]}\n"),
                        3_540_000,
                        3_600_000);
    }

    // ---- tables

    @Test
    void aTableHasOptionsThatCanBeChanged() {
        var created = shell.run(
                "-o",
                "json",
                "table",
                "create",
                "t",
                "--partitions",
                "1",
                "--default-ttl",
                "7d",
                "--max-value-size",
                "64KiB",
                "--default-consistency",
                "eventual");
        assertThat(created.out())
                .contains("\"options\":{\"default_time_to_live_millis\":\"604800000\","
                        + "\"default_read_consistency\":\"READ_CONSISTENCY_EVENTUAL\",\"max_value_bytes\":65536}");
        shell.run("table", "alter", "t", "--default-ttl", "never", "--max-value-size", "100")
                .prints("table t altered, epoch " + epoch() + "\n");
        assertThat(shell.run("table", "describe", "t").out()).contains("never  eventual  100B");
        assertThat(shell.run("-o", "json", "table", "alter", "t", "--default-consistency", "session")
                        .out())
                .startsWith("{\"epoch\":\"" + epoch() + "\",\"table\":{\"name\":\"t\"")
                .contains("\"default_read_consistency\":\"READ_CONSISTENCY_SESSION\"");
        shell.run("table", "alter", "t", "--default-consistency", "lease")
                .prints("table t altered, epoch " + epoch() + "\n");
        assertThat(shell.run("table", "describe", "t").out()).contains("never  lease");
        shell.run("table", "alter", "t", "--redis-mode", "cluster").prints("table t altered, epoch " + epoch() + "\n");
        assertThat(shell.run("table", "describe", "t").out()).contains("t has the Redis mode cluster");
        shell.run("table", "alter", "nosuch", "--default-ttl", "1s").fails(1, "(TABLE_NOT_FOUND)\n");
    }
}
