package io.aitta.redis.port;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.FreePorts;
import io.aitta.api.FakeTopology;
import io.aitta.common.KeyHash;
import io.aitta.common.NewTables;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.Verdict;
import io.aitta.partition.replica.requests.CountReply;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.ScanReply;
import io.aitta.partition.replica.requests.Wait;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.platform.config.RedisSettings;
import io.aitta.platform.security.PortSecurity;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.Node;
import io.aitta.proto.v1.NodeState;
import io.aitta.proto.v1.RedisMode;
import io.aitta.proto.v1.SetRequest;
import io.aitta.proto.v1.TableOptions;
import io.aitta.proto.v1.Topology;
import io.aitta.redis.port.cluster.ClusterView;
import io.aitta.storage.rocksdb.ReplicaStore.Estimate;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BiConsumer;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.apache.pekko.actor.testkit.typed.javadsl.TestProbe;
import org.assertj.core.api.InstanceOfAssertFactories;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Tests what all commands have in common: the order of replies, limits and errors.
 */
class RedisServerTest {
    private static OpenRedisServer open;
    private final RespClient client = open.client();

    @BeforeAll
    static void open() {
        open = new OpenRedisServer(FakeTopology.of(3, "default", 16), PortSecurity.NONE, 100);
    }

    @AfterAll
    static void close() throws Exception {
        open.close();
    }

    @AfterEach
    void closeClient() {
        open.partitions.onWrite = (partition, operation) -> null;
        open.topology.publish(FakeTopology.of(3, "default", 16));
        client.close();
    }

    @Test
    void repliesComeInTheOrderOfTheCommands() {
        var late = new CompletableFuture<WriteReply>();
        open.partitions.onWrite = (partition, operation) -> operation
                        .getRedis()
                        .getCommands(0)
                        .getArguments(1)
                        .toStringUtf8()
                        .equals("late")
                ? late
                : null;
        client.send("SET", "late", "1");
        client.send("SET", "soon", "2");
        client.send("GET", "soon");
        client.send("PING");
        late.complete(new Rejection(ErrorReason.DISK_FULL, "disk full"));
        assertThat(client.reply()).isEqualTo("-OOM disk full");
        assertThat(client.reply()).isEqualTo("OK");
        assertThat(client.reply()).isEqualTo("2");
        assertThat(client.reply()).isEqualTo("PONG");
    }

    /** The table is sharded, and n1 has the primaries of its lower half, with the keys b and c. */
    @ParameterizedTest
    @CsvSource({"nothing, false", "command, true", "keys, true"})
    void aPipelineKeepsItsOrderUnlessTheConnectionKnowsTheCluster(String shownBy, boolean overtakes) {
        var topology = withRedisPorts(FakeTopology.of(4, "default", 64), "n1").toBuilder();
        topology.getPartitionsBuilderList()
                .subList(32, 64)
                .forEach(partition -> partition
                        .getReplicasBuilderList()
                        .forEach(replica -> replica.setNode(replica.getNode().equals("n1") ? "n2" : "n1")));
        open.topology.publish(topology.build());
        if (shownBy.equals("command")) {
            client.call("CLUSTER", "SLOTS");
        }
        IntStream.range(0, 200)
                .mapToObj(i -> "key" + i)
                .filter(key -> shownBy.equals("nothing") || KeyHash.slotOf(key.getBytes(UTF_8)) < KeyHash.SLOTS / 2)
                .forEach(key -> client.call("GET", key));

        var late = new CompletableFuture<WriteReply>();
        var sent = new AtomicInteger();
        var hasOvertaken = new CompletableFuture<Boolean>();
        open.partitions.onWrite = (partition, operation) -> {
            if (sent.getAndIncrement() == 0) {
                return late;
            }
            hasOvertaken.complete(!late.isDone());
            return null;
        };
        client.write("SET b 1\r\nSET c 2\r\n");
        // The pause can only hide a fault, and never fail the test.
        hasOvertaken
                .copy()
                .completeOnTimeout(false, overtakes ? 30_000 : 200, TimeUnit.MILLISECONDS)
                .join();
        late.complete(new Rejection(ErrorReason.DISK_FULL, "disk full"));
        assertThat(List.of(client.reply(), client.reply())).containsExactlyInAnyOrder("-OOM disk full", "OK");
        assertThat(hasOvertaken).isCompletedWithValue(overtakes);
    }

