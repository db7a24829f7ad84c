package io.aitta.api.watch;

import static io.aitta.api.Requests.utf8;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.google.rpc.ErrorInfo;
import io.aitta.api.Eventually;
import io.aitta.api.FakeTopology;
import io.aitta.api.OpenServer;
import io.aitta.api.Rejections;
import io.aitta.api.StreamReader;
import io.aitta.common.NewTables;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.platform.config.LimitSettings;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.WatchRequest;
import io.aitta.proto.v1.WatchResponse;
import io.grpc.Status.Code;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Tests the change feed from the view of a client. The partitions behind the server are fakes. */
@Timeout(120)
class ChangeWatchTest {
    private static final int PARTITIONS = 16;

    private final OpenServer open =
            new OpenServer(OpenServer.GRPC, new LimitSettings(1024, 524_288, 100, 1 << 20, 8, 64 << 20, 4, 2, 6));

    @AfterEach
    void close() throws Exception {
        open.close();
    }

    private static PartitionId partition(int number) {
        return new PartitionId("default", 1, number);
    }

    private static PartitionId partitionOf(String key) {
        return partition(NewTables.partitionOf(key.getBytes(StandardCharsets.UTF_8), PARTITIONS));
    }

    private void set(String key, String value) {
        open.changes.set(partitionOf(key), key, ByteString.copyFromUtf8(value));
    }

    @Test
    void aWatchOfATableConfirmsItsStartAndThenSendsEveryChange() {
        set("before", "x");
        var watcher = watch(WatchRequest.newBuilder(), Integer.MAX_VALUE);
        watcher.stands();
        for (int i = 0; i < 100; i++) {
            set("key-" + i, "value-" + i);
        }
        Eventually.holds(() -> assertThat(watcher.events()).hasSize(100));
        assertThat(watcher.events())
                .allSatisfy(event -> assertThat(event.getKind()).isEqualTo(Event.Kind.KIND_SET))
                .allSatisfy(event -> assertThat(event.getTimestampMillis()).isEqualTo(1_000 + event.getIndex()))
                .extracting(event -> event.getValue().toStringUtf8())
                .contains("value-0", "value-99");
        for (int i = 0; i < PARTITIONS; i++) {
            int number = i;
            assertThat(watcher.events().stream()
                            .filter(event -> event.getPartition() == number)
                            .map(Event::getIndex))
                    .isSorted();
        }
    }

    @Test
    void aWatchOfAKeyOrOfAWholeTagReadsOnlyOnePartition() {
        var key = watch(WatchRequest.newBuilder().setKey(ByteString.copyFromUtf8("a")), Integer.MAX_VALUE);
        Eventually.holds(() -> assertThat(open.changes.watched()).containsExactly(partitionOf("a")));
        set("a", "1");
        set("b", "2");
        Eventually.holds(() -> assertThat(key.values()).containsExactly("1"));
        key.cancel();
        Eventually.holds(() -> assertThat(open.changes.waiting()).isZero());

        var tag = watch(WatchRequest.newBuilder().setPrefix(ByteString.copyFromUtf8("u{7}:")), Integer.MAX_VALUE);
        Eventually.holds(() -> assertThat(open.changes.watched()).containsExactly(partitionOf("u{7}:")));
        set("u{7}:name", "x");
        Eventually.holds(() -> assertThat(tag.values()).containsExactly("x"));
        tag.cancel();
        Eventually.holds(() -> assertThat(open.changes.waiting()).isZero());

        watch(WatchRequest.newBuilder().setPrefix(ByteString.copyFromUtf8("u{7")), Integer.MAX_VALUE);
        Eventually.holds(() -> assertThat(open.changes.watched()).hasSize(PARTITIONS));
    }

