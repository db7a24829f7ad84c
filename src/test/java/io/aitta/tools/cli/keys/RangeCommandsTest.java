package io.aitta.tools.cli.keys;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.SingleNodeFixture;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.proto.v1.ScanRequest;
import io.aitta.tools.cli.Shell;
import io.grpc.Status;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

@Timeout(30)
class RangeCommandsTest extends SingleNodeFixture {
    @RegisterExtension
    final GrpcProxy proxy = new GrpcProxy(aitta.endpoint());

    private final Shell shell = new Shell(endpoints());
    private final Shell proxied = new Shell(proxy.endpoints());

    @Test
    void scanPrintsALineForEachKey() {
        restartVersions();
        shell.run("mset", "a", "1", "b\t", "x\ny", "c", "");
        shell.run("scan", "--ordered").prints("a\t1\nb\\t\tx\\ny\nc\t\n");
        shell.run("scan", "--prefix", "b").prints("b\\t\tx\\ny\n");
        shell.run("scan", "--ordered", "--keys-only").prints("a\nb\\t\nc\n");
        shell.run("scan", "--ordered", "--hex", "--limit", "1").prints("a\t31\n");
        shell.run("scan", "--prefix", "z").prints("");
        shell.run("-o", "json", "scan", "--ordered", "--limit", "1")
                .prints(versioned("{\"key\":\"a\",\"value\":\"1\",\"encoding\":\"utf-8\",\"version\":1}\n"));
        shell.run("-o", "json", "scan", "--ordered", "--limit", "1", "--keys-only")
                .prints(versioned("{\"key\":\"a\",\"version\":1}\n"));
    }

    @Test
    void scanOptionsAreSentInTheRequest() {
        proxied.run("scan", "--tag", "t", "--from", "a", "--to", "b", "--relaxed", "--consistency", "eventual");
        var sent = proxy.requests(ScanRequest.class).get(0);
        assertThat(sent.getRange().getTag().toStringUtf8()).isEqualTo("t");
        assertThat(sent.getRange().getStart().toStringUtf8()).isEqualTo("a");
        assertThat(sent.getRange().getEnd().toStringUtf8()).isEqualTo("b");
        assertThat(sent.getRelaxed()).isTrue();
        assertThat(sent.getConsistencyValue()).isEqualTo(2);
    }

    @Test
    void aScanContinuesOverPages() {
        fill(35);
        proxy.edit(
                ScanRequest.class,
                request -> request.toBuilder()
                        .setLimit(Math.min(10, request.getLimit()))
                        .setEndsAtLimit(request.getEndsAtLimit() && request.getLimit() <= 10)
                        .build());
        assertThat(proxied.run("scan").out().lines()).hasSize(35);
        assertThat(proxied.run("scan", "--limit", "17").out().lines()).hasSize(17);
    }

    @Test
    void pagingReturnsEveryKeyOnce() {
        fill(25);
        var keys = new ArrayList<String>();
        List<String> more = List.of();
        int pages = 0;
        while (pages < 10) {
            var words = new ArrayList<>(List.of("scan", "--ordered", "--page", "--keys-only", "--limit", "10"));
            words.addAll(more);
            var page = shell.run(words.toArray(String[]::new));
            assertThat(page.status()).isZero();
            page.out().lines().forEach(keys::add);
            pages++;
            if (page.err().equals("aitta scan: this was the last page\n")) {
                break;
            }
            assertThat(page.err()).startsWith("aitta scan: there may be more: --cursor ");
            more = List.of("--cursor", page.err().strip().replaceAll(".* ", ""));
        }
        assertThat(pages).isEqualTo(3);
        assertThat(keys).hasSize(25).doesNotHaveDuplicates();
        assertThat(shell.run("-o", "json", "scan", "--ordered", "--page", "--limit", "2")
                        .out()
                        .lines())
                .hasSize(3)
                .last()
                .asString()
                .startsWith("{\"cursor\":\"");
        assertThat(shell.run("-o", "json", "scan", "--ordered", "--page").out())
                .contains("k00")
                .contains("{\"cursor\":");
    }

    @Test
    void aFailureMidwayIsReportedAfterTheKeysSoFar() {
        fill(3);
        proxy.rejectNext(Status.Code.FAILED_PRECONDITION, "SCAN_EXPIRED", "the snapshot has expired");
        proxied.run("scan").fails(3, "aitta scan: the snapshot has expired (SCAN_EXPIRED)\n");
    }

    @Test
    void delrangeAndFlushRemoveTheSelectedKeys() {
        shell.run("mset", "a1", "x", "a2", "x", "b1", "x");
        shell.run("delrange", "--prefix", "a", "--yes").prints("OK\n");
        shell.run("scan", "--keys-only").prints("b1\n");
        shell.run("-o", "json", "delrange", "--from", "q5", "--yes", "--prefix", "q")
                .prints("{\"done\":true}\n");
        shell.run("flush", "--yes").prints("OK\n");
        shell.run("scan").prints("");
        shell.run("-o", "json", "flush", "--yes").prints("{\"done\":true}\n");
        shell.run("flush", "--yes", "--ack", "fast").prints("SENT\n");
        shell.run("-t", "nosuch", "flush", "--yes").fails(3, "(TABLE_NOT_FOUND)\n");
    }

    @Test
    void countPrintsTheNumberOfKeysAndBytes() {
        restartVersions();
        fill(12);
        shell.run("count").prints("12 keys, 48 bytes\n");
        shell.run("count", "--prefix", "k0").prints("10 keys, 40 bytes\n");
        shell.run("-o", "json", "count").prints("{\"keys\":12,\"bytes\":48,\"exact\":true}\n");
    }

    private void fill(int keys) {
        var words = new ArrayList<>(List.of("mset"));
        for (int i = 0; i < keys; i++) {
            words.add(String.format("k%02d", i));
            words.add("v");
        }
        shell.run(words.toArray(String[]::new)).prints("OK\n");
    }
}
