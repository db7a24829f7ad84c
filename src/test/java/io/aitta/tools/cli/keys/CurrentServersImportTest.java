package io.aitta.tools.cli.keys;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.collect.Lists;
import com.google.common.collect.Maps;
import com.google.protobuf.ByteString;
import io.aitta.SingleNodeFixture;
import io.aitta.client.AittaTable;
import io.aitta.redis.port.RealRedis;
import io.aitta.redis.port.RealRedis.Current;
import io.aitta.redis.port.RespClient;
import io.aitta.tools.cli.Shell;
import io.aitta.tools.transfer.load.LoadTarget;
import io.aitta.tools.transfer.load.TableLoader;
import io.aitta.tools.transfer.redis.LiveImport;
import io.aitta.tools.transfer.redis.RedisAddress;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Moves what every write command of the newest Redis and Valkey leaves behind, in each way that Aitta offers. */
@Tag("slow")
@Timeout(120)
class CurrentServersImportTest extends SingleNodeFixture {
    private static final String LIBRARY = "#!lua name=library\nredis.register_function('f', function() return 1 end)";

    /** Only a node of a Redis Cluster runs these. The importer loads their slots again. */
    private static final Set<String> OF_CLUSTERS = Set.of("trimslots", "cluster|flushslot");

    private final Shell shell = new Shell(endpoints());
    private final RespClient copy = new RespClient(aitta.redisAddress());

    @TempDir
    private Path directory;

    private Current kind;
    private RealRedis server;
    private RespClient redis;

    private void start(Current current) throws IOException {
        kind = current;
        server = kind.start(directory);
        redis = server.client();
        redis.call("CONFIG", "SET", "repl-diskless-sync-delay", "0", "repl-backlog-size", "64mb");
    }

    @AfterEach
    void stop() {
        copy.close();
        if (server != null) {
            server.close();
        }
    }

    @ParameterizedTest
    @EnumSource
    void followingAppliesEveryWriteCommandOrNamesIt(Current current) throws IOException {
        start(current);
        write("snapshot:");
        loadSnapshot(true);
        assertThat(content(copy)).isEqualTo(content(redis));

        Stream.of("SET flushed 1", "FLUSHDB", "SET flushed 2", "FLUSHALL").forEach(this::succeed);
        write("replicated:");
        succeed(kind == Current.VALKEY ? "HSETEX late PXAT 99999999999999 FIELDS 1 beyond-redis 1" : "PING");
        var expected = content(redis);
        succeed("FUNCTION LOAD $LIBRARY");
        assertThat(redis.call("FUNCTION", "RESTORE", (String) redis.call("FUNCTION", "DUMP"), "REPLACE"))
                .isEqualTo("OK");
        Stream.of("FUNCTION DELETE library", "MOVE replicated:s1 1", "COPY replicated:s2 s2 DB 1", "SWAPDB 1 2")
                .forEach(this::succeed);

        assertThat(importing("--finish").err())
                .contains("FUNCTION LOAD: functions are not supported", "--on-error skip")
                .doesNotContain("from a new snapshot");
        var skipping = importing("--finish --on-error skip");
        assertThat(skipping.out()).as(skipping.err()).endsWith("failed 5\n");
        assertThat(skipping.err())
                .contains("FUNCTION RESTORE", "replicated:s1", "MOVE is not", "COPY is not", "SWAPDB is not");
        assertThat(content(copy)).isEqualTo(expected);
        assertThat(copy.call("FOLLOW", "STATUS")).isNull();
        assertThat(writeCommandsThatNeverRan())
                .as("add these to every-write.txt")
                .isSubsetOf(OF_CLUSTERS);
    }

    @ParameterizedTest
    @EnumSource
    void anExportRepeatsTheEffectsOfEveryWriteCommand(Current current) throws IOException {
        start(current);
        write("snapshot:");
        loadSnapshot(false);
        try (var back = kind.start(directory)) {
            String export = "export redis://127.0.0.1:" + back.address().getPort();
            try (var running = new RunningCommand(shell, export + " --follow")) {
                running.await("the copy is complete", () -> RedisExportTest.hasCopiedAll(back.client()));
            }
            write("replicated:");
            assertThat(importing("--finish").status()).isZero();
            var finished = shell.runLine(export + " --finish");
            assertThat(finished.status()).as(finished.err()).isZero();
            // No command sets the statistics of idempotent ids.
            UnaryOperator<String> withoutCounters = text -> text.replaceAll("iids-(added|duplicates), \\d+", "");
            assertThat(Maps.transformValues(content(back.client()), value -> withoutCounters.apply(value.toString())))
                    .containsExactlyInAnyOrderEntriesOf(
                            Maps.transformValues(content(redis), value -> withoutCounters.apply(value.toString())));
        }
    }

