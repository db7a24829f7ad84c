package io.aitta.redis.port;

import static org.assertj.core.api.Assertions.assertThat;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.read.ListAppender;
import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.api.FakeTopology;
import io.aitta.common.PartitionId;
import io.aitta.common.SizeLimits;
import io.aitta.platform.config.TestSettings;
import io.aitta.platform.metrics.MetricsSettings;
import io.aitta.platform.security.AuditLog;
import io.aitta.platform.security.Grant;
import io.aitta.platform.security.PortSecurity;
import io.aitta.platform.security.Quotas;
import io.aitta.platform.security.TestQuotas;
import io.aitta.platform.security.TokenAuthorizer;
import io.aitta.platform.security.TokenFile;
import io.aitta.platform.security.Tokens;
import io.aitta.proto.v1.Topology;
import io.aitta.proto.v1.User;
import io.aitta.redis.commands.scripts.Scripts;
import io.aitta.redis.port.cluster.ClusterView;
import io.aitta.redis.port.commands.PortCommands;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.slf4j.LoggerFactory;

/** Tests which commands a token allows, and how quotas limit them. */
class PermissionsTest {
    private static final String WRITER = Tokens.create();
    private static final String READER = Tokens.create();
    private static final String ADMIN = Tokens.create();
    private static final String OWNER = Tokens.create();
    private static final String MONITOR = Tokens.create();
    private static final List<String> LINES = List.of(
            TokenFile.line(
                    "writer",
                    WRITER,
                    List.of(
                            Grant.parse("read-write:default").get(0),
                            Grant.parse("read-only:orders").get(0))),
            line("reader", READER, "read-only:default"),
            line("owner", OWNER, "admin:default"),
            line("ops", ADMIN, "admin"),
            line("prometheus", MONITOR, "monitor"));

    @TempDir
    private static Path dir;

    private static TokenAuthorizer access;
    private static OpenRedisServer open;
    private final RespClient client = open.client();

    @BeforeAll
    static void open() throws Exception {
        access = new TokenAuthorizer(tokens(LINES));
        var quotas = TestQuotas.of(Map.of("table.small", "keys=10", "table.tiny*", "bytes=10"));
        var tables = Topology.newBuilder();
        for (String table : List.of("default", "orders", "small", "tiny1")) {
            tables.mergeFrom(FakeTopology.of(1, table, 4));
        }
        open = new OpenRedisServer(
                tables.build(), new PortSecurity(access, new AuditLog(), Optional.empty(), quotas), 100);
    }

    @AfterAll
    static void close() throws Exception {
        open.close();
    }

    @AfterEach
    void closeClient() throws Exception {
        client.close();
        access.replace(tokens(LINES));
        access.replaceUsers(List.of());
    }

    private static String line(String name, String token, String roles) {
        return TokenFile.line(name, token, Grant.parse(roles));
    }

    private static TokenFile tokens(List<String> lines) throws Exception {
        return TokenFile.read(Files.write(dir.resolve("tokens"), lines));
    }

    @Test
    void anyTokenMayUseSentinel() {
        assertThat(client.call("SENTINEL", "masters")).asString().startsWith("-NOAUTH");
        assertThat(client.call("SUBSCRIBE", "+switch-master")).asString().startsWith("-NOAUTH");
        client.call("AUTH", READER);
        assertThat(client.call("SENTINEL", "myid")).isEqualTo(ClusterView.nameOf("n1"));
        assertThat(client.call("SUBSCRIBE", "+switch-master")).isEqualTo(List.of("subscribe", "+switch-master", 1L));
    }

    @Test
    void theSentinelPortNeedsATokenAndClosesTheConnectionsOfARevokedOne() throws Exception {
        try (var sentinel = open.sentinelClient()) {
            assertThat(sentinel.call("SENTINEL", "masters")).asString().startsWith("-NOAUTH");
            assertThat(sentinel.call("AUTH", READER)).isEqualTo("OK");
            assertThat(sentinel.call("SENTINEL", "myid")).isEqualTo(ClusterView.nameOf("n1"));
            access.replace(tokens(LINES.subList(0, 1)));
            assertThat(sentinel.isClosed()).isTrue();
        }
    }

