package io.aitta.decoders;

import static com.google.common.base.Preconditions.checkArgument;
import static io.aitta.decoders.Hostile.bytes;
import static io.aitta.decoders.Hostile.hex;
import static io.aitta.decoders.Hostile.shown;
import static io.aitta.decoders.Hostile.withRepeatedEnd;
import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.Seeds;
import io.aitta.Simulator;
import io.aitta.api.grpc.GrpcDecoders;
import io.aitta.api.http.HttpDecoders;
import io.aitta.api.scan.ScanDecoders;
import io.aitta.api.watch.WatchDecoders;
import io.aitta.common.SlotRange;
import io.aitta.kv.BusyPartition;
import io.aitta.kv.EveryCommand;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowRun;
import io.aitta.redis.json.JsonPath;
import io.aitta.redis.port.resp.ProtocolException;
import io.aitta.redis.port.resp.RequestReader;
import io.aitta.redis.search.query.SearchDecoders;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

/**
 * Gives hostile input to the decoders of all client ports. A decoder must not allocate much more than it was charged, and may throw
 * only its own error: see {@link Meter}. To add a decoder, write a method like {@link #resp}, and list it in {@link #DECODERS}.
 */
class DecodersTest {
    @FunctionalInterface
    private interface Decoder {
        void check(Hostile hostile, Meter meter) throws IOException;
    }

    private static final List<Decoder> DECODERS = List.of(
            times(10, DecodersTest::resp),
            DecodersTest::commands,
            times(2, DecodersTest::dumpPayloads),
            DecodersTest::commandsWithLanguages,
            DecodersTest::scripts,
            times(10, DecodersTest::runs),
            times(10, DecodersTest::http),
            times(10, GrpcDecoders::headers),
            times(10, ScanDecoders::cursor),
            times(10, WatchDecoders::token),
            times(5, DecodersTest::hyperLogLogs),
            GrpcDecoders::messages,
            SearchDecoders::queries);

    /** Commands with an argument that has a syntax of its own. That argument begins with §. */
    private static final String LANGUAGES = """
            json.set j $ §{"a":[[1.5,{"b":"\\u0041"}],2e3],"a":{}}
            json.merge j $ §{"a":{"b":[1,2]}}
            json.get j §$..a[0,1][*]['b','c'][0:2:1]
            json.get j §$..[?((@.b==1||@.c)&&@[?(@>1)])]
            json.get j §$..[?(@=~"(?i)(a{2,3}|[b-c]\\\\w)*")]
            json.get j indent §1234 newline n $..*
            json.numpowby j $..b §1.5e3
            hscan h 0 match §*[^a-c]?\\**
            argrep a - + glob §*[a]? match b
            ft.create i on json schema §$.a[?(@.b==1)] as a vector hnsw 6 type float32 dim 2 distance_metric l2
            incrbyfloat n §1.5e3
            bitfield b set §u8 #1 1
            """;

    /** Lua code, and a valid value of its variable s. */
    private static final List<Map.Entry<String, String>> SCRIPTS = List.of(
            Map.entry("return cjson.encode(cjson.decode(s))", "{\"a\":[[1.5,{\"b\":\"\\u0041\"}],2]}"),
            Map.entry("return cmsgpack.pack(cmsgpack.unpack(s))", hex("92 91 81 a161 01 d901 62")),
            Map.entry("return struct.unpack(s, struct.pack(s, 1, 'ab', 2))", ">!4i4c2xd"),
            Map.entry("return string.gsub('aab', s, '%0%0')", "(a*)%b()[a-c]?"),
            Map.entry("return loadstring(s)()", "local t = {{1, 'a'}} t[2] = t[1] return {t, (1 + 2)}"),
            Map.entry("cjson.encode_sparse_array(false, 0) return cjson.encode({[tonumber(s)] = 1})", "2"));

    private static Decoder times(int count, Decoder decoder) {
        return (hostile, meter) -> {
            for (int i = 0; i < count; i++) {
                decoder.check(hostile, meter);
            }
        };
    }

