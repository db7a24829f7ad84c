package io.aitta.storage.rocksdb;

import static io.aitta.kv.Commands.command;
import static io.aitta.kv.Commands.texts;
import static io.aitta.storage.rocksdb.Writes.apply;
import static io.aitta.storage.rocksdb.Writes.open;
import static io.aitta.storage.rocksdb.Writes.set;
import static io.aitta.storage.rocksdb.Writes.utf8;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.common.PartitionId;
import io.aitta.kv.Commands;
import io.aitta.kv.Operations;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.types.PackedRows;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.v1.HashField;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.SetFieldsRequest;
import io.aitta.redis.DataCommands;
import io.aitta.redis.commands.collections.HashCommands;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A hash has a row for each field. When its key is removed, these rows are removed, too. */
class HashesTest {
    private static final PartitionId P = new PartitionId("t", 1, 0);

    /** A hash with this value has separate rows. */
    private static final String UNPACKABLE = "x".repeat(PackedRows.MAX_BYTES);

    @TempDir
    Path directory;

    private RocksStore store;
    private ReplicaStore replica;

    @BeforeEach
    void begin() {
        store = open(directory.resolve("live"));
        replica = store.replica(P);
    }

    @AfterEach
    void end() {
        store.close();
    }

    @Test
    void fieldsAreReadByNameAndInTheirOrder() {
        apply(replica, hash("h", Map.of("b", "2", "a", "1", "c", "3", "d", UNPACKABLE)), many("ha", 1));
        apply(replica, Commands.write("hdel", "h", "d"));
        assertThat(read(command("hlen", "h")).getInteger()).isEqualTo(3);
        assertThat(texts(read(command("hmget", "h", "c", "z")))).containsExactly("3", null);

        var first = read(command("hkeys", "h").toBuilder().setMaxItems(2).build());
        assertThat(texts(first)).as("a small hash is one page").containsExactly("a", "b", "c");
        assertThat(first.hasNext()).isFalse();

        apply(replica, many("h", HashCommands.SMALL_HASH));
        first = read(command("hkeys", "h").toBuilder().setMaxItems(2).build());
        assertThat(texts(first)).containsExactly("a", "b");

        var rest = read(
                command("hvals", "h").toBuilder().setCursor(first.getNext()).build());
        assertThat(texts(rest)).startsWith("3").hasSize(1 + HashCommands.SMALL_HASH);
        assertThat(rest.hasNext()).isFalse();
    }

