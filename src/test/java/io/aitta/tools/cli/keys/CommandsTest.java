package io.aitta.tools.cli.keys;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import io.aitta.SingleNodeFixture;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.proto.v1.DescribeTableRequest;
import io.aitta.proto.v1.KeyError;
import io.aitta.tools.cli.Shell;
import io.aitta.tools.cli.Shell.Result;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

@Timeout(30)
class CommandsTest extends SingleNodeFixture {
    @RegisterExtension
    final GrpcProxy proxy = new GrpcProxy(aitta.endpoint());

    private final Shell shell = new Shell(endpoints());
    private final Shell proxied = new Shell(proxy.endpoints());

    @TempDir
    Path dir;

    @Test
    void getPrintsTheBareValueAndANewline() {
        expect(shell.run("set", "greeting", "hello"), 0, "OK\n");
        expect(shell.run("get", "greeting"), 0, "hello\n");
        expect(shell.run("get", "greeting", "--raw"), 0, "hello");
    }

    @Test
    void aMissingKeyExitsWith1AndPrintsNothingOnStdout() {
        Result missing = shell.run("get", "nosuch");
        expect(missing, 1, "");
        assertThat(missing.err()).isEqualTo("aitta get: key 'nosuch' not found\n");
        expect(shell.run("-o", "json", "get", "nosuch"), 1, "{\"key\":\"nosuch\",\"found\":false}\n");
    }

    @Test
    void valuesAreBinarySafeInEveryInputAndOutputForm() throws Exception {
        byte[] bytes = {0, (byte) 0xff, '\n', 0x10};
        Path file = Files.write(dir.resolve("in"), bytes);
        expect(shell.run("set", "a", "--file", file.toString()), 0, "OK\n");
        assertThat(shell.run("get", "a", "--raw").outBytes()).isEqualTo(bytes);

        expect(shell.withInput(bytes).run("set", "b", "-"), 0, "OK\n");
        Path out = dir.resolve("out");
        expect(shell.run("get", "b", "--file", out.toString()), 0, "");
        assertThat(Files.readAllBytes(out)).isEqualTo(bytes);

        expect(shell.run("set", "c", "--hex", "00FF0a10"), 0, "OK\n");
        assertThat(shell.run("get", "c", "--raw").outBytes()).isEqualTo(bytes);
        expect(shell.run("get", "c", "--hex"), 0, "00ff0a10\n");
        expect(shell.withInput("00ff\n").run("set", "d", "--hex", "-"), 0, "OK\n");
        expect(shell.run("get", "d", "--hex"), 0, "00ff\n");

        expect(shell.run("set", "empty", ""), 0, "OK\n");
        expect(shell.run("get", "empty"), 0, "\n");
        expect(shell.run("set", "--", "minus", "-x"), 0, "OK\n");
        expect(shell.run("get", "minus"), 0, "-x\n");
        expect(shell.run("set", "ä", "ö €"), 0, "OK\n");
        expect(shell.run("get", "ä"), 0, "ö €\n");
    }

    @Test
    void aValueInJsonStatesItsEncoding() throws Exception {
        restartVersions();
        shell.run("set", "text", "hi \"there\"");
        assertThat(json("get", "text"))
                .isEqualTo(tree(versioned(
                        "{'key':'text','found':true,'value':'hi \\\"there\\\"'," + "'encoding':'utf-8','version':1}")));
        shell.run("set", "bytes", "--hex", "fffe");
        assertThat(json("get", "bytes").get("value").asText()).isEqualTo("//4=");
        assertThat(json("get", "bytes").get("encoding").asText()).isEqualTo("base64");
        assertThat(json("get", "bytes", "--hex").get("value").asText()).isEqualTo("fffe");
        assertThat(json("set", "text", "x")).isEqualTo(tree(versioned("{'key':'text','applied':true,'version':3}")));
    }

    @Test
    void delPrintsTheNumberOfRemovedKeys() throws Exception {
        shell.run("mset", "a", "1", "b", "2", "c", "3");
        expect(shell.run("del", "a"), 0, "removed 1 of 1\n");
        Result mixed = shell.run("del", "b", "nosuch");
        expect(mixed, 1, "removed 1 of 2\n");
        assertThat(mixed.err()).isEqualTo("aitta del: key 'nosuch' not found\n");
        assertThat(json("del", "c", "x"))
                .isEqualTo(tree("{'deletes':[{'key':'c','existed':true},{'key':'x','existed':false}]}"));
    }

    @Test
    void delRemovesAnyNumberOfKeys() {
        String[] words = new String[301];
        Arrays.setAll(words, i -> i == 0 ? "del" : "k" + i);
        expect(shell.run(words), 1, "removed 0 of 300\n");
    }