    @Test
    void aReadWhoseReplyTheCoordinatorHasNotKeptIsRepeatedWithTheReadsBehindIt() throws Exception {
        var topology = FakeTopology.of(3, "default", 2).toBuilder();
        topology.getTablesBuilder(0).setSharded(false);
        var settings = new RedisSettings(true, 0, 1, OptionalInt.empty(), false, false);
        try (var node = new OpenRedisServer(topology.build(), PortSecurity.NONE, settings, Duration.ofMinutes(2));
                var redis = node.client()) {
            // A connection runs several reads at once only after it has seen that their replies are small.
            IntStream.range(0, 50).forEach(i -> redis.call("GET", "a"));
            WriteReply lost =
                    new WriteReply.Done(Verdict.Answered.unlogged(new byte[0]).logged(), 1);
            node.partitions.onWrite = (partition, operation) ->
                    node.partitions.writes.size() == 1 ? CompletableFuture.completedFuture(lost) : null;

            RedisNodeFixture.send(redis, "SINTER a b", "SUNION a b", "MSET a 1 b 2");
            RedisNodeFixture.expect(redis, "[]", "[]", "OK");
            assertThat(node.partitions.writes)
                    .extracting(write -> write.operation().getIsRepeatable())
                    .containsExactly(true, true, true, true, false);

            String get = "return redis.call('GET', KEYS[1])";
            Object plain = redis.call("SCRIPT", "LOAD", get);
            Object flagged = redis.call("SCRIPT", "LOAD", "#!lua flags=no-writes\n" + get);
            node.partitions.writes.clear();
            RedisNodeFixture.send(
                    redis,
                    "EVALSHA_RO " + plain + " 2 a b",
                    "MSET a 3 b 4",
                    "EVALSHA " + flagged + " 2 a b",
                    "EVALSHA " + plain + " 2 a b");
            RedisNodeFixture.expect(redis, "1", "OK", "3", "3");
            assertThat(node.partitions.writes)
                    .extracting(write -> write.operation().getIsRepeatable())
                    .containsExactly(true, true, false, true, false);
        }
    }

    @Test
    void withoutAuthenticationAclShowsTheDefaultUserOfRedis() {
        assertThat(client.call("ACL", "WHOAMI")).isEqualTo("default");
        assertThat(client.call("ACL", "USERS")).isEqualTo(List.of("default"));
        assertThat(client.call("ACL", "LIST")).isEqualTo(List.of("user default on nopass ~* &* +@all"));
    }

    @Test
    void anHttpPostClosesTheConnectionBeforeItsBodyRuns() {
        client.write("POST / HTTP/1.0\r\nContent-Length: 16\r\n\r\nSET posted yes\r\n");
        assertThat(client.isClosed()).isTrue();
        try (var other = open.client()) {
            assertThat(other.call("GET", "posted")).isNull();
        }
    }

    @Test
    void anyOtherHttpRequestClosesTheConnectionAtItsHostHeader() {
        client.write("PUT / HTTP/1.1\r\nhost: localhost\r\nContent-Length: 13\r\n\r\nSET put yes\r\n");
        assertThat(client.line()).startsWith("-ERR unknown command 'PUT'");
        assertThat(client.isClosed()).isTrue();
        try (var other = open.client()) {
            assertThat(other.call("GET", "put")).isNull();
        }
    }

    /** The client sends more commands than a connection may have in progress. */
    @Test
    void aLongPipelineSeesItsOwnWrites() {
        for (int i = 0; i < 500; i++) {
            client.send("SET", "own", Integer.toString(i));
            client.send("GET", "own");
        }
        for (int i = 0; i < 500; i++) {
            assertThat(client.reply()).isEqualTo("OK");
            assertThat(client.reply()).isEqualTo(Integer.toString(i));
        }
    }

    @Test
    void aLargeHashIsReadWholeBeforeALaterCommandDeletesIt() {
        for (int i = 0; i < 7; i++) {
            client.call("HSET", "hash", "field" + i, "x".repeat(100_000));
        }
        client.write("HGETALL hash\r\nHLEN hash\r\nDEL hash\r\n");
        assertThat(client.reply()).asList().hasSize(14);
        assertThat(client.reply()).isEqualTo(7L);
        assertThat(client.reply()).isEqualTo(1L);
    }

    @Test
    void multiOrWatchInsideATransactionDoesNotAbortIt() {
        client.call("MULTI");
        assertThat(client.call("MULTI")).isEqualTo("-ERR MULTI calls can not be nested");
        assertThat(client.call("WATCH", "nested")).isEqualTo("-ERR WATCH inside MULTI is not allowed");
        client.call("INCR", "nested");
        assertThat(client.call("EXEC")).isEqualTo(List.of(1L));
    }

    @Test
    void manyLargeValuesAreTakenAtOnce() {
        takeLargeValues(client, "{large}");
    }

    /**
     * Writes and deletes large values. The outcomes of the deletes are larger than what a partition remembers of one
     * session.
     */
    private static void takeLargeValues(RespClient client, String tag) {
        String value = "x".repeat(100_000);
        for (int i = 0; i < 10; i++) {
            client.call("SET", tag + i, value);
        }
        for (int i = 0; i < 10; i++) {
            client.send("GETDEL", tag + i);
        }
        for (int i = 0; i < 10; i++) {
            assertThat(client.reply()).isEqualTo(value);
        }
    }

    @Test
    void aWriteWithoutAResponseDoesNotBlockThoseOfOtherClients() {
        sendWithoutResponse();
        try (var other = open.client()) {
            takeLargeValues(other, "{held}");
        }
    }

    private void sendWithoutResponse() {
        var arrived = new CompletableFuture<Void>();
        open.partitions.onWrite = (partition, operation) -> {
            arrived.complete(null);
            return new CompletableFuture<>();
        };
        client.send("SET", "{held}late", "1");
        arrived.join();
        open.partitions.onWrite = (partition, operation) -> null;
    }

