package io.aitta.tools.cli.keys;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.params.provider.Arguments.arguments;

import io.aitta.SingleNodeFixture;
import io.aitta.client.AittaTable;
import io.aitta.tools.cli.Shell;
import java.io.IOException;
import java.nio.charset.Charset;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Imports of CSV and JSON files as people and other programs save them. */
@Tag("slow")
class ImportFilesTest extends SingleNodeFixture {
    private static final String HEADER = "key,value,remaining_millis\n";
    private static final String ROWS = "a,Jörg,86400000\nb,\"Bob, Oulu\",\n";
    private static final String CSV = HEADER + ROWS;
    private static final String A = "{\"key\":\"a\",\"value\":\"Jörg\",\"remaining_millis\":86400000}";
    private static final String B = "{\"key\":\"b\",\"value\":\"Bob, Oulu\"}";
    private static final String CONSUL = "{\"key\":\"mail/host\",\"flags\":0,\"value\":\"MTAuMC4wLjc=\"}";
    private static final String ETCD_KEYS = """
        [{"key":"L2E=","create_revision":2,"mod_revision":2,"version":1,"value":"MjU=","lease":7},\
        {"key":"L2I=","create_revision":3,"mod_revision":3,"version":1}]""";
    private static final String ETCD =
            "{\"header\":{\"cluster_id\":1,\"revision\":3,\"raft_term\":2},\"kvs\":" + ETCD_KEYS + ",\"count\":2}";

    private final Shell shell = new Shell(endpoints());
    private final AittaTable table = aitta.client().table("default");

    @TempDir
    Path dir;

    /** @param command the file's name, and options */
    private Shell.Result load(String command, byte[] content) throws IOException {
        Files.write(dir.resolve(command.split(" ", 2)[0]), content);
        return shell.runLine("import " + dir + "/" + command);
    }

    private Shell.Result write(String command, String text) throws IOException {
        return load(command + " --as-writes", text.getBytes(UTF_8));
    }

    private String text(String... command) {
        return table.execute(command).await().getText().toStringUtf8();
    }

    private long number(String... command) {
        return table.execute(command).await().getInteger();
    }

    private void assertClean(Shell.Result result) {
        assertThat(result.out()).as(result.err()).isEqualTo("imported 2 rows\n");
        assertThat(result.status()).isZero();
        assertThat(shell.run("scan").out().lines()).containsExactlyInAnyOrder("a\tJörg", "b\tBob, Oulu");
        assertThat(number("TTL", "a")).isBetween(80_000L, 86_400L);
        assertThat(number("TTL", "b")).isEqualTo(-1);
    }

    static Stream<Arguments> ordinaryFiles() {
        return Stream.of(
                arguments("excel.csv", "\ufeff" + CSV.replace("\n", "\r\n")),
                arguments("semicolons.csv", "key;value;remaining_millis\na;Jörg;86400000\nb;Bob, Oulu;\n"),
                arguments("tabs.tsv", "key\tvalue\tremaining_millis\na\tJörg\t86400000\nb\tBob, Oulu\t\n"),
                arguments("capitals.csv", "KEY,Value\u00a0,Remaining Millis \n" + ROWS),
                arguments(
                        "spaces.csv --trim",
                        "key, \"value\", remaining_millis\na, Jörg, 86400000\nb, \"Bob, Oulu\", \n"),
                arguments("spaces.csv --trim", HEADER + "a, Jörg ,86400000\nb, \"Bob, Oulu\",\n"),
                arguments("empty-rows.csv", "\n,,\n" + CSV.replace("\nb", "\n  \n,,\nb") + "\"\",\"\"\n"),
                arguments("trailing.csv", CSV.replace("\n", ",\n")),
                arguments("trailing-in-rows.csv", HEADER + ROWS.replace("\n", ",,\n")),
                arguments("joined.csv --skip-rows header", CSV.replace("\nb", "\n\ufeff" + HEADER + "b")),
                arguments("footer.csv --skip-rows total,note", CSV + "Total,,86400000\n(2 rows)\n"),
                arguments(
                        "quoted.tsv", "\"key\"\t\"value\"\tremaining_millis\na\tJörg\t86400000\nb\t\"Bob, Oulu\"\t\n"),
                arguments(
                        "excel.tsv --quotes", "key\tvalue\tremaining_millis\na\tJörg\t86400000\nb\t\"Bob, Oulu\"\t\n"),
                arguments("hanging.json", (A + B).replace(",\"v", ", \n\"v")),
                arguments("one-line.json", A + B),
                arguments(
                        "wrapped.json --records data.rows",
                        "{\"n\":[2],\"data\":{\"rows\":[\n" + A + ",\n" + B + "]}}"),
                arguments("pages.json --records *.rows", "[{\"rows\":[" + A + "]},{\"rows\":[" + B + "]}]"),
                arguments("pandas.csv", CSV.replace("86400000", "86400000.0")),
                arguments("exponent.csv", CSV.replace("86400000", "8.6400000E+07")),
                arguments("details.csv --header-line 2", "Exported,today,\n" + CSV),
                arguments("mark.jsonl", "\ufeff" + A + "\r\n\ufeff" + B + "\r\n"),
                arguments("returns.jsonl", A + "\r" + B + "\r"),
                arguments("array.json", "\ufeff\n[" + A + ",\n" + B + "]"),
                arguments("indented.json", (A + B).replace("{", "{\n  ").replace("}", "\n}\n")),
                arguments("text.jsonl", A.replace("86400000", "\"86400000\"") + "\n" + B.replace("key", "Key")),
                arguments("ttl.jsonl --ignore ttl", A + "\n" + B.replace("}", ",\"ttl\":60}")));
    }

