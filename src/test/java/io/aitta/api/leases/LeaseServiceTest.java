package io.aitta.api.leases;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static io.aitta.api.Rejections.rejected;
import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.common.util.concurrent.Futures;
import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.client.AittaTable;
import io.aitta.client.KeyRange;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.proto.v1.AppendRequest;
import io.aitta.proto.v1.BackupGrpc;
import io.aitta.proto.v1.CountRequest;
import io.aitta.proto.v1.DeleteRangeRequest;
import io.aitta.proto.v1.DeleteRequest;
import io.aitta.proto.v1.DescribeLeaseRequest;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.ExecuteRequest;
import io.aitta.proto.v1.ExpireRequest;
import io.aitta.proto.v1.GetRequest;
import io.aitta.proto.v1.GrantLeaseRequest;
import io.aitta.proto.v1.IncrementRequest;
import io.aitta.proto.v1.KeepAliveRequest;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.LeaseInfo;
import io.aitta.proto.v1.ListLeasesRequest;
import io.aitta.proto.v1.MultiDeleteRequest;
import io.aitta.proto.v1.MultiGetRequest;
import io.aitta.proto.v1.MultiSetRequest;
import io.aitta.proto.v1.MultiSetResponse;
import io.aitta.proto.v1.Position;
import io.aitta.proto.v1.ReadPartitionRequest;
import io.aitta.proto.v1.RequestHeader;
import io.aitta.proto.v1.RevokeLeaseRequest;
import io.aitta.proto.v1.ScanEntry;
import io.aitta.proto.v1.ScanRequest;
import io.aitta.proto.v1.SetRequest;
import io.aitta.proto.v1.TimeToLiveRequest;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.proto.v1.WatchRequest;
import io.aitta.redis.port.RespClient;
import io.aitta.testkit.AittaExtension;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.Status.Code;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Plain stubs use the leases of a real node. */
class LeaseServiceTest {
    private static final long HOUR = 3_600_000;

    @RegisterExtension
    static final AittaExtension aitta = AittaExtension.inProcess().shared();

    private ManagedChannel channel;
    private AittaTable table;

    @BeforeEach
    void connect() {
        channel = Grpc.newChannelBuilderForAddress(
                        aitta.endpoint().host(), aitta.endpoint().port(), InsecureChannelCredentials.create())
                .build();
        table = aitta.createTable(2);
    }

    @AfterEach
    void close() throws InterruptedException {
        channel.shutdownNow().awaitTermination(20, TimeUnit.SECONDS);
    }

    @Test
    void theKeysOfALeaseVanishTogetherAndCauseTheOnlyEvents() {
        var watch = kv().watch(WatchRequest.newBuilder().setTable(table.name()).build());
        watch.next();
        String lease = grant(HOUR);
        set("c", lease);
        var written = multiSet(lease, List.of("a", "b"));
        var transaction = TransactionRequest.newBuilder().setTable(table.name());
        transaction
                .addThenOperationsBuilder()
                .getSetBuilder()
                .setKey(copyFromUtf8("d"))
                .setLease(lease);
        kv().transaction(transaction.build());

        assertThat(written.getHeader().getPositionsList())
                .extracting(Position::getPartition)
                .containsExactly(0, 1);
        assertThat(isAlive(lease)).isTrue();
        assertThat(keys()).containsExactly("a", "b", "c", "d");
        assertThat(table.count(KeyRange.all()).await().keys()).isEqualTo(4);

        revoke(lease);
        assertThat(keys()).isEmpty();
        assertThat(isAlive(lease)).isFalse();
        var events = new ArrayList<Event>();
        while (events.size() < 8) {
            events.addAll(watch.next().getEventsList());
        }
        assertThat(events).extracting(event -> event.getKey().toStringUtf8()).containsOnly("a", "b", "c", "d");
        assertThat(events.stream()
                        .filter(event -> event.getKind() == Event.Kind.KIND_DELETE)
                        .map(Event::getVersion))
                .hasSize(4)
                .containsOnly(events.getLast().getVersion());
        assertThat(events).allMatch(event -> event.getLeaseEnded() == (event.getKind() == Event.Kind.KIND_DELETE));
    }

