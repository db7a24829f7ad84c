package io.aitta.tools.cli.keys;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.base.Suppliers;
import com.google.protobuf.ByteString;
import io.aitta.Exposed;
import io.aitta.SingleNodeFixture;
import io.aitta.client.KeyRange;
import io.aitta.client.ScanOptions;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.proto.v1.GetTopologyRequest;
import io.aitta.proto.v1.ScanRequest;
import io.aitta.proto.v1.TableOptions;
import io.aitta.tools.cli.Shell;
import io.aitta.tools.transfer.Checkpoint;
import io.aitta.tools.transfer.ClusterClock;
import io.aitta.tools.transfer.KeySnapshots;
import io.aitta.tools.transfer.Pump;
import io.aitta.tools.transfer.Row;
import io.aitta.tools.transfer.TableRows;
import io.grpc.Status;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Export and import, between two tables. */
@Timeout(30)
@Tag("slow")
class TransferCommandsTest extends SingleNodeFixture {
    @RegisterExtension
    final GrpcProxy proxy = new GrpcProxy(aitta.endpoint());

    private final Shell shell = new Shell(endpoints());
    private final Shell proxied = new Shell(proxy.endpoints());

    @TempDir
    Path dir;

    @BeforeEach
    void fill() {
        var rows = new HashMap<ByteString, ByteString>();
        for (int i = 0; i < 25; i++) {
            rows.put(copyFromUtf8("user:" + i), copyFromUtf8("value " + i));
        }
        rows.put(copyFromUtf8("quoted,\"key\""), copyFromUtf8("two\nlines, \"here\"\r\n"));
        rows.put(copyFromUtf8("bytes"), ByteString.fromHex("fffe00"));
        rows.put(copyFromUtf8("empty"), ByteString.EMPTY);
        aitta.client().table("default").multiSet(List.copyOf(rows.entrySet())).await();
        // An export through the proxy needs several pages.
        proxy.edit(
                ScanRequest.class,
                request -> request.toBuilder()
                        .setLimit(Math.min(10, request.getLimit()))
                        .build());
    }

    private String file(String name) {
        return dir.resolve(name).toString();
    }

    @ParameterizedTest
    @ValueSource(strings = {"all.jsonl", "all.csv"})
    void exportedDataIsImportedUnchanged(String name) throws Exception {
        createTable("copy", 1);
        var exported = proxied.run("export", file(name));
        assertThat(exported.err()).isEmpty();
        assertThat(exported.out()).startsWith("exported 28 rows, ");
        assertThat(exported.status()).isZero();
        var imported = shell.run("-t", "copy", "import", file(name));
        assertThat(imported.err()).isEmpty();
        assertThat(imported.out()).isEqualTo("imported 28 rows\n");
        assertThat(shell.run("-t", "copy", "export", "-", "--format", "jsonl").out())
                .isEqualTo(shell.run("export", "-", "--format", "jsonl").out())
                .contains("{\"key\":\"bytes\",\"value\":\"//4A\",\"encoding\":\"base64\",\"export_row\":")
                .hasLineCount(28);
        try (Stream<Path> files = Files.list(dir)) {
            assertThat(files).hasSize(1);
        }
    }

    @Test
    void aPrefixIsExportedAsCsvWithQuotesWhereTheyAreNeeded() {
        assertThat(shell.run("export", "-", "--format", "csv", "--prefix", "quoted")
                        .out())
                .isEqualTo(
                        "key,key_encoding,value,encoding,remaining_millis,type,offset,expires_at_millis,export_row,export_end\n"
                                + "\"quoted,\"\"key\"\"\",\"utf-8\",\"two\nlines, \"\"here\"\"\r\n\",\"utf-8\",\"\",\"string\",\"0\",\"\",\"1\",\"true\"\n");
    }

    @Test
    void rowsCanBeImportedFromAPipe() {
        var result = shell.withInput("key,value\na,1\nb,2\n").run("import", "-", "--format", "csv", "-o", "json");
        assertThat(result.out()).isEqualTo("{\"rows\":2,\"written\":2,\"kept\":0,\"failed\":0,\"complete\":true}\n");
        assertThat(shell.run("get", "b").out()).isEqualTo("2\n");
    }

    @Test
    void aTimeToLiveIsKept() {
        shell.withInput("{\"key\":\"a\",\"value\":\"1\",\"remaining_millis\":60000}\n")
                .run("import", "-", "--format", "jsonl");
        assertThat(aitta.client()
                        .table("default")
                        .get("a")
                        .await()
                        .orElseThrow()
                        .timeToLive()
                        .orElseThrow())
                .isBetween(Duration.ofSeconds(30), Duration.ofSeconds(60));
    }