    @ParameterizedTest(name = "{0}")
    @MethodSource("ordinaryFiles")
    void aFileAsItIsSavedGivesTheSameKeysAsACleanOne(String command, String text) throws IOException {
        var result = write(command, text);
        assertClean(result);
        assertThat(result.err()).isEmpty();
    }

    static Stream<Arguments> filesWithMore() {
        return Stream.of(
                arguments("title.csv", "\"Our\" users; all,,\n,,\n" + CSV, "above the header in line 3"),
                arguments("sep.csv", "sep=,\n" + CSV, "above the header in line 2"),
                arguments("short.csv", CSV.replace("\",\n", "\"\n"), "its last columns are empty"),
                arguments("notes.csv", CSV.replace("\n", ",Notes\n"), "'Notes' is not imported"),
                arguments("kafka.jsonl", A + "\n" + B.replace("}", ",\"offset\":7}"), "'offset' is not imported"));
    }

    @ParameterizedTest(name = "{0}")
    @MethodSource("filesWithMore")
    void whatIsNoPartOfAKeyIsNamedOnce(String command, String text, String notice) throws IOException {
        var result = write(command, text);
        assertClean(result);
        assertThat(result.err()).contains(notice).hasLineCount(1);
    }

    static Stream<Arguments> ambiguousFiles() {
        return Stream.of(
                arguments("a.jsonl", "{\"key\":\"caf\\udce9\",\"value\":\"\"}", ":1: the key has a lone surrogate"),
                arguments("a.jsonl", "{\"key\":\"s\",\"type\":\"set\",\"value\":[[\"\\ud800\"]]}", "lone surrogate"),
                arguments("a.jsonl", B.replace("}", ",\"ttl\":60}"), "--ignore 'ttl'"),
                arguments("a.jsonl", B.replace("}", ",\"expires_at_millis\":9}"), "--ignore 'expires_at_millis'"),
                arguments("a.jsonl", B.replace("}", ",\"value\":\"\"}"), "Duplicate field 'value'"),
                arguments("a.json", "[{\"a\":{\"b\":1,\"b\":2}}]", "Duplicate field 'b'"),
                arguments("a.json", "{\"n\":[1],\"data\":{\"rows\":[\n" + B + "]}}", "pass --records 'data.rows'"),
                arguments("a.json", "{\"FI\":\"Finland\"}", "--records . --key '#'"),
                arguments(
                        "a.json",
                        "{\"v\":3,\"all\":{\"a\":{\"os\":[1]},\"b\":{\"os\":[2]}}}",
                        "--records 'all' --key '#'"),
                arguments("a.json --records row", "{\"rows\":[]}", "the file has them at 'rows'"),
                arguments("a.json --key id", "[" + "1".repeat(2_000) + "]", "the JSON exceeds a limit"),
                arguments("a.json", "[" + CONSUL + "]", "Pass --base64 value"),
                arguments("a.json", ETCD_KEYS, "Pass --base64 key,value"),
                arguments("a.json", ETCD.replace("\"count", "\"more\":true,\"count"), "etcd has more keys"),
                arguments("a.json --base64 key", B.replace("\"b\"", "\"b!\""), "the key is not base64"),
                arguments("a.json --base64 keys", B, "only key, value or none"),
                arguments("a.json --key key --base64 data", B, "'data', which no record has"),
                arguments("a.json --key id --base64 a", "{\"id\":1,\"a\":\"/w==\"}", "JSON cannot hold"),
                arguments("a.json", "", "the input is empty"),
                arguments("a.csv", "", "--allow-empty"),
                arguments("a.tsv", "key\tvalue\na\t\"6 ft 2\"\"\"\n", "line 2: the cell '\"6 ft 2\"\"\"' can be read"),
                arguments("a.tsv", "key\tvalue\na\t\"two\nlines\"\n", "'\"two' may continue"),
                arguments("a.tsv --key id", "id\ta\tb\n1\t\"two\tcells\"\n", "--no-quotes if they are text"),
                arguments("a.csv", "key|value\na|\"Heroes\"\n", "Pass --quotes"),
                arguments("a.csv", "key,value\na,\"Heroes\" (live)\n", "pass --no-quotes"),
                arguments("a.csv", "key, value\na,    return 1\n", "Pass --trim"),
                arguments("a.csv", "key,value\na,1\nkey,value\n", "--skip-rows header"),
                arguments("a.csv", "\"key\",value\n\ufeff\"key\",value\n", "--keep-rows header"),
                arguments("a.csv", CSV + "(2 rows)\n", "--skip-rows note"),
                arguments("a.csv", HEADER + "a,Jö", "add a line break"),
                arguments("a.csv --key word", "apple\nword\nzebra\n", "'apple' may be data"),
                arguments("a.csv --records rows", CSV, "only for JSON"),
                arguments("a.jsonl", "{\"key\":\"a\",\"value\":{}}", "--key key --value value"),
                arguments("a.jsonl", "{\"key\\u200b\":\"a\"}", "'key\\u200b'"),
                arguments("a.json", "[\n" + B + ",\n", "it is truncated"),
                arguments("a.csv", "key,type,value\ns,set,[[\"a\"]] [[\"b\"]]\n", "not JSON"),
                arguments("a.csv", "key\u200b;value\na;1\n", "'key\\u200b', 'value'"),
                arguments("a.csv", "id,name\n1,Ann\n", "--key"),
                arguments("a.csv", "a,1\nkey,value\nb,2\n", "--header-line 2"),
                arguments("a.csv", "key,value,value\na,1,2\n", "the column 'value' twice"),
                arguments("a.csv", "key,value,\nb,Bob, Oulu\n", "--ignore 'column 3'"),
                arguments("a.csv", "Title\r\n" + CSV + "Total,,86400000\n", ":5: this looks like a row of totals"),
                arguments("a.csv", HEADER + "a,1,60.000\n", "not '60.000'"),
                arguments("a.csv", HEADER + "a,1,1.23457E+11\n", "not '1.23457E+11'"),
                arguments("a.csv", HEADER + "a,1,60\u00a0000\n", "not '60\\xa0000'"),
                arguments("a.csv --key user:{nr}", "id,name\n1,Ann\n", "'id', 'name'"),
                arguments("a.csv --key user:{id}", "id,name\n,Ann\n", ":2: the key needs a text or a number in 'id'"),
                arguments("a.csv --key user:{id", "id\n1\n", "{{"),
                arguments("a.csv --key {{id}}", "id\n1\n", "names no field"),
                arguments("a.csv --as hash", CSV, "--as needs --key"),
                arguments("a.rdb --key id", "", "only for CSV and JSON"),
                arguments("a.jsonl --trim", A, "only for CSV"),
                arguments("a.jsonl --key id", "{\"id\":1,\"a\":[\"\\udce9\"]}", "lone surrogate"),
                arguments("a.jsonl --key id", "{\"id\":1,\"a\":[123456789012345678901]}", "--as string"));
    }

