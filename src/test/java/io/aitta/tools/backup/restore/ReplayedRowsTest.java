package io.aitta.tools.backup.restore;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.common.ApiEnums;
import io.aitta.kv.rows.Chunks;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.types.PackedRows;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.HashField;
import io.aitta.proto.v1.ValueType;
import io.aitta.tools.transfer.scratch.ScratchRows;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Checks which hash fields remain when the changes in a backup are replayed. */
class ReplayedRowsTest {
    private static final long FUTURE = 9_000_000_000_000L;

    @TempDir
    Path directory;

    private ScratchRows scratch;
    private ReplayedRows rows;

    @BeforeEach
    void begin() {
        // A few rows fit into memory, and the others are in the database.
        scratch = new ScratchRows(directory, 300);
        rows = new ReplayedRows(scratch);
    }

    @AfterEach
    void end() {
        scratch.close();
    }

    @Test
    void theRemainingFieldsOfAHashFollowItsKey() throws Exception {
        rows.changeFields(fields("h", "a", "1", "b", "2"));
        rows.changeFields(fields("h", "a", null, "c", "3"));
        rows.set(event(Event.Kind.KIND_SET, "k").setValue(bytes("v")).build());
        assertThat(told()).containsExactly("EXPIRY_CHANGED h", "h.b=2", "h.c=3", "SET k");
    }

    @Test
    void removingOrOverwritingAKeyRemovesItsFields() throws Exception {
        for (String key : List.of("a", "b", "c", "d")) {
            rows.changeFields(fields(key, "f", "1"));
        }
        rows.remove(bytes("a"));
        rows.set(event(Event.Kind.KIND_SET, "b").build());
        rows.removeRange(new KeySpan(bytes("c"), bytes("d")));
        assertThat(told()).containsExactly("SET b", "EXPIRY_CHANGED d", "d.f=1");
        rows.removeRange(KeySpan.ALL);
        assertThat(told()).isEmpty();
    }

    @Test
    void aSmallHashIsPackedAndHasAnEntryInTheExpiryIndex() throws Exception {
        rows.changeFields(fields("h", "b", "2", "a", "1"));
        rows.expire(event(Event.Kind.KIND_EXPIRY_CHANGED, "h")
                .setExpiresAtMillis(FUTURE)
                .build());

        var stored = stored();

        assertThat(stored.keySet())
                .containsExactly(RowLayout.value(bytes("h")), new RowLayout.ExpiryEntry(FUTURE, bytes("h")).rowKey());
        var packed = new ArrayList<String>();
        PackedRows.of(header(stored, "h"))
                .forEach((name, value) -> packed.add(name.concat(value).toStringUtf8()));
        assertThat(packed).containsExactly("a1", "b2");
    }

    @Test
    void aLargeHashAndALargeStringHaveSeparateRows() throws Exception {
        rows.changeFields(fields("h", "a", "1", "b", "x".repeat(PackedRows.MAX_BYTES), "c", "3"));
        rows.set(event(Event.Kind.KIND_SET, "s")
                .setValue(bytes("x".repeat(3 * Chunks.BYTES + 1)))
                .build());

        var stored = stored();

        assertThat(stored).hasSize(2 + 3 + 4);
        assertThat(PackedRows.separateRows(header(stored, "h"))).isEqualTo(3);
        assertThat(PackedRows.separateRows(header(stored, "s"))).isEqualTo(4);
        assertThat(Chunks.length(header(stored, "s"))).isEqualTo(3 * Chunks.BYTES + 1);
    }

    @Test
    void aKeyKeepsAnExpiryTimeThatHasLongPassed() throws Exception {
        rows.set(event(Event.Kind.KIND_SET, "k").setExpiresAtMillis(4_001).build());

        assertThat(header(stored(), "k").getExpiresAtMillis()).isEqualTo(4_001);
    }

    private Map<byte[], byte[]> stored() throws Exception {
        var stored = new TreeMap<byte[], byte[]>(Arrays::compareUnsigned);
        rows.writeTo(new RowEncoder(1), stored::put);
        return stored;
    }

    private static StoredValue header(Map<byte[], byte[]> stored, String key) throws Exception {
        return StoredValue.parseFrom(stored.get(RowLayout.value(bytes(key))));
    }

    private List<String> told() throws Exception {
        var told = new ArrayList<String>();
        rows.forEach(row -> {
            var key = row.getKey().toStringUtf8();
            if (row.getKind() == Event.Kind.KIND_FIELDS_CHANGED) {
                row.getFieldsList()
                        .forEach(field -> told.add(key + "." + field.getName().toStringUtf8() + "="
                                + field.getValue().toStringUtf8()));
            } else {
                told.add(ApiEnums.shortName(row.getKind()) + " " + key);
            }
        });
        return told;
    }

    /** @param fields names, each followed by its value; a null value removes the field */
    private static Event fields(String key, String... fields) {
        var event = event(Event.Kind.KIND_FIELDS_CHANGED, key).setType(ValueType.VALUE_TYPE_HASH);
        for (int i = 0; i < fields.length; i += 2) {
            var field = HashField.newBuilder().setName(bytes(fields[i]));
            event.addFields(fields[i + 1] == null ? field : field.setValue(bytes(fields[i + 1])));
        }
        return event.build();
    }

    private static Event.Builder event(Event.Kind kind, String key) {
        return Event.newBuilder().setKind(kind).setKey(bytes(key));
    }

    private static ByteString bytes(String text) {
        return ByteString.copyFromUtf8(text);
    }
}
