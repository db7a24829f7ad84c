package io.aitta.tools.cli.keys;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.base.Suppliers;
import com.google.common.primitives.Longs;
import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.SingleNodeFixture;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.common.KeyHash;
import io.aitta.proto.v1.BeginLoadRequest;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.DescribeLoadRequest;
import io.aitta.proto.v1.FinishLoadRequest;
import io.aitta.proto.v1.LoadMode;
import io.aitta.proto.v1.TableLoad;
import io.aitta.proto.v1.TableOptions;
import io.aitta.proto.v1.Topology;
import io.aitta.redis.port.RespClient;
import io.aitta.redis.rdb.Crc64;
import io.aitta.tools.cli.Shell;
import io.aitta.tools.transfer.load.LoadTarget;
import io.grpc.Status;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** RDB files that are written by hand, and what can happen to an import's load. {@link CurrentServersImportTest} has real files. */
@Tag("slow")
@Timeout(60)
class RdbImportTest extends SingleNodeFixture {
    private static final String DATABASE_3 = "\376\3";

    @RegisterExtension
    final GrpcProxy proxy = new GrpcProxy(aitta.endpoint());

    private final Shell shell = new Shell(endpoints());
    private final Shell proxied = new Shell(proxy.endpoints());
    private final LoadTarget loads = LoadTarget.of(aitta.client());

    @TempDir
    private Path directory;

    private static String text(String text) {
        return (char) text.length() + text;
    }

    private static String string(String key, String value) {
        return "\0" + text(key) + text(value);
    }

    private static String littleEndian(long number) {
        return new String(Longs.toByteArray(Long.reverseBytes(number)), ISO_8859_1);
    }

    /** The id of a module's type, with version 3 of its encoding. */
    private static String module(String name) {
        return "\201" + new String(Base64.getUrlDecoder().decode(name + "AM"), ISO_8859_1);
    }

    private static String rdb(String records) {
        return rdb("REDIS0009", records);
    }

    private static String rdb(String header, String records) {
        String body = header + records + "\377";
        return body + littleEndian(Crc64.update(0, ByteString.copyFrom(body, ISO_8859_1)));
    }

    private Path file(String content) throws IOException {
        return Files.writeString(Files.createTempFile(directory, "", ".rdb"), content, ISO_8859_1);
    }

    private void assertFails(String content, String problem) throws IOException {
        var result = shell.runLine("import " + file(content));
        assertThat(result.err()).contains(problem);
        assertThat(result.status()).isEqualTo(2);
    }

    private static RuntimeException denied() {
        return GrpcProxy.error(Status.Code.PERMISSION_DENIED, "PERMISSION_DENIED", "no", Duration.ZERO, Map.of());
    }

