package io.aitta.redis.port;

import static java.util.stream.Collectors.toSet;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.api.Eventually;
import io.aitta.kv.EveryCommand;
import io.aitta.platform.security.Grant;
import io.aitta.platform.security.TokenFile;
import io.aitta.platform.security.Tokens;
import io.aitta.proto.v1.AlterTableRequest;
import io.aitta.proto.v1.AlterUserRequest;
import io.aitta.proto.v1.CreateUserRequest;
import io.aitta.proto.v1.ExecuteRequest;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.RedisMode;
import io.aitta.proto.v1.RevokeUserRequest;
import io.aitta.proto.v1.TableOptions;
import io.aitta.redis.commands.Arguments;
import io.aitta.redis.port.commands.PortCommands;
import io.aitta.testkit.AittaExtension;
import io.grpc.Metadata;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.MetadataUtils;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Grants for key prefixes, for Redis commands on a real node. The user "app" may write {@code own:} and {@code mine:}, and read
 * {@code shared:}. The keys {@code other:} belong to somebody else.
 */
@Tag("slow")
class KeyGrantsTest {
    private static final PortCommands COMMANDS = new PortCommands(false);
    private static final String SECRET = "SECRET";
    private static final String RUN_ARGUMENTS = "return redis.call(unpack(ARGV))";

    /** The calls without keys that a user with prefixes may send. A new command must be here or in {@link #DENIED}. */
    private static final String ALLOWED = """
            keys *; scan 0; publish own:c m; spublish own:c m; pubsub channels; pubsub numsub own:c; pubsub numpat; time
            script exists a; eval return 0; eval_ro return 1 shared:k; evalsha a 0; evalsha_ro a 0; module list; multi; exec
            discard; unwatch; subscribe own:c; ssubscribe own:c; psubscribe *; unsubscribe; sunsubscribe; punsubscribe; asking
            auth x; client id; echo a; hello; ping; quit; readonly; readwrite; reset; select 0; acl whoami; acl getuser app
            cluster keyslot a; command count; role; sentinel masters; config get *; info; lastsave; latency latest; wait 0 0
            waitaof 0 0 0; ft.search i *; ft.aggregate i *; ft.info i; ft.tagvals i f; ft.cursor read i 1; copy shared:k own:k
            zunionstore own:k 1 shared:z; sort own:l by shared:* get own:*->f get #; subscribe __keyevent@0__:set
            """;

    private static final String DENIED = """
            dbsize; randomkey; flushdb; flushall; publish c m; publish shared:c m; spublish c m; pubsub numsub other:c
            subscribe other:c; ssubscribe other:c; subscribe __keyspace@0__:other:s; script flush; eval return 1 other:s
            monitor; slowlog get; client list; client kill id 1; client unblock 1; config resetstat; acl list; acl users
            acl getuser ops; acl dryrun ops get k; config set slowlog-max-len 1; config set notify-keyspace-events KEA
            sentinel failover mymaster; select elsewhere; select 9; follow start a key own:k; replay r from 0 own:k 0 1 0
            ft.create i prefix 1 own: schema f tag; ft.alter i schema add f tag; ft.drop i; ft.dropindex i; ft._dropstep i
            ft.aliasadd a i; ft.aliasupdate a i; ft.aliasdel a; ft._list; ft._definitions; ft._seal; set shared:k v
            copy own:k shared:k; rename shared:k own:k; sort own:l by other:*; sort own:l get *; sort_ro own:l get other:*->f
            sort own:l by own*; sort own:l store own:k store other:s; xread streams own:x other:x 0 0; restore other:s 0 x
            """;

    private static final String ADMIN = Tokens.create();
    private static final Path TOKENS = tokenFile();

    @RegisterExtension
    static final AittaExtension aitta = AittaExtension.inProcessCluster(1)
            .set("aitta.security.token-file", TOKENS)
            .clientSettings(client -> client.token(ADMIN));

    private final List<RespClient> clients = new ArrayList<>();
    private final String token = Tokens.create();
    private String table;
    private RespClient ops;
    private RespClient app;