    @Test
    @Simulator
    void noDecoderAllocatesMuchMoreThanItWasCharged() {
        Seeds.each(1, seed -> {
            // The JVM also counts garbage, and parsers of text leave much.
            var meter = new Meter(10);
            for (var decoder : DECODERS) {
                decoder.check(new Hostile(seed), meter);
            }
            assertThat(meter.faults).isEmpty();
        });
    }

    private static void resp(Hostile hostile, Meter meter) {
        String input = hostile.text(hostile.any(List.of("*2\r\n$3\r\nGET\r\n$1\r\nk\r\n", "SET 'a' \"\\x41\" b\r\n")));
        byte[] received = input.getBytes(ISO_8859_1);
        meter.check("RESP " + shown(input), received.length, ProtocolException.class, () -> {
            var reader = new RequestReader(1 << 20, 144 << 20);
            reader.add(received);
            // The parser of each inline command is garbage, even if the line is blank.
            meter.allow(16 * input.chars().filter(c -> c == '\n').count());
            for (var request = reader.next(); request.isPresent(); request = reader.next()) {
                meter.allow(
                        (long) RequestReader.ARGUMENT_OVERHEAD * request.get().size());
            }
        });
    }

    private static void commands(Hostile hostile, Meter meter) throws IOException {
        var partition = new BusyPartition(meter);
        for (String line : EveryCommand.lines()) {
            var valid = List.of(line.split(" ", -1));
            partition.check(hostile.command(valid));
            partition.apply(valid);
        }
    }

    private static void dumpPayloads(Hostile hostile, Meter meter) {
        var partition = new BusyPartition(meter);
        DumpPayloads.of(hostile).forEach(payload -> partition.check(List.of("restore", "k", "0", payload)));
    }

    private static void commandsWithLanguages(Hostile hostile, Meter meter) {
        var partition = new BusyPartition(meter)
                .apply(words("json.set j $ {\"a\":[[{\"b\":1,\"c\":\"aab\"}]]}"))
                .apply(words("hset h field 1"))
                .apply(words("arset a 0 value"));
        for (String line : LANGUAGES.repeat(3).lines().toList()) {
            int maxBytes = hostile.any(List.of(4_000, 60_000, 500_000));
            var words = words(line).stream()
                    .map(word -> word.startsWith("§") ? hostile.text(word.substring(1), maxBytes) : word)
                    .toList();
            // The length of a path is limited instead of charged, and a path is parsed at the port and at the replica.
            partition.check(words, line.contains("§$") ? 2L * JsonPath.BYTES_PER_CHARACTER * JsonPath.MAX_LENGTH : 0);
        }
    }

    private static void hyperLogLogs(Hostile hostile, Meter meter) {
        String sparse = "HYLL" + hex("01000000 0000000000000080 6000 84 5ffd");
        var partition = new BusyPartition(meter).apply(List.of("set", "p", hostile.binary(sparse)));
        List.of("pfcount p p", "pfadd p a", "pfmerge q p").forEach(line -> partition.check(words(line)));
    }

    private static void scripts(Hostile hostile, Meter meter) {
        var partition = new BusyPartition(meter);
        for (var script : SCRIPTS) {
            String source = "local s = ARGV[1] " + script.getKey();
            // Each call between Java and Lua leaves some garbage, so the input is short.
            partition.checkScript(source, hostile.text(script.getValue(), 8_000));
            String binary = hostile.binary(script.getValue());
            partition.checkScript(source, binary.substring(0, Math.min(binary.length(), 8_000)));
        }
    }

    private static void runs(Hostile hostile, Meter meter) {
        String row = hex("0a0176 1001 7800");
        boolean changesRow = hostile.random.nextBoolean();
        String run = run(changesRow ? hostile.binary(row) : row).toString(ISO_8859_1);
        checkRun(bytes(changesRow ? run : hostile.binary(run)), meter);
    }

    private static ByteString run(String row) {
        var run = new RowRun.Builder();
        run.put(RowLayout.value(bytes("k")), row.getBytes(ISO_8859_1));
        return run.build();
    }

    private static void checkRun(ByteString run, Meter meter) {
        meter.check("a run of " + run.size() + " bytes", run.size(), IllegalArgumentException.class, () -> {
            RowRun.check(run, SlotRange.ALL, 7, bytes -> checkArgument(bytes <= Meter.BUDGET_BYTES));
        });
    }