    @Test
    void severalFilesFillALiveTableAndANewOne() throws IOException {
        shell.runLine("set mine 0");
        Path first = file(rdb(string("a", "1") + DATABASE_3 + string("twice", "old") + "\374" + littleEndian(5)
                + string("expired", "1")));
        Path second = file(rdb(
                string("b", "2") + DATABASE_3 + "\374" + littleEndian(9_000_000_000_000L) + string("twice", "new")));
        var result = shell.runLine("import " + first + " " + second);
        result.prints("imported 4 keys\n");
        assertThat(result.err()).contains("1 keys were left out");
        shell.runLine("-t 3 redis exists expired").prints("0\n");
        shell.runLine("redis mget mine a b").prints("0\n1\n2\n");
        shell.runLine("-t 3 get twice").prints("new\n");
        shell.runLine("-t 3 redis pexpiretime twice").prints("9000000000000\n");
        assertThat(loads.describe("3").getTable().getLoadSource()).isNotEmpty();
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aBadFileChangesNothing(boolean isLive) throws IOException {
        if (isLive) {
            shell.runLine("set mine 0");
        }
        String good = string("a", "1") + DATABASE_3 + string("b", "value");
        assertFails(rdb(good).substring(0, rdb(good).indexOf("lue")), "truncated: it ends within database 3, key 'b'");
        assertFails("REDIS0009" + good, "truncated: it ends after database 3, key 'b'");
        assertFails(rdb(good).replace("value", "valve"), "checksum is wrong");
        assertFails(rdb(good) + "*1\r\n", "append-only");
        assertFails(rdb(good + "\77" + text("new")), "has the type 63");
        assertFails(rdb("VALKEY080", good + "\363" + text("job") + "\1\0\11"), "was receiving slots");
        assertFails(rdb(good) + rdb(good), "if files were joined");
        assertFails(rdb(good + "\372" + text("aof-base") + "\300\1"), "the base of an append-only log");
        assertFails(rdb(good + "\0" + text("long") + "\200\177\377\377\377"), "within database 3, key 'long'");
        assertFails(rdb(good + "\7" + text("bloom") + module("MBbloom--") + "\0"), "key 'bloom': types of modules");
        assertFails(
                rdb(good + "\376\0\7" + text("json") + module("ReJSON-RL") + "\5" + text("{") + "\0"), "key 'json'");
        assertFails(rdb(good + "\7" + text("json") + module("ReJSON-RL") + "\5" + text("{") + "\0"), "key 'json'");
        assertThat(shell.runLine("exists a").status()).isEqualTo(1);
        assertThat(loads.describe("3").hasTable()).isFalse();
        assertThat(List.of("default", "3"))
                .noneMatch(table -> loads.describe(table).hasLoad());
    }

    @Test
    void functionsIndexesAndModuleDataAreOnlyLeftOutOnRequest() throws IOException {
        String functions = "\365" + text("code");
        String indexes = "\367" + module("ft_index0") + "\2\1\2\1\5" + text("index") + "\0";
        String other = "\367" + module("GearsType") + "\2\1\2\1\0";
        assertFails(rdb(functions), "functions are not supported");
        assertFails(rdb(indexes), "--skip-indexes");
        assertFails(rdb(other), "GearsType");
        shell.runLine("import " + file(rdb("\367" + module("ft_index0") + "\2\1\2\0\0")))
                .prints("imported 0 keys\n");
        shell.withInput(rdb(functions + indexes + other + string("a", "1")).getBytes(ISO_8859_1))
                .runLine("import - --format rdb --skip-indexes --on-error skip")
                .prints(2, "imported 1 keys, failed 2\n");
    }

    @Test
    void aStringBeyondEveryLimitIsNamedAndSkipped() throws IOException {
        Path file = file(rdb("\0" + text("huge") + "\303\1\200\40\0\0\1x" + string("a", "1")));
        var result = shell.runLine("import --on-error skip " + file);
        assertThat(result.err()).contains("key 'huge': a value of 536,870,913 bytes");
        result.prints(2, "imported 1 keys, failed 1\n");
    }

    @ParameterizedTest
    @ValueSource(strings = {"", " --as-writes"})
    void aStringThatOnlyFitsAsALargeBitmapIsNamed(String path) throws IOException {
        Path rdb = file(rdb("\0" + text("model") + "\200\1\20\0\0" + "\0".repeat(17 << 20)));
        Path rows = Files.writeString(
                directory.resolve("rows.jsonl"),
                "{\"key\":\"model\",\"type\":\"bitmap\",\"value\":[[\"99000000\",\"x\"]]}\n");
        for (Path file : List.of(rdb, rows)) {
            var result = shell.runLine("import " + file + path);
            assertThat(result.err()).containsOnlyOnce("key 'model': the string exceeds the size limit of values");
            assertThat(result.status()).isZero();
            shell.runLine("redis del model");
        }
    }

    @Test
    void theImportFailsIfTheFileOfAShardIsMissing() throws IOException {
        var shards = new StringBuilder[] {new StringBuilder(), new StringBuilder()};
        for (int i = 0; i < 2_000; i++) {
            shards[KeyHash.slotOf(("k" + i).getBytes(ISO_8859_1)) * 2 / KeyHash.SLOTS].append(string("k" + i, ""));
        }
        Path first = file(rdb(shards[0].toString()));
        var missing = shell.runLine("import " + first);
        assertThat(missing.err()).contains("to 16383", "No key was imported", "the file of every shard");
        assertThat(missing.status()).isEqualTo(2);
        assertThat(shell.runLine("import --partial " + first).status()).isZero();
        String few = IntStream.range(0, 100)
                .filter(i -> KeyHash.slotOf(("k" + i).getBytes(ISO_8859_1)) < KeyHash.SLOTS / 2)
                .mapToObj(i -> string("k" + i, ""))
                .collect(Collectors.joining());
        assertThat(shell.runLine("import " + file(rdb("\364\1\1\0" + few))).status())
                .isEqualTo(2);
        assertThat(shell.runLine("import " + first + " " + file(rdb(shards[1].toString())))
                        .err())
                .isEmpty();
        assertThat(shell.runLine("import " + file(rdb("\364\1\1\0" + string("a", "1"))))
                        .err())
                .contains("the file of every shard");
    }

    /** CRC16 is linear, so these keys leave 545 slots in a row empty, which random keys would never do. */
    @Test
    void theNumberedKeysOfASingleServerAreNotTakenForAShard() throws IOException {
        String keys = IntStream.rangeClosed(1, 1_000)
                .mapToObj(i -> string("item:" + i + ":login_attempts", ""))
                .collect(Collectors.joining());

        var result = shell.runLine("import " + file(rdb(keys)));

        assertThat(result.out()).as(result.err()).isEqualTo("imported 1000 keys\n");
        assertThat(result.status()).isZero();
    }

    /** Begins a load that no command continues. */
    private TableLoad beginLoad(String table, LoadMode mode, String description, String source) {
        var request = BeginLoadRequest.newBuilder()
                .setTable(table)
                .setMode(mode)
                .setDescription(description)
                .setSource(source)
                .setReplacesEpoch(loads.describe(table).getTable().getCreatedEpoch());
        request.getDefinitionBuilder().setSinglePartition(true);
        return loads.begin(request.build());
    }

    /** The other import has cancelled the load, and begins its own only when this import has already looked for it. */
    @Test
    void anImportWhoseLoadAnotherHasCancelledWritesItsKeys() throws IOException {
        var isCancelled = new AtomicBoolean();
        var looks = new AtomicInteger();
        proxy.edit(FinishLoadRequest.class, request -> {
            isCancelled.set(shell.runLine("table cancel-load 3").status() == 0);
            return request;
        });
        proxy.edit(DescribeLoadRequest.class, request -> {
            if (isCancelled.get() && looks.incrementAndGet() == 2) {
                beginLoad("3", LoadMode.LOAD_MODE_IF_EMPTY, "import", "imported keys of another shard");
            }
            return request;
        });
        proxied.runLine("-t 3 import " + file(rdb(string("a", "1")))).prints("imported 1 keys\n");
        shell.runLine("-t 3 get a").prints("1\n");
    }

    @Test
    void anImportCreatesItsTableAlthoughOthersBeginLoadsMeanwhile() throws IOException {
        var others = new AtomicInteger();
        proxy.edit(CreateTableRequest.class, request -> {
            if (others.incrementAndGet() <= 2) {
                beginLoad("3", LoadMode.LOAD_MODE_IF_EMPTY, "import", "imported keys " + others);
            }
            return request;
        });
        proxied.runLine("-t 3 import --as-writes " + file(rdb(string("a", "1"))))
                .prints("imported 1 keys\n");
    }

    @Test
    void writesRemoveTheLoadOfAKilledImport() throws IOException {
        beginLoad("default", LoadMode.LOAD_MODE_IF_EMPTY, "import", "imported keys of a killed command");
        shell.runLine("import --as-writes " + file(rdb(string("a", "1")))).prints("imported 1 keys\n");
        assertThat(loads.describe("default").hasLoad()).isFalse();
    }

    @Test
    @Tag("nightly")
    void anImportWhoseLoadAnOperatorHasCancelledWritesNothing() throws IOException {
        proxy.edit(FinishLoadRequest.class, request -> {
            shell.runLine("table cancel-load default");
            return request;
        });
        assertThat(proxied.runLine("import " + file(rdb(string("a", "1")))).err())
                .contains("was cancelled");
        assertThat(shell.runLine("exists a").status()).isEqualTo(1);
    }

    @Test
    void anImportFailsIfARestoreDiscardsItsKeys() throws IOException {
        createTable("3", 1).execute("SET", "mine", "0").await();
        Path backup = directory.resolve("backup");
        shell.runLine("backup create " + backup + " --table 3");
        var restore = beginLoad("3", LoadMode.LOAD_MODE_OVERWRITE, "restore", "a backup");
        var rejected = shell.runLine("-t 3 import " + file(rdb(string("a", "1"))));
        assertThat(rejected.err()).contains("has an unfinished restore");
        assertThat(rejected.status()).isEqualTo(3);
        assertThat(loads.describe("3").getLoad().getTable()).isEqualTo(restore.getTable());
        shell.runLine("table cancel-load 3");

        var restoreOnce = Suppliers.memoize(() -> shell.runLine("restore " + backup + " --table 3 --overwrite"));
        proxy.edit(DescribeLoadRequest.class, request -> {
            if (shell.runLine("-t 3 exists a").status() == 0) {
                restoreOnce.get();
            }
            return request;
        });
        assertThat(proxied.runLine("-t 3 import " + file(rdb(string("a", "1")))).err())
                .contains("was restored or dropped during the import");
    }

    @Test
    void theIndexesOfAnEmptyTableSurvive() throws IOException {
        try (var redis = new RespClient(aitta.redisAddress())) {
            redis.call("SELECT", "3");
            assertThat(redis.call("FT.CREATE", "index", "SCHEMA", "name", "TAG"))
                    .isEqualTo("OK");
            shell.runLine("-t 3 import " + file(rdb("\4" + text("user") + "\1" + text("name") + text("ann"))))
                    .prints("imported 1 keys\n");
            Await.until(
                    "the key is indexed",
                    () -> redis.call("FT.SEARCH", "index", "@name:{ann}", "NOCONTENT")
                            .toString()
                            .equals("[1, user]"));
        }
    }

    @Test
    void keysThatArriveDuringTheLoadStayBesideThoseOfAPipe() {
        proxy.edit(FinishLoadRequest.class, request -> {
            shell.runLine("set mine 0");
            return request;
        });
        var result = proxied.withInput("key,value\na,1\n").runLine("import - --format csv");
        assertThat(result.err()).contains("another client writes to table 'default'");
        result.prints("imported 1 rows\n");
        shell.runLine("redis mget mine a").prints("0\n1\n");
        assertThat(loads.describe("default").hasLoad()).isFalse();
    }

    @ParameterizedTest
    @ValueSource(strings = {"same", "other"})
    void anInterruptedLoadIsResumedByTheSameFileAndReplacedByAnother(String value) throws IOException {
        proxy.edit(FinishLoadRequest.class, request -> {
            throw denied();
        });
        assertThat(proxied.runLine("import " + file(rdb(string("a", "same")))).err())
                .contains("repeat the import");
        long generation = loads.describe("default").getLoad().getTable().getCreatedEpoch();
        shell.runLine("import " + file(rdb(string("a", value)))).prints("imported 1 keys\n");
        shell.runLine("get a").prints(value + "\n");
        assertThat(loads.describe("default").getTable().getCreatedEpoch() == generation)
                .isEqualTo(value.equals("same"));
    }

    @Test
    void theWritesToALiveTableAreResumed() throws IOException {
        shell.runLine("set mine 0");
        Path file = file(rdb(string("early", "1") + DATABASE_3 + string("late", "long")));
        createTable("3", 1);
        alterTable("3", TableOptions.newBuilder().setMaxValueBytes(1));
        proxy.edit(DescribeLoadRequest.class, request -> {
            throw denied();
        });
        assertThat(proxied.runLine("import " + file).err()).contains("key 'late'", "only a part");
        alterTable("3", TableOptions.newBuilder().setMaxValueBytes(9));
        shell.runLine("set early changed");
        var resumed = proxied.runLine("import --resume " + file);
        assertThat(resumed.err())
                .contains("table '3' is empty", "needs the role admin")
                .hasLineCount(1);
        resumed.prints("imported 2 keys\n");
        shell.runLine("get early").prints("changed\n");
        shell.runLine("-t 3 get late").prints("long\n");
    }

    @Test
    void aStoppedImportLeavesTheTableEmptyAndIsResumedFromItsFirstRow() throws IOException {
        Path file = Files.writeString(directory.resolve("rows.csv"), "key,value\na,1\ninvalid\na,2\nb,3\n");
        shell.runLine("import " + file).prints(2, "imported 0 rows, failed 1\n");
        assertThat(shell.runLine("exists a").status()).isEqualTo(1);
        shell.runLine("import --resume --if-absent --on-error skip " + file)
                .prints(2, "imported 2 rows, kept 1, failed 1\n");
        shell.runLine("redis mget a b").prints("1\n3\n");
    }

    @Test
    void aClusterOfVersionFourIsRejectedWithAdvice() throws IOException {
        proxy.edit(
                Topology.class,
                topology -> topology.toBuilder().setClusterVersion(4).build());
        assertThat(proxied.runLine("import " + file(rdb(string("a", "1")))).err())
                .contains("has cluster version 4", "stop all nodes")
                .hasLineCount(1);
        assertThat(proxy.requests(BeginLoadRequest.class)).isEmpty();
        assertThat(shell.runLine("exists a").status()).isEqualTo(1);
    }

    @Test
    void theFreeSpaceIsCheckedBeforeALargeFileIsRead() throws IOException {
        Path file = file("REDIS0009" + string("a", "1"));
        try (var sparse = new RandomAccessFile(file.toFile(), "rw")) {
            sparse.setLength(directory.toFile().getTotalSpace() + 1);
            shell.runLine("import " + file + " --temp-dir " + directory)
                    .fails(3, "choose another directory with --temp-dir\n");
            sparse.setLength(256 << 20);
        }
        proxy.edit(
                BeginLoadRequest.class,
                request -> request.toBuilder()
                        .setEstimatedBytes(request.getEstimatedBytes() << 24)
                        .build());
        assertThat(proxied.runLine("import " + file).err()).contains("NOT_ENOUGH_SPACE");
    }
}