    private static Path tokenFile() {
        try {
            var line = TokenFile.line("ops", ADMIN, Grant.parse("admin"));
            return Files.write(Files.createTempFile("aitta-grants", null), List.of(line));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @AfterAll
    static void deleteFile() throws IOException {
        Files.delete(TOKENS);
    }

    @AfterEach
    void close() {
        clients.forEach(RespClient::close);
        aitta.client()
                .admin()
                .revokeUser(RevokeUserRequest.newBuilder()
                        .setName("app")
                        .setIfExists(true)
                        .build());
    }

    private void prepare(int partitions) {
        table = aitta.createTable(partitions).name();
        var admin = aitta.client().admin();
        admin.alterTable(AlterTableRequest.newBuilder()
                .setName(table)
                .setOptions(TableOptions.newBuilder()
                        .setRedisMode(RedisMode.REDIS_MODE_STANDALONE)
                        .setKeyspaceEvents("KEA"))
                .build());
        admin.createUser(CreateUserRequest.newBuilder()
                .setName("app")
                .addGrants("read-write:" + table + "/own:," + table + "/mine:")
                .addGrants("read-only:" + table + "/shared:")
                .setTokenHash(Tokens.hashed(token))
                .build());
        ops = connect(ADMIN);
        app = connect(token);
        for (String line : lines(
                "set other:s SECRET; hset other:h f SECRET; rpush other:l SECRET; set other:SECRET 1; set own 1")) {
            ops.call(line.split(" "));
        }
    }

    private RespClient connect(String secret) {
        var client = new RespClient(aitta.redisAddress());
        clients.add(client);
        Eventually.holds(() ->
                assertThat(client.call("AUTH", "default@" + table, secret)).isEqualTo("OK"));
        return client;
    }

    private void alter(AlterUserRequest.Builder change) {
        aitta.client().admin().alterUser(change.setName("app").build());
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 8})
    void noKeyOfAnyCommandLeadsOutOfThePrefixes(int partitions) throws IOException {
        prepare(partitions);
        var before = keysOfOthers();
        var tried = new HashSet<String>();
        for (String line : EveryCommand.lines()) {
            var words = new ArrayList<>(List.of(line.split(" ")));
            var command = COMMANDS.find(words.get(0).toLowerCase(Locale.ROOT)).orElse(null);
            var keys = command == null ? List.<Integer>of() : keysOf(command, words);
            if (keys.isEmpty()) {
                continue;
            }
            tried.add(command.name());
            keys.forEach(position -> words.set(position, "own:" + words.get(position)));
            assertThat(text(app, words)).as(line).doesNotContain("NOPERM");
            for (int position : keys) {
                assertDeniedEverywhere(command, with(words, position, "other:s"), with(words, position, "other:none"));
            }
        }
        assertThat(keysOfOthers()).isEqualTo(before);

        Stream.concat(lines(ALLOWED).stream(), lines(DENIED).stream()).forEach(line -> tried.add(line.split(" ")[0]));
        assertThat(tried)
                .as("commands with a decision")
                .containsAll(COMMANDS.all().stream().map(Command::name).collect(toSet()));
    }

    /** This finds a command that uses an argument as a key without declaring it. */
    @Test
    void noOtherArgumentLeadsOutOfThePrefixes() throws IOException {
        prepare(1);
        var before = keysOfOthers();
        for (String line : EveryCommand.lines()) {
            var words = new ArrayList<>(List.of(line.split(" ")));
            var command = COMMANDS.find(words.get(0).toLowerCase(Locale.ROOT)).orElse(null);
            if (command == null || words.size() > 20 || keysOf(command, words).isEmpty()) {
                continue;
            }
            keysOf(command, words).forEach(position -> words.set(position, "own:" + words.get(position)));
            inScript(words);
            for (int position = 1; position < words.size(); position++) {
                assertThat(inScript(with(words, position, "other:s"))).as(line).doesNotContain(SECRET);
            }
        }
        assertThat(keysOfOthers()).isEqualTo(before);
    }

    private void assertDeniedEverywhere(Command command, List<String> existing, List<String> missing) {
        String denial = text(app, existing);
        assertThat(denial)
                .as("%s", existing)
                .matches("-NOPERM the user 'app' lacks the grant 'read-\\w+:" + table + "/other:'");
        assertThat(text(app, missing)).isEqualTo(denial);
        app.call("MULTI");
        assertThat(text(app, existing)).isEqualTo(denial);
        assertThat(app.call("EXEC")).asString().startsWith("-EXECABORT");
        if (!command.name().equals("watch")) {
            assertThat(inScript(existing)).as("%s", existing).contains("NOPERM", table + "/other:");
            assertThat(overGrpc(existing)).as("%s", existing).startsWith("PERMISSION_DENIED");
        }
    }

    @Test
    void eachCommandWithoutKeysHasADecisionAndDryRunAgrees() {
        prepare(1);
        for (String line : lines(ALLOWED)) {
            assertThat(text(ops, words("acl dryrun app " + line))).as(line).isEqualTo("OK");
            try (var client = connect(token)) {
                assertThat(text(client, words(line))).as(line).doesNotContain("-NOPERM", SECRET);
            }
        }
        for (String line : lines(DENIED)) {
            assertThat(text(app, words(line)))
                    .as(line)
                    .isEqualTo("-NOPERM " + text(ops, words("acl dryrun app " + line)))
                    .contains("lacks the grant");
        }
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 8})
    void aListingShowsOnlyTheUsersKeysAndCannotProbeForOthers(int partitions) {
        prepare(partitions);
        ops.call("MSET", "own:1", "v", "mine:2", "v", "shared:3", "v", "other:s2", "v");
        assertThat((List<?>) app.call("KEYS", "*"))
                .map(Object::toString)
                .containsExactlyInAnyOrder("own:1", "mine:2", "shared:3");
        assertThat(app.call("KEYS", "o*")).isEqualTo(List.of("own:1"));
        assertThat(app.call("KEYS", "other:*")).isEqualTo(List.of());
        assertThat(app.call("SCAN", "0", "MATCH", "other:s*", "COUNT", "1")).isEqualTo(List.of("0", List.of()));
        var found = new ArrayList<Object>();
        var cursors = new ArrayList<String>();
        String cursor = "0";
        do {
            var page = (List<?>) app.call("SCAN", cursor, "COUNT", "1");
            cursor = (String) page.get(0);
            cursors.add(cursor);
            found.addAll((List<?>) page.get(1));
        } while (!cursor.equals("0"));
        assertThat(found).containsExactlyInAnyOrder("own:1", "mine:2", "shared:3");
        assertThat(cursors)
                .as("cursors that end within a partition")
                .allMatch(next -> Long.parseLong(next) % (256 / partitions) == 0);
        assertThat(inScript(words("keys own:*"))).isEqualTo("[own:1]");
        assertThat(inScript(words("keys *"))).contains("NOPERM");
        assertThat(inScript(words("scan 0 match own:* match *"))).contains("NOPERM");
        assertThat(app.call("INFO", "keyspace")).asString().doesNotContain("keys=");
    }