    @Test
    void everyKindOfChangeIsSentWithItsDetails() {
        var watcher = watch(WatchRequest.newBuilder(), Integer.MAX_VALUE);
        watcher.stands();
        open.changes.apply(
                partition(3),
                Change.newBuilder()
                        .setKind(Change.Kind.EXPIRY_CHANGED)
                        .setKey(ByteString.copyFromUtf8("k"))
                        .setVersion(7)
                        .setExpiresAtMillis(99)
                        .build(),
                Change.newBuilder()
                        .setKind(Change.Kind.EXPIRED)
                        .setKey(ByteString.copyFromUtf8("k"))
                        .setVersion(8)
                        .build(),
                Change.newBuilder()
                        .setKind(Change.Kind.RANGE_DELETED)
                        .setKey(ByteString.copyFromUtf8("a"))
                        .setTo(ByteString.copyFromUtf8("c"))
                        .build());
        Eventually.holds(() -> assertThat(watcher.events()).hasSize(3));
        assertThat(watcher.events().get(0))
                .isEqualTo(Event.newBuilder()
                        .setKind(Event.Kind.KIND_EXPIRY_CHANGED)
                        .setKey(ByteString.copyFromUtf8("k"))
                        .setVersion(7)
                        .setExpiresAtMillis(99)
                        .setTimestampMillis(1_001)
                        .setPartition(3)
                        .setIndex(1)
                        .build());
        assertThat(watcher.events().get(1).hasExpiresAtMillis()).isFalse();
        assertThat(watcher.events().get(2).getTo().toStringUtf8()).isEqualTo("c");
    }

    @Test
    void aTokenResumesAfterEverythingThatWasSentWithIt() {
        var first = watch(WatchRequest.newBuilder(), Integer.MAX_VALUE);
        first.stands();
        for (int i = 0; i < 20; i++) {
            set("key-" + i, "1");
        }
        Eventually.holds(() -> assertThat(first.events()).hasSize(20));
        Eventually.holds(() -> assertThat(first.lastToken().isEmpty()).isFalse());
        var token = first.lastToken();
        first.cancel();
        for (int i = 0; i < 20; i++) {
            set("key-" + i, "2");
        }
        var again = watch(WatchRequest.newBuilder().setToken(token), Integer.MAX_VALUE);
        Eventually.holds(() -> assertThat(again.events()).hasSize(20));
        assertThat(again.values()).containsOnly("2");
        var narrower = watch(
                WatchRequest.newBuilder()
                        .setKey(ByteString.copyFromUtf8("key-3"))
                        .setToken(token),
                Integer.MAX_VALUE);
        Eventually.holds(() -> assertThat(narrower.values()).containsExactly("2"));
    }

    @Test
    void anExpiredTokenIsRejectedWithTheOldestValidToken() throws Exception {
        var first = watch(WatchRequest.newBuilder(), Integer.MAX_VALUE);
        first.stands();
        for (int i = 0; i < 10; i++) {
            open.changes.set(partition(3), "k" + i, ByteString.copyFromUtf8("v" + i));
            open.changes.set(partition(5), "k" + i, ByteString.copyFromUtf8("w" + i));
        }
        open.changes.forgetUpTo(partition(3), 6);
        open.changes.forgetUpTo(partition(5), 8);
        var late = watch(WatchRequest.newBuilder().setToken(first.seen.get(0).getToken()), 1);
        Eventually.holds(() -> assertThat(late.failure).isNotNull());
        var rejection = new Rejections(late.failure).with(Code.FAILED_PRECONDITION, "TOKEN_EXPIRED");
        var oldest = ByteString.copyFrom(Base64.getDecoder()
                .decode(OpenServer.detail(rejection.failure(), ErrorInfo.class).getMetadataOrThrow("oldest_token")));
        var again = watch(WatchRequest.newBuilder().setToken(oldest), Integer.MAX_VALUE);
        Eventually.holds(() ->
                assertThat(again.values()).contains("v6", "v9", "w8", "w9").hasSize(6));
    }

    /** The log continues at a lower index, so the watch would skip new entries. */
    @Test
    void aForcedRecoveryEndsWatchesAndTheirTokens() {
        var running = watch(WatchRequest.newBuilder(), Integer.MAX_VALUE);
        running.stands();
        open.topology.recover();
        set("k", "v");
        var resumed =
                watch(WatchRequest.newBuilder().setToken(running.seen.get(0).getToken()), 1);
        for (var watcher : List.of(running, resumed)) {
            Eventually.holds(() -> assertThat(watcher.failure).isNotNull());
            new Rejections(watcher.failure).with(Code.FAILED_PRECONDITION, "TOKEN_EXPIRED");
        }

        var fresh = watch(WatchRequest.newBuilder(), Integer.MAX_VALUE);
        fresh.stands();
        watch(WatchRequest.newBuilder().setToken(fresh.seen.get(0).getToken()), 1)
                .stands();
    }