    /** The keys change together while the node reads them for a pipeline. */
    @Test
    void theKeysOfOneCommandAreReadAtOnePointInTime() {
        var keys = IntStream.range(0, 32).mapToObj(i -> "{snapshot}" + i).toList();
        var table =
                new PartitionId("default", 1, NewTables.partitionOf("{snapshot}".getBytes(StandardCharsets.UTF_8), 16));
        var value = new AtomicInteger();
        Runnable change = () -> {
            var next = ByteString.copyFromUtf8("v" + value.incrementAndGet());
            keys.forEach(key -> open.partitions.apply(
                    table,
                    Operation.newBuilder()
                            .setSet(SetRequest.newBuilder()
                                    .setKey(ByteString.copyFromUtf8(key))
                                    .setValue(next))
                            .build()));
        };
        change.run();
        open.partitions.afterGet = change;
        client.write("GET {snapshot}0\r\n".repeat(20) + "MGET " + String.join(" ", keys) + "\r\n");
        for (int i = 0; i < 20; i++) {
            client.reply();
        }
        assertThat(new HashSet<>((List<?>) client.reply())).hasSize(1);
        open.partitions.afterGet = () -> {};
    }

    @Test
    void aReadBeforeReadonlyDoesNotGoToAReplicaThatLags() {
        client.write("GET a\r\nREADONLY\r\n");
        client.reply();
        assertThat(client.reply()).isEqualTo("OK");
        assertThat(open.partitions.lastLevel).isEqualTo(ReadLevel.STRONG);
    }

    @Test
    void aPartitionThatStaysUnavailableIsReportedSoon() {
        open.partitions.onWrite = (partition, operation) ->
                CompletableFuture.completedFuture(new Rejection(ErrorReason.NO_PRIMARY, "nobody there"));
        assertThat(client.call("SET", "a", "1")).isEqualTo("-CLUSTERDOWN nobody there");
        assertThat(client.call("PING")).isEqualTo("PONG");
    }

    @Test
    void aWriteThatMayHaveBeenAppliedIsNotReportedAsRejected() {
        open.partitions.onWrite = (partition, operation) ->
                CompletableFuture.completedFuture(new WriteReply.Unknown("its node was lost"));
        assertThat(client.call("INCR", "a"))
                .isEqualTo("-UNKNOWN the write may or may not have been done: its node was lost");
    }

    @Test
    void errorMessagesMatchRedis() {
        assertThat(client.call("NOSUCH", "a b", "c"))
                .isEqualTo("-ERR unknown command 'NOSUCH', with args beginning with: 'a b' 'c' ");
        assertThat(client.call("GET")).isEqualTo("-ERR wrong number of arguments for 'get' command");
        assertThat(client.call("SET", "a", "b", "EX")).isEqualTo("-ERR syntax error");
        assertThat(client.call("SET", "a", "b", "EX", "0")).isEqualTo("-ERR invalid expire time in 'set' command");
        assertThat(client.call("CLIENT", "NOSUCH")).isEqualTo("-ERR unknown subcommand 'NOSUCH'. Try CLIENT HELP.");
        client.write("*1\r\nfoo\r\n");
        assertThat(client.reply()).isEqualTo("-ERR Protocol error: expected '$', got 'f'");
        assertThat(client.isClosed()).isTrue();
    }

    @Test
    void aClientThatHalfClosesStillGetsItsReplies() {
        client.write("SET half closed\r\nGET half\r\n");
        client.endRequests();
        assertThat(client.reply()).isEqualTo("OK");
        assertThat(client.reply()).isEqualTo("closed");
        assertThat(client.isClosed()).isTrue();
    }

    @Test
    void aPopIsAbandonedIfItsClientTimesOutBeforeThePrimaryResponds() throws Exception {
        try (var stalled = new OpenRedisServer(FakeTopology.of(3, "default", 16), PortSecurity.NONE, 8);
                var worker = stalled.client()) {
            var arrived = new CompletableFuture<Void>();
            stalled.partitions.onAwait = observer -> {
                arrived.complete(null);
                return new Wait() {
                    @Override
                    public boolean hasBegun() {
                        return false;
                    }

                    @Override
                    public void cancel(long deadlineNanos) {}

                    @Override
                    public void abandon(long deadlineNanos) {
                        observer.accept(new Rejection(ErrorReason.DISK_FULL, "disk full"));
                    }
                };
            };
            worker.send("BLPOP", "q", "0");
            arrived.join();
            Await.pass(Duration.ofMillis(600));
            worker.endRequests();

            assertThat(worker.isClosed()).as("closed without a reply").isTrue();
        }
    }

    @Test
    void aClosingServerRepliesToCommandsThatHaveArrived() throws Exception {
        try (var closing = new OpenRedisServer(FakeTopology.of(3, "default", 16), PortSecurity.NONE, 8);
                var last = closing.client()) {
            var late = new CompletableFuture<WriteReply>();
            var arrived = new CompletableFuture<Void>();
            closing.partitions.onWrite = (partition, operation) -> {
                arrived.complete(null);
                return late;
            };
            last.send("SET", "a", "1");
            arrived.join();
            var closed = closing.server.close(Duration.ofSeconds(10)).toCompletableFuture();
            late.complete(new Rejection(ErrorReason.DISK_FULL, "disk full"));
            assertThat(last.reply()).isEqualTo("-OOM disk full");
            assertThat(last.isClosed()).isTrue();
            closed.join();
        }
    }

