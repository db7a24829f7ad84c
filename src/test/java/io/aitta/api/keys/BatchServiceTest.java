package io.aitta.api.keys;

import static io.aitta.api.Rejections.rejected;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.api.Eventually;
import io.aitta.api.FakePartitions;
import io.aitta.api.OpenServer;
import io.aitta.common.NewTables;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.v1.Acknowledgement;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.KeyDelete;
import io.aitta.proto.v1.KeyError;
import io.aitta.proto.v1.KeyRead;
import io.aitta.proto.v1.KeyValue;
import io.aitta.proto.v1.KeyWrite;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.MultiDeleteRequest;
import io.aitta.proto.v1.MultiGetRequest;
import io.aitta.proto.v1.MultiSetRequest;
import io.aitta.proto.v1.Position;
import io.aitta.proto.v1.RequestHeader;
import io.aitta.proto.v1.Session;
import io.grpc.Status.Code;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class BatchServiceTest {
    private final OpenServer open = new OpenServer();
    private final KvGrpc.KvBlockingStub kv =
            KvGrpc.newBlockingStub(open.channel).withMaxInboundMessageSize(16 << 20);

    @AfterEach
    void close() throws Exception {
        open.close();
    }

    @Test
    void outcomesComeInTheOrderOfTheInputOverAllPartitions() {
        var keys = IntStream.range(0, 100).mapToObj(i -> "key-" + i).toList();
        List<KeyWrite> writes = kv.multiSet(multiSet(keys, "v")).getWritesList();
        assertThat(writes).hasSize(100).noneMatch(KeyWrite::hasError);
        List<KeyRead> reads = kv.multiGet(multiGet(keys)).getReadsList();
        assertThat(reads).hasSize(100).allMatch(KeyRead::getFound);
        for (int i = 0; i < 100; i++) {
            assertThat(reads.get(i).getValue().toStringUtf8()).isEqualTo("v" + i);
            assertThat(reads.get(i).getVersion()).isEqualTo(writes.get(i).getVersion());
        }
        assertThat(open.partitions.reads).as("one read for each partition").hasSize(16);
    }

    @Test
    void eachEntryHasItsOwnOutcome() {
        var keys = List.of("done", "rejected", "unknown", "done-too");
        open.partitions.onWrite = (partition, operation) -> switch (operation
                .getSet()
                .getKey()
                .toStringUtf8()) {
            case "rejected" ->
                CompletableFuture.completedFuture(new Rejection(ErrorReason.NO_QUORUM, "one of three is up"));
            case "unknown" -> CompletableFuture.completedFuture(new WriteReply.Unknown("timed out"));
            default -> null;
        };
        List<KeyWrite> writes = kv.multiSet(multiSet(keys, "v")).getWritesList();
        assertThat(writes.get(0).getVersion()).isPositive();
        assertThat(writes.get(1).getError())
                .isEqualTo(error(KeyError.Kind.KIND_UNAVAILABLE, "NO_QUORUM", "one of three is up"));
        assertThat(writes.get(2).getError())
                .isEqualTo(error(KeyError.Kind.KIND_OUTCOME_UNKNOWN, "OUTCOME_UNKNOWN", "timed out"));
        assertThat(writes.get(3).getVersion()).isPositive();
    }

    @Test
    void theKeysOfAnUnreadablePartitionFailAndTheOthersAreRead() {
        var keys = IntStream.range(0, 50).mapToObj(i -> "key-" + i).toList();
        kv.multiSet(multiSet(keys, "v"));
        open.partitions.onRead = (partition, wanted) -> partition.partition() != 3
                ? null
                : CompletableFuture.completedFuture(new Rejection(ErrorReason.NO_PRIMARY, "none yet"));
        List<KeyRead> reads = kv.multiGet(multiGet(keys)).getReadsList();
        for (int i = 0; i < 50; i++) {
            boolean unreadable = NewTables.partitionOf(keys.get(i).getBytes(), 16) == 3;
            assertThat(reads.get(i).hasError()).isEqualTo(unreadable);
            assertThat(reads.get(i).getFound()).isEqualTo(!unreadable);
        }
    }

    @Test
    void theLastEntryOfADuplicateKeyIsWritten() {
        var writes = kv.multiSet(multiSet(List.of("k", "other", "k"), "v")).getWritesList();
        assertThat(writes).hasSize(3).allMatch(write -> write.getVersion() > 0);
        assertThat(writes.get(0)).isEqualTo(writes.get(2));
        assertThat(open.partitions.writes)
                .filteredOn(write ->
                        write.operation().getSet().getKey().toStringUtf8().equals("k"))
                .extracting(write -> write.operation().getSet().getValue().toStringUtf8())
                .containsExactly("v2");
        var reads = kv.multiGet(multiGet(List.of("k", "k", "missing"))).getReadsList();
        assertThat(reads.get(0).getValue().toStringUtf8()).isEqualTo("v2");
        assertThat(reads.get(1)).isEqualTo(reads.get(0));
        assertThat(reads.get(2)).isEqualTo(KeyRead.getDefaultInstance());
        var deletes = kv.multiDelete(multiDelete("k", "missing", "k")).getDeletesList();
        assertThat(deletes).extracting(KeyDelete::getExisted).containsExactly(true, false, false);
    }

    @Test
    void eachEntryHasAStampOfItsOwn() {
        var session = Session.newBuilder()
                .setClientId(ByteString.copyFrom(new byte[16]))
                .setSequence(7);
        kv.multiSet(multiSet(List.of("a", "b"), "v").toBuilder()
                .setHeader(RequestHeader.newBuilder().setSession(session))
                .build());
        assertThat(open.partitions.writes)
                .extracting(write -> write.operation().getSession().getItem())
                .containsExactlyInAnyOrder(0, 1);
        assertThat(open.partitions.writes)
                .extracting(write -> write.operation().getSession().getSequence())
                .containsOnly(7L);
    }

    @Test
    void anEmptyRequestGetsAnEmptyResponse() {
        assertThat(kv.multiSet(multiSet(List.of(), "v")).getWritesList()).isEmpty();
        assertThat(kv.multiGet(multiGet(List.of())).getReadsList()).isEmpty();
    }

    @Test
    void oneBadEntryRejectsAllBeforeAnythingIsWritten() {
        rejected(() -> kv.multiSet(multiSet(List.of("good", ""), "v")))
                .with(Code.INVALID_ARGUMENT, "EMPTY_KEY")
                .blaming("entries[1].key");
        rejected(() -> kv.multiGet(multiGet(List.of("good", "k".repeat(2000)))))
                .with(Code.INVALID_ARGUMENT, "KEY_TOO_LARGE")
                .blaming("keys[1]");
        assertThat(open.partitions.writes).isEmpty();
    }

    @Test
    void tooManyKeysAreRejected() {
        var keys = IntStream.range(0, 101).mapToObj(i -> "key-" + i).toList();
        rejected(() -> kv.multiSet(multiSet(keys, "v")))
                .with(Code.INVALID_ARGUMENT, "TOO_MANY_KEYS")
                .saying("101", "100", "aitta.limits.keys-per-request");
        rejected(() -> kv.multiGet(multiGet(keys))).with(Code.INVALID_ARGUMENT, "TOO_MANY_KEYS");
    }

    @Test
    void tooManyBytesAreRejected() {
        rejected(() -> kv.multiSet(multiSet(List.of("a", "b", "c"), "v".repeat(400_000))))
                .with(Code.INVALID_ARGUMENT, "REQUEST_TOO_LARGE")
                .saying("aitta.limits.request-bytes");
        assertThat(open.partitions.writes).isEmpty();
    }

    @Test
    void aResponseThatWouldGrowTooLargeOmitsValuesAndMarksThem() {
        var keys = List.of("a", "b", "c");
        keys.forEach(key -> kv.multiSet(multiSet(List.of(key), "v".repeat(400_000))));
        List<KeyRead> reads = kv.multiGet(multiGet(keys)).getReadsList();
        assertThat(reads).filteredOn(KeyRead::getFound).hasSize(2);
        assertThat(reads)
                .filteredOn(KeyRead::hasError)
                .singleElement()
                .satisfies(read -> assertThat(read.getError().getReason()).isEqualTo("RESPONSE_TOO_LARGE"));
    }

    @Test
    void theKeysOfAPartitionAreOneReadUntilTheResponseIsFull() {
        kv.multiSet(multiSet(List.of("{t}"), "v".repeat(500_000)));
        var keys = Collections.nCopies(100, "{t}");
        List<KeyRead> reads = kv.multiGet(multiGet(keys)).getReadsList();
        assertThat(reads).filteredOn(KeyRead::getFound).hasSize(2);
        assertThat(reads).filteredOn(KeyRead::hasError).hasSize(98);
        assertThat(open.partitions.reads)
                .extracting(FakePartitions.Read::keys)
                .as("100 keys of one partition")
                .containsExactly(100);
    }

    @Test
    void manyKeysOfOnePartitionAreAllReadWheneverTheirResponsesArrive() {
        var keys = IntStream.range(0, 100).mapToObj(i -> "{t}" + i).toList();
        kv.multiSet(multiSet(keys, "v"));
        var later = new CompletableFuture<Void>();
        open.partitions.onRead = (partition, wanted) -> {
            open.partitions.onRead = (unused, others) -> null;
            return later.thenCompose(now ->
                    open.partitions.read(partition, wanted, ReadLevel.STRONG, System.nanoTime() + 30_000_000_000L));
        };
        var reply = KvGrpc.newFutureStub(open.channel).multiGet(multiGet(keys));
        Eventually.holds(() -> assertThat(open.partitions.reads).hasSize(1));
        later.complete(null);
        Eventually.holds(() -> assertThat(reply).isDone());
        assertThat(reply)
                .succeedsWithin(Duration.ofSeconds(1))
                .satisfies(response -> assertThat(response.getReadsList())
                        .extracting(read -> read.getValue().toStringUtf8())
                        .containsExactlyElementsOf(
                                IntStream.range(0, 100).mapToObj(i -> "v" + i).toList()));
    }

    @Test
    void aResponseHasThePositionsOfAllItsPartitions() {
        var keys = IntStream.range(0, 100).mapToObj(i -> "key-" + i).toList();
        var written = kv.multiSet(multiSet(keys, "v")).getHeader().getPositionsList();
        assertThat(written).extracting(Position::getPartition).hasSize(16).doesNotHaveDuplicates();
        assertThat(written.stream().mapToLong(Position::getIndex).sum()).isEqualTo(100);
        assertThat(kv.multiGet(multiGet(keys)).getHeader().getPositionsList()).isEqualTo(written);
        var deleted = kv.multiDelete(multiDelete(keys.toArray(String[]::new)));
        assertThat(deleted.getDeletesList()).hasSize(100).allMatch(KeyDelete::getExisted);
        assertThat(deleted.getHeader().getPositionsList().stream()
                        .mapToLong(Position::getIndex)
                        .sum())
                .isEqualTo(200);
    }

    @Test
    void fastWritesOfManyKeysHaveNeitherVersionNorError() {
        var fast = RequestHeader.newBuilder().setAcknowledgement(Acknowledgement.ACKNOWLEDGEMENT_FAST);
        var writes = kv.multiSet(multiSet(List.of("a", "b"), "v").toBuilder()
                        .setHeader(fast)
                        .build())
                .getWritesList();
        assertThat(writes).containsExactly(KeyWrite.getDefaultInstance(), KeyWrite.getDefaultInstance());
        assertThat(kv.multiGet(multiGet(List.of("a", "b"))).getReadsList()).allMatch(KeyRead::getFound);
        assertThat(kv.multiDelete(multiDelete("a").toBuilder().setHeader(fast).build())
                        .getDeletesList())
                .containsExactly(KeyDelete.getDefaultInstance());
    }

    @Test
    void eachRemovalHasItsOwnOutcome() {
        kv.multiSet(multiSet(List.of("there"), "v"));
        open.partitions.onWrite = (partition, operation) ->
                operation.getDelete().getKey().toStringUtf8().equals("rejected")
                        ? CompletableFuture.completedFuture(new Rejection(ErrorReason.OVERLOADED, "full"))
                        : null;
        var deletes =
                kv.multiDelete(multiDelete("there", "rejected", "missing")).getDeletesList();
        assertThat(deletes.get(0).getExisted()).isTrue();
        assertThat(deletes.get(1).getError()).isEqualTo(error(KeyError.Kind.KIND_UNAVAILABLE, "OVERLOADED", "full"));
        assertThat(deletes.get(2)).isEqualTo(KeyDelete.getDefaultInstance());
        rejected(() -> kv.multiDelete(multiDelete("good", "")))
                .with(Code.INVALID_ARGUMENT, "EMPTY_KEY")
                .blaming("keys[1]");
    }

    @Test
    void eachEntryMayHaveATimeToLiveOfItsOwn() {
        var request = multiSet(List.of("short", "never"), "v").toBuilder();
        request.getEntriesBuilder(0).setTimeToLiveMillis(60_000);
        kv.multiSet(request.build());
        var reads = kv.multiGet(multiGet(List.of("short", "never"))).getReadsList();
        assertThat(reads.get(0).getRemainingMillis()).isBetween(1L, 60_000L);
        assertThat(reads.get(1).hasRemainingMillis()).isFalse();
    }

    private static KeyError error(KeyError.Kind kind, String reason, String message) {
        return KeyError.newBuilder()
                .setKind(kind)
                .setReason(reason)
                .setMessage(message)
                .build();
    }

    /** Values are {@code value} followed by the entry's position. */
    private static MultiSetRequest multiSet(List<String> keys, String value) {
        var request = MultiSetRequest.newBuilder().setTable("default");
        for (int i = 0; i < keys.size(); i++) {
            request.addEntries(KeyValue.newBuilder()
                    .setKey(ByteString.copyFromUtf8(keys.get(i)))
                    .setValue(ByteString.copyFromUtf8(value + i)));
        }
        return request.build();
    }

    private static MultiDeleteRequest multiDelete(String... keys) {
        return MultiDeleteRequest.newBuilder()
                .setTable("default")
                .addAllKeys(Stream.of(keys).map(ByteString::copyFromUtf8).toList())
                .build();
    }

    private static MultiGetRequest multiGet(List<String> keys) {
        return MultiGetRequest.newBuilder()
                .setTable("default")
                .addAllKeys(keys.stream().map(ByteString::copyFromUtf8).toList())
                .build();
    }
}
