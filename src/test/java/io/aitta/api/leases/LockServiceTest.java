package io.aitta.api.leases;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.common.collect.Iterables;
import io.aitta.Await;
import io.aitta.client.AittaTable;
import io.aitta.client.KeyRange;
import io.aitta.kv.rows.LeaseIds;
import io.aitta.proto.v1.AcquireRequest;
import io.aitta.proto.v1.AcquireResponse;
import io.aitta.proto.v1.AlterTableRequest;
import io.aitta.proto.v1.Claim;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.DescribeLockRequest;
import io.aitta.proto.v1.DescribeLockResponse;
import io.aitta.proto.v1.DropTableRequest;
import io.aitta.proto.v1.EndLockRequest;
import io.aitta.proto.v1.GetRequest;
import io.aitta.proto.v1.GrantLeaseRequest;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.ListLocksRequest;
import io.aitta.proto.v1.LockingGrpc;
import io.aitta.proto.v1.ObserveRequest;
import io.aitta.proto.v1.ObserveResponse;
import io.aitta.proto.v1.ReleaseRequest;
import io.aitta.proto.v1.RenewAllRequest;
import io.aitta.proto.v1.RenewAllResponse;
import io.aitta.proto.v1.RenewRequest;
import io.aitta.proto.v1.RenewResponse;
import io.aitta.proto.v1.TableOptions;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.testkit.AittaExtension;
import io.grpc.Context;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.MetadataUtils;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Plain stubs use the locks of a real node. */
class LockServiceTest {
    private static final long HOUR = 3_600_000;

    @RegisterExtension
    static final AittaExtension aitta = AittaExtension.inProcess().shared();

    private final List<ManagedChannel> channels = new ArrayList<>();
    private final Metadata metadata = new Metadata();
    private ManagedChannel channel;
    private AittaTable table;
    private String key = "lock";

    @BeforeEach
    void connect() {
        channel = newChannel();
        table = aitta.createTable(2);
        table.flush().await();
    }

    private ManagedChannel newChannel() {
        var opened = Grpc.newChannelBuilderForAddress(
                        aitta.endpoint().host(), aitta.endpoint().port(), InsecureChannelCredentials.create())
                .build();
        channels.add(opened);
        return opened;
    }

    @AfterEach
    void close() throws InterruptedException {
        for (var opened : channels) {
            opened.shutdownNow().awaitTermination(20, TimeUnit.SECONDS);
        }
    }

    @Test
    void aHundredWaitersGetTheLockInTheOrderOfArrivalForTwoLogEntriesEach() {
        long token = granted(acquire(claim("first"))).orElseThrow();
        long before = logIndex(table.name());
        long metaBefore = logIndex("_meta");
        var calls = new ArrayList<Iterator<AcquireResponse>>();
        for (int i = 0; i < 100; i++) {
            calls.add(waiting(claim("w" + i)));
        }
        release(claim("first"));

        for (int i = 0; i < 100; i++) {
            long next = granted(calls.get(i)).orElseThrow();
            assertThat(next).isGreaterThan(token);
            token = next;
            release(claim("w" + i));
        }
        assertThat(logIndex(table.name()) - before).isBetween(201L, 220L);
        assertThat(logIndex("_meta") - metaBefore).isLessThan(20);
        awaitNoKeys();
    }

    /** The last name has a brace, but no hash tag. */
    @ParameterizedTest
    @ValueSource(strings = {"plain", "a{tag}b", "b}"})
    void aCancelledCallGivesUpItsPlace(String name) throws Exception {
        key = name;
        granted(acquire(claim("first"))).orElseThrow();
        try (var cancelled = Context.current().withCancellation()) {
            cancelled.call(() -> waiting(claim("cancelled")));
        }
        Await.until("the queue is empty", () -> describe().getWaitersCount() == 0);
        var last = waiting(claim("last"));
        release(claim("first"));

        assertThat(granted(last)).isPresent();
    }