    @Test
    void mgetPrintsALineForEachKeyInTheOrderAsked() throws Exception {
        restartVersions();
        expect(shell.run("mset", "a", "1", "b", "two\tand\nmore\\"), 0, "OK\n");
        expect(shell.run("mget", "b", "x", "a"), 1, "b\ttwo\\tand\\nmore\\\\\nx (not found)\na\t1\n");
        expect(shell.run("mget", "--hex", "a"), 0, "a\t31\n");
        assertThat(json("mget", "a", "x"))
                .isEqualTo(tree(versioned("{'reads':[{'key':'a','found':true,'value':'1',"
                        + "'encoding':'utf-8','version':1},{'key':'x','found':false}]}")));
    }

    @Test
    void theWorstOutcomeOfManyKeysDeterminesTheExitCode() throws Exception {
        proxy.failEntriesOfNext(KeyError.Kind.KIND_REJECTED, "VALUE_TOO_LARGE", 0);
        Result rejected = proxied.run("mset", "a", "1", "b", "2");
        expect(rejected, 2, "written 1 of 2\n");
        assertThat(rejected.err()).isEqualTo("aitta mset: key 'a': because of VALUE_TOO_LARGE (VALUE_TOO_LARGE)\n");

        proxy.failEntriesOfNext(KeyError.Kind.KIND_REJECTED, "SESSION_EXPIRED", 0);
        Result mixed = proxied.run("mget", "a", "nosuch", "b");
        expect(mixed, 3, "a (error: SESSION_EXPIRED)\nnosuch (not found)\nb\t2\n");

        for (int i = 0; i < 100; i++) {
            proxy.failEntriesOfNext(KeyError.Kind.KIND_OUTCOME_UNKNOWN, "OUTCOME_UNKNOWN", 0);
        }
        JsonNode unknown = json("--endpoints", proxy.endpoints(), "--timeout", "1s", "mset", "a", "1", "b", "2");
        assertThat(unknown.at("/writes/0/error/kind").asText()).isEqualTo("outcome_unknown");
        assertThat(unknown.at("/writes/1/version").asLong()).isPositive();
        assertThat(proxied.run("--timeout", "300ms", "mset", "a", "1").status()).isEqualTo(4);
    }

    @Test
    void anErrorFromTheClusterDeterminesTheExitCodeAndTheMessage() {
        Result bad = shell.run("set", "", "x");
        expect(bad, 2, "");
        assertThat(bad.err()).isEqualTo("aitta set: a key has at least one byte (EMPTY_KEY)\n");

        Result table = shell.run("-t", "nosuch", "get", "a");
        expect(table, 3, "");
        assertThat(table.err())
                .isEqualTo(
                        "aitta get: there is no table 'nosuch'; 'aitta table list' shows the tables (TABLE_NOT_FOUND)\n");

        proxy.hangOn(request -> true);
        Result unknown = proxied.run("--timeout", "1500ms", "set", "a", "1");
        assertThat(unknown.status()).isEqualTo(4);
        assertThat(unknown.err()).startsWith("aitta set: outcome unknown: ").endsWith("(OUTCOME_UNKNOWN)\n");
        Result unavailable = proxied.run("--timeout", "200ms", "get", "a");
        assertThat(unavailable.status()).isEqualTo(3);
        assertThat(unavailable.err()).startsWith("aitta get: unavailable: ");
    }

    @Test
    void globalOptionsMayComeBeforeOrAfterTheCommand() {
        shell.run("table", "create", "t");
        expect(shell.run("-t", "t", "set", "a", "in t"), 0, "OK\n");
        expect(shell.run("get", "a", "--table", "t"), 0, "in t\n");
        assertThat(shell.run("get", "a").status()).isEqualTo(1);
        assertThat(new Shell("127.0.0.1:1")
                        .run("--endpoints", endpoints(), "-t", "t", "get", "a")
                        .out())
                .as("--endpoints goes before AITTA_ENDPOINTS")
                .isEqualTo("in t\n");
        assertThat(shell.run("-o", "json", "get", "a", "-t", "t").out()).startsWith("{");
    }