    /** A scan that continued at the other hash's field would skip "a", and so show that "a" is before that field. */
    @Test
    void aCursorOfAnotherHashDoesNotPositionAScan() {
        String other = aitta.createTable().name();
        prepare(1);
        String fields = EveryCommand.repeated(600, i -> "m" + i + " v");
        text(app, words("hset own:h a v z v"));
        text(app, words("hset own:\u0080 a v z v"));
        text(ops, words("hset own:\u0081 " + fields));
        var ofPort = (List<?>) ops.call("HSCAN", "own:\u0081", "0");
        assertThat(text(app, words("hscan own:\u0080 " + ofPort.get(0)))).isEqualTo("[0, [a, v, z, v]]");

        ops.call("SELECT", other);
        text(ops, words("hset own:h " + fields));
        var ofScript = (List<?>) ops.call("EVAL", RUN_ARGUMENTS, "0", "hscan", "own:h", "0");
        assertThat(inScript(words("hscan own:h " + ofScript.get(0)))).isEqualTo("[0, [a, v, z, v]]");
    }

    @Test
    void aScriptIsLimitedOverGrpcAndCanAskForItsPermissions() {
        prepare(1);
        assertThat(overGrpc(List.of("eval", RUN_ARGUMENTS, "0", "get", "other:s")))
                .contains("NOPERM")
                .doesNotContain(SECRET);
        assertThat(overGrpc(List.of("eval", RUN_ARGUMENTS, "0", "set", "own:k", "v")))
                .contains("OK");
        assertThat(inScript(words("set shared:k v"))).contains("lacks the grant 'read-write:" + table + "/shared:'");
        assertThat(inScript(words("publish other:c m"))).contains("NOPERM");
        assertThat(inScript(words("sort own:l get other:*"))).contains("NOPERM");
        String ask = "return redis.acl_check_cmd(unpack(ARGV)) and 1 or 0";
        assertThat(app.call("EVAL", ask, "0", "get", "shared:k")).isEqualTo(1L);
        assertThat(app.call("EVAL", ask, "0", "del", "shared:k")).isEqualTo(0L);
    }