    @Test
    void aLeaseWithoutKeepAlivesEndsAndLeavesNothingBehind() {
        String lease = grant(HOUR);
        set("stays", lease);
        // On a slow machine, a lease can end before its key is attached.
        String[] brief = new String[1];
        Await.until("a key is attached", () -> {
            brief[0] = grant(1_000);
            return !multiSet(brief[0], List.of("goes")).getWrites(0).hasError();
        });

        Await.until("the lease is gone", () -> leases().size() == 1);
        assertThat(keys()).containsExactly("stays");
        assertThat(leases()).containsExactly(lease);
        assertThatThrownBy(() -> set("late", brief[0])).hasMessageContaining("NOT_FOUND");
        revoke(brief[0]);
    }

    @Test
    void changesInPlaceKeepTheLeaseAndOtherWritesDetachTheKey() {
        String lease = grant(HOUR);
        String other = grant(HOUR);
        multiSet(lease, List.of("appended", "chunked", "counted", "expiring", "moved", "recreated", "replaced"));
        var append = AppendRequest.newBuilder().setTable(table.name());
        kv().append(append.setKey(copyFromUtf8("appended"))
                .setValue(copyFromUtf8("x"))
                .build());
        kv().append(append.setKey(copyFromUtf8("chunked"))
                .setValue(ByteString.copyFrom(new byte[20_000]))
                .build());
        kv().increment(IncrementRequest.newBuilder()
                .setTable(table.name())
                .setKey(copyFromUtf8("counted"))
                .setAmount(1)
                .build());
        kv().expire(ExpireRequest.newBuilder()
                .setTable(table.name())
                .setKey(copyFromUtf8("expiring"))
                .setTimeToLiveMillis(HOUR)
                .build());
        set("moved", other);
        table.delete("recreated").await();
        kv().append(append.setKey(copyFromUtf8("recreated")).build());
        set("replaced", "");

        revoke(lease);
        assertThat(keys()).containsExactly("moved", "recreated", "replaced");
        revoke(other);
        assertThat(keys()).containsExactly("recreated", "replaced");
    }

    @Test
    void aLeaseBesideItsKeyTakesThreeLogEntriesAndAKeepAliveNone() {
        var request = GrantLeaseRequest.newBuilder()
                .setTable(table.name())
                .setLeaseMillis(HOUR)
                .setBeside(copyFromUtf8("k"))
                .build();
        long before =
                kv().set(request("k", "").build()).getHeader().getPositions(0).getIndex();

        for (int i = 0; i < 50; i++) {
            String lease = kv().grantLease(request).getLease();
            set("k", lease);
            assertThat(isAlive(lease)).isTrue();
            revoke(lease);
        }

        assertThat(keys()).isEmpty();
        // A few more may come from the partition's housekeeping.
        assertThat(kv().set(request("k", "").build())
                                .getHeader()
                                .getPositions(0)
                                .getIndex()
                        - before)
                .isBetween(151L, 156L);
    }