    @Test
    void tablesAreCreatedShownAndDropped() throws Exception {
        // No other test has this name, which would raise the terms of its partitions.
        var created = shell.run("table", "create", "q", "--partitions", "2", "--replicas", "1");
        long epoch = createdEpoch("q");
        expect(created, 0, "table q created: 2 partitions, 1 replica, epoch " + epoch + "\n");
        expect(shell.run("table", "list"), 0, """
                TABLE    SPLITS  PARTITIONS  REPLICAS  TTL    READS   MAX VALUE  CREATED  LEARNERS  UNDER-REPLICATED
                _meta    manual           1         1  never  strong  -                0  -                        0
                default  manual           1         1  never  strong  -          %7d  -                        0
                q        auto             2         1  never  strong  -          %7d  -                        0
                """.formatted(createdEpoch("default"), epoch));
        expect(shell.run("table", "describe", "q"), 0, """
                TABLE  SPLITS  PARTITIONS  REPLICAS  TTL    READS   MAX VALUE  CREATED  LEARNERS  UNDER-REPLICATED
                q      auto             2         1  never  strong  -          %7d  -                        0

                TABLE  PARTITION    SLOTS       TERM  PRIMARY  SECONDARIES  LEARNERS  MOVE
                q      0            0-8191         1  n1       -            -         -
                q      1            8192-16383     1  n1       -            -         -
                q      coordinator  -              1  n1       -            -         -
                """.formatted(epoch));
        for (String word : List.of("coordinator", "256")) {
            assertThat(shell.run("partition", "describe", "q", word).out()).startsWith("q/coordinator: ");
        }
        assertThat(shell.runLine("partition describe default coordinator").err())
                .contains("has no coordinator");
        assertThat(json("table", "describe", "q").at("/partitions/1/replicas/0"))
                .isEqualTo(tree("{'node':'n1','role':'ROLE_PRIMARY'}"));
        var listed = (ObjectNode) json("table", "list").at("/tables/2");
        assertThat(listed.remove("coordinator").at("/replicas/0"))
                .isEqualTo(tree("{'node':'n1','role':'ROLE_PRIMARY'}"));
        assertThat(listed)
                .isEqualTo(
                        tree(
                                "{'name':'q','partitions':2,'replicas':1,'created_epoch':'" + epoch + "','options':"
                                        + "{'default_time_to_live_millis':'0','default_read_consistency':'READ_CONSISTENCY_STRONG',"
                                        + "'max_value_bytes':0},'learners':{},'under_replicated':0,'sharded':true,'partitions_wanted':0,'recoveries':0,"
                                        + "'voter_zones':[],'primary_zones':[],'initial_recoveries':0,'load_source':'','former_partitions':0}"));
        expect(shell.run("table", "drop", "q", "--yes"), 0, "table q dropped, epoch " + epoch() + "\n");
        assertThat(shell.run("table", "drop", "q", "--yes").status()).isEqualTo(1);
        assertThat(shell.run("table", "describe", "q").status()).isEqualTo(1);
        assertThat(json("table", "create", "u").fieldNames())
                .toIterable()
                .containsExactly("epoch", "table", "partitions_not_ready");
    }

    @ParameterizedTest
    @CsvSource({
        "topology, topology",
        "node list, nodes",
        "table list, tables",
        "table describe default, tables/default",
        "partition list default, partitions?table=default",
        "migrations, migrations"
    })
    void theJsonOfAnAdminCommandIsThatOfTheHttpApi(String command, String path) throws Exception {
        var address = aitta.httpAddress();
        var uri = URI.create("http://" + address.getHostString() + ":" + address.getPort() + "/aitta/v1/" + path);
        try (var body = uri.toURL().openStream()) {
            String expected = new String(body.readAllBytes(), StandardCharsets.UTF_8).strip();
            shell.runLine("-o json " + command).prints(expected + "\n");
        }
    }

    @Test
    void theTopologyShowsReplicaPlacementAndNodeStates() throws Exception {
        try (var three = new GrpcProxy(aitta.endpoint(), 3)) {
            three.shiftPrimaries();
            Result text = new Shell(three.endpoints()).run("topology");
            assertThat(text.status()).isZero();
            assertThat(text.out())
                    .matches("(?s)epoch " + epoch()
                            + ", cluster \\S+, orchestrator on n1, 3 of 3 nodes up\n\nNODE  STATE.*")
                    .contains("n3    up     zone2       1  " + three.endpoint(2))
                    .containsPattern("default          0  0-16383 +\\d+  n2       n3, n1       -");
            assertThat(text.out().lines()).allMatch(line -> line.length() <= 100);
        }
        assertThat(shell.run("partition", "list").out().lines()).hasSize(3);
        assertThat(shell.run("partition", "list", "nosuch").status()).isEqualTo(1);
    }

    private static long createdEpoch(String table) {
        var request = DescribeTableRequest.newBuilder().setName(table).build();
        return aitta.client().admin().describeTable(request).getTable().getCreatedEpoch();
    }

    private static void expect(Result result, int status, String out) {
        assertThat(result.out()).as(result.err()).isEqualTo(out);
        assertThat(result.status()).as(result.err()).isEqualTo(status);
    }

    private JsonNode json(String... words) throws Exception {
        String[] all = new String[words.length + 2];
        all[0] = "-o";
        all[1] = "json";
        System.arraycopy(words, 0, all, 2, words.length);
        String out = shell.run(all).out();
        assertThat(out.lines()).hasSize(1);
        return new ObjectMapper().readTree(out);
    }

    private static JsonNode tree(String json) throws Exception {
        return new ObjectMapper().readTree(json.replace('\'', '"').replace("\\\"", "\\\""));
    }
}