    @Test
    void aConsumerThatFallsBehindTheRetentionGetsAnError() {
        var slow = watch(WatchRequest.newBuilder(), 1);
        slow.stands();
        var large = ByteString.copyFrom(new byte[100_000]);
        for (int i = 0; i < 200; i++) {
            open.changes.set(partition(3), "k", large);
        }
        // The server may read some changes ahead for this client, but not all.
        Eventually.holds(() -> assertThat(open.changes.waiting()).isLessThan(PARTITIONS));
        open.changes.forgetUpTo(partition(3), 199);
        slow.request(1_000);
        Eventually.holds(() -> assertThat(slow.failure).isNotNull());
        new Rejections(slow.failure).with(Code.FAILED_PRECONDITION, "TOKEN_EXPIRED");
        assertThat(slow.events()).hasSizeLessThan(100);
    }

    @Test
    @Tag("slow")
    void aSlowConsumerGetsBackpressureAndDelaysNoOtherConsumer() {
        var slow = watch(WatchRequest.newBuilder(), 1);
        var quick = watch(WatchRequest.newBuilder(), Integer.MAX_VALUE);
        slow.stands();
        quick.stands();
        var large = ByteString.copyFrom(new byte[100_000]);
        for (int i = 0; i < 300; i++) {
            open.changes.set(partition(i % PARTITIONS), "k" + i, large);
        }
        // Each failed hasSize would print megabytes of events.
        Eventually.holds(() -> assertThat(quick.events().size()).isEqualTo(300));
        quick.cancel();
        Eventually.holds(() -> assertThat(open.changes.waiting()).isZero());
        int asked = open.changes.asked();
        for (int i = 300; i < 400; i++) {
            open.changes.set(partition(i % PARTITIONS), "k" + i, large);
        }
        assertThat(open.changes.asked()).isEqualTo(asked);
        slow.request(10_000);
        Eventually.holds(() -> assertThat(slow.events().size()).isEqualTo(400));
        for (int i = 0; i < PARTITIONS; i++) {
            int number = i;
            assertThat(slow.events().stream()
                            .filter(event -> event.getPartition() == number)
                            .map(Event::getIndex))
                    .isSorted()
                    .doesNotHaveDuplicates();
        }
    }

    @Test
    void anEntryLargerThanAResponseIsSentInPartsWithTheTokenLast() {
        var watcher = watch(WatchRequest.newBuilder(), Integer.MAX_VALUE);
        watcher.stands();
        var changes = new Change[40];
        for (int i = 0; i < changes.length; i++) {
            changes[i] = Change.newBuilder()
                    .setKind(Change.Kind.SET)
                    .setKey(ByteString.copyFromUtf8("k" + i))
                    .setValue(ByteString.copyFrom(new byte[200_000]))
                    .build();
        }
        open.changes.apply(partition(1), changes);
        Eventually.holds(() -> assertThat(watcher.events().size()).isEqualTo(40));
        Eventually.holds(() -> assertThat(watcher.lastToken().isEmpty()).isFalse());
        var parts = watcher.seen.stream()
                .filter(response -> response.getEventsCount() > 0)
                .toList();
        assertThat(parts).hasSizeGreaterThan(10);
        assertThat(parts.subList(0, parts.size() - 1))
                .allSatisfy(part -> assertThat(part.getToken().isEmpty()).isTrue());
    }