    @ParameterizedTest
    @CsvSource({"keys.jsonl,--on-error=stop", "keys.csv,--as-writes"})
    void aKeyExpiresAtTheSameTimeHoweverLateItsExportIsImported(String name, String option) throws Exception {
        var table = aitta.client().table("default");
        table.execute("SET", "t:string", "v", "EX", "7200").await();
        table.execute("SET", "t:link", "v", "EX", "1800").await();
        table.execute("SADD", "t:set", "x".repeat(300_000), "y".repeat(300_000)).await();
        table.execute("EXPIRE", "t:set", "7200").await();
        assertThat(shell.run("export", file(name), "--prefix", "t:").status()).isZero();
        // Makes the export an hour old.
        Files.writeString(
                dir.resolve(name),
                Pattern.compile("\\d{13}")
                        .matcher(Files.readString(dir.resolve(name)))
                        .replaceAll(time -> "" + (Long.parseLong(time.group()) - 3_600_000)));
        createTable("copy", 1);

        assertThat(shell.run("-t", "copy", "import", file(name), option).status())
                .isZero();

        var copy = aitta.client().table("copy");
        assertThat(copy.get("t:link").await()).isEmpty();
        for (String key : List.of("t:string", "t:set")) {
            assertThat(copy.execute("TTL", key).await().getInteger()).as(key).isBetween(3_500L, 3_630L);
        }
    }

    @Test
    void someRowsOfAnExportAreImportedOnlyOnRequest() {
        createTable("copy", 1);
        String some =
                shell.runLine("export - --format jsonl").out().lines().limit(5).collect(Collectors.joining("\n"));

        var cut = shell.withInput(some).runLine("-t copy import - --format jsonl");

        assertThat(cut.err()).contains("it is truncated", "add --partial");
        assertThat(cut.status()).isEqualTo(2);
        assertThat(TableRows.hasKeys(aitta.client().table("copy"))).isFalse();
        shell.withInput(some)
                .runLine("-t copy import - --format jsonl --partial")
                .prints("imported 5 rows\n");
    }

    @Test
    void anExportNamesTheDatabasesThatItLeavesOut() {
        createTable("3", 1);
        assertThat(shell.runLine("export - --format jsonl").err()).contains("only database 0", "--table: 3");
        assertThat(shell.runLine("-t default export - --format jsonl").err()).isEmpty();
    }

    @Test
    void existingKeysAreKeptOnRequest() {
        shell.run("set", "a", "old");
        var result = shell.withInput("{\"key\":\"a\",\"value\":\"new\"}\n{\"key\":\"b\",\"value\":\"new\"}\n")
                .run("import", "-", "--format", "jsonl", "--if-absent");
        assertThat(result.out()).isEqualTo("imported 1 rows, kept 1\n");
        assertThat(shell.run("get", "a").out()).isEqualTo("old\n");
    }

    @Test
    void aCollectionThatAnInterruptedImportHasBegunIsNotKeptAsExisting() throws Exception {
        String first = "{\"key\":\"s\",\"type\":\"set\",\"offset\":0,\"value\":[[\"a\"]]}\n";
        Path file = Files.writeString(dir.resolve("rows.jsonl"), first + "{");
        assertThat(shell.runLine("import --if-absent " + file).status()).isEqualTo(2);
        Files.writeString(file, first + first.replace(":0,", ":1,").replace("[\"a", "[\"b"));

        shell.runLine("import --if-absent " + file).fails(2, "delete that file instead\n");
    }

    @Test
    void anInvalidRowIsNamedByFileAndLineAndStopsTheImportOrIsSkipped() throws Exception {
        Path file = Files.writeString(
                dir.resolve("bad.jsonl"),
                "{\"key\":\"a\",\"value\":\"1\"}\n\n{\"key\":\"b\"}\n{\"key\":\"c\",\"value\":\"3\"}\n");
        var stopped = shell.run("import", file.toString());
        assertThat(stopped.err())
                .isEqualTo("aitta import: " + file + ":3: there is no value\n"
                        + "aitta import: stopped after 1 rows; --resume continues from here\n");
        assertThat(stopped.status()).isEqualTo(2);
        assertThat(shell.run("exists", "c").status()).isEqualTo(1);

        shell.run("set", "a", "not imported again");
        var skipped = shell.run("import", file.toString(), "--resume", "--on-error", "skip");
        assertThat(skipped.out()).isEqualTo("imported 1 rows, failed 1\n");
        assertThat(skipped.status()).isEqualTo(2);
        assertThat(shell.run("get", "c").out()).isEqualTo("3\n");
        assertThat(shell.run("get", "a").out()).isEqualTo("not imported again\n");
    }