    @Test
    void readsShowAKeysLeaseAndAWriteCanKeepIt() {
        String lease = grant(HOUR);
        multiSet(lease, List.of("a", "b", "c"));
        var key = copyFromUtf8("a");
        var transaction = TransactionRequest.newBuilder().setTable(table.name());
        transaction
                .addThenOperationsBuilder()
                .getSetBuilder()
                .setKey(copyFromUtf8("b"))
                .setKeepLease(true);
        transaction.addThenOperationsBuilder().getGetBuilder().setKey(key);

        kv().set(request("a", "").setKeepLease(true).build());
        kv().set(request("new", "").setKeepLease(true).build());
        try (var redis = redis()) {
            redis.call("SET", "c", "x", "KEEPTTL");
        }

        assertThat(kv().transaction(transaction.build()).getResults(1).getLease())
                .isEqualTo(lease);
        assertThat(kv().get(GetRequest.newBuilder()
                                .setTable(table.name())
                                .setKey(key)
                                .build())
                        .getLease())
                .isEqualTo(lease);
        assertThat(kv().timeToLive(TimeToLiveRequest.newBuilder()
                                .setTable(table.name())
                                .setKey(key)
                                .build())
                        .getLease())
                .isEqualTo(lease);
        assertThat(kv().multiGet(MultiGetRequest.newBuilder()
                                .setTable(table.name())
                                .addKeys(key)
                                .build())
                        .getReads(0)
                        .getLease())
                .isEqualTo(lease);
        assertThat(kv().scanPage(ScanRequest.newBuilder()
                                .setTable(table.name())
                                .setOrdered(true)
                                .build())
                        .getEntriesList())
                .map(ScanEntry::getLease)
                .containsExactly(lease, lease, lease, "");
        assertThatThrownBy(() -> kv().set(request("a", lease).setKeepLease(true).build()))
                .hasMessageContaining("either names a lease");
        revoke(lease);
        assertThat(keys()).containsExactly("new");
    }

    @Test
    void leasesAndTheirKeysAreListedInPages() {
        var granted = IntStream.range(0, 12).mapToObj(i -> grant(HOUR)).toList();
        multiSet(granted.getFirst(), List.of("e", "d", "c", "b", "a"));
        set("c", "");

        var listed = new ArrayList<LeaseInfo>();
        var list = ListLeasesRequest.newBuilder().setTable(table.name()).setLimit(5);
        do {
            var page = kv().listLeases(list.build());
            listed.addAll(page.getLeasesList());
            list.setCursor(page.getCursor());
        } while (!list.getCursor().isEmpty());
        var keys = new ArrayList<ByteString>();
        var describe = DescribeLeaseRequest.newBuilder()
                .setTable(table.name())
                .setLease(granted.getFirst())
                .setLimit(2);
        do {
            var page = kv().describeLease(describe.build());
            keys.addAll(page.getKeysList());
            describe.setCursor(page.getCursor());
        } while (!describe.getCursor().isEmpty());

        assertThat(listed).map(LeaseInfo::getLease).containsExactlyInAnyOrderElementsOf(granted);
        assertThat(listed)
                .allMatch(lease -> lease.getRemainingMillis() > HOUR / 2
                        && !lease.getOwner().getAddress().isEmpty());
        assertThat(keys).map(ByteString::toStringUtf8).containsExactly("a", "b", "d", "e");
        assertThatThrownBy(
                        () -> kv().listLeases(list.setCursor(copyFromUtf8("x")).build()))
                .hasMessageContaining("the cursor is not");
        revoke(granted.getFirst());
        assertThatThrownBy(() -> kv().describeLease(describe.build())).hasMessageContaining("NOT_FOUND");
    }

    @Test
    void aFlushAndARangeDeletionRemoveKeysButNoLease() {
        String lease = grant(HOUR);
        multiSet(lease, IntStream.range(0, 200).mapToObj(i -> "flushed" + i).toList());
        table.flush().await();
        multiSet(lease, List.of("a", "z"));
        var fromM = DeleteRangeRequest.newBuilder().setTable(table.name());
        fromM.getRangeBuilder().setStart(copyFromUtf8("m"));
        kv().deleteRange(fromM.build());

        assertThat(keys()).containsExactly("a");
        assertThat(isAlive(lease)).isTrue();
        revoke(lease);
        assertThat(keys()).isEmpty();
        assertThat(leases()).isEmpty();
    }