    @Test
    void anInvalidWatchRequestIsRejected() {
        rejected(WatchRequest.newBuilder().setTable("nope"), Code.NOT_FOUND, "TABLE_NOT_FOUND");
        rejected(WatchRequest.newBuilder().setKey(ByteString.EMPTY), Code.INVALID_ARGUMENT, "EMPTY_KEY");
        rejected(
                WatchRequest.newBuilder().setPrefix(ByteString.copyFrom(new byte[2_000])),
                Code.INVALID_ARGUMENT,
                "KEY_TOO_LARGE");
        rejected(
                WatchRequest.newBuilder().setToken(ByteString.copyFromUtf8("rubbish")),
                Code.INVALID_ARGUMENT,
                "BAD_TOKEN");
        var narrow = watch(WatchRequest.newBuilder().setKey(ByteString.copyFromUtf8("a")), 1);
        narrow.stands();
        rejected(WatchRequest.newBuilder().setToken(narrow.lastToken()), Code.INVALID_ARGUMENT, "BAD_TOKEN");
        var wide = watch(WatchRequest.newBuilder(), 1);
        wide.stands();
        var random = new Random(7);
        for (int i = 0; i < 50; i++) {
            byte[] forged = wide.lastToken().toByteArray();
            forged[random.nextInt(forged.length)] ^= (byte) (1 << random.nextInt(8));
            rejected(
                    WatchRequest.newBuilder().setToken(ByteString.copyFrom(forged)),
                    Code.INVALID_ARGUMENT,
                    "BAD_TOKEN");
        }
    }

    /** The other cluster may never reach the log indexes of the token, and the watch would stay silent forever. */
    @Test
    void aTokenOfAnotherClusterIsRejected() {
        var watcher = watch(WatchRequest.newBuilder(), 1);
        watcher.stands();
        open.topology.publish(
                open.topology.current().toBuilder().setClusterId("restored").build());
        rejected(WatchRequest.newBuilder().setToken(watcher.lastToken()), Code.INVALID_ARGUMENT, "BAD_TOKEN");
    }

    /** The table was recreated while this node was down, and other nodes can resume the watch. */
    @Test
    void aTokenOfATableThatThisNodeDoesNotKnowYetGetsARetryableError() {
        var old = open.topology.current();
        var now = old.toBuilder().setEpoch(old.getEpoch() + 1);
        now.getTablesBuilder(0).setCreatedEpoch(now.getEpoch());
        open.topology.publish(now.build());
        var watcher = watch(WatchRequest.newBuilder(), 1);
        watcher.stands();
        open.topology.publish(old);
        var again = watch(WatchRequest.newBuilder().setToken(watcher.lastToken()), 1);
        Eventually.holds(() -> assertThat(again.failure).isNotNull());
        new Rejections(again.failure)
                .with(Code.UNAVAILABLE, "PARTITION_NOT_FOUND")
                .toBeRetried();
    }

    @Test
    void aDroppedTableClosesTheWatchAndALostPartitionIsRetryable() {
        var watcher = watch(WatchRequest.newBuilder(), 10);
        watcher.stands();
        Eventually.holds(() -> assertThat(open.changes.waiting()).isEqualTo(PARTITIONS));
        open.changes.rejectAll(ErrorReason.NO_QUORUM);
        Eventually.holds(() -> assertThat(watcher.failure).isNotNull());
        new Rejections(watcher.failure).with(Code.UNAVAILABLE, "NO_QUORUM").toBeRetried();

        var other = watch(WatchRequest.newBuilder(), 10);
        other.stands();
        Eventually.holds(() -> assertThat(open.changes.waiting()).isEqualTo(PARTITIONS));
        open.topology.publish(FakeTopology.of(4, "another", 16));
        open.changes.rejectAll(ErrorReason.PARTITION_NOT_FOUND);
        Eventually.holds(() -> assertThat(other.failure).isNotNull());
        new Rejections(other.failure).with(Code.NOT_FOUND, "TABLE_NOT_FOUND");
    }