    @Test
    void anImportIsNotResumedWithOtherRowsOrIntoAnotherTableOfTheSameName() throws Exception {
        Path file = dir.resolve("rows.csv");
        String command = "-t t import --as-writes " + file;
        createTable("t", 1);
        Files.writeString(file, "key,value\na,1\nb,2\ninvalid\n");
        assertThat(shell.runLine(command).status()).isEqualTo(2);
        for (String rows : List.of("a,1\nb,other\nc,3\n", "a,1\n")) {
            Files.writeString(file, "key,value\n" + rows);
            shell.runLine(command + " --resume").fails(2, "were imported; start again without --resume\n");
        }
        Files.writeString(file, "key,value\na,1\nb,2\nc,3\n");
        dropTable("t");
        createTable("t", 1);

        shell.runLine(command + " --resume").fails(2, "start again without --resume\n");
        shell.runLine(command).prints("imported 3 rows\n");
    }

    @Test
    void aResumedImportFailsIfRowsWereSkippedBefore() throws Exception {
        Path file = Files.writeString(dir.resolve("rows.csv"), "key,value\ninvalid\na,1\nb,\"2");
        assertThat(shell.runLine("import " + file + " --on-error skip").status())
                .isEqualTo(2);
        Files.writeString(file, "key,value\ninvalid\na,1\nb,\"2\"");

        var resumed = shell.runLine("import " + file + " --resume");

        assertThat(resumed.err()).contains("1 rows were skipped before the import was resumed");
        resumed.prints(2, "imported 1 rows\n");
    }

    @Test
    void aLaterRowOfAMissingKeyFailsTheImport() {
        String later = "{\"key\":\"s\",\"type\":\"set\",\"offset\":1,\"value\":[[\"b\"]]}\n";
        var failed = shell.withInput(later).runLine("import - --format jsonl");
        assertThat(failed.err()).contains("import the key again from its row with offset 0");
        assertThat(failed.status()).isNotZero();

        shell.withInput(later.replace(":1,", ":0,").replace("b", "a") + later)
                .runLine("import - --format jsonl")
                .prints("imported 2 rows\n");
    }

    @ParameterizedTest
    @ValueSource(strings = {"jsonl", "csv"})
    void theOutputOfAnExportThatHasFailedIsNotImportedAsComplete(String format) {
        proxy.edit(ScanRequest.class, request -> {
            if (!request.getCursor().isEmpty()) {
                throw GrpcProxy.error(Status.Code.INVALID_ARGUMENT, "BAD_CURSOR", "no", Duration.ZERO, Map.of());
            }
            return request.toBuilder().setLimit(10).build();
        });
        var exported = proxied.runLine("export - --format " + format);
        assertThat(exported.status()).isNotZero();

        var imported = shell.withInput(exported.out()).runLine("import - --format " + format);

        assertThat(imported.err()).contains("the input ends within a row");
        assertThat(imported.status()).isEqualTo(2);
    }

    /** The change strikes before or after the first read of the collection. */
    @ParameterizedTest
    @CsvSource({"false,RENAME new large", "false,DEL large", "true,SET large v", "false,EXPIRE large 3600"})
    void aLargeCollectionIsExportedAsItWasAtOnePointInTime(boolean isBefore, String change) throws Exception {
        var table = aitta.client().table("default");
        for (int i = 0; i < 10; i++) {
            table.execute("SADD", "large", i + "x".repeat(50_000)).await();
            table.execute("SADD", "new", i + "y".repeat(50_000)).await();
        }
        var changeOnce =
                Suppliers.memoize(() -> table.execute(change.split(" ")).await());
        var snapshots = new KeySnapshots(
                aitta.client(),
                "default",
                () -> aitta.client().admin().getTopology(GetTopologyRequest.getDefaultInstance()));
        var source = new TableRows(
                cursor -> table.scanPage(KeyRange.ofPrefix("large"), ScanOptions.DEFAULT, cursor),
                command -> {
                    if (isBefore) {
                        changeOnce.get();
                    }
                    var reply = table.execute(command).await();
                    changeOnce.get();
                    return reply;
                },
                snapshots,
                new ClusterClock(aitta.client()));
        var rows = new ArrayList<Row>();
        Pump.Sink<Object> sink = (origin, row) -> CompletableFuture.completedStage(rows.add(row));

        new Pump<>(sink, Checkpoint.none(), failure -> false, totals -> {}).run(source);

        var ends = rows.stream()
                .flatMap(row -> row.elements().stream())
                .map(element -> element.text(0).substring(element.text(0).length() - 1));
        assertThat(String.join("", ends.toList()))
                .isEqualTo(Map.of("RENAME", "y".repeat(10), "DEL", "", "SET", "v", "EXPIRE", "x".repeat(10))
                        .get(change.split(" ")[0]));
        assertThat(rows).allMatch(row -> row.remainingMillis().isPresent() == change.startsWith("EXPIRE"));
    }

