package io.aitta.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.SingleNodeFixture;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.GrantLeaseRequest;
import io.aitta.proto.v1.GrantLeaseResponse;
import io.aitta.proto.v1.TakeSnapshotResponse;
import io.grpc.Status;
import java.time.Duration;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** The snapshots and leases that a node has made for responses which never arrive. */
@Timeout(60)
class LostResponsesTest extends SingleNodeFixture {
    private static final Duration HOUR = Duration.ofHours(1);

    @RegisterExtension
    final GrpcProxy proxy = new GrpcProxy(aitta.endpoint());

    private AittaClient client;
    private AittaTable table;

    @BeforeEach
    void connect() {
        client = proxy.connect();
        table = client.table("default");
    }

    @AfterEach
    void close() {
        client.close();
    }

    @Test
    void closingASnapshotAlsoClosesThatOfALostResponse() {
        proxy.loseNextResponse();
        table.snapshot().close();

        assertThat(proxy.responses(TakeSnapshotResponse.class)).hasSize(2);
        awaitNoSnapshots();
    }

    @Test
    void aSnapshotIsClosedIfItsCallerStopsWaitingForIt() {
        Thread.currentThread().interrupt();
        try {
            // On a slow machine, the response can overtake the wait.
            table.snapshot().close();
        } catch (AittaException.Unavailable interrupted) {
            assertThat(interrupted).hasMessageContaining("interrupted");
        }
        assertThat(Thread.interrupted()).isTrue();

        awaitNoSnapshots();
    }

    @Test
    void aRetriedGrantGetsTheLeaseOfTheLostResponse() {
        proxy.loseNextResponse();
        try (var lease = table.lease(HOUR)) {
            assertThat(proxy.responses(GrantLeaseResponse.class))
                    .map(GrantLeaseResponse::getLease)
                    .containsExactly(lease.id(), lease.id());
        }
    }

    @Test
    void aNodeThatKnowsNoRequestIdGrantsALeaseWithoutOne() {
        proxy.rejectNext(Status.Code.INVALID_ARGUMENT, "BAD_FIELD", "has no field 3");
        table.lease(HOUR).close();
        assertThat(proxy.requests(GrantLeaseRequest.class))
                .map(request -> request.getRequestId().isEmpty())
                .containsExactly(false, true);

        assertThatThrownBy(() -> table.grantLease(Duration.ofMillis(1)).await())
                .isInstanceOfSatisfying(
                        AittaException.Rejected.class,
                        e -> assertThat(e.reason()).isEqualTo(ErrorReason.BAD_LEASE));
    }

    private void awaitNoSnapshots() {
        Await.until("all snapshots are closed", () -> {
            var taken = proxy.responses(TakeSnapshotResponse.class);
            return !taken.isEmpty()
                    && taken.stream().map(TakeSnapshotResponse::getSnapshot).allMatch(LostResponsesTest::isGone);
        });
    }

    private static boolean isGone(ByteString snapshot) {
        try {
            aitta.client().table("default").atSnapshot(snapshot).exists("k").await();
            return false;
        } catch (AittaException.Rejected rejected) {
            return rejected.reason() == ErrorReason.SNAPSHOT_EXPIRED;
        }
    }
}