    /** The key "a" has slot 15495, which moves from partition 15 to 16 and then to 17. */
    @Test
    void watchesAndTokensFollowSplitsThatTheNodeHasNotHeardOf() {
        var ofKey = WatchRequest.newBuilder().setKey(utf8("a"));
        var table = watch(WatchRequest.newBuilder(), Integer.MAX_VALUE);
        table.stands();
        var before = table.lastToken();
        open.changes.set(partition(15), "a", utf8("1"));
        open.changes.split(partition(15), partition(16), 15_424);
        open.changes.set(partition(16), "a", utf8("2"));
        open.changes.split(partition(16), partition(17), 15_488);
        open.changes.set(partition(17), "a", utf8("3"));
        Eventually.holds(() -> assertThat(table.values()).containsExactly("1", "2", "3"));
        Eventually.holds(() -> assertThat(table.lastToken().isEmpty()).isFalse());
        var after = table.lastToken();
        table.cancel();

        // This no longer concerns the key.
        open.changes.apply(
                partition(15),
                Change.newBuilder()
                        .setKind(Change.Kind.RANGE_DELETED)
                        .setKey(utf8("a"))
                        .build());
        open.changes.set(partition(17), "a", utf8("4"));
        var early = watch(ofKey.setToken(before), Integer.MAX_VALUE);
        var late = watch(ofKey.setToken(after), Integer.MAX_VALUE);
        Eventually.holds(() -> assertThat(early.values()).containsExactly("1", "2", "3", "4"));
        Eventually.holds(() -> assertThat(late.values()).containsExactly("4"));
        Eventually.holds(() -> assertThat(open.changes.watched()).containsExactly(partition(17)));
    }

    @Test
    void aWatchStartsWhileTheTopologyAndTheLogsDisagree() {
        open.topology.splitAt(15, 15_424);
        open.changes.owns(partition(15), SlotRange.evenPart(15, PARTITIONS));
        open.changes.split(partition(0), partition(17), 512);
        var watcher = watch(WatchRequest.newBuilder(), Integer.MAX_VALUE);
        Eventually.holds(() -> assertThat(open.topology.listeners)
                .as("requests that wait for routes")
                .isNotEmpty());
        open.topology.splitAt(0, 512);
        watcher.stands();
        open.changes.set(partition(15), "a", utf8("1"));
        open.changes.split(partition(15), partition(16), 15_424);
        open.changes.set(partition(16), "a", utf8("2"));
        Eventually.holds(() -> assertThat(watcher.values()).containsExactly("1", "2"));
        Eventually.holds(() -> assertThat(open.changes.waiting()).isEqualTo(PARTITIONS + 2));
    }

    @Test
    void theOldestTokenIncludesAChildWhoseSplitEntryWasPurged() {
        var first = watch(WatchRequest.newBuilder(), 1);
        first.stands();
        open.changes.split(partition(15), partition(16), 15_424);
        open.topology.splitAt(15, 15_424);
        open.changes.forgetUpTo(partition(15), 1);
        var late = watch(WatchRequest.newBuilder().setToken(first.lastToken()), 1);
        Eventually.holds(() -> assertThat(late.failure).isNotNull());
        var oldest = Base64.getDecoder()
                .decode(OpenServer.detail(late.failure, ErrorInfo.class).getMetadataOrThrow("oldest_token"));
        open.changes.set(partition(16), "a", utf8("1"));
        var again = watch(WatchRequest.newBuilder().setToken(ByteString.copyFrom(oldest)), Integer.MAX_VALUE);
        Eventually.holds(() -> assertThat(again.values()).containsExactly("1"));
    }

    private void rejected(WatchRequest.Builder request, Code code, String reason) {
        var watcher = watch(request, 1);
        Eventually.holds(() -> assertThat(watcher.failure).isNotNull());
        new Rejections(watcher.failure).with(code, reason);
    }

    private Watcher watch(WatchRequest.Builder request, int wanted) {
        var watcher = new Watcher(wanted);
        if (request.getTable().isEmpty()) {
            request.setTable("default");
        }
        KvGrpc.newStub(open.channel).watch(request.build(), watcher);
        return watcher;
    }

    private static final class Watcher extends StreamReader<WatchResponse> {
        Watcher(int wanted) {
            super(wanted);
        }

        void stands() {
            Eventually.holds(() -> {
                if (failure != null) {
                    throw failure;
                }
                assertThat(seen).isNotEmpty();
                assertThat(seen.get(0).getToken().isEmpty()).isFalse();
                assertThat(seen.get(0).getEventsList()).isEmpty();
            });
        }

        List<Event> events() {
            return seen.stream()
                    .flatMap(response -> response.getEventsList().stream())
                    .toList();
        }

        List<String> values() {
            return events().stream()
                    .map(event -> event.getValue().toStringUtf8())
                    .toList();
        }

        /** The token in the last response, which continues after everything that was sent; empty if it has none yet. */
        ByteString lastToken() {
            return seen.get(seen.size() - 1).getToken();
        }
    }
}