    @ParameterizedTest(name = "{2}")
    @MethodSource("ambiguousFiles")
    void anAmbiguousFileIsRejectedWithItsCause(String command, String text, String cause) throws IOException {
        var result = write(command, text);
        assertThat(result.err()).contains(cause);
        assertThat(result.status()).isEqualTo(2);
    }

    @ParameterizedTest
    @ValueSource(strings = {"windows-1252", "UTF-16"})
    void anotherCharsetMustBeNamed(String charset) throws IOException {
        byte[] content = CSV.getBytes(Charset.forName(charset));
        assertThat(load("a.csv", content).err()).contains("not UTF-8", "--charset", charset);
        assertClean(load("a.csv --as-writes --charset " + charset, content));
    }

    @Test
    void textStaysAsItIsWritten() throws IOException {
        var result = write("a.csv --keep-rows header", "key,value\na, 1 \nb, 2\nkey,value\nTotal,\"\"\n");
        assertThat(result.err()).contains("a.csv:2: ", "--trim").hasLineCount(1);
        write("a.jsonl", "{\"key\":7,\"value\":1.50}").prints("imported 1 rows\n");

        assertThat(Stream.of("a", "key", "7").map(key -> text("GET", key))).containsExactly(" 1 ", "value", "1.50");
        assertThat(write("a.csv --key id", "id\n8.0\n").err()).contains("with a point or an exponent");
        assertThat(number("EXISTS", "Total", "8.0")).isEqualTo(2);
    }