    @Test
    void quitGetsAReplyAndClosesTheConnection() {
        client.write("PING\r\nQUIT\r\nPING\r\n");
        assertThat(client.reply()).isEqualTo("PONG");
        assertThat(client.reply()).isEqualTo("OK");
        assertThat(client.isClosed()).isTrue();
    }

    @Test
    void resp3IsUsedOnRequest() {
        assertThat(client.call("HELLO", "4")).isEqualTo("-NOPROTO unsupported protocol version");
        assertThat(client.call("HELLO", "3")).asList().contains("proto", 3L, "server", "redis");
        client.send("GET", "missing");
        assertThat(client.line()).isEqualTo("_");
        client.call("HELLO", "2");
        client.send("GET", "missing");
        assertThat(client.line()).isEqualTo("$-1");
    }

    @Test
    void tablesAreSelectedByName() {
        open.topology.publish(FakeTopology.of(4, "orders", 4).toBuilder()
                .mergeFrom(FakeTopology.of(4, "default", 4))
                .build());
        client.call("SET", "where", "default");
        assertThat(client.call("SELECT", "orders")).isEqualTo("OK");
        assertThat(client.call("GET", "where")).isNull();
        assertThat(client.call("SELECT", "0")).isEqualTo("OK");
        assertThat(client.call("GET", "where")).isEqualTo("default");
        assertThat(client.call("SELECT", "16")).isEqualTo("-ERR DB index is out of range");
        assertThat((String) client.call("SELECT", "nosuch")).startsWith("-ERR there is no table 'nosuch'");
        assertThat((String) client.call("SELECT", "_meta")).startsWith("-ERR the table '_meta' is a system table");
        assertThat(client.call("AUTH", "default@orders", "x")).isEqualTo("OK");
        assertThat(client.call("GET", "where")).isNull();
    }

    @Test
    void aTransactionThatIsTooLargeIsNotKept() {
        String value = "x".repeat(500_000);
        client.call("MULTI");
        for (int i = 0; i < 15; i++) {
            assertThat(client.call("SET", "{big}1", value)).isEqualTo("QUEUED");
        }
        assertThat(client.call("SET", "{big}2", value)).isEqualTo("QUEUED");
        assertThat(client.call("SET", "{big}3", value))
                .isEqualTo("-ERR the transaction exceeds maximum allowed size (8,388,608 bytes); the limit is"
                        + " aitta.limits.request-bytes");
        assertThat(client.call("SET", "{big}4", value)).isEqualTo("QUEUED");
        try (var other = open.client()) {
            assertThat((String) other.call("CLIENT", "LIST")).contains(" multi=0 ");
        }
        assertThat(client.call("EXEC")).isEqualTo("-EXECABORT Transaction discarded because of previous errors.");
        assertThat(client.call("EXISTS", "{big}1", "{big}4")).isEqualTo(0L);
    }

    @Test
    void aRejectedTransactionSelectsNoTable() {
        open.topology.publish(FakeTopology.of(4, "orders", 4).toBuilder()
                .mergeFrom(FakeTopology.of(4, "default", 4))
                .build());
        client.call("SET", "where", "default");
        client.call("MULTI");
        client.call("SET", "where", "nowhere");
        client.call("SELECT", "orders");
        client.call("SET", "where", "orders");
        assertThat((String) client.call("EXEC")).startsWith("-CROSSSLOT");
        assertThat(client.call("GET", "where")).isEqualTo("default");
    }

    @Test
    void selectInATransactionTakesEffectOnlyIfTheTransactionCommits() {
        open.topology.publish(FakeTopology.of(4, "orders", 4).toBuilder()
                .mergeFrom(FakeTopology.of(4, "default", 4))
                .build());
        client.call("WATCH", "where");
        client.call("SET", "where", "default");
        String transaction = "MULTI\r\nSELECT orders\r\nSET where orders\r\nEXEC\r\nGET where\r\n";
        client.write(transaction.replace("SET where orders\r\n", ""));
        assertThat(List.of(client.reply(), client.reply())).isEqualTo(List.of("OK", "QUEUED"));
        assertThat(client.reply()).isNull();
        assertThat(client.reply()).isEqualTo("default");
        client.write(transaction);
        assertThat(List.of(client.reply(), client.reply(), client.reply()))
                .isEqualTo(List.of("OK", "QUEUED", "QUEUED"));
        assertThat(client.reply()).isEqualTo(List.of("OK", "OK"));
        assertThat(client.reply()).isEqualTo("orders");
        client.call("SELECT", "default");
        client.write("MULTI\r\nSET where new\r\nEXEC\r\nSELECT orders\r\n");
        for (int i = 0; i < 4; i++) {
            client.reply();
        }
        assertThat(client.call("GET", "where")).isEqualTo("orders");
    }

    /** Each reply has 4 MB. */
    @Test
    @Tag("slow")
    void aClientThatReadsNoRepliesDoesNotFillTheMemory() {
        for (int i = 0; i < 4_000; i++) {
            open.partitions.putForScans("unread" + i + "x".repeat(1_000));
        }
        try (var other = open.client()) {
            // The fake partitions cannot show one state of all keys, which cluster clients do not need.
            List.of(client, other).forEach(each -> each.call("CLUSTER", "SLOTS"));
            long before = commands();
            other.write("KEYS unread*\r\n".repeat(40));
            for (int i = 0; i < 40; i++) {
                assertThat(client.call("KEYS", "unread*")).asList().hasSize(4_000);
            }
            assertThat(commands() - before - 41).isBetween(1L, 20L);
        }
    }