    private static void http(Hostile hostile, Meter meter) {
        String body = "{\"compares\":[{},{\"key\":\"aw==\",\"condition\":{\"version\":\"1\"}},[0,0]]}";
        HttpDecoders.json(hostile.text(body, 300_000), meter);
        HttpDecoders.framing(
                hostile.text("PUT /a HTTP/1.1\r\nContent-Length: 1\r\n\r\nx"
                        + "PUT /a HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n1;a=b\r\nx\r\n0\r\nA: b\r\n\r\n"),
                meter);
    }

    @Test
    void aRequestThatRepeatsALargeElementIsChargedForEachCopy() {
        var meter = new Meter(4);
        var partition = new BusyPartition(meter);
        String large = "x".repeat(16_000);
        for (String write : ("set s L; hset h f L; rpush l L; sadd t L; zadd z 1 L; arset a 0 L; xadd x 1 f L;"
                        + " xgroup create x g 0; xreadgroup group g L streams x >; json.set j $ [\"L\"]")
                .split("; ")) {
            partition.apply(words(write.replace("L", large)));
        }
        String many = "fields 1001 f";
        List.of("mget s", "hmget h f", "hgetex h " + many, "armget a 0", "xclaim x g c 0 1", "json.get j $[0] $..*")
                .forEach(line -> partition.check(withRepeatedEnd(words(line), 1, 1_000)));
        List.of("sort_ro l alpha get #", "sort l alpha store o get #", "argrep a - + exact y")
                .forEach(line -> partition.check(withRepeatedEnd(words(line), 2, 1_000)));
        List.of(
                        "srandmember t -1000",
                        "hrandfield h -1000 withvalues",
                        "zrandmember z -1000",
                        "json.mget " + "j ".repeat(1_000) + "$",
                        "json.get j $[" + "0,".repeat(1_000) + "0]",
                        "xread streams " + "x ".repeat(1_000) + "0 ".repeat(999) + "0",
                        "xreadgroup group g " + large + " streams " + "x ".repeat(1_000) + "0 ".repeat(999) + "0")
                .forEach(line -> partition.check(words(line)));
        List.of("get s", "copy s o replace", "hget h f", "lindex l 0", "zunion 1 z", "dump z", "xinfo stream x full")
                .forEach(line -> partition.checkTransaction(words(line), 1_000));
        partition.checkGets("s", 1_000);
        partition.apply(words("json.set many $ [" + "\"\",[],{},".repeat(1_000) + "0]"));
        String text = '"' + large + '"';
        List.of("set many $[*] ", "strappend many $[*] ", "arrappend many $[*] ", "merge many $[*] ")
                .forEach(line -> partition.check(words("json." + line + text)));

        assertThat(meter.faults).isEmpty();
    }

    private static List<String> words(String line) {
        return List.of(line.split(" "));
    }

    /** Each of these allocated its memory without a charge in release 0.5.0. */
    @Test
    void smallRequestsThatExpandAreChargedFirst() {
        var meter = new Meter(4);
        var partition = new BusyPartition(meter)
                .apply(words("setrange sparse 1900000 x"))
                .apply(words("set short x"));

        partition.check(List.of("restore", "k", "0", DumpPayloads.compressedString(70 << 20)));
        partition.check(List.of("restore", "k", "0", DumpPayloads.declaredString(70 << 20)));
        partition.check(words("lcs missing sparse"));
        partition.check(words("lcs short sparse"));
        partition.checkScript("return #redis.sha1hex(string.rep(ARGV[1], 100))", "x".repeat(250_000));
        partition.checkScript(
                "local t = {} for i = 1, 400 do t[i] = ARGV[1] end return redis.pcall('ping', unpack(t))",
                "x".repeat(250_000));
        partition.check(withRepeatedEnd(words("argrep a - + glob " + "a".repeat(4_000)), 2, 250));
        checkRun(run("\0".repeat(20 << 20)), meter);
        checkRun(run(hex("1001") + hex("7800").repeat(900_000)), meter);
        HttpDecoders.json("{\"compares\":[" + "0,".repeat(170_000) + "0]}", meter);

        assertThat(meter.faults).isEmpty();
    }
}