    @ParameterizedTest
    @EnumSource
    void everyTypeSurvivesImportExportBackupAndRestore(Current current) throws IOException {
        start(current);
        write("");
        var expected = content(redis);
        var imported = importing("");
        assertThat(imported.status()).as(imported.err()).isZero();
        assertThat(content(copy)).as("imported").isEqualTo(expected);

        succeed("ACL SETUSER default -dump");
        copy.call("FLUSHDB");
        assertThat(importing("").err()).doesNotContain("changed");
        // Only DUMP shows idempotent ids.
        assertThat(expected)
                .containsAllEntriesOf(content(copy))
                .hasSizeLessThan(content(copy).size() + 5);
        succeed("ACL SETUSER default +dump");

        succeed("SAVE");
        Path dump = Path.of(strings(redis.call("CONFIG", "GET", "dir")).get(1), "dump.rdb");
        for (String path : List.of("", " --as-writes")) {
            copy.call("FLUSHDB");
            shell.runLine("import " + dump + path).prints("imported " + expected.size() + " keys\n");
            assertThat(content(copy)).as("from RDB" + path).isEqualTo(expected);
        }

        Path file = directory.resolve("export.jsonl");
        for (String line : List.of("export " + file, "flush --yes", "import " + file)) {
            assertThat(shell.runLine(line).status()).as(line).isZero();
        }
        assertThat(content(copy)).as("exported").isEqualTo(expected);

        Path backup = directory.resolve("backup");
        for (String line : List.of("backup create " + backup, "flush --yes", "restore " + backup)) {
            var result = shell.runLine(line);
            assertThat(result.status()).as(result.err()).isZero();
        }
        assertThat(content(copy)).as("backed up").isEqualTo(expected);

        dumpAndRestore(redis, copy);
        assertThat(content(copy)).as("restored").isEqualTo(expected);
        // DUMP writes expiring fields as Redis does, which Valkey cannot read.
        if (kind == Current.REDIS_8) {
            dumpAndRestore(copy, redis);
            assertThat(content(redis)).as("dumped").isEqualTo(expected);
        }
    }

    @ParameterizedTest
    @EnumSource(names = "REDIS_8")
    void aTypeOfAModuleStopsTheImportAndIsNamed(Current current) throws IOException {
        start(current);
        succeed("VADD vectors VALUES 2 1 2 element");
        assertThat(importing("--follow").err())
                .contains("key 'vectors': types of modules other than JSON are not supported", "--on-error skip");
        assertThat(importing("").err()).contains("vectors", "the type vectorset is not supported");
    }

    private String url() {
        return "redis://127.0.0.1:" + server.address().getPort();
    }

    private Shell.Result importing(String options) {
        return shell.runLine(
                ("import " + url() + " --progress-file " + directory.resolve("progress") + " " + options).trim());
    }

    /** As --follow, which is stopped as soon as it has loaded the snapshot. */
    private void loadSnapshot(boolean takesLoads) throws IOException {
        var target = new StoppingTarget();
        target.takesLoads = takesLoads;
        target.liveImport =
                new LiveImport(RedisAddress.parse(url(), null, null), target, directory.resolve("progress"), false);
        assertThat(target.liveImport.run(false).failed()).isZero();
    }

    private final class StoppingTarget implements LiveImport.Target {
        LiveImport liveImport;
        boolean takesLoads;

        @Override
        public String tableOf(int database) {
            return "default";
        }

        @Override
        public AittaTable open(String table) {
            return aitta.client().table(table);
        }

        @Override
        public Optional<LiveImport.Loads> loads() {
            return Optional.of(new LiveImport.Loads(
                            LoadTarget.of(aitta.client()), directory, new TableLoader.Listener() {}))
                    .filter(loads -> takesLoads);
        }

        @Override
        public void failed(int database, ByteString key, String problem) {
            throw new AssertionError(key.toStringUtf8() + ": " + problem);
        }

        @Override
        public void progressed(long keys, long bytes, long totalKeys) {}

        @Override
        public void followed(long changes, String lag) {
            liveImport.stop();
        }

        @Override
        public void verify(Set<Integer> databases) {}

        @Override
        public void warn(String sentence) {
            assertThat(sentence).contains("will not reject FAILOVER");
        }
    }

    // ---- the workload

    private void write(String prefix) throws IOException {
        try (var other = kind.start(directory)) {
            for (String line : Files.readAllLines(Path.of("src/test/resources/every-write.txt"))) {
                String commands = line.replaceFirst("^" + kind + " ", "");
                if (!commands.matches("(#|REDIS_8|VALKEY) .*")) {
                    Stream.of(commands.replace("@", prefix)
                                    .replace("$OTHER_PORT", "" + other.address().getPort())
                                    .replace("$LONG", "x".repeat(100))
                                    .replace("$MANY", "value ".repeat(20_000).trim())
                                    .split("; "))
                            .forEach(this::succeed);
                }
            }
        }
    }