    @Test
    void aStartingNodeWithoutATopologyIsLoadingButAcceptsHandshakes() throws Exception {
        try (var node = new OpenRedisServer(Topology.getDefaultInstance(), PortSecurity.NONE, 2);
                var redis = node.client();
                var sentinel = node.sentinelClient()) {
            assertThat(redis.call("HELLO", "2")).asString().contains("standalone");
            assertThat(redis.call("CLIENT", "SETNAME", "app")).isEqualTo("OK");
            assertThat(redis.call("SELECT", "0")).isEqualTo("OK");
            assertThat(redis.call("INFO")).asString().contains("loading:1");
            assertThat(redis.call("PING")).asString().startsWith("-LOADING");
            assertThat(redis.call("SET", "a", "1")).asString().startsWith("-LOADING");
            assertThat(redis.call("FLUSHALL")).asString().startsWith("-LOADING");
            assertThat(sentinel.call("PING")).isEqualTo("PONG");

            node.topology.publish(FakeTopology.of(3, "default", 1));
            assertThat(redis.call("INFO")).asString().contains("loading:0");
            assertThat(redis.call("SET", "a", "1")).isEqualTo("OK");
        }
    }

    @Test
    void aStartingNodeWithATopologyRepliesLoadingOnlyToCommandsThatFindNoPrimary() throws Exception {
        try (var node = new OpenRedisServer(FakeTopology.of(3, "default", 1), PortSecurity.NONE, 1);
                var redis = node.client()) {
            node.isStarting = true;
            assertThat(redis.call("SET", "a", "1")).isEqualTo("OK");
            node.partitions.onWrite = (partition, operation) ->
                    CompletableFuture.completedFuture(new Rejection(ErrorReason.NO_PRIMARY, "nobody there"));
            assertThat(redis.call("SET", "a", "1")).isEqualTo("-LOADING this node is starting: nobody there");
            node.isStarting = false;
            assertThat(redis.call("SET", "a", "1")).isEqualTo("-CLUSTERDOWN nobody there");
        }
    }

    @Test
    void infoWorksWithoutAPrimary() throws Exception {
        try (var node = new OpenRedisServer(FakeTopology.of(3, "default", 16), PortSecurity.NONE, 1);
                var redis = node.client()) {
            node.partitions.putForScans("k");
            var noPrimary = new Rejection(ErrorReason.NO_PRIMARY, "there is an election");
            var asked = new AtomicInteger();
            node.partitions.scans.onCount = partition -> asked.getAndIncrement() == 0 ? noPrimary : null;
            assertThat(redis.call("INFO")).asString().contains("db0:keys=1,");
            node.partitions.scans.onCount = partition -> noPrimary;
            assertThat(redis.call("INFO", "persistence", "keyspace"))
                    .asString()
                    .contains("loading:0", "uncounted_db0:NO_PRIMARY");
        }
    }

    @Test
    void aPlainInfoSharesARecentKeyCountUnlessItsConnectionHasWritten() throws Exception {
        try (var node = new OpenRedisServer(FakeTopology.of(3, "default", 1), PortSecurity.NONE, 2);
                var redis = node.client()) {
            var counts = new AtomicInteger();
            node.partitions.scans.onCount = partition -> {
                counts.incrementAndGet();
                return null;
            };
            long startNanos = System.nanoTime();
            for (int i = 0; i < 100; i++) {
                redis.call("INFO");
            }
            long seconds = Duration.ofNanos(System.nanoTime() - startNanos).toSeconds();
            assertThat((long) counts.getAndSet(0)).isBetween(1L, 1 + seconds);

            redis.call("INFO", "keyspace");
            assertThat(counts).hasValue(1);
            redis.call("SET", "a", "1");
            redis.call("INFO");
            assertThat(counts).hasValue(2);
        }
    }

    @Test
    void dbsizeOfAHugeTableIsAnErrorUnlessTheOperatorHasChosenEstimates() throws Exception {
        for (boolean estimates : List.of(false, true)) {
            var settings = new RedisSettings(true, 0, 1, OptionalInt.empty(), estimates, false);
            try (var node = new OpenRedisServer(
                            FakeTopology.of(3, "default", 1), PortSecurity.NONE, settings, Duration.ofMinutes(2));
                    var redis = node.client()) {
                // Too many keys for a scan, and then too many bytes.
                for (var size : List.of(
                        new Estimate(1_000_000_000, 1L << 30, 0, 0, false),
                        new Estimate(1_000_000, 4L << 30, 0, 0, false))) {
                    node.partitions.scans.onCount = partition -> new CountReply.Counted(size, 7);
                    if (estimates) {
                        assertThat(redis.call("DBSIZE")).isEqualTo(size.keys());
                    } else {
                        assertThat(redis.call("DBSIZE"))
                                .asString()
                                .contains("has about " + size.keys() + " keys", "aitta.redis.estimate-dbsize");
                    }
                }
            }
        }
    }

    /** The same page, from a partition that has applied another entry since. */
    private static ScanReply oneEntryEarlier(ScanReply reply) {
        var page = (ScanReply.Page) reply;
        return new ScanReply.Page(page.rows(), page.snapshot(), page.index() - 1, 2, 1_000, SlotRange.ALL);
    }