    @Test
    void callsThatAreCancelledAtOnceLeaveNoLockBehind() throws Exception {
        for (int i = 0; i < 50; i++) {
            Claim claim = claim("c" + i);
            try (var cancelled = Context.current().withCancellation()) {
                cancelled.call(() -> acquire(claim));
            }
            release(claim);
        }
        // A grant that was sent just before its cancellation arrived is released only by its client.
        Await.until("the lock can be taken", () -> {
            for (int i = 0; i < 50; i++) {
                release(claim("c" + i));
            }
            return granted(acquire(claim("last"), 0)).isPresent();
        });
        release(claim("last"));
        awaitNoKeys();
    }

    @Test
    void aWaitEndsWithoutAGrantAndLeavesNoQueue() {
        granted(acquire(claim("first"))).orElseThrow();

        assertThat(granted(acquire(claim("at-once"), 0))).isEmpty();
        assertThat(granted(acquire(claim("soon"), 100))).isEmpty();
        release(claim("first"));
        awaitNoKeys();
    }

    @Test
    void aCrashedHolderBlocksForItsLeaseAndCannotRenewAfterwards() {
        Claim crashed = claim("crashed").toBuilder().setLeaseMillis(1_000).build();
        long beginNanos = System.nanoTime();
        AcquireResponse grant = last(acquire(crashed));
        var ifHeld = TransactionRequest.newBuilder().setTable(table.name()).addCompares(grant.getIfHeld());
        assertThat(KvGrpc.newBlockingStub(channel).transaction(ifHeld.build()).getSucceeded())
                .isTrue();

        assertThat(granted(acquire(claim("next"))).orElseThrow()).isGreaterThan(grant.getToken());
        assertThat(System.nanoTime() - beginNanos).isGreaterThan(TimeUnit.SECONDS.toNanos(1));
        assertThat(renew(crashed).getHeld()).isFalse();
        assertThat(KvGrpc.newBlockingStub(channel).transaction(ifHeld.build()).getSucceeded())
                .isFalse();
        release(crashed);
        assertThat(renew(claim("next")).getHeld()).isTrue();
    }

    @Test
    void grpcMayRetryARenewalAndARelease() {
        granted(acquire(claim("first"))).orElseThrow();
        metadata.put(Metadata.Key.of("grpc-previous-rpc-attempts", Metadata.ASCII_STRING_MARSHALLER), "1");

        assertThat(renew(claim("first")).getHeld()).isTrue();
        release(claim("first"));

        assertThat(table.get(key).await()).isEmpty();
    }

    @Test
    void aRepeatedCallGetsTheLockThatItsClaimHoldsAlready() {
        long token = granted(acquire(claim("lost-response"))).orElseThrow();
        waiting(claim("other"));

        assertThat(granted(acquire(claim("lost-response"), 0)).orElseThrow()).isGreaterThan(token);
    }

    @Test
    void aRepeatedCallKeepsItsPlaceAndEndsTheEarlierCall() {
        granted(acquire(claim("first"))).orElseThrow();
        var earlier = waiting(claim("moved"));
        waiting(claim("later"));
        var moved = waiting(claim("moved"));

        assertThatThrownBy(() -> granted(earlier)).hasMessageContaining("has replaced this one");
        release(claim("first"));

        assertThat(granted(moved)).isPresent();
    }

    @Test
    void aClaimOfClusterVersionSixHoldsTheLockUntilItsKeyIsGone() {
        table.set(key, "lock 0f8fad5b-d9cb-469f-a165-70867728950e 3600000ms old")
                .await();
        table.expire(key, Duration.ofHours(2)).await();
        var call = waiting(claim("new"));
        table.delete(key).await();

        assertThat(granted(call)).isPresent();
        assertThat(table.get(key).await().orElseThrow().utf8()).isEqualTo("lock new 3600000ms I am new");
    }

    @Test
    void takingAndReleasingALockAreTwoLogEntriesAndARenewalIsNone() {
        granted(acquire(claim("warm"))).orElseThrow();
        release(claim("warm"));
        long before = logIndex(table.name());

        for (int i = 0; i < 50; i++) {
            granted(acquire(claim("c" + i))).orElseThrow();
            assertThat(renew(claim("c" + i)).getHeld()).isTrue();
            release(claim("c" + i));
        }

        // A few more may come from the partition's housekeeping.
        assertThat(logIndex(table.name()) - before).isBetween(100L, 105L);
    }