    @Test
    void aBatchOfAttachedAndPlainKeysTakesOnlyAFewLogEntries() {
        String lease = grant(HOUR);
        var request = MultiSetRequest.newBuilder().setTable(table.name());
        for (int i = 0; i < 1_000; i++) {
            request.addEntriesBuilder().setKey(copyFromUtf8("k" + i)).setLease(i % 2 == 0 ? lease : "");
        }
        long before = multiSet(lease, List.of("b")).getHeader().getPositions(0).getIndex();

        assertThat(kv().multiSet(request.build()).getHeader().getPositions(0).getIndex() - before)
                .isLessThan(50);
        revoke(lease);
        assertThat(keys()).hasSize(500);
    }

    @Test
    void aRetryWithARequestIdDoesNotAttachTheKeyAgain() {
        String lease = grant(HOUR);
        var set = request("k", lease)
                .setHeader(RequestHeader.newBuilder().setRequestId(lease))
                .build();
        long version = kv().set(set).getVersion();
        revoke(lease);

        assertThat(kv().set(set).getVersion()).isEqualTo(version);
        assertThat(keys()).isEmpty();
    }

    @Test
    void invalidRequestsAreRejected() {
        assertThatThrownBy(() -> grant(999)).hasMessageContaining("between one second and one day");
        assertThatThrownBy(() -> grant(-1)).hasMessageContaining("between one second and one day");
        assertThatThrownBy(() -> isAlive("")).hasMessageContaining("INVALID_ARGUMENT");
        assertThatThrownBy(() -> set("k", "mine")).hasMessageContaining("hexadecimal digits");
        assertThatThrownBy(() -> set("k", "0".repeat(32))).hasMessageContaining("NOT_FOUND");

        String lease = grant(HOUR);
        table = aitta.createTable();
        assertThat(isAlive(lease)).isFalse();
        assertThatThrownBy(() -> set("k", lease)).hasMessageContaining("another table");
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void noGrpcRequestReachesTheKeyOfALease(boolean isSplit) {
        String lease = leaseWithOneKey(isSplit);
        String name = table.name();
        var key = LeaseKeys.of(lease);
        var deletion = TransactionRequest.newBuilder().setTable(name);
        deletion.addThenOperationsBuilder().getDeleteBuilder().setKey(key);
        var compare = TransactionRequest.newBuilder().setTable(name);
        compare.addComparesBuilder().setKey(key).getConditionBuilder().setExists(true);
        List<ThrowingCallable> calls = List.of(
                () -> kv().delete(DeleteRequest.newBuilder()
                        .setTable(name)
                        .setKey(key)
                        .build()),
                () -> kv().get(GetRequest.newBuilder()
                        .setTable(name)
                        .setKey(key)
                        .build()),
                () -> kv().set(request("", "").setKey(key).build()),
                () -> kv().expire(ExpireRequest.newBuilder()
                        .setTable(name)
                        .setKey(key)
                        .setTimeToLiveMillis(1)
                        .build()),
                () -> kv().increment(IncrementRequest.newBuilder()
                        .setTable(name)
                        .setKey(key)
                        .setAmount(1)
                        .build()),
                () -> kv().multiGet(MultiGetRequest.newBuilder()
                        .setTable(name)
                        .addKeys(key)
                        .build()),
                () -> kv().multiDelete(MultiDeleteRequest.newBuilder()
                        .setTable(name)
                        .addKeys(key)
                        .build()),
                () -> kv().transaction(deletion.build()),
                () -> kv().transaction(compare.build()),
                () -> kv().execute(ExecuteRequest.newBuilder()
                        .setTable(name)
                        .addArguments(copyFromUtf8("DEL"))
                        .addArguments(key)
                        .build()));

        calls.forEach(call ->
                rejected(call).with(Code.INVALID_ARGUMENT, "MALFORMED_REQUEST").saying("reserved for leases"));
        assertStillWorks(lease);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void noRedisCommandReachesTheKeyOfALease(boolean isSplit) {
        String lease = leaseWithOneKey(isSplit);
        String key = LeaseKeys.of(lease).toString(ISO_8859_1);
        String prefix = key.substring(0, key.length() - lease.length());
        try (var redis = redis()) {
            for (String command : List.of(
                    "DEL KEY",
                    "GET KEY",
                    "MGET a KEY",
                    "SADD KEY x",
                    "SREM KEY x",
                    "SMEMBERS KEY",
                    "SSCAN KEY 0",
                    "SUNIONSTORE copy KEY",
                    "SORT KEY ALPHA",
                    "RENAME KEY stolen",
                    "RENAME a KEY",
                    "EXPIRE KEY 1",
                    "DUMP KEY",
                    "MEMORY USAGE KEY",
                    "BLPOP KEY 1",
                    "WATCH KEY",
                    "EVAL return(redis.call('del',ARGV[1]..ARGV[2])) 0 " + prefix + " " + lease,
                    "SADD " + prefix + "new x",
                    "SET " + prefix + "new x")) {
                assertThat(String.valueOf(redis.call(command.replace("KEY", key).split(" "))))
                        .as(command)
                        .startsWith("-ERR")
                        .contains("reserved for leases");
            }
            // A pattern reads only strings and hashes, so the key of a lease is missing for it.
            redis.call("RPUSH", "ids", lease);
            assertThat(redis.call("SORT", "ids", "BY", prefix + "*", "GET", prefix + "*", "GET", prefix + "*->"))
                    .hasToString("[null, null]");
            redis.call("DEL", "ids");
        }
        assertStillWorks(lease);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void noRangeHasTheKeyOfALease(boolean isSplit) {
        String lease = leaseWithOneKey(isSplit);
        ByteString prefix = LeaseKeys.CURRENT.from();
        var count = CountRequest.newBuilder().setTable(table.name());
        var range = count.getRangeBuilder().setPrefix(prefix).build();
        var transaction = TransactionRequest.newBuilder().setTable(table.name());
        transaction
                .addComparesBuilder()
                .getRangeConditionBuilder()
                .setRange(range)
                .setEmpty(true);
        transaction.addThenOperationsBuilder().getDeleteRangeBuilder().setRange(range);

        assertThat(scan(prefix)).isEmpty();
        assertThat(scan(LeaseKeys.of(lease))).isEmpty();
        assertThat(kv().count(count.build()).getKeys()).isZero();
        assertThat(kv().count(count.setExact(true).build()).getKeys()).isZero();
        assertThat(kv().transaction(transaction.build()).getSucceeded()).isTrue();
        try (var redis = redis()) {
            String pattern = prefix.toString(ISO_8859_1) + "*";
            assertThat(redis.call("KEYS", pattern)).hasToString("[]");
            assertThat(redis.call("SCAN", "0", "MATCH", pattern)).hasToString("[0, []]");
            assertThat(redis.call("EVAL", "return redis.call('keys', ARGV[1])", "0", pattern))
                    .hasToString("[]");
        }
        assertStillWorks(lease);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aKeyThatOnlyResemblesThatOfALeaseIsOrdinary(boolean isSplit) {
        String lease = leaseWithOneKey(isSplit);
        String tag = "\u00ff{aitta-leases}";
        try (var redis = redis()) {
            assertThat(redis.call("SET", tag + lease, "x")).isEqualTo("OK");
            assertThat(redis.call("SADD", tag + "set", "x")).isEqualTo(1L);
            assertThat(redis.call("GET", tag + lease)).isEqualTo("x");
            assertThat(keys()).hasSize(3);

            assertThat(redis.call("FLUSHDB")).isEqualTo("OK");
            assertThat(redis.call("EXISTS", tag + lease, tag + "set")).isEqualTo(0L);
        }
        set("a", lease);
        assertStillWorks(lease);
    }

    @Test
    void aRequestIdGetsOneLeaseAndNeverBringsBackOneThatHasEnded() {
        var request = GrantLeaseRequest.newBuilder()
                .setTable(table.name())
                .setLeaseMillis(HOUR)
                .setRequestId("id")
                .build();
        var attempts = IntStream.range(0, 8)
                .mapToObj(i -> KvGrpc.newFutureStub(channel).grantLease(request))
                .toList();
        String lease = kv().grantLease(request).getLease();
        set("k", lease);
        assertThat(attempts)
                .map(attempt -> Futures.getUnchecked(attempt).getLease())
                .containsOnly(lease);
        assertThat(kv().grantLease(request).getLease()).isEqualTo(lease);
        assertThat(keys()).containsExactly("k");

        var ended = new ArrayList<String>();
        for (int i = 0; i < 6; i++) {
            revoke(lease);
            ended.add(lease);
            lease = kv().grantLease(request).getLease();
            assertThat(ended).noneMatch(this::isAlive);
            assertThat(leases()).containsExactly(lease);
        }
    }

    private String leaseWithOneKey(boolean isSplit) {
        table = isSplit ? table : aitta.createTable();
        String lease = grant(HOUR);
        set("a", lease);
        return lease;
    }

    private void assertStillWorks(String lease) {
        assertThat(keys()).containsExactly("a");
        assertThat(isAlive(lease)).isTrue();
        revoke(lease);
        assertThat(keys()).isEmpty();
    }

    private RespClient redis() {
        var redis = new RespClient(aitta.redisAddress());
        assertThat(redis.call("SELECT", table.name())).isEqualTo("OK");
        return redis;
    }

    private KvGrpc.KvBlockingStub kv() {
        return KvGrpc.newBlockingStub(channel).withDeadlineAfter(120, TimeUnit.SECONDS);
    }

    private String grant(long millis) {
        return kv().grantLease(GrantLeaseRequest.newBuilder()
                        .setTable(table.name())
                        .setLeaseMillis(millis)
                        .build())
                .getLease();
    }

    private boolean isAlive(String lease) {
        return kv().keepAlive(KeepAliveRequest.newBuilder()
                        .setTable(table.name())
                        .setLease(lease)
                        .build())
                .getAlive();
    }

    private void revoke(String lease) {
        kv().revokeLease(RevokeLeaseRequest.newBuilder()
                .setTable(table.name())
                .setLease(lease)
                .build());
    }

    private SetRequest.Builder request(String key, String lease) {
        return SetRequest.newBuilder()
                .setTable(table.name())
                .setKey(copyFromUtf8(key))
                .setValue(copyFromUtf8("1"))
                .setLease(lease);
    }

    private void set(String key, String lease) {
        kv().set(request(key, lease).build());
    }

    private MultiSetResponse multiSet(String lease, List<String> keys) {
        var request = MultiSetRequest.newBuilder().setTable(table.name());
        keys.forEach(key -> request.addEntriesBuilder()
                .setKey(copyFromUtf8(key))
                .setValue(copyFromUtf8("1"))
                .setLease(lease));
        return kv().multiSet(request.build());
    }

    private List<String> keys() {
        return scan(ByteString.EMPTY).stream()
                .map(ByteString::toStringUtf8)
                .sorted()
                .toList();
    }

    /** Only a backup shows them. */
    private List<String> leases() {
        var events = new ArrayList<Event>();
        for (int partition = 0; partition < 2; partition++) {
            var request =
                    ReadPartitionRequest.newBuilder().setTable(table.name()).setPartition(partition);
            BackupGrpc.newBlockingStub(channel)
                    .readPartition(request.build())
                    .forEachRemaining(record -> events.addAll(record.getEvents().getEventsList()));
        }
        return events.stream()
                .map(Event::getKey)
                .filter(LeaseKeys::contains)
                .map(LeaseKeys::idIn)
                .distinct()
                .toList();
    }

    private List<ByteString> scan(ByteString prefix) {
        var request = ScanRequest.newBuilder().setTable(table.name());
        request.getRangeBuilder().setPrefix(prefix);
        var keys = new ArrayList<ByteString>();
        kv().scan(request.build())
                .forEachRemaining(page ->
                        page.getEntriesList().stream().map(ScanEntry::getKey).forEach(keys::add));
        return keys;
    }
}