    @Test
    void messagesAndNotificationsOfOtherPrefixesAreNotDelivered() {
        prepare(1);
        var others = connect(ADMIN);
        others.call("SUBSCRIBE", "other:c");
        app.call("PSUBSCRIBE", "*");
        assertThat(ops.call("PUBLISH", "other:c", SECRET)).isEqualTo(1L);
        assertThat(ops.call("EVAL", RUN_ARGUMENTS, "0", "publish", "other:c", SECRET))
                .isEqualTo(1L);
        assertThat(ops.call("EVAL", RUN_ARGUMENTS, "0", "publish", "shared:c", "m"))
                .isEqualTo(1L);
        assertThat(app.reply()).isEqualTo(List.of("pmessage", "*", "shared:c", "m"));
        ops.call("SET", "other:s", "v");
        ops.call("SET", "own:k", "v");
        assertThat(app.reply()).isEqualTo(List.of("pmessage", "*", "__keyspace@" + table + "__:own:k", "set"));
        assertThat(app.reply()).isEqualTo(List.of("pmessage", "*", "__keyevent@" + table + "__:set", "own:k"));

        var second = connect(token);
        assertThat(second.call("PUBLISH", "__keyevent@" + table + "__:del", "other:s"))
                .asString()
                .startsWith("-NOPERM");
        connect(ADMIN).call("SUBSCRIBE", "own:c");
        assertThat(second.call("PUBSUB", "CHANNELS")).isEqualTo(List.of("own:c"));
    }

    @Test
    void invalidationsNameOnlyTheUsersKeys() {
        prepare(1);
        app.call("HELLO", "3");
        assertThat(app.call("CLIENT", "TRACKING", "ON", "BCAST")).isEqualTo("OK");
        ops.call("SET", "other:s", "v");
        ops.call("SET", "shared:k", "v");
        assertThat(app.reply()).isEqualTo(List.of("invalidate", List.of("shared:k")));
    }

    @Test
    void aLostPrefixEndsBlockedCommandsSubscriptionsAndCaches() {
        prepare(1);
        var subscriber = connect(token);
        subscriber.call("SUBSCRIBE", "own:c");
        var cache = connect(token);
        cache.call("CLIENT", "TRACKING", "ON", "BCAST");
        app.send("BLPOP", "own:queue", "0");
        Eventually.holds(
                () -> assertThat(ops.call("INFO", "clients")).asString().contains("blocked_clients:1"));

        alter(AlterUserRequest.newBuilder().addGrants("read-write:" + table + "/mine:"));

        assertThat(app.reply()).asString().startsWith("-NOPERM");
        assertThat(subscriber.isClosed()).isTrue();
        assertThat(cache.isClosed()).isTrue();
    }

    @Test
    void aSearchNeedsAllKeysOfItsIndex() {
        prepare(1);
        ops.call("HSET", "own:h", "f", "mine");
        ops.call("HSET", "own:h2", "f", "mine");
        text(ops, words("ft.create narrow prefix 2 own: shared: schema f tag"));
        text(ops, words("ft.create wide prefix 1 o schema f tag"));
        text(ops, words("ft.aliasadd alias wide"));
        assertThat(text(app, words("ft.search narrow *"))).contains("own:h");
        for (String line : lines(
                "ft.search wide *; ft.search alias *; ft.aggregate wide * load *; ft.tagvals wide f; ft.info wide")) {
            assertThat(text(app, words(line)))
                    .as(line)
                    .startsWith("-NOPERM the user lacks the grant 'read-only:" + table + "',");
        }
        app.call("MULTI");
        app.call("FT.SEARCH", "wide", "*");
        assertThat(app.call("EXEC")).asString().contains("NOPERM").doesNotContain(SECRET);
        var page = (List<?>) ops.call("FT.AGGREGATE", "wide", "*", "LOAD", "*", "WITHCURSOR", "COUNT", "1");
        assertThat(text(app, words("ft.cursor read narrow " + page.get(1)))).startsWith("-Cursor not found");
        assertThat(text(ops, words("ft.cursor read wide " + page.get(1)))).doesNotStartWith("-");
    }