    @Test
    void theHolderAndTheWaitersAreShownInPagesAndNotAmongTheKeys() {
        metadata.put(Metadata.Key.of("aitta-process", Metadata.ASCII_STRING_MARSHALLER), "77@here");
        long token = granted(acquire(claim("first"))).orElseThrow();
        List.of("a", "b", "c").forEach(id -> waiting(claim(id)));

        var request = DescribeLockRequest.newBuilder()
                .setTable(table.name())
                .setKey(copyFromUtf8(key))
                .setLimit(2);
        var first = locking().describeLock(request.build());
        var second = locking().describeLock(request.setCursor(first.getCursor()).build());

        assertThat(first.getLock().getHolder().getClaim()).isEqualTo(claim("first"));
        assertThat(first.getLock().getHolder().getOwner().getProcess()).isEqualTo("77@here");
        assertThat(first.getLock().getHolder().getSinceMillis()).isPositive();
        assertThat(first.getLock().getToken()).isEqualTo(token);
        assertThat(first.getLock().getWaiters()).isEqualTo(3);
        assertThat(first.getLock().getRemainingMillis()).isBetween(HOUR / 2, HOUR);
        assertThat(first.getWaitersList())
                .map(waiter -> waiter.getClaim().getId())
                .containsExactly("a", "b");
        assertThat(second.getWaitersList())
                .map(waiter -> waiter.getClaim().getId())
                .containsExactly("c");
        assertThat(second.getCursor()).isEmpty();
        assertThat(table.count(KeyRange.all()).await().keys()).isEqualTo(1);
    }

    @Test
    void theLocksOfAPrefixAreListedOnceEach() {
        var names = IntStream.range(0, 25).mapToObj(i -> "jobs/" + i).toList();
        for (String name : Iterables.concat(names, List.of("other"))) {
            key = name;
            granted(acquire(claim("first"))).orElseThrow();
        }

        var listed = new ArrayList<String>();
        var request = ListLocksRequest.newBuilder()
                .setTable(table.name())
                .setPrefix(copyFromUtf8("jobs/"))
                .setLimit(4);
        do {
            var page = locking().listLocks(request.build());
            assertThat(page.getLocksCount()).isLessThanOrEqualTo(4);
            page.getLocksList().forEach(lock -> listed.add(lock.getKey().toStringUtf8()));
            request.setCursor(page.getCursor());
        } while (!request.getCursor().isEmpty());

        assertThat(listed).containsExactlyInAnyOrderElementsOf(names);
    }

    @Test
    void aBatchRenewsLocksAndLeasesOfAllPartitions() {
        var request = RenewAllRequest.newBuilder().setTable(table.name());
        var grant = GrantLeaseRequest.newBuilder()
                .setTable(table.name())
                .setLeaseMillis(HOUR)
                .build();
        for (String name : List.of("a", "b", "c", "d")) {
            key = name;
            granted(acquire(claim(name))).orElseThrow();
            request.addLocksBuilder().setKey(copyFromUtf8(name)).setClaim(claim(name));
            request.addLeases(KvGrpc.newBlockingStub(channel).grantLease(grant).getLease());
        }
        release(claim("d"));
        request.addLeases(LeaseIds.of(7, 7));

        var response = locking().renewAll(request.build());

        var held = RenewAllResponse.Result.RESULT_HELD;
        var lost = RenewAllResponse.Result.RESULT_LOST;
        assertThat(response.getLocksList()).containsExactly(held, held, held, lost);
        assertThat(response.getLeasesList()).containsExactly(held, held, held, held, lost);
    }

    @ParameterizedTest
    @ValueSource(strings = {"flush", "delete", "older claim", "drop", "administrator"})
    void aLockWhoseKeyIsGoneIsFreeOnlyWhenItsHolderKnows(String how) {
        granted(acquire(claim("first"))).orElseThrow();
        switch (how) {
            case "flush" -> table.flush().await();
            case "delete" -> table.delete(key).await();
            case "older claim" -> table.set(key, "lock older 1000ms ").await();
            case "administrator" -> {
                var end = EndLockRequest.newBuilder().setTable(table.name()).setKey(copyFromUtf8(key));
                assertThat(locking().endLock(end.setClaimId("other").build()).getEnded())
                        .isFalse();
                assertThat(locking().endLock(end.setClaimId("first").build()).getEnded())
                        .isTrue();
                assertThat(describe().getLock().getIsEnding()).isTrue();
                assertThat(granted(acquire(claim("first"), 0)))
                        .as("a retry of the holder's call")
                        .isEmpty();
            }
            default -> dropAndCreate();
        }

        assertThat(granted(acquire(claim("early"), 0))).isEmpty();
        var next = waiting(claim("next"));
        assertThat(renew(claim("first")).getHeld()).isFalse();
        release(claim("first"));
        assertThat(granted(next)).isPresent();
    }