    @Test
    void invalidationsNeedTheSameTokenAndStopWhenItIsRevoked() throws Exception {
        try (var other = open.client()) {
            other.call("AUTH", WRITER);
            client.call("HELLO", "3", "AUTH", "default", READER);
            assertThat(client.call(
                            "CLIENT",
                            "TRACKING",
                            "ON",
                            "REDIRECT",
                            other.call("CLIENT", "ID").toString()))
                    .asString()
                    .contains("with the same token");
        }
        assertThat(client.call("CLIENT", "TRACKING", "ON", "BCAST")).isEqualTo("OK");
        access.replace(tokens(List.of(line("ops", ADMIN, "admin"))));
        open.changes.set(new PartitionId("default", 1, 0), "secret", ByteString.EMPTY);
        assertThat(client.isClosed()).isTrue();
    }

    @Test
    void aScriptHasThePermissionsOfItsCaller() {
        String write = "return redis.call('incr', KEYS[1])";
        assertThat(client.call("SCRIPT", "LOAD", write)).asString().startsWith("-NOAUTH");
        client.call("AUTH", READER);
        assertThat(client.call("EVAL", write, "1", "scripted")).asString().startsWith("-NOPERM");
        assertThat(client.call("EVAL", "return redis.call('exists', KEYS[1])", "1", "scripted"))
                .isEqualTo(0L);
        client.call("AUTH", WRITER);
        assertThat(client.call("EVAL", write, "1", "scripted")).isEqualTo(1L);
        assertThat(client.call("SCRIPT", "FLUSH")).asString().startsWith("-NOPERM");
    }

    @Test
    void scriptsCanBeWithheldFromAToken() throws Exception {
        client.call("AUTH", ADMIN);
        String sha = (String) client.call("SCRIPT", "LOAD", "return 1");
        client.call("MULTI");
        client.call("EVALSHA", sha, "0");
        access.replace(tokens(List.of(line("ops", ADMIN, "admin") + " no-scripts")));
        String denied = "-NOPERM the user 'ops' may not use scripts: it has 'no-scripts'";
        assertThat(client.call("EXEC")).isEqualTo(List.of(denied));
        for (String command : List.of(
                "EVAL return 0",
                "EVAL_RO return 0",
                "EVALSHA " + sha + " 0",
                "EVALSHA_RO " + sha + " 0",
                "SCRIPT LOAD return")) {
            assertThat(client.call(command.split(" "))).as(command).isEqualTo(denied);
            client.call("MULTI");
            assertThat(client.call(command.split(" "))).as(command).isEqualTo(denied);
            assertThat(client.call("EXEC")).asString().startsWith("-EXECABORT");
        }
        assertThat(client.call("SET", "a", "1")).isEqualTo("OK");
        access.replace(tokens(LINES));
        assertThat(client.call("SCRIPT", "EXISTS", shaOf("return"))).isEqualTo(List.of(0L));
    }

    @Test
    void aTokenFlushesOnlyItsOwnScripts() {
        client.call("AUTH", READER);
        String sha = (String) client.call("SCRIPT", "LOAD", "return 'of the reader'");
        client.call("AUTH", ADMIN);
        assertThat(client.call("SCRIPT", "FLUSH")).isEqualTo("OK");
        client.call("AUTH", READER);
        assertThat(client.call("SCRIPT", "EXISTS", sha)).isEqualTo(List.of(1L));
    }

    @Test
    void anExhaustedQuotaStopsScriptsBeforeTheyAreStoredEvenInATransaction() {
        client.call("AUTH", "ops@tiny1", ADMIN);
        client.call("GET", "x".repeat(10_000));
        String exceeded = "-TRYAGAIN requests to the table 'tiny1'";
        for (String command : List.of("SCRIPT LOAD return;", "EVAL return; 0", "PUBSUB NUMSUB news")) {
            assertThat(client.call(command.split(" "))).as(command).asString().startsWith(exceeded);
        }
        client.call("SELECT", "0");
        assertThat(client.call("SCRIPT", "EXISTS", shaOf("return;"))).isEqualTo(List.of(0L));
        for (String command : List.of("SET a 1", "EVAL return(1) 0")) {
            client.call("MULTI");
            client.call("SELECT", "tiny1");
            client.call(command.split(" "));
            assertThat(client.call("EXEC")).as(command).asString().startsWith(exceeded);
        }
    }

    @Test
    void onlyAnAdministratorMakesATableFollowRedis() {
        client.call("AUTH", WRITER);
        assertThat(client.call("FOLLOW", "START", "run", "0")).asString().startsWith("-NOPERM");
        client.call("AUTH", OWNER);
        // The permission suffices, but this test's topology does not allow the command.
        assertThat(client.call("FOLLOW", "START", "run", "0")).asString().startsWith("-ERR");
    }