    @Test
    void aNewWriterEmptiesATableOnlyWithThatRight() {
        prepare(1);
        alter(AlterUserRequest.newBuilder().addGrants("read-write:" + table));
        Eventually.holds(() -> assertThat(app.call("GET", "other:s")).isEqualTo(SECRET));
        assertThat(app.call("FLUSHDB")).asString().startsWith("-NOPERM").contains("--flush");
        assertThat(app.call("FLUSHALL")).asString().startsWith("-NOPERM");
        assertThat(inScript(words("flushdb"))).contains("not allowed from script");
        assertThat(app.call("ACL", "GETUSER", "app")).asString().contains("-flushall -flushdb");

        alter(AlterUserRequest.newBuilder().setFlush(true));

        Eventually.holds(() -> assertThat(app.call("FLUSHALL")).isEqualTo("OK"));
        assertThat(app.call("DBSIZE")).isEqualTo(0L);
    }

    @Test
    void aTokenLearnsNothingOfOtherTables() {
        String hidden = aitta.createTable().name();
        prepare(1);
        app.call("CLIENT", "SETINFO", "LIB-NAME", "redis-py");
        assertThat(app.call("SENTINEL", "MASTERS"))
                .asString()
                .contains("name, " + table + ",")
                .doesNotContain(hidden + ",");
        for (String line : lines(
                "select %s; auth app@%s " + token + "; sentinel master %s; sentinel get-master-addr-by-name %s")) {
            assertThat(text(app, words(line.formatted(hidden))).replace(hidden, "none"))
                    .isEqualTo(text(app, words(line.formatted("none"))));
        }
    }

    @Test
    void aSubcommandWithoutItsKeyIsNoDenialAndNoFault() {
        prepare(1);
        assertThat(app.call("XINFO", "HELP")).asString().contains("STREAM");
    }

    @Test
    void getUserShowsThePrefixes() {
        prepare(1);
        assertThat(app.call("ACL", "GETUSER", "app"))
                .isEqualTo(ops.call("ACL", "GETUSER", "app"))
                .asString()
                .contains("keys, ~own:*, channels, &own:*, table, " + table, "keys, %R~shared:*");
        assertThat(ops.call("ACL", "GETUSER", "nobody")).isNull();
    }

    /** The content of every key that "app" may not write. */
    private Map<Object, Object> keysOfOthers() {
        var dumps = new TreeMap<Object, Object>();
        for (Object key : (List<?>) ops.call("KEYS", "*")) {
            if (!key.toString().startsWith("own:")) {
                dumps.put(key, List.of(ops.call("DUMP", key.toString()), ops.call("TTL", key.toString())));
            }
        }
        assertThat(dumps).isNotEmpty();
        return dumps;
    }

    private String inScript(List<String> words) {
        return text(
                app,
                Stream.concat(Stream.of("EVAL", RUN_ARGUMENTS, "0"), words.stream())
                        .toList());
    }

    private String overGrpc(List<String> words) {
        var headers = new Metadata();
        headers.put(Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER), "Bearer " + token);
        var kv = KvGrpc.newBlockingStub(aitta.nodes().get(0).channel())
                .withInterceptors(MetadataUtils.newAttachHeadersInterceptor(headers));
        try {
            return kv.execute(ExecuteRequest.newBuilder()
                            .setTable(table)
                            .addAllArguments(bytes(words))
                            .build())
                    .toString();
        } catch (StatusRuntimeException rejected) {
            return rejected.getMessage();
        }
    }

    private static List<Integer> keysOf(Command command, List<String> words) {
        return command.keys().positions(new Arguments(command.name(), bytes(words)));
    }

    private static List<ByteString> bytes(List<String> words) {
        return words.stream().map(ByteString::copyFromUtf8).toList();
    }

    private static String text(RespClient client, List<String> words) {
        return String.valueOf(client.call(words.toArray(String[]::new)));
    }

    private static List<String> with(List<String> words, int position, String word) {
        var changed = new ArrayList<>(words);
        changed.set(position, word);
        return changed;
    }

    private static List<String> words(String line) {
        return List.of(line.split(" "));
    }

    private static List<String> lines(String text) {
        return List.of(text.strip().split("; |\n"));
    }
}