    /** Each partition has few keys, so its own count is exact. But the coordinator would have to read their values. */
    @Test
    void aSplitDatabaseThatIsTooLargeToLockShowsOneStateOrAnError() throws Exception {
        var topology = FakeTopology.of(3, "default", 2).toBuilder();
        topology.getTablesBuilder(0).setSharded(false);
        var settings = new RedisSettings(true, 0, 1, OptionalInt.empty(), false, false);
        try (var node = new OpenRedisServer(topology.build(), PortSecurity.NONE, settings, Duration.ofMinutes(2));
                var redis = node.client()) {
            var size = new Estimate(2_500, 30 << 20, 0, 0, true);
            // The partitions are at index 7, so these counts are outdated.
            node.partitions.scans.onCount = partition -> new CountReply.Counted(size, 6);
            // The fake scans then report the log indexes too.
            node.partitions.logs = null;
            var scans = node.partitions.scans;
            var first = new PartitionId("default", 1, 0);
            var value = StoredValue.newBuilder().setVersion(1).build();
            BiConsumer<Integer, String> hold = (partition, keys) -> scans.hold(
                    first.sibling(partition),
                    Stream.of(keys.split(" ")).collect(Collectors.toMap(ByteString::copyFromUtf8, key -> value)));
            hold.accept(0, "a b old");
            hold.accept(1, "c d");
            // A key is renamed into the second partition just after the first has been read.
            scans.onScan = asked -> {
                var page = scans.respondNow(asked);
                hold.accept(0, "a b");
                hold.accept(1, "c d new");
                scans.onScan = later -> null;
                return oneEntryEarlier(page);
            };
            assertThat(redis.call("KEYS", "*"))
                    .asInstanceOf(InstanceOfAssertFactories.LIST)
                    .containsExactlyInAnyOrder("a", "b", "c", "d", "new");
            assertThat(redis.call("DBSIZE")).isEqualTo(5L);

            // Current counts need no scan, which would find 5 keys.
            var outdated = scans.onCount;
            scans.onCount = partition -> new CountReply.Counted(size, 7);
            assertThat(redis.call("DBSIZE")).isEqualTo(5_000L);
            scans.onCount = outdated;

            scans.onScan = asked -> oneEntryEarlier(scans.respondNow(asked));
            assertThat(redis.call("KEYS", "*")).asString().contains("ERR", "written too often", "use SCAN");
            assertThat(redis.call("DBSIZE")).asString().contains("ERR", "written too often", "estimate-dbsize");
            assertThat(scans.snapshots).isEmpty();
            redis.call("READONLY");
            assertThat(redis.call("DBSIZE")).isEqualTo(5_000L);
        }
    }

    /** The number of commands that the server has begun. */
    private long commands() {
        String info = (String) client.call("INFO", "stats");
        return Long.parseLong(info.replaceAll("(?s).*total_commands_processed:([0-9]+).*", "$1"));
    }

    @Test
    void aClientAboveTheLimitIsRejected() throws Exception {
        try (var small = new OpenRedisServer(FakeTopology.of(3, "default", 16), PortSecurity.NONE, 1);
                var first = small.client()) {
            assertThat(first.call("PING")).isEqualTo("PONG");
            try (var second = small.client()) {
                assertThat(second.reply()).isEqualTo("-ERR max number of clients reached");
                assertThat(second.isClosed()).isTrue();
            }
            assertThat(first.call("PING")).isEqualTo("PONG");
        }
    }

    @Test
    void clusterClientsAreRedirectedToThePrimary() {
        open.topology.publish(withRedisPorts(FakeTopology.of(4, "default", 4), "n2"));
        assertThat(client.call("SET", "a", "1")).isEqualTo("OK");
        assertThat(client.call("CLUSTER", "SLOTS"))
                .asList()
                .singleElement()
                .satisfies(range ->
                        assertThat(range).asList().startsWith(0L, 16383L).hasSize(4));
        assertThat(client.call("SET", "a", "1")).isEqualTo("-MOVED 15495 10.0.0.2:7403");
        assertThat(client.call("CLUSTER", "KEYSLOT", "a")).isEqualTo(15495L);
        client.call("MULTI");
        client.call("SET", "a", "1");
        // The client is not redirected here, because the other node would not know the transaction.
        assertThat(client.call("EXEC")).isEqualTo(List.of("OK"));
        assertThat(client.call("READONLY")).isEqualTo("OK");
        assertThat(client.call("GET", "a")).isEqualTo("1");
    }

