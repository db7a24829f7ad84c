package io.aitta.tools.cli.keys;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.SingleNodeFixture;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.proto.v1.KeepAliveResponse;
import io.aitta.tools.cli.Shell;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
class SnapshotAndLeaseCommandsTest extends SingleNodeFixture {
    private final Shell shell = new Shell(endpoints());

    @Test
    void eachReadAndAWatchCanBeginAtASnapshot() {
        shell.runLine("mset a 1 b 2");
        var taken = shell.runLine("-o json snapshot take --lifetime 10m").json();
        String id = taken.get("snapshot").textValue();
        shell.runLine("del a");
        shell.runLine("get a --snapshot " + id).prints("1\n");
        shell.runLine("exists a --snapshot " + id).prints("a\tyes\n");
        shell.runLine("ttl a --snapshot " + id).prints("never\n");
        shell.runLine("mget a b --snapshot " + id).prints("a\t1\nb\t2\n");
        shell.runLine("scan --reverse --snapshot " + id).prints("b\t2\na\t1\n");
        assertThat(shell.runLine("count --exact --snapshot " + id).out()).startsWith("2 keys");
        assertThat(shell.runLine("watch --limit 1 --from-token "
                                + taken.get("watch_token").textValue())
                        .out())
                .startsWith("delete\ta\t");
        shell.runLine("snapshot close " + id).prints("OK\n");
        shell.runLine("get a --snapshot " + id).fails(3, "(SNAPSHOT_EXPIRED)\n");
    }

    @Test
    void aListedIdEndsItsSnapshotButNeitherReadsNorClosesIt() {
        shell.runLine("set a 1");
        String taken = shell.runLine("snapshot take").out().strip();
        var listed = shell.runLine("-o json snapshot list").json().get("snapshots");
        String id = listed.get(listed.size() - 1).get("id").textValue();
        assertThat(shell.runLine("snapshot list").out()).containsPattern(id + " .*127.0.0.1.* 20\\d\\d-");

        shell.runLine("get a --snapshot " + id).fails(2, "(BAD_SNAPSHOT)\n");
        shell.runLine("snapshot close " + id).fails(2, "(BAD_SNAPSHOT)\n");
        shell.runLine("snapshot end " + taken).fails(2, "(BAD_SNAPSHOT)\n");
        shell.runLine("get a --snapshot " + taken).prints("1\n");

        shell.runLine("snapshot end " + id).prints("OK\n");
        shell.runLine("get a --snapshot " + taken).fails(3, "(SNAPSHOT_EXPIRED)\n");
        shell.runLine("snapshot end " + id).fails(1, "(SNAPSHOT_EXPIRED)\n");
        assertThat(shell.runLine("snapshot list").out()).doesNotContain(id);
    }

    @Test
    void aWatchIsListedWhileItRuns() {
        try (var watch = new RunningCommand(new Shell(endpoints()), "watch --prefix listed/")) {
            watch.await(
                    "it is listed", () -> shell.runLine("watches").out().matches("(?s).*prefix listed/ +0 +0m?s\n.*"));
        }
        Await.until("it is gone", () -> !shell.runLine("watches").out().contains("listed/"));
    }

    @Test
    void theKeysOfALeaseStayUntilItIsRevoked() {
        String id = shell.runLine("lease grant 1h").out().strip();
        shell.runLine("set a 1 --lease " + id).prints("OK\n");
        shell.runLine("mset b 2 c 3 --lease " + id).prints("OK\n");
        shell.run("txn", "--then", "set d 4 --lease " + id + " --ttl 1h", "--then", "set stays 5");
        shell.withInput("{\"then\":[{\"op\":\"set\",\"key\":\"e\",\"value\":\"5\",\"lease\":\"" + id + "\"}]}")
                .runLine("txn -");
        shell.runLine("lease keep-alive " + id).prints("OK\n");
        shell.runLine("scan --keys-only --ordered").prints("a\nb\nc\nd\ne\nstays\n");
        try (var proxy = new GrpcProxy(aitta.endpoint());
                var keeper = new RunningCommand(new Shell(proxy.endpoints()), "lease keep-alive --every 20ms " + id)) {
            proxy.loseNextResponse();
            keeper.await(
                    "it repeats", () -> proxy.responses(KeepAliveResponse.class).size() > 2);
            shell.runLine("lease revoke " + id).prints("OK\n");
            keeper.exit().fails(1, "has ended\n");
        }
        shell.runLine("scan --keys-only").prints("stays\n");
        shell.runLine("-o json lease keep-alive " + id).prints(1, "{\"lease\":\"" + id + "\",\"alive\":false}\n");
        shell.runLine("set a 1 --lease " + id).fails(3, "(LEASE_NOT_FOUND)\n");
    }
}