    private static String shaOf(String source) {
        return Scripts.sha(ByteString.copyFromUtf8(source));
    }

    @Test
    void monitorShowsQueuedCommandsOnlyToAdministratorsOfTheTableInWhichTheyRun() {
        client.call("AUTH", OWNER);
        client.call("MONITOR");
        try (var other = open.client()) {
            for (String command : List.of(
                    "AUTH " + ADMIN,
                    "MULTI",
                    "SELECT orders",
                    "SET k secret",
                    "EXEC",
                    "SELECT 0",
                    "MULTI",
                    "AUTH ops@orders " + ADMIN,
                    "SET k secret",
                    "SELECT 0",
                    "ECHO own",
                    "EXEC",
                    "PING")) {
                other.call(command.split(" "));
            }
        }
        var shown = new ArrayList<String>();
        while (!shown.contains("PING")) {
            shown.add(((String) client.reply()).replaceAll(".*] |\"| .\\(redacted\\)", ""));
        }
        assertThat(shown)
                .containsExactly("AUTH", "MULTI", "SELECT orders", "EXEC", "MULTI", "AUTH", "ECHO own", "EXEC", "PING");
    }

    /** All commands need a token, except those listed here. Commands that are added later are tested too. */
    @Test
    void unauthenticatedClientsCanOnlyAuthenticateOrQuit() {
        var responded = new ArrayList<String>();
        for (Command command : new PortCommands(false).all()) {
            var words = new ArrayList<>(List.of(command.name()));
            while (!command.takes(words.size())) {
                words.add("1");
            }
            try (var anonymous = open.client()) {
                if (!"-NOAUTH Authentication required.".equals(anonymous.call(words.toArray(String[]::new)))) {
                    responded.add(command.name());
                }
            }
        }
        assertThat(responded).containsExactly("auth", "hello", "quit", "reset");
        assertThat((String) client.call("HELLO", "3")).startsWith("-NOAUTH HELLO must be called");
        client.write("*100\r\n");
        assertThat(client.reply()).isEqualTo("-ERR Protocol error: unauthenticated multibulk length");
    }

    @Test
    void aClientThatNeverAuthenticatesIsDisconnected() throws Exception {
        var protection = new PortSecurity(access, new AuditLog(), Optional.empty(), Quotas.none());
        try (var withShortTimeout =
                        new OpenRedisServer(FakeTopology.of(1, "default", 1), protection, 10, Duration.ofSeconds(2));
                var loggedOut = withShortTimeout.client();
                var silent = withShortTimeout.client();
                var known = withShortTimeout.client()) {
            known.call("AUTH", READER);
            loggedOut.call("AUTH", READER);
            assertThat(silent.isClosed()).isTrue();
            assertThat(loggedOut.call("RESET")).isEqualTo("RESET");
            assertThat(loggedOut.isClosed()).isTrue();
            assertThat(known.call("PING")).isEqualTo("PONG");
        }
    }

    @Test
    void unauthenticatedConnectionsMakeWayForAClient() throws Exception {
        var protection = new PortSecurity(access, new AuditLog(), Optional.empty(), Quotas.none());
        try (var small = new OpenRedisServer(FakeTopology.of(1, "default", 1), protection, 1);
                var silent = small.client();
                var known = small.client()) {
            assertThat(known.call("AUTH", READER)).isEqualTo("OK");
            assertThat(silent.isClosed()).isTrue();
        }
    }

    @Test
    void aSubscriberOrMonitorIsDisconnectedWhenItLosesATable() {
        String ann = Tokens.create();
        String bob = Tokens.create();
        access.replaceUsers(List.of(
                user("ann", ann, "admin").build(), user("bob", bob, "admin").build()));
        try (var subscriber = open.client();
                var monitor = open.client()) {
            subscriber.call("AUTH", ann);
            subscriber.call("SUBSCRIBE", "news");
            monitor.call("AUTH", bob);
            monitor.call("MONITOR");
            client.call("AUTH", bob);
            client.call("SUBSCRIBE", "news");

            access.replaceUsers(List.of(
                    user("ann", ann, "admin:orders").build(),
                    user("bob", bob, "read-only").build()));

            Await.until("two clients are disconnected", () -> open.server.connections() == 1);
            assertThat(subscriber.isClosed()).isTrue();
            assertThat(client.call("PING")).isEqualTo(List.of("pong", ""));
        }
    }