    @Test
    void clientsAreNotSentToAnUnreachablePrimary() {
        var topology = withRedisPorts(FakeTopology.of(4, "default", 4), "n2").toBuilder();
        topology.addNodes(Node.newBuilder().setId("n3").setRedisEndpoint("10.0.0.3:7403"));
        topology.getNodesBuilderList().forEach(node -> node.setState(NodeState.NODE_STATE_UP));
        topology.getNodesBuilder(1).setState(NodeState.NODE_STATE_UNREACHABLE);
        open.topology.publish(topology.build());

        assertThat(client.call("CLUSTER", "SLOTS"))
                .asString()
                .contains("10.0.0.1")
                .doesNotContain("10.0.0.2");
        assertThat(client.call("CLUSTER", "SHARDS")).asString().containsOnlyOnce("failed");
        assertThat(client.call("CLUSTER", "NODES"))
                .asString()
                .contains(
                        "myself,master - 0 0 0 connected 0-16383",
                        "10.0.0.2:7403@0 slave,fail " + ClusterView.nameOf("n1") + " 0 0 0 disconnected\n");
        assertThat(client.call("SET", "a", "1")).isEqualTo("OK");

        // Now this node is the one that is cut off, and must not claim the slots.
        topology.getNodesBuilder(2).setState(NodeState.NODE_STATE_UNREACHABLE);
        open.topology.publish(topology.build());
        assertThat(client.call("SET", "a", "1")).isEqualTo("-MOVED 15495 10.0.0.2:7403");
    }

    @Test
    void sentinelRoleAndInfoAgreeAndANewPrimaryIsAnnounced() throws Exception {
        var first = withRedisPorts(FakeTopology.of(4, "default", 1), "n1");
        try (var node = new OpenRedisServer(first, PortSecurity.NONE, 10);
                var redis = node.client();
                var subscriber = node.client()) {
            assertThat(redis.call("SENTINEL", "get-master-addr-by-name", "mymaster"))
                    .isEqualTo(List.of("10.0.0.1", "7403"));
            assertThat(redis.call("SENTINEL", "replicas", "default")).asString().contains("10.0.0.2:7403");
            assertThat(redis.call("INFO"))
                    .asString()
                    .contains("role:master", "slave0:ip=10.0.0.2", "cluster_enabled:0");
            subscriber.call("SUBSCRIBE", "+switch-master");
            assertThat(redis.call("PUBLISH", "+switch-master", "forged"))
                    .asString()
                    .contains("reserved");

            node.topology.publish(withRedisPorts(FakeTopology.of(5, "default", 1), "n2"));
            for (String name : List.of("default", "mymaster")) {
                assertThat(subscriber.reply())
                        .isEqualTo(List.of("message", "+switch-master", name + " 10.0.0.1 7403 10.0.0.2 7403"));
            }
            assertThat(redis.call("ROLE")).asList().startsWith("slave", "10.0.0.2", 7403L);
            assertThat(redis.call("SET", "a", "1")).isEqualTo("OK");
        }
    }

    @Test
    void withOnePortAllClientsAreToldTheExternalAddresses() {
        open.topology.publish(withExternalPorts(4, "n2"));
        assertIsToldOnly(client, "gateway", "7002", "10.0.0.");
    }

    @Test
    void clientsAreToldTheAddressesOfTheListenerThatTheyConnectedTo() throws Exception {
        int port = FreePorts.next();
        var settings = new RedisSettings(true, 0, 10, OptionalInt.of(port), false, false);
        try (var node = new OpenRedisServer(
                        withExternalPorts(4, "n2"), PortSecurity.NONE, settings, Duration.ofMinutes(2));
                var inside = node.client();
                var outside = new RespClient(new InetSocketAddress("127.0.0.1", port))) {
            assertIsToldOnly(inside, "10.0.0.2", "7403", "gateway");
            assertIsToldOnly(outside, "gateway", "7002", "10.0.0.");
            inside.call("SUBSCRIBE", "+switch-master");
            outside.call("SUBSCRIBE", "+switch-master");
            node.topology.publish(withExternalPorts(5, "n1"));
            for (String name : List.of("default", "mymaster")) {
                assertThat(inside.reply()).asList().endsWith(name + " 10.0.0.2 7403 10.0.0.1 7403");
                assertThat(outside.reply()).asList().endsWith(name + " gateway 7002 gateway 7001");
            }
        }
    }

    /** Checks all replies with the address of n2, which is the primary. */
    private static void assertIsToldOnly(RespClient redis, String host, String port, String never) {
        for (String command : List.of(
                "SENTINEL get-master-addr-by-name mymaster",
                "SENTINEL master mymaster",
                "SENTINEL masters",
                "SENTINEL replicas mymaster",
                "SENTINEL sentinels mymaster",
                "ROLE",
                "INFO replication",
                "CLUSTER SLOTS",
                "CLUSTER SHARDS",
                "CLUSTER NODES")) {
            assertThat(redis.call(command.split(" ")))
                    .as(command)
                    .asString()
                    .contains(host, port)
                    .doesNotContain(never);
        }
        assertThat(redis.call("SET", "a", "1")).isEqualTo("-MOVED 15495 " + host + ":" + port);
    }

    /** Node nK has the external address gateway:700K. */
    private static Topology withExternalPorts(long epoch, String primary) {
        var options = TableOptions.newBuilder()
                .setRedisMode(RedisMode.REDIS_MODE_CLUSTER)
                .build();
        var topology = withRedisPorts(FakeTopology.of(epoch, "default", 1, options), primary).toBuilder();
        topology.getNodesBuilderList()
                .forEach(node -> node.getExternalBuilder()
                        .setRedisEndpoint("gateway:700" + node.getId().substring(1)));
        return topology.build();
    }