    private void dropAndCreate() {
        var admin = aitta.client().admin();
        admin.dropTable(DropTableRequest.newBuilder().setName(table.name()).build());
        admin.createTable(CreateTableRequest.newBuilder().setName(table.name()).build());
    }

    @Test
    void aLockThatAWaiterGetsAfterADropIsPausedByTheNextDrop() {
        granted(acquire(claim("first"))).orElseThrow();
        var second = waiting(claim("second"));
        dropAndCreate();
        release(claim("first"));
        try {
            granted(second).orElseThrow();
        } catch (StatusRuntimeException betweenTheTables) {
            granted(acquire(claim("second"))).orElseThrow();
        }

        dropAndCreate();

        assertThat(granted(acquire(claim("third"), 0))).isEmpty();
    }

    @Test
    void aRestoredClaimWhoseLeaseIsOverBlocksNobody() {
        granted(acquire(claim("first"))).orElseThrow();
        String backup = table.get(key).await().orElseThrow().utf8();
        release(claim("first"));
        table.set(key, backup).await();

        assertThat(renew(claim("first")).getHeld()).isFalse();
        assertThat(observe().next().hasClaim()).isFalse();
        assertThat(granted(acquire(claim("next"), 0))).isPresent();
    }

    @Test
    void noKeyOfALockExpiresByTheWallClock() {
        var options = TableOptions.newBuilder().setDefaultTimeToLiveMillis(HOUR);
        aitta.client()
                .admin()
                .alterTable(AlterTableRequest.newBuilder()
                        .setName(table.name())
                        .setOptions(options)
                        .build());
        granted(acquire(claim("first"))).orElseThrow();
        waiting(claim("next"));
        renew(claim("first"));

        assertThat(table.timeToLive(key).await().orElseThrow().remaining()).isEmpty();
    }

    @Test
    @Tag("slow")
    void theLockOfACrashedHolderIsRemovedThoughNobodyWaits() {
        granted(acquire(claim("crashed").toBuilder().setLeaseMillis(1_000).build()))
                .orElseThrow();

        awaitNoKeys();
        assertThat(granted(acquire(claim("next"), 0))).isPresent();
    }

    /** The frozen client is known by its claims' ids, by its connection, or not at all. */
    @ParameterizedTest
    @CsvSource({"0123456789abcdef_, true, 1", "any, false, 1", "any, true, 2"})
    @Tag("slow")
    void aFrozenClientGetsFewGrantsHoweverManyWaitersItHas(String prefix, boolean hasManyConnections, int grants) {
        granted(acquire(claim("first"))).orElseThrow();
        var frozen = new ArrayList<Iterator<AcquireResponse>>();
        for (int i = 0; i < 6; i++) {
            if (i == 0 || hasManyConnections) {
                channel = newChannel();
            }
            frozen.add(
                    waiting(claim(prefix + i).toBuilder().setLeaseMillis(1_000).build()));
        }
        channel = newChannel();
        var live = waiting(claim("live"));
        release(claim("first"));

        assertThat(isGranted(live) || isGranted(acquire(claim("live")))).isTrue();
        assertThat(frozen).filteredOn(LockServiceTest::isGranted).hasSize(grants);
    }

    /** False if the node asks for the call to be repeated. */
    private static boolean isGranted(Iterator<AcquireResponse> call) {
        try {
            return granted(call).isPresent();
        } catch (StatusRuntimeException failure) {
            assertThat(failure).hasMessageContaining("RESOURCE_EXHAUSTED").hasMessageContaining("repeat the call");
            return false;
        }
    }