    static Stream<Arguments> filesAndTheirStrings() {
        String text = " --key id --value text";
        return Stream.of(
                arguments("ditto.tsv" + text, "id\ttext\tn\r\n1\t\"\t5\r\n2\t\"\t6\r\n", Map.of("1", "\"", "2", "\"")),
                arguments(
                        "titles.tsv" + text,
                        "id\ttext\n1\t\"Heroes\"\n2\t\"Heroes\" (live)\n",
                        Map.of("1", "\"Heroes\"", "2", "\"Heroes\" (live)")),
                arguments("plain.csv --no-quotes" + text, "id,text\n1,\"a\n2,b\"\n", Map.of("1", "\"a", "2", "b\"")),
                arguments("indent.csv --key id --value 1", "id,\"a, b\",1\n1,,  x\n", Map.of("1", "  x")),
                arguments("spaces.csv --no-trim" + text, "id, text\n1,  x\n", Map.of("1", "  x")),
                arguments("words.csv --key word --value word", "word\na\nword\n", Map.of("a", "a", "word", "word")),
                arguments("lone.csv --keep-rows note" + text, "id,text\n1\n", Map.of("1", "")),
                arguments(
                        "alike.csv --key id --as string --ignore a",
                        "id,a,A\n1,2,3\n",
                        Map.of("1", "{\"id\":\"1\",\"A\":\"3\"}")),
                arguments("etcd.json", ETCD, Map.of("/a", "25", "/b", "")),
                arguments("kvs.json --base64 key,value", ETCD_KEYS, Map.of("/a", "25", "/b", "")),
                arguments("consul.json --base64 value", "[" + CONSUL + "]", Map.of("mail/host", "10.0.0.7")),
                arguments("consul.json --base64 none", CONSUL, Map.of("mail/host", "MTAuMC4wLjc=")),
                arguments("api.json --base64 value", "[{\"Key\":\"a/\",\"Flags\":0,\"Value\":null}]", Map.of("a/", "")),
                arguments(
                        "map.json --records . --key c:{#}",
                        "{\"FI\":\"Finland\",\"n\":1.0}",
                        Map.of("c:FI", "Finland", "c:n", "1.0")),
                arguments("pairs.json --key 0 --value 1", "[[\"a\",1],[\"b\",2]]", Map.of("a", "1", "b", "2")),
                arguments("words.json --key #", "[\"a\",\"b\"]", Map.of("0", "a", "1", "b")),
                arguments(
                        "deep.json --key m.k8s.io.0 --base64 m.k8s.io.0,d.v --ignore m --as string",
                        "{\"m\":{\"k8s.io\":[\"YQ==\"]},\"d\":{\"v\":\"Yg==\",\"n\":1.50}}",
                        Map.of("a", "{\"d\":{\"v\":\"b\",\"n\":1.50}}")),
                arguments("exported-by-0.7.0.jsonl", "", Map.of()));
    }

    @ParameterizedTest(name = "{0}")
    @MethodSource("filesAndTheirStrings")
    void anImportStoresWhatTheFileSays(String command, String text, Map<String, String> strings) throws IOException {
        write(command, text).prints("imported " + strings.size() + " rows\n");
        strings.forEach((key, value) -> assertThat(
                        table.get(key).await().orElseThrow().bytes().toStringUtf8())
                .isEqualTo(value));
    }

    @Test
    void theFieldEncodingIsOnlyAboutTheValue() throws IOException {
        String row = "{\"key\":\"L2E=\",\"value\":\"MjU=\",\"encoding\":\"base64\"}";
        assertThat(write("a.jsonl", row).err()).contains("pass --base64 key");
        assertThat(write("a.jsonl --base64 key", row).err()).isEmpty();
        assertThat(Stream.of("L2E=", "/a").map(key -> text("GET", key))).containsOnly("25");
    }

