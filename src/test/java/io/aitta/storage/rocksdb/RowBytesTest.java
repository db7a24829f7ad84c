package io.aitta.storage.rocksdb;

import static io.aitta.storage.rocksdb.Writes.open;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.kv.Operations;
import io.aitta.kv.types.PackedRows;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.v1.HashField;
import io.aitta.raft.Membership;
import java.nio.file.Path;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;

/** Checks the bytes on disk and on the wire. A change here breaks existing stores: raise the format instead. */
class RowBytesTest {
    @TempDir
    Path directory;

    @Test
    void theRowsOnDiskNeverChange() throws RocksDBException {
        try (var store = open(directory)) {
            write(store.replica(new PartitionId("tab", 3, 4)));
        }
        String session =
                "08e807" + "1001" + "1a11" + "0802" + "1001" + "1d" + "0be85958" + "2206" + "0a0410021801" + "20ac02";
        assertThat(rowsOnDisk())
                .containsOnly(
                        // format 7
                        Map.entry("0000000000", "00000007"),
                        // tab@3/4: version 1, index 2, term 5, voter n1, data id 1, time 1000, revision 3, collections
                        Map.entry(
                                "0000000001" + "74616240332f34",
                                "0801" + "1002" + "1805" + "22040a026e31" + "2801" + "30e807" + "3803" + "a00101"),
                        // session of client c, slot 0: used at 1000, acknowledged below 1, begun at 300;
                        // outcome of sequence 2, item 1, with the checksum of its key, is version 2
                        Map.entry("00000001" + "00" + "01" + "63" + "00000000", session),
                        // field "f" of "h" is "v"
                        Map.entry("00000001" + "b6" + "02" + "68" + "0000" + "66", "0a0176"),
                        // "h" has one field, version 3; "j" is "w", version 2; "k" is "v", version 1, expires at 1060
                        Map.entry("00000001" + "b6" + "03" + "68", "1003" + "2001" + "2802"),
                        Map.entry("00000001" + "37" + "03" + "6a", "0a0177" + "1002"),
                        Map.entry("00000001" + "77" + "03" + "6b", "0a0176" + "1001" + "18a408"),
                        // "k" expires at 1060
                        Map.entry("00000001" + "77" + "04" + "0000000000000424" + "6b", ""));
    }

    @Test
    void theBytesOfAChunkNeverChange() {
        try (var store = open(directory)) {
            var replica = store.replica(new PartitionId("tab", 3, 4));
            Entries.apply(replica, 1000, List.of(Operations.set(utf8("j"), utf8("w"), null)));
            try (var snapshot = replica.view()) {
                var chunk = snapshot.next(null, 1000);
                // version 1; one row: value "j", "w" at version 1
                assertThat(HexFormat.of().formatHex(chunk.rows()))
                        .isEqualTo("0801" + "120c" + "0a0337036a" + "1205" + "0a01771001");
                assertThat(HexFormat.of().formatHex(chunk.lastRow())).isEqualTo("37036a");
                assertThat(Integer.toHexString(chunk.checksum())).isEqualTo("e6171024");
            }
        }
    }

    private static void write(ReplicaStore replica) {
        var hash = Operation.newBuilder();
        hash.getSetFieldsBuilder()
                .setKey(utf8("h"))
                // The first value is too long for a packed hash, so the field gets a row of its own.
                .addFields(HashField.newBuilder().setName(utf8("f")).setValue(utf8("x".repeat(PackedRows.MAX_BYTES))))
                .addFields(HashField.newBuilder().setName(utf8("f")).setValue(utf8("v")));
        replica.skip(1, 5, Membership.ofVoters(new NodeId("n1")));
        var session = SessionStamp.newBuilder()
                .setClientId(utf8("c"))
                .setSequence(2)
                .setAcknowledgedBelow(1)
                .setStartedMillis(300)
                .setItem(1)
                .build();
        var operations = List.of(
                Operations.set(utf8("k"), utf8("v"), 60, null),
                Operations.set(utf8("j"), utf8("w"), session),
                Operations.encode(hash, null));
        replica.apply(2, 5, Entries.evaluate(replica, 1000, operations).entry());
    }

    private Map<String, String> rowsOnDisk() throws RocksDBException {
        var rows = new TreeMap<String, String>();
        RocksDB.loadLibrary();
        try (var db = RocksDB.openReadOnly(directory.toString());
                var all = db.newIterator()) {
            for (all.seekToFirst(); all.isValid(); all.next()) {
                rows.put(HexFormat.of().formatHex(all.key()), HexFormat.of().formatHex(all.value()));
            }
            all.status();
        }
        return rows;
    }

    private static ByteString utf8(String text) {
        return ByteString.copyFromUtf8(text);
    }
}