    @Test
    void aTokenIsThePasswordOfItsNameAndOfTheDefaultUser() {
        String wrong = "-WRONGPASS invalid username-password pair or user is disabled.";
        assertThat(client.call("AUTH", "nonsense")).isEqualTo(wrong);
        assertThat(client.call("AUTH", "reader", WRITER)).isEqualTo(wrong);
        assertThat(client.call("GET", "a")).isEqualTo("-NOAUTH Authentication required.");
        assertThat(client.call("AUTH", WRITER)).isEqualTo("OK");
        assertThat(client.call("AUTH", "writer", WRITER)).isEqualTo("OK");
        assertThat(client.call("HELLO", "2", "AUTH", "default", WRITER))
                .asList()
                .contains("redis");
        assertThat(client.call("RESET")).isEqualTo("RESET");
        assertThat(client.call("GET", "a")).isEqualTo("-NOAUTH Authentication required.");
    }

    @Test
    void rolesApplyToTheSelectedTable() {
        client.call("AUTH", WRITER);
        assertThat(client.call("SET", "a", "1")).isEqualTo("OK");
        client.call("SELECT", "orders");
        assertThat(client.call("GET", "a")).isNull();
        assertThat((String) client.call("SET", "a", "1"))
                .isEqualTo("-NOPERM the user 'writer' lacks the grant 'read-write:orders'");
        client.call("AUTH", READER);
        assertThat((String) client.call("GET", "a")).startsWith("-NOPERM ");
        assertThat((String) client.call("CLIENT", "LIST")).startsWith("-NOPERM ");
        client.call("AUTH", ADMIN);
        assertThat((String) client.call("CLIENT", "LIST")).contains("user=ops");
    }

    @Test
    void aTransactionThatIsRejectedChangesNoToken() {
        client.call("AUTH", WRITER);
        client.call("MULTI");
        client.call("AUTH", READER);
        client.call("RANDOMKEY");
        assertThat((String) client.call("EXEC")).contains("is not possible within a transaction");
        assertThat(client.call("SET", "a", "1")).isEqualTo("OK");
    }

    @Test
    void aTransactionCannotBypassThePermissionsOfAnotherTable() {
        client.call("AUTH", WRITER);
        client.call("MULTI");
        client.call("SELECT", "orders");
        assertThat(client.call("SET", "a", "1")).isEqualTo("QUEUED");
        assertThat(client.call("EXEC")).asList().last().asString().startsWith("-NOPERM ");
    }

    /** Before the second part of a hash is read, the client selects a table that it may not read. */
    @Test
    void aLargeHashIsReadFromOneTable() {
        client.call("AUTH", "ops@orders", ADMIN);
        client.call("HSET", "hash", "c", "secret");
        client.call("SELECT", "default");
        String large = "x".repeat(SizeLimits.FIELDS_READ);
        client.call("HSET", "hash", "a", large, "b", large, "c", "own");
        client.call("AUTH", WRITER);
        for (String read : List.of("HVALS hash", "HMGET hash a b c")) {
            client.write(read + "\r\nSELECT orders\r\n");
            assertThat(((List<?>) client.reply()).get(2)).isEqualTo("own");
            assertThat(client.reply()).isEqualTo("OK");
            client.call("SELECT", "default");
        }
    }

    @Test
    void revokingAUserClosesItsConnectionsEvenIfTheyAreBlocked() {
        String token = Tokens.create();
        access.replaceUsers(List.of(user("ann", token, "admin").build()));
        client.call("AUTH", READER);
        var connections = Stream.of("PING", "SUBSCRIBE news", "CLIENT TRACKING ON", "MULTI", "MONITOR")
                .map(command -> {
                    var connection = open.client();
                    connection.call("HELLO", "3", "AUTH", "ann", token);
                    assertThat(connection.call(command.split(" "))).asString().doesNotStartWith("-");
                    return connection;
                })
                .toList();
        try {
            access.replaceUsers(List.of());

            assertThat(connections).allMatch(RespClient::isClosed);
            assertThat(client.call("PING")).isEqualTo("PONG");
            assertThat(client.call("AUTH", token)).asString().startsWith("-WRONGPASS ");
        } finally {
            connections.forEach(RespClient::close);
        }
    }

    @Test
    void theLogHasNoTokenOfAMistypedCommand() throws Exception {
        assertThat(logOf(WRITER, "AUHT", WRITER)).contains("'AUHT'").doesNotContain(WRITER);
    }

    /** JuiceFS reports each missing file in this way. */
    @Test
    void theLogHasNoErrorOfAScript() throws Exception {
        assertThat(logOf("ENOENT", "EVAL", "error('ENOENT')", "0")).doesNotContain("ENOENT");
    }