    @Test
    void aLargeReplyIsWhole() {
        String large = "x".repeat(100_000);
        apply(
                replica,
                hash("h", Map.of("a", large, "b", large, "c", large)),
                hash("h", Map.of("d", large, "e", large)));
        assertThat(texts(read(command("hgetall", "h")))).hasSize(2 * 5);
        assertThat(texts(read(command("hmget", "h", "e", "d", "c", "z")))).containsExactly(large, large, large, null);
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 128, 129, 3000})
    void smallAndLargeHashesLoseTheirFieldsWithTheirKey(int fields) {
        apply(replica, many("h", fields), many("g", 1), many("h0", 1));
        apply(replica, set("h", "value"));
        assertThat(fields()).containsOnlyKeys("g", "h0");
        apply(replica, many("h", fields), set("h", "value"), many("h", 1));
        assertThat(fields()).as("a value stands there").containsOnlyKeys("g", "h0");
        apply(replica, Writes.delete("h"), many("h", fields));
        apply(replica, Writes.delete("h"), hash("h", Map.of("new", "1")));
        assertThat(fields()).containsEntry("h", 1).hasSize(3);
    }

    @Test
    void aRangeDeletionRemovesOnlyTheFieldsOfItsKeys() {
        for (String key : List.of("a", "a\0", "a\0b", "b", "b\0", "c")) {
            apply(replica, hash(key, Map.of("\0", "1", "f", UNPACKABLE)));
        }
        apply(replica, Operations.deleteRange(new KeySpan(utf8("a\0"), utf8("b\0")), null));
        assertThat(fields()).containsOnlyKeys("a", "b\0", "c");
        assertThat(get("b\0").getFields()).isEqualTo(2);
        apply(replica, Operations.deleteRange(KeySpan.ALL, null));
        assertThat(Writes.rows(replica).keySet()).noneMatch(row -> row.startsWith("\\002") || row.startsWith("\\003"));
    }

    @Test
    void valuesAndCommandsAreReadTogether() {
        apply(replica, set("v", "text"), hash("h", Map.of("a", "1")));
        var value = Writes.gets("v").get(0);
        var prefetched =
                Commands.read(command("get", "v")).toBuilder().setKey(utf8("v")).build();

        var batched = replica.get(List.of(value, prefetched), DataCommands.TABLE, 1);
        var oneByOne = replica.get(
                List.of(value, prefetched, Commands.read(command("hget", "h", "a"))), DataCommands.TABLE, 1);

        assertThat(batched.get(0).getValue().getValue()).isEqualTo(utf8("text"));
        assertThat(batched.get(1).getRedis().getText()).isEqualTo(utf8("text"));
        assertThat(oneByOne).startsWith(batched.get(0), batched.get(1));
        assertThat(oneByOne.get(2).getRedis().getText()).isEqualTo(utf8("1"));
    }

    @Test
    void aMovedHashHasItsFieldsUnderTheOtherKey() {
        apply(replica, hash("h", Map.of("a", "1", "b", UNPACKABLE)), hash("old", Map.of("z", UNPACKABLE)));
        apply(replica, Commands.write("rename", "h", "old"));
        assertThat(fields()).isEqualTo(Map.of("old", 2));
    }

    @Test
    void anExpiredHashIsRemovedWithItsFields() {
        var set = SetFieldsRequest.newBuilder()
                .setKey(utf8("h"))
                .addFields(field("f", UNPACKABLE))
                .setTimeToLiveMillis(10);
        Entries.apply(
                replica, 1000, List.of(Operations.encode(Operation.newBuilder().setSetFields(set), null)));
        assertThat(replica.get(Writes.gets("h"), DataCommands.TABLE, 1009)
                        .get(0)
                        .hasValue())
                .isTrue();
        assertThat(replica.get(Writes.gets("h"), DataCommands.TABLE, 1010)
                        .get(0)
                        .hasValue())
                .isFalse();
        assertThat(fields()).containsOnlyKeys("h");
        Entries.apply(replica, 1010, List.of(Operations.removeExpired(10)));
        assertThat(fields()).isEmpty();
    }

    @Test
    void hashesAreFoundAgainAfterARestartAndInASnapshot() {
        apply(replica, many("h", 200));
        var copy = store.replica(new PartitionId("t", 1, 1));
        apply(copy, set("other", "1"));
        Writes.transferSnapshot(replica, copy, 500);
        apply(copy, set("h", "1"));
        assertThat(fields(copy)).isEmpty();
        store.close();
        var found = OfflineStore.inspect(directory.resolve("live"));
        assertThat(found.problems()).isEmpty();
        assertThat(found.replicas()).extracting(OfflineStore.Replica::fields).containsExactly(200L, 0L);
        store = open(directory.resolve("live"));
        replica = store.replica(P);
        apply(replica, set("h", "1"));
        assertThat(fields()).isEmpty();
    }

    @Test
    void everythingIsReadInPagesOfAnySize() {
        apply(replica, many("h", 5), set("a", "1"), set("z", "2"));
        try (var view = replica.view()) {
            int rows = 0;
            ByteString after = null;
            do {
                var page = view.everything(after, 2, 1 << 20);
                rows += page.rows().size();
                after = page.next();
            } while (after != null);
            assertThat(rows).isEqualTo(5 + 3);
        }
    }

    @Test
    void thePackedRowsOfAHashAreReadWithItsKeyAndAreNotStoredSeparately() {
        apply(replica, Commands.write("hset", "{h}1", "a", 1, "b", 2, "c", 3), many("{h}2", 1));
        try (var view = replica.view()) {
            var separate = view.everything(null, 1, 1 << 20);
            assertThat(separate.rows()).extracting(ReplicaStore.Row::field).containsExactly(utf8("f0"));
            assertThat(view.everything(separate.next(), 1, 1 << 20).rows())
                    .allMatch(
                            row -> row.key().equals(utf8("{h}1")) && row.value().isCollection())
                    .extracting(ReplicaStore.Row::field)
                    .containsExactly(utf8("a"), utf8("b"), utf8("c"), null);
        }
        store.close();
        var found = OfflineStore.inspect(directory.resolve("live"));
        assertThat(found.problems()).isEmpty();
        assertThat(found.replicas()).extracting(OfflineStore.Replica::fields).containsExactly(1L);
        store = open(directory.resolve("live"));
    }

    private RedisReply read(RedisCommand command) {
        return replica.get(List.of(Commands.read(command)), DataCommands.TABLE, 1)
                .get(0)
                .getRedis();
    }

    private io.aitta.proto.record.v1.StoredValue get(String key) {
        return replica.get(Writes.gets(key), DataCommands.TABLE, 1).get(0).getValue();
    }

    /** Returns the number of fields of each key. */
    private Map<String, Integer> fields() {
        return fields(replica);
    }

    private static Map<String, Integer> fields(ReplicaStore replica) {
        var fields = new java.util.HashMap<String, Integer>();
        try (var view = replica.view()) {
            for (ReplicaStore.Row row : view.everything(null, 10_000, 1 << 24).rows()) {
                if (row.field() != null) {
                    fields.merge(row.key().toStringUtf8(), 1, Integer::sum);
                }
            }
        }
        return fields;
    }

    private static byte[] many(String key, int fields) {
        var all = new java.util.HashMap<String, String>();
        for (int i = 0; i < fields; i++) {
            all.put("f" + i, i == 0 ? UNPACKABLE : "v");
        }
        return hash(key, all);
    }

    private static byte[] hash(String key, Map<String, String> fields) {
        var set = SetFieldsRequest.newBuilder().setKey(utf8(key));
        fields.forEach((name, value) -> set.addFields(field(name, value)));
        return Operations.encode(Operation.newBuilder().setSetFields(set), null);
    }

    private static HashField field(String name, String value) {
        return HashField.newBuilder().setName(utf8(name)).setValue(utf8(value)).build();
    }
}