    @ParameterizedTest
    @ValueSource(strings = {"", " --as-writes"})
    void aRowThatTheClusterRejectsIsNamedByFileAndLine(String path) throws Exception {
        createTable("t", 1);
        Path file = Files.writeString(dir.resolve("rows.csv"), "key,value\na," + "x".repeat(101) + "\n");
        alterTable("t", TableOptions.newBuilder().setMaxValueBytes(100));
        var result = shell.runLine("-t t import " + file + path);
        assertThat(result.err()).containsSubsequence(file + ":2: ", " (VALUE_TOO_LARGE)\n");
        assertThat(result.status()).isEqualTo(2);
        alterTable("t", TableOptions.newBuilder().setMaxValueBytes(200));
        assertThat(shell.run("-t", "t", "import", file.toString(), "--resume").out())
                .isEqualTo("imported 1 rows\n");
    }

    @Test
    void aFailedExportIsResumed() throws Exception {
        String file = file("late.jsonl");
        proxy.edit(ScanRequest.class, request -> {
            if (!request.getKeysOnly()) {
                throw GrpcProxy.error(
                        Status.Code.INVALID_ARGUMENT, "BAD_CURSOR", "no such cursor", Duration.ZERO, Map.of());
            }
            return request;
        });
        var failed = proxied.run("export", file);
        assertThat(failed.err()).isEqualTo("aitta export: no such cursor (BAD_CURSOR); --resume continues from here\n");
        var early = shell.run("import", file);
        assertThat(early.err()).contains("says that the export of this file is incomplete");
        assertThat(early.status()).isEqualTo(2);
        assertThat(shell.run("export", file, "--resume").out()).startsWith("exported 28 rows");
        assertThat(shell.run("export", file, "--resume").err()).contains("is complete; there is nothing to resume");
        assertThat(shell.run("export", file).err()).contains("exists already; add --overwrite to replace it");
        assertThat(Exposed.filesIn(Path.of(file))).isEmpty();
        Exposed.expose(Path.of(file));
        assertThat(shell.run("export", file, "--overwrite").status()).isZero();
        assertThat(Files.readAllLines(Path.of(file))).hasSize(28);
        assertThat(Exposed.filesIn(Path.of(file))).isEmpty();
    }

    @Test
    void anExportThatCannotBeginLeavesTheFileThatItWouldReplace() throws Exception {
        Path old = Files.writeString(dir.resolve("old.jsonl"), "precious");
        assertThat(shell.run("-t", "typo", "export", old.toString(), "--overwrite")
                        .err())
                .contains("typo");
        assertThat(old).hasContent("precious");
        assertThat(shell.run("-t", "typo", "export", file("new.jsonl")).status())
                .isNotZero();
        Path directory = Files.createDirectory(dir.resolve("directory.jsonl"));
        assertThat(shell.run("export", directory.toString(), "--overwrite").err())
                .contains("cannot be written");
        assertThat(dir.toFile().list()).containsExactlyInAnyOrder("old.jsonl", "directory.jsonl");
    }

    @Test
    void badInputIsNamed() throws Exception {
        wrong("the name 'x.txt' does not show the format; add --format jsonl, csv or rdb", "export", "x.txt");
        wrong("--format is jsonl, csv or rdb, not 'xml'", "import", "x", "--format", "xml");
        wrong("there is no file '/no/such.csv' that can be read", "import", "/no/such.csv");
        wrong("--on-error is stop or skip, not 'wait'", "import", "x.csv", "--on-error", "wait");
        wrong("--resume needs a file", "export", "-", "--format", "csv", "--resume");
        Path csv = Files.writeString(dir.resolve("a.csv"), "name,value\na,1\n");
        wrong("there is no header with 'key', 'value'", "import", csv.toString());
        Files.writeString(csv, "key,value\na,1\nb,2,3\n");
        wrong(csv + ":3: there are 2 columns, but this row has 3", "import", csv.toString());
        Files.write(csv, new byte[] {'k', 'e', 'y', ',', 'v', 'a', 'l', 'u', 'e', '\n', 'a', ',', (byte) 0xff, '\n'});
        wrong("not UTF-8", "import", csv.toString());
    }

    private void wrong(String message, String... words) {
        var result = shell.run(words);
        assertThat(result.err()).contains(message);
        assertThat(result.status()).isEqualTo(2);
    }
}