    @Test
    void aDocumentTakesADoubleThatIsPrintedWithMoreDigitsThanItNeeds() throws IOException {
        write("a.geojson --key id", "{\"id\":1,\"x\":-122.419415499999999}").prints("imported 1 rows\n");
        assertThat(text("JSON.GET", "1", ".x")).isEqualTo("-122.4194155");
        assertThat(write("a.json --key id", "{\"id\":1,\"x\":0.1234567890123456789}")
                        .err())
                .contains("would round");
    }

    @ParameterizedTest
    @ValueSource(strings = {"jsonl", "csv"})
    void anEmptyPipeIsAnErrorButTheExportOfAnEmptyTableIsNot(String format) {
        String command = "import - --format " + format;
        for (String nothing : List.of("", "\n")) {
            shell.withInput(nothing).runLine(command).fails(2, "pass --allow-empty\n");
            shell.withInput(nothing).runLine(command + " --allow-empty").prints("imported 0 rows\n");
        }
        String exported = shell.runLine("export - --format " + format).out();
        shell.withInput(exported).runLine(command).prints("imported 0 rows\n");
    }

    @Test
    void anInvalidRecordCanBeSkippedInLinesAndInAnArray() throws IOException {
        var lines = write("a.jsonl --on-error skip", "key\r\n" + A + "\r\n7\r\n{\"key\":\r\n" + B);
        assertThat(lines.err())
                .contains("a.jsonl:1: not JSON", "a.jsonl:3: not a JSON object", "a.jsonl:4: the line ends");
        lines.prints(2, "imported 2 rows, failed 3\n");

        var array = write("a.json --on-error skip", "\n[" + A + ",\n[1],\n" + B + "]");
        assertThat(array.err()).contains("a.json:3: not a JSON object");
        array.prints(2, "imported 2 rows, failed 1\n");
    }

    @ParameterizedTest
    @CsvSource({"json,JSON.GET,--on-error=stop", "json,JSON.GET,--as-writes", "string,GET,--as-writes"})
    void recordsAreStoredAsJson(String type, String read, String option) throws IOException {
        String record = "{\"id\":7,\"org\":\"x\",\"tags\":[1.5,{\"a\":null}],\"ttl\":true}";
        String command = " --key {{{org}}}:{id} --as " + type + " " + option;

        load("a.jsonl" + command, record.getBytes(UTF_8)).prints("imported 1 rows\n");
        write("a.csv --key id --as " + type, "Users\nID;zip\n007;00100\n").prints("imported 1 rows\n");

        assertThat(text(read, "{x}:7")).isEqualTo(record);
        assertThat(text(read, "007")).isEqualTo("{\"ID\":\"007\",\"zip\":\"00100\"}");
    }

    @Test
    void recordsAreStoredAsHashes() throws IOException {
        String record = "{\"id\":7,\"price\":1.50,\"tags\":[1.0,\"a\"],\"gone\":null}";

        var result = load("a.jsonl --key user:{id} --as hash --ignore id", record.getBytes(UTF_8));

        assertThat(result.err()).contains("'gone' is null");
        assertThat(number("HLEN", "user:7")).isEqualTo(2);
        assertThat(text("HGET", "user:7", "price")).isEqualTo("1.50");
        assertThat(text("HGET", "user:7", "tags")).isEqualTo("[1.0,\"a\"]");
    }

    @Test
    void recordsWithTheSameKeyAreReportedAlsoAfterAResume() throws IOException {
        String rows = "id,name\n1,Ann\n2,Bob\n";
        var repeated = load("a.csv --key id", (rows + "1,Cy\n").getBytes(UTF_8));
        assertThat(repeated.err()).contains("lines 2 and 4 have the key '1'");
        assertThat(repeated.status()).isEqualTo(2);
        assertThat(number("EXISTS", "1")).isZero();

        assertThat(write("a.csv --key id", rows + "invalid\n").status()).isEqualTo(2);
        assertThat(write("a.csv --key name --resume", rows).err()).contains("start again without --resume");
        var resumed = write("a.csv --key id --resume --on-error skip", rows + "1,Cy\n");
        assertThat(resumed.err()).contains("lines 2 and 4");
        assertThat(text("JSON.GET", "1", ".name")).isEqualTo("\"Cy\"");
    }
}
