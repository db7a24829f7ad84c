package io.aitta.client;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.SingleNodeFixture;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.proto.v1.Claim;
import io.aitta.proto.v1.KeepAliveRequest;
import io.aitta.proto.v1.RenewAllRequest;
import io.aitta.proto.v1.RenewAllResponse;
import io.aitta.proto.v1.RenewAllResponse.Result;
import io.aitta.proto.v1.RenewRequest;
import io.grpc.Status;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The batches of renewals. The leases here last five hours, and count from an hour ago, so they are due at once. */
@Timeout(60)
class RenewalsTest extends SingleNodeFixture {
    private static final Duration FIFTH = Duration.ofHours(1);
    private static final Duration LEASE = FIFTH.multipliedBy(5);

    @RegisterExtension
    final GrpcProxy proxy = new GrpcProxy(aitta.endpoint());

    private final AittaClient client = proxy.connect();
    private final AittaTable table = client.table("default");
    private final List<Renewals> started = new ArrayList<>();

    @AfterEach
    void close() {
        started.forEach(Renewals::detach);
        client.close();
    }

    /** Holds up the client's timer meanwhile, so that its next run finds all of them due. */
    private List<Renewals> start(List<? extends Holdings.Holding> holdings) {
        long sentNanos = LeaseClock.SYSTEM.nanos() - FIFTH.toNanos();
        synchronized (table.scope.holdings().renewals()) {
            holdings.forEach(holding -> started.add(Renewals.start(table.scope, holding, LEASE.toMillis(), sentNanos)));
        }
        return started;
    }

    private static boolean isRenewed(Renewals renewals) {
        return renewals.remaining().compareTo(FIFTH.multipliedBy(3)) > 0;
    }

    private Holdings.Granted granted() {
        return new Holdings.Granted("default", table.grantLease(LEASE).await());
    }

    private static Holdings.Claimed claimed(String key, String holder) {
        var claim =
                Claim.newBuilder().setId("id").setLeaseMillis(LEASE.toMillis()).setHolder(holder);
        return new Holdings.Claimed("default", ByteString.copyFromUtf8(key), claim.build());
    }

    private static RenewAllResponse allHeld(RenewAllRequest request) {
        return RenewAllResponse.newBuilder()
                .addAllLeases(Collections.nCopies(request.getLeasesCount(), Result.RESULT_HELD))
                .addAllLocks(Collections.nCopies(request.getLocksCount(), Result.RESULT_HELD))
                .build();
    }

    @Test
    void leasesOfAnyAgeBecomeDueAtAFewTimesAndNeverLate() {
        long fifth = Duration.ofSeconds(2).toNanos();
        var sent = LongStream.iterate(-fifth / 2, nanos -> nanos < fifth / 2, nanos -> nanos + fifth / 100)
                .boxed()
                .toList();

        assertThat(sent)
                .allSatisfy(nanos ->
                        assertThat(Renewals.renewalAfter(nanos, fifth) - nanos).isBetween(fifth * 3 / 4, fifth));
        assertThat(sent.stream()
                        .map(nanos -> Renewals.renewalAfter(nanos, fifth))
                        .distinct())
                .hasSizeLessThanOrEqualTo(9);
    }

    @Test
    void oneRequestRenewsLeasesAndFindsOthersLost() {
        var ended = granted();
        table.revokeLease(ended.id()).await();

        var all = start(List.of(granted(), ended, claimed("never taken", "")));

        all.get(1).lost().toCompletableFuture().join();
        all.get(2).lost().toCompletableFuture().join();
        assertThat(isRenewed(all.get(0))).isTrue();
        var request = proxy.requests(RenewAllRequest.class).getFirst();
        assertThat(List.of(request.getLeasesCount(), request.getLocksCount())).containsExactly(2, 1);
    }

    @Test
    void aRequestHasAtMostTenThousandRenewalsAndAboutAMebibyteOfClaims() {
        proxy.stub(RenewAllRequest.class, RenewalsTest::allHeld);
        var holdings = new ArrayList<Holdings.Holding>();
        IntStream.range(0, 10_001).forEach(i -> holdings.add(new Holdings.Granted("default", "lease" + i)));
        IntStream.range(0, 600).forEach(i -> holdings.add(claimed("lock" + i, "x".repeat(4_096))));

        var all = start(holdings);

        Await.until("all are renewed", () -> all.stream().allMatch(RenewalsTest::isRenewed));
        assertThat(proxy.requests(RenewAllRequest.class)).allSatisfy(request -> {
            assertThat(request.getLeasesCount() + request.getLocksCount()).isLessThanOrEqualTo(10_000);
            assertThat(request.getSerializedSize()).isLessThan(1_200_000);
        });
        assertThat(proxy.requests(RenewAllRequest.class).stream().distinct()).hasSize(4);
    }

    @Test
    void onlyTheRenewalsWithUnknownResultsAreRepeated() {
        proxy.stub(
                RenewAllRequest.class,
                request -> request.getLeasesCount() == 0
                        ? allHeld(request)
                        : allHeld(request).toBuilder()
                                .setLocks(0, Result.RESULT_UNSPECIFIED)
                                .build());

        var all = start(List.of(granted(), claimed("lock", "")));

        Await.until("all are renewed", () -> all.stream().allMatch(RenewalsTest::isRenewed));
        assertThat(proxy.requests(RenewAllRequest.class).getLast().getLeasesList())
                .isEmpty();
    }

    @ParameterizedTest
    @CsvSource({
        "UNIMPLEMENTED, METHOD_UNKNOWN",
        "FAILED_PRECONDITION, UPGRADE_NOT_FINALIZED",
        "PERMISSION_DENIED, PERMISSION_DENIED"
    })
    void aRejectedBatchIsRenewedOneByOne(Status.Code code, String reason) {
        proxy.stub(RenewAllRequest.class, _ -> {
            throw GrpcProxy.error(code, reason, "rejected", Duration.ZERO, Map.of());
        });

        var all = start(List.of(granted(), claimed("never taken", "")));

        all.get(1).lost().toCompletableFuture().join();
        Await.until("the lease is renewed", () -> isRenewed(all.get(0)));
        assertThat(proxy.requests(KeepAliveRequest.class)).isNotEmpty();
        assertThat(proxy.requests(RenewRequest.class)).isNotEmpty();
    }
}
