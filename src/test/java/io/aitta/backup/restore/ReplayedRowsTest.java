package io.aitta.backup.restore;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.SingleNodeFixture;
import io.aitta.backup.BackupFixture;
import io.aitta.common.ApiEnums;
import io.aitta.kv.rows.KeySpan;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.HashField;
import io.aitta.proto.v1.ValueType;
import io.aitta.transfer.Checkpoint;
import io.aitta.transfer.Pump;
import io.aitta.transfer.Totals;
import java.nio.file.Path;
import java.time.Clock;
import java.time.Instant;
import java.time.ZoneOffset;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;

/** Checks which hash fields remain when the changes in a backup are replayed. */
class ReplayedRowsTest extends SingleNodeFixture {
    private static final long FUTURE = 9_000_000_000_000L;

    @TempDir
    Path directory;

    private ReplayedRows rows;

    @BeforeEach
    void begin() throws RocksDBException {
        RocksDB.loadLibrary();
        rows = new ReplayedRows(RocksDB.open(directory.toString()));
    }

    @AfterEach
    void end() {
        rows.close();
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
    void aRestoredHashGetsItsTimeToLiveWhenItHasItsFields() throws Exception {
        rows.changeFields(fields("h", "a", "1"));
        assertThat(rows.expire(event(Event.Kind.KIND_EXPIRY_CHANGED, "h")
                        .setExpiresAtMillis(FUTURE)
                        .build()))
                .isTrue();
        var totals = restoreAt(4_000);
        assertThat(totals.written()).isEqualTo(1);
        assertThat(BackupFixture.records("default", 0))
                .flatMap(record -> record.getEvents().getEventsList())
                .flatMap(Event::getFieldsList)
                .isEqualTo(fields("h", "a", "1").getFieldsList());
        assertThat(aitta.client()
                        .table("default")
                        .timeToLive("h")
                        .await()
                        .orElseThrow()
                        .remaining())
                .isPresent();
    }

    @Test
    void aKeyIsRestoredUntilTheMillisecondBeforeItExpires() throws Exception {
        rows.set(event(Event.Kind.KIND_SET, "expired").setExpiresAtMillis(4_000).build());
        rows.set(event(Event.Kind.KIND_SET, "alive").setExpiresAtMillis(4_001).build());
        var totals = restoreAt(4_000);
        assertThat(totals.written()).isEqualTo(1);
        assertThat(totals.leftOut()).isEqualTo(1);
    }

    @Test
    void keysExpireAtExactlyTheSameTimeHoweverLateTheirWritesArrive() throws Exception {
        long now = aitta.client().clusterTime().await().toEpochMilli();
        for (long expiry : new long[] {now - 1, FUTURE}) {
            rows.set(event(Event.Kind.KIND_SET, "string" + expiry)
                    .setExpiresAtMillis(expiry)
                    .build());
            rows.changeFields(fields("hash" + expiry, "a", "1").toBuilder()
                    .setExpiresAtMillis(expiry)
                    .build());
        }
        restoreAt(now - 60_000);
        for (String type : List.of("string", "hash")) {
            assertThat(expiryOf(type + FUTURE)).isEqualTo(FUTURE);
            assertThat(expiryOf(type + (now - 1))).as("there is no such key").isEqualTo(-2);
        }
    }

    private static long expiryOf(String key) {
        return aitta.client()
                .table("default")
                .execute("PEXPIRETIME", key)
                .await()
                .getInteger();
    }

    private Totals restoreAt(long millis) throws Exception {
        var target = new RestoreTarget.ClientTarget(aitta.client(), BackupFixture.TIMEOUT);
        var clock = Clock.fixed(Instant.ofEpochMilli(millis), ZoneOffset.UTC);
        var sink = BackupRows.unlessExpired((key, row) -> target.write("default", row, key.expiresAtMillis()), clock);
        var pump = new Pump<BackupRows.Key>(sink, Checkpoint.none(), failure -> false, totals -> {});
        var events = new ArrayList<Event>();
        rows.forEach(events::add);
        var source = new BackupRows(into -> {
            for (Event event : events) {
                into.row(event);
            }
        });
        assertThat(pump.run(source)).isTrue();
        return pump.totals();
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