    @Test
    void theLogHasNoArgumentOfAnInvalidCommand() throws Exception {
        assertThat(logOf("4111", "SETX", "card", "4111"))
                .contains("MALFORMED_REQUEST")
                .doesNotContain("'4111'");
        assertThat(logOf("Syntax error", "HELLO", "2", "\nforged\n")).doesNotContain("forged");
    }

    /** Returns what a command logs whose reply contains this error. */
    private static String logOf(String error, String... command) throws Exception {
        var logger = (Logger) LoggerFactory.getLogger("io.aitta.requests");
        var log = new ListAppender<ILoggingEvent>();
        log.start();
        logger.setLevel(Level.INFO);
        logger.addAppender(log);
        // The server of the other tests may have used up its lines of this second.
        try (var own = new OpenRedisServer(FakeTopology.of(1, "default", 1), PortSecurity.NONE, 10);
                var client = own.client()) {
            assertThat(client.call(command)).asString().contains(error);
        } finally {
            logger.detachAppender(log);
            logger.setLevel(null);
        }
        return List.copyOf(log.list).toString();
    }

    @Test
    void aNameMayHaveAnAtSign() {
        String token = Tokens.create();
        access.replaceUsers(
                List.of(user("ann@example.com", token, "read-only:orders").build()));

        assertThat(client.call("AUTH", "ann@example.com", token)).isEqualTo("OK");
        assertThat(client.call("ACL", "WHOAMI")).isEqualTo("ann@example.com");
        assertThat(client.call("AUTH", "ann@orders", token)).asString().startsWith("-WRONGPASS ");
        assertThat(client.call("AUTH", "ann@example.com@orders", token)).isEqualTo("OK");
        assertThat(client.call("EXISTS", "absent")).isEqualTo(0L);
    }

    @Test
    void aclShowsUsersToAdministratorsOfAllTablesAndChangesNone() {
        access.replaceUsers(List.of(user("ann", Tokens.create(), "read-only")
                .addGrants("admin:a,b*")
                .setNoScripts(true)
                .build()));
        client.call("AUTH", OWNER);
        assertThat(client.call("ACL", "USERS")).asString().startsWith("-NOPERM ");
        assertThat(client.call("ACL", "LIST")).asString().startsWith("-NOPERM ");

        client.call("AUTH", ADMIN);
        assertThat(client.call("acl", "users"))
                .isEqualTo(List.of("ann", "ops", "owner", "prometheus", "reader", "writer"));
        assertThat(client.call("ACL", "LIST"))
                .asList()
                .startsWith(
                        "user ann on %R~* &* +@all -@admin -@write -@scripting (table=a ~* &* +@all -@scripting)"
                                + " (table=b* ~* &* +@all -@scripting)",
                        "user ops on ~* &* +@all", "user owner on resetchannels -@all (table=default ~* &* +@all)");
        assertThat(client.call("ACL", "DELUSER", "ann"))
                .isEqualTo("-ERR ACL DELUSER is not supported: use 'aitta user revoke'");
        for (String other : List.of("SETUSER", "GENPASS", "CAT", "LOG", "LOAD", "SAVE")) {
            assertThat(client.call("ACL", other)).asString().startsWith("-ERR ACL " + other + " is not supported: ");
        }
    }

    private static User.Builder user(String name, String token, String grant) {
        return User.newBuilder()
                .setName(name)
                .setTokenHash(Tokens.hashed(token))
                .addGrants(grant);
    }

    @Test
    void tableQuotasApplyOnTheRedisPort() {
        client.call("AUTH", "ops@small", ADMIN);
        var words = new ArrayList<>(List.of("MGET"));
        for (int i = 0; i < 100; i++) {
            words.add("key" + i);
        }
        assertThat(client.call(words.toArray(String[]::new))).asList().hasSize(100);
        assertThat((String) client.call("GET", "key1")).startsWith("-TRYAGAIN requests to the table 'small'");
    }

    @Test
    void aMessageOnlyReachesClientsThatMayReadThePublishersTable() {
        client.call("AUTH", READER);
        assertThat((String) client.call("PUBLISH", "news", "x")).startsWith("-NOPERM ");
        client.call("SUBSCRIBE", "news");
        try (var publisher = open.client()) {
            publisher.call("AUTH", "ops@orders", ADMIN);
            assertThat(publisher.call("PUBLISH", "news", "secret")).isEqualTo(0L);
            publisher.call("SELECT", "0");
            assertThat(publisher.call("PUBLISH", "news", "public")).isEqualTo(1L);
        }
        assertThat(client.reply()).isEqualTo(List.of("message", "news", "public"));
    }

