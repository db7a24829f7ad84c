package io.aitta.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.fasterxml.jackson.core.type.TypeReference;
import com.fasterxml.jackson.databind.ObjectMapper;
import io.aitta.SingleNodeFixture;
import io.aitta.proto.v1.Claim;
import io.aitta.proto.v1.ErrorReason;
import java.util.List;
import java.util.Map;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
class TypedTableTest extends SingleNodeFixture {
    record User(String name, int visits) {}

    private static final ObjectMapper JSON = new ObjectMapper();
    private static final User ANN = new User("Ann", 1);
    private static final User BOB = new User("Bob", 2);

    private final AittaTable table = aitta.client().table("default");
    private final TypedTable<String, User> users = table.typed(JacksonCodec.of(JSON, User.class));

    @Test
    void eachCodecReadsWhatItHasWritten() {
        users.set("ann", ANN).await();
        assertThat(users.get("ann").await()).contains(ANN);
        assertThat(table.typed(Codec.string()).get("ann").await()).contains("{\"name\":\"Ann\",\"visits\":1}");

        var lists = table.typed(JacksonCodec.of(JSON, new TypeReference<List<User>>() {}));
        lists.set("all", List.of(ANN, BOB)).await();
        assertThat(lists.get("all").await()).contains(List.of(ANN, BOB));

        var claims = table.typed(JacksonCodec.of(JSON, Integer.class), Codec.protobuf(Claim.parser()));
        var claim = Claim.newBuilder().setId("x").build();
        claims.set(7, claim).await();
        assertThat(claims.get(7).await()).contains(claim);
        assertThat(claims.delete(7).await()).isTrue();
        assertThat(claims.get(7).await()).isEmpty();
    }

    @Test
    void anEntryHasTheVersionForAConditionalWrite() {
        users.set("ann", ANN).await();
        long version = users.getEntry("ann").await().orElseThrow().version();
        var ifUnchanged = SetOptions.DEFAULT.onlyIf(Condition.hasVersion(version));
        assertThat(users.set("ann", BOB, ifUnchanged).await().applied()).isTrue();
        assertThat(users.set("ann", ANN, ifUnchanged).await().applied()).isFalse();
    }

    @Test
    void batchesScansAndWatchesAreDecoded() throws Exception {
        try (var feed = table.watch(WatchTarget.key("ann"))) {
            feed.standing().toCompletableFuture().get();
            users.multiSet(Map.of("ann", ANN, "bob", BOB)).await();

            assertThat(users.multiGet(List.of("bob", "nobody", "ann")).await())
                    .containsExactly(Map.entry("bob", BOB), Map.entry("ann", ANN));
            var scan = users.scan(KeyRange.all(), ScanOptions.DEFAULT.ordered());
            assertThat(Collector.of(scan).request(1).items.take().value()).isEqualTo(ANN);
            assertThat(List.of(scan.next().key(), scan.next().key())).containsExactly("ann", "bob");
            assertThat(scan.stream()).map(TypedTable.Entry::value).containsExactly(ANN, BOB);
            assertThat(scan.iterator().next().key()).isEqualTo("ann");

            users.delete("ann").await();
            var events = Collector.of(users.events(feed)).request(2).items;
            assertThat(events.take().value()).contains(ANN);
            var deleted = events.take();
            assertThat(deleted.key()).contains("ann");
            assertThat(deleted.value()).isEmpty();
        }
    }

    @Test
    void dataThatCannotBeDecodedIsRejectedWithItsKey() {
        table.set("odd", new byte[] {(byte) 0xff}).await();
        assertIsRejected(users.get("odd")::await);
        assertIsRejected(table.typed(Codec.string()).get("odd")::await);
        assertIsRejected(
                Collector.of(users.scan(KeyRange.all(), ScanOptions.DEFAULT)).request(1).end::join);

        table.delete("odd").await();
        table.execute("RPUSH", "odd", "a").await();
        assertIsRejected(table.typed(Codec.string()).scan(KeyRange.all(), ScanOptions.DEFAULT)::next);
    }

    private static void assertIsRejected(ThrowingCallable read) {
        assertThatThrownBy(read)
                .hasMessageContaining("'odd' cannot be decoded")
                .matches(failure -> AittaException.of(failure).reason() == ErrorReason.WRONG_TYPE);
    }
}