    @ParameterizedTest
    @CsvSource({
        "1, REDIS_MODE_UNSPECIFIED, false, slave",
        "1, REDIS_MODE_AUTO, false, slave",
        "1, REDIS_MODE_CLUSTER, true, slave",
        "1, REDIS_MODE_STANDALONE, false, master",
        "4, REDIS_MODE_AUTO, true, master",
        "4, REDIS_MODE_STANDALONE, false, master"
    })
    void allWaysToDetectTheModeAgree(int partitions, RedisMode mode, boolean isCluster, String role) {
        var options = TableOptions.newBuilder().setRedisMode(mode).build();
        open.topology.publish(withRedisPorts(FakeTopology.of(4, "default", partitions, options), "n2"));
        String name = isCluster ? "cluster" : "standalone";
        assertThat(client.call("INFO", "server", "replication", "cluster"))
                .asString()
                .contains("cluster_enabled:" + (isCluster ? 1 : 0), "redis_mode:" + name, "role:" + role);
        assertThat(client.call("HELLO")).asList().containsSequence("mode", name);
        assertThat(client.call("ROLE")).asList().startsWith(role);
        for (String subcommand : List.of("SLOTS", "SHARDS", "NODES", "INFO")) {
            assertThat(client.call("CLUSTER", subcommand).equals("-ERR This instance has cluster support disabled"))
                    .isEqualTo(!isCluster);
        }
        client.call("READONLY");
        assertThat(client.call("SET", "a", "1")).isEqualTo(isCluster ? "-MOVED 15495 10.0.0.2:7403" : "OK");
    }

    @Test
    void aSentinelWithoutAMajoritySendsClientsToTheNextSentinel() {
        var topology = withRedisPorts(FakeTopology.of(4, "default", 4), "n1").toBuilder();
        topology.getNodesBuilder(0).setState(NodeState.NODE_STATE_UP);
        topology.getNodesBuilder(1).setState(NodeState.NODE_STATE_UNREACHABLE);
        open.topology.publish(topology.build());
        for (String subcommand : List.of("get-master-addr-by-name", "ckquorum")) {
            assertThat(client.call("SENTINEL", subcommand, "mymaster"))
                    .asString()
                    .startsWith("-NOQUORUM");
        }
        assertThat(client.call("SENTINEL", "masters")).asString().contains("s_down,master");

        topology.getNodesBuilder(1).setState(NodeState.NODE_STATE_UP);
        open.topology.publish(topology.build());
        assertThat(client.call("SENTINEL", "ckquorum", "mymaster")).asString().startsWith("OK");
    }

    private static Topology withRedisPorts(Topology topology, String primary) {
        var changed = topology.toBuilder().clearNodes();
        for (Node node : topology.getNodesList()) {
            changed.addNodes(
                    node.toBuilder().setRedisEndpoint(node.getGrpcEndpoint().replace("7400", "7403")));
        }
        changed.getPartitionsBuilderList()
                .forEach(partition -> partition
                        .getReplicasBuilderList()
                        .forEach(replica -> replica.setRole(
                                replica.getNode().equals(primary)
                                        ? io.aitta.proto.v1.Role.ROLE_PRIMARY
                                        : io.aitta.proto.v1.Role.ROLE_SECONDARY)));
        return changed.build();
    }

    @Test
    void commandsDescribeThemselves() {
        assertThat(client.call("COMMAND", "INFO", "set", "nosuch"))
                .isEqualTo(java.util.Arrays.asList(
                        List.of("set", -3L, List.of("write"), 1L, 1L, 1L, List.of(), List.of(), List.of(), List.of()),
                        null));
        assertThat(client.call("COMMAND", "GETKEYS", "MSET", "a", "1", "b", "2"))
                .isEqualTo(List.of("a", "b"));
        assertThat((Long) client.call("COMMAND", "COUNT")).isGreaterThan(80);
    }

    /**
     * Returns the timer of an established connection to this port, as Linux lists it in /proc/net/tcp: its kind, and
     * the time left in 1/100 s, as a hexadecimal number.
     */
    private static String[] timerOfConnectionTo(int port) {
        String end = String.format(":%04X", port);
        for (String list : List.of("/proc/net/tcp", "/proc/net/tcp6")) {
            try (Stream<String> connections = Files.lines(Path.of(list))) {
                Optional<String[]> found = connections
                        .map(connection -> connection.trim().split("[ ]+"))
                        .filter(fields -> fields[1].endsWith(end) && fields[3].equals("01"))
                        .findFirst();
                if (found.isPresent()) {
                    return found.get()[5].split(":");
                }
            } catch (NoSuchFileException noSuchProtocol) {
                // This machine has no IPv6, for example.
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }
        throw new AssertionError("no connection to port " + port);
    }

    /** A client whose machine fails does not close its connection. TCP keep-alive has to detect it. */
    @Test
    @EnabledOnOs(OS.LINUX)
    void vanishedClientsAreNoticedWithinMinutes() {
        client.call("PING");
        String keepAlive = "02";
        String[] timer = TestProbe.create(open.system).awaitAssert(Duration.ofSeconds(20), () -> {
            String[] now = timerOfConnectionTo(open.server.address().getPort());
            assertThat(now[0]).isEqualTo(keepAlive);
            return now;
        });
        long hundredthsOfSeconds = Long.parseLong(timer[1], 16);
        assertThat(Duration.ofMillis(10 * hundredthsOfSeconds)).isBetween(Duration.ofMinutes(4), Duration.ofMinutes(5));
    }
}