    @Test
    void aMonitorSeesNoKeyChannelOrOtherClient() {
        client.call("AUTH", MONITOR);
        assertThat((String) client.call("INFO", "server")).contains("redis_version");
        for (String command : List.of(
                "GET a",
                "SET a 1",
                "KEYS *",
                "SCAN 0",
                "RANDOMKEY",
                "MEMORY USAGE a",
                "EVAL_RO return 0",
                "SCRIPT LOAD return",
                "FT._LIST",
                "PUBSUB CHANNELS",
                "PUBLISH a b",
                "MONITOR",
                "SLOWLOG GET",
                "CLIENT LIST",
                "CLIENT KILL ID 1",
                "ACL LIST",
                "CONFIG RESETSTAT",
                "SELECT 9")) {
            assertThat((String) client.call(command.split(" "))).as(command).startsWith("-NOPERM ");
        }
        assertThat(client.call("ACL", "GETUSER", "prometheus")).asList().containsSequence("keys", "", "channels", "");
        client.call("PSUBSCRIBE", "*");
        try (var publisher = open.client()) {
            publisher.call("AUTH", ADMIN);
            assertThat(publisher.call("PUBLISH", "news", "secret")).isEqualTo(0L);
        }
    }

    @Test
    void aWriterCannotAdministerOrCreateOtherDatabases() {
        client.call("AUTH", WRITER);
        for (String command : List.of(
                "MONITOR",
                "SELECT 1",
                "CLIENT KILL ID 1",
                "CLIENT UNBLOCK 1",
                "CONFIG SET notify-keyspace-events KA")) {
            assertThat((String) client.call(command.split(" "))).as(command).startsWith("-NOPERM ");
        }
    }

    @Test
    void theSlowLogShowsCommandsOnlyToTheAdminsOfTheirTables() {
        client.call("AUTH", ADMIN);
        setSlowThreshold("0");
        try (var owner = open.client();
                var reader = open.client()) {
            for (String command : List.of("GET shown", "MULTI", "SELECT orders", "GET queued", "EXEC", "GET hidden")) {
                client.call(command.split(" "));
            }
            owner.call("AUTH", OWNER);
            owner.call("ACL", "SETUSER", "ann", ">" + OWNER);
            assertThat(owner.call("SLOWLOG", "GET", "-1"))
                    .asString()
                    .contains("[GET, shown]", "[ACL, SETUSER, (redacted), (redacted)]")
                    .doesNotContain("queued", "hidden", OWNER);
            assertThat(owner.call("SLOWLOG", "RESET")).isEqualTo("OK");
            assertThat(client.call("SLOWLOG", "GET", "-1"))
                    .asString()
                    .contains("[GET, hidden]")
                    .doesNotContain("shown");

            reader.call("AUTH", READER);
            for (String subcommand : List.of("GET", "LEN", "RESET")) {
                assertThat(reader.call("SLOWLOG", subcommand)).asString().startsWith("-NOPERM ");
            }
            assertThat(owner.call("CONFIG", "RESETSTAT")).asString().startsWith("-NOPERM ");
            assertThat(owner.call("CONFIG", "SET", "slowlog-max-len", "1"))
                    .asString()
                    .startsWith("-NOPERM ");
        } finally {
            setSlowThreshold("100ms");
        }
    }

    private static void setSlowThreshold(String threshold) {
        open.metrics
                .slowLog()
                .configure(MetricsSettings.read(TestSettings.with(Map.of("aitta.slow-log.threshold", threshold))));
    }

    @Test
    void monitorShowsCommandsButNoTokens() {
        client.call("AUTH", ADMIN);
        assertThat(client.call("MONITOR")).isEqualTo("OK");
        try (var other = open.client()) {
            other.call("AUTH", WRITER);
            other.call("HELLO", "2", "AUTH", "writer", WRITER);
            other.call("ACL", "SETUSER", "ann", ">" + WRITER);
            other.call("GET", "a\n\377");
        }
        assertThat((String) client.reply()).endsWith("] \"AUTH\" \"(redacted)\"");
        assertThat((String) client.reply()).contains("HELLO").doesNotContain(WRITER);
        assertThat((String) client.reply()).contains("SETUSER").doesNotContain(WRITER);
        assertThat((String) client.reply()).endsWith("] \"GET\" \"a\\n\\xff\"");
    }
}