    @Test
    void anObserverSeesEachHolder() {
        var holders = observe();
        assertThat(holders.next().hasClaim()).isFalse();
        granted(acquire(claim("leader"))).orElseThrow();
        assertThat(nextOtherThan(ObserveResponse.getDefaultInstance(), holders).getClaim())
                .isEqualTo(claim("leader"));

        release(claim("leader"));
        var leader = ObserveResponse.newBuilder().setClaim(claim("leader")).build();
        assertThat(nextOtherThan(leader, holders).hasClaim()).isFalse();
    }

    @Test
    void otherDataAndInvalidClaimsAreRejected() {
        table.set(key, "data").await();

        assertThatThrownBy(() -> granted(acquire(claim("a")))).hasMessageContaining("not a lock");
        assertThat(table.get(key).await().orElseThrow().utf8()).isEqualTo("data");
        assertThatThrownBy(() -> granted(acquire(claim("two words")))).hasMessageContaining("INVALID_ARGUMENT");
        assertThatThrownBy(
                        () -> renew(claim("a").toBuilder().setLeaseMillis(999).build()))
                .hasMessageContaining("between one second and one day");
    }

    private DescribeLockResponse describe() {
        return locking()
                .describeLock(DescribeLockRequest.newBuilder()
                        .setTable(table.name())
                        .setKey(copyFromUtf8(key))
                        .build());
    }

    private Iterator<ObserveResponse> observe() {
        return locking()
                .observe(ObserveRequest.newBuilder()
                        .setTable(table.name())
                        .setKey(copyFromUtf8(key))
                        .build());
    }

    private static ObserveResponse nextOtherThan(ObserveResponse known, Iterator<ObserveResponse> holders) {
        ObserveResponse next = holders.next();
        return next.equals(known) ? nextOtherThan(known, holders) : next;
    }

    private void awaitNoKeys() {
        Await.until(
                "the table is empty", () -> table.count(KeyRange.all()).await().keys() == 0);
    }

    private long logIndex(String ofTable) {
        var get = GetRequest.newBuilder().setTable(ofTable).setKey(copyFromUtf8(key));
        return KvGrpc.newBlockingStub(channel)
                .get(get.build())
                .getHeader()
                .getPositions(0)
                .getIndex();
    }

    private static Claim claim(String id) {
        return Claim.newBuilder()
                .setId(id)
                .setLeaseMillis(HOUR)
                .setHolder("I am " + id)
                .build();
    }

    private LockingGrpc.LockingBlockingStub locking() {
        return LockingGrpc.newBlockingStub(channel)
                .withDeadlineAfter(120, TimeUnit.SECONDS)
                .withInterceptors(MetadataUtils.newAttachHeadersInterceptor(metadata));
    }

    private AcquireRequest.Builder request(Claim claim) {
        return AcquireRequest.newBuilder()
                .setTable(table.name())
                .setKey(copyFromUtf8(key))
                .setClaim(claim);
    }

    private Iterator<AcquireResponse> acquire(Claim claim) {
        return locking().acquire(request(claim).build());
    }

    private Iterator<AcquireResponse> acquire(Claim claim, long waitMillis) {
        return locking().acquire(request(claim).setWaitMillis(waitMillis).build());
    }

    /** Returns the call when it has its place. */
    private Iterator<AcquireResponse> waiting(Claim claim) {
        var call = acquire(claim);
        assertThat(call.next().getAcquired()).isFalse();
        return call;
    }

    private static AcquireResponse last(Iterator<AcquireResponse> call) {
        var last = AcquireResponse.getDefaultInstance();
        while (call.hasNext()) {
            last = call.next();
        }
        return last;
    }

    /** Waits for the end of a call, and returns its token. */
    private static OptionalLong granted(Iterator<AcquireResponse> call) {
        AcquireResponse last = last(call);
        return last.getAcquired() ? OptionalLong.of(last.getToken()) : OptionalLong.empty();
    }

    private RenewResponse renew(Claim claim) {
        return locking()
                .renew(RenewRequest.newBuilder()
                        .setTable(table.name())
                        .setKey(copyFromUtf8(key))
                        .setClaim(claim)
                        .build());
    }

    private void release(Claim claim) {
        locking()
                .release(ReleaseRequest.newBuilder()
                        .setTable(table.name())
                        .setKey(copyFromUtf8(key))
                        .setClaim(claim)
                        .build());
    }
}
