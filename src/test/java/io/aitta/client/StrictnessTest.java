package io.aitta.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;
import static org.assertj.core.api.Assertions.assertThatNullPointerException;

import com.google.protobuf.ByteString;
import io.aitta.SingleNodeFixture;
import io.aitta.proto.v1.LockingGrpc;
import io.aitta.proto.v1.ObserveRequest;
import io.grpc.ManagedChannelBuilder;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** No conversion of an argument or a result changes its meaning. */
@Timeout(60)
class StrictnessTest extends SingleNodeFixture {
    private final AittaTable table = aitta.client().table("default");

    @Test
    void textThatWasCutWithinACharacterIsRejected() {
        String whole = "k\uD83D\uDE00";
        for (String cut : List.of(whole.substring(0, 2), whole.substring(2), "\uD83Dk")) {
            List<ThrowingCallable> uses = List.of(
                    () -> table.set(cut, "v"),
                    () -> table.set("k", cut),
                    () -> table.multiSet(Map.of(cut, "v")),
                    () -> table.execute("SET", cut, "v"),
                    () -> table.typed(Codec.string()).set("k", cut),
                    () -> table.mutex(cut),
                    () -> table.mutex("lock").withHolder(cut),
                    () -> LeaseOptions.DEFAULT.beside(cut),
                    () -> LeaseOptions.DEFAULT.withHolder(cut),
                    () -> table.register(cut, "v", Duration.ofHours(1)),
                    () -> Operation.delete(cut),
                    () -> Condition.hasValue(cut),
                    () -> Transaction.builder().when(cut, Condition.absent()),
                    () -> KeyRange.ofPrefix(cut),
                    () -> KeyRange.ofTag(cut),
                    () -> WatchTarget.key(cut),
                    () -> WatchTarget.prefix(cut));
            assertThat(uses)
                    .allSatisfy(use ->
                            assertThatIllegalArgumentException().isThrownBy(use).withMessageContaining("surrogate"));
        }
        table.set(whole, whole).await();
        assertThat(table.get(whole).await().orElseThrow().utf8()).isEqualTo(whole);
    }

    @Test
    void aBinaryValueIsNotReadAsText() {
        table.set("k", new byte[] {-1}).await();
        assertThatIllegalStateException().isThrownBy(table.get("k").await().orElseThrow()::utf8);
    }

    @Test
    void anEmptyHashTagDoesNotSelectAllKeys() {
        assertThatIllegalArgumentException().isThrownBy(() -> KeyRange.ofTag(""));
        assertThatIllegalArgumentException()
                .isThrownBy(() -> KeyRange.ofPrefix("user:").withTag(ByteString.EMPTY));
    }

    @Test
    void aMissingFileOfAuthoritiesDoesNotSelectTheDefaultOnes() {
        assertThatNullPointerException().isThrownBy(() -> AittaClient.builder().tls(null));
    }

    @Test
    @SuppressWarnings("try")
    void aLeaseIsRoundedUp() throws InterruptedException {
        var channel =
                ManagedChannelBuilder.forTarget(endpoints()).usePlaintext().build();
        var mutex = table.mutex("rounded").withLease(Duration.ofSeconds(60).plusNanos(1));
        try (var lease = mutex.acquire()) {
            var request = ObserveRequest.newBuilder().setTable("default").setKey(ByteString.copyFromUtf8("rounded"));
            var holder = LockingGrpc.newBlockingStub(channel).observe(request.build());
            assertThat(holder.next().getClaim().getLeaseMillis()).isEqualTo(60_001);
        } finally {
            channel.shutdownNow();
        }
    }

    @Test
    void aPollOfLessThanAMillisecondWaits() {
        var timeout = Duration.ofNanos(900_000);
        try (var feed = table.watch(WatchTarget.key("idle"))) {
            for (int i = 0; i < 20; i++) {
                long start = System.nanoTime();
                assertThat(feed.poll(timeout)).isEmpty();
                assertThat(System.nanoTime() - start).isGreaterThanOrEqualTo(timeout.toNanos());
            }
        }
    }
}