    private void succeed(String command) {
        var words = Stream.of(command.split(" "))
                .map(word -> word.equals("$LIBRARY") ? LIBRARY : word.equals("$PAYLOAD") ? payload() : word);
        assertThat(String.valueOf(redis.call(words.toArray(String[]::new))))
                .as(command)
                .doesNotContainPattern("^-[A-Z]");
    }

    private String payload() {
        redis.call("RPUSH", "payload", "a", "b");
        return (String) redis.call("DUMP", "payload");
    }

    /** Without those of modules. */
    private Set<String> writeCommandsThatNeverRan() {
        var names = new TreeSet<>(strings(redis.call("COMMAND", "LIST", "FILTERBY", "ACLCAT", "write")));
        assertThat(names).contains("set", "hsetex", "xgroup|create");
        for (var module : lists(redis.call("MODULE", "LIST"))) {
            names.removeAll(strings(redis.call("COMMAND", "LIST", "FILTERBY", "MODULE", (String) module.get(1))));
        }
        String statistics = (String) redis.call("INFO", "commandstats");
        names.removeIf(name -> statistics.contains("cmdstat_" + name + ":"));
        return names;
    }

    private static void dumpAndRestore(RespClient from, RespClient to) {
        to.call("FLUSHALL");
        for (String key : strings(from.call("KEYS", "*"))) {
            String millis = "" + Math.max(0, (long) from.call("PTTL", key));
            assertThat(to.call("RESTORE", key, millis, (String) from.call("DUMP", key)))
                    .as(key)
                    .isEqualTo("OK");
        }
    }

    // ---- comparing

    /** All keys with their types, hours to live and values. */
    private static Map<String, Object> content(RespClient side) {
        var content = new TreeMap<String, Object>();
        for (String key : strings(side.call("KEYS", "*"))) {
            String type = (String) side.call("TYPE", key);
            long hours = Math.round((long) side.call("TTL", key) / 3600.0);
            // The times in the year 2255 would change their hour now and then.
            content.put(key, List.of(type, Math.min(hours, 1000), value(side, key, type)));
        }
        return content;
    }

    private static Object value(RespClient side, String key, String type) {
        return switch (type) {
            case "list" -> side.call("LRANGE", key, "0", "-1");
            case "set" -> new TreeSet<>(strings(side.call("SMEMBERS", key)));
            case "zset" ->
                Lists.partition(strings(side.call("ZRANGE", key, "0", "-1", "WITHSCORES")), 2).stream()
                        .map(member -> member.get(0) + " " + Double.parseDouble(member.get(1)))
                        .toList();
            case "hash" ->
                Lists.partition(strings(side.call("HGETALL", key)), 2).stream()
                        .map(field -> field + " " + side.call("HPEXPIRETIME", key, "FIELDS", "1", field.get(0)))
                        .sorted()
                        .toList();
            case "array" ->
                List.of(
                        side.call("ARCOUNT", key),
                        side.call("ARNEXT", key),
                        side.call("ARSCAN", key, "0", "" + Long.MAX_VALUE).hashCode(),
                        side.call("ARSCAN", key, "0", "" + Long.MAX_VALUE, "LIMIT", "20"),
                        side.call("ARMGET", key, "18446744073709551614"));
            case "stream" -> stream(side, key);
            default ->
                side.call("GET", key).toString().startsWith("HYLL") ? side.call("PFCOUNT", key) : side.call("GET", key);
        };
    }

    private static Object stream(RespClient side, String key) {
        var parts = new ArrayList<>(List.of(side.call("XRANGE", key, "-", "+")));
        parts.add(side.call("XINFO", "STREAM", key)
                .toString()
                .replaceAll(
                        "radix-tree-\\w+, \\d+, |idmp-duration, 100, idmp-maxsize, 100, pids-tracked, 0, .*duplicates, 0, ",
                        ""));
        for (var group : lists(side.call("XINFO", "GROUPS", key))) {
            // Without the lag, which each server estimates in its own way after a deletion.
            parts.add(group.subList(0, group.indexOf("lag")));
            for (var pending : lists(side.call("XPENDING", key, (String) group.get(1), "-", "+", "100"))) {
                parts.add(List.of(pending.get(0), pending.get(1), (long) pending.get(2) < 0, pending.get(3)));
            }
        }
        return parts;
    }

    private static List<String> strings(Object reply) {
        return ((List<?>) reply).stream().map(String.class::cast).toList();
    }

    private static List<List<?>> lists(Object reply) {
        return ((List<?>) reply)
                .stream().<List<?>>map(element -> (List<?>) element).toList();
    }
}
