package io.aitta.partition.replica;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.typesafe.config.ConfigFactory;
import io.aitta.common.SizeLimits;
import io.aitta.common.SlotRange;
import io.aitta.kv.KeySpan;
import io.aitta.kv.Selection;
import io.aitta.kv.Value;
import io.aitta.partition.replica.PartitionAccess.BulkReply;
import io.aitta.partition.replica.PartitionAccess.ChangesReply;
import io.aitta.partition.replica.PartitionAccess.CountReply;
import io.aitta.partition.replica.PartitionAccess.ReadLevel;
import io.aitta.partition.replica.PartitionAccess.Rejection;
import io.aitta.partition.replica.PartitionAccess.ScanQuery;
import io.aitta.partition.replica.PartitionAccess.ScanReply;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.StoredChanges;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ValueType;
import io.aitta.storage.rocksdb.ReplicaStore;
import java.util.ArrayList;
import java.util.List;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.serialization.SerializationExtension;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

class ScanMessagesTest {
    private static final ActorTestKit KIT = ActorTestKit.create(
            "messages",
            ConfigFactory.parseString(
                            """
                            pekko.actor.provider = local
                            pekko.loggers = ["org.apache.pekko.event.slf4j.Slf4jLogger"]
                            """)
                    .withFallback(ConfigFactory.load()));

    @AfterAll
    static void end() {
        KIT.shutdownTestKit();
    }

    @Test
    void scanMessagesSurviveSerialization() {
        var requester = KIT.<Replica.Response>createTestProbe().getRef();
        var span = new KeySpan(utf8("a"), ByteString.EMPTY);
        for (Query query : List.of(
                new ScanQuery(Selection.of(span).inKeyOrder(), null, utf8("b"), 7, 8, true, "n1/9", true, true),
                new Query.Changes(5, span, 6, true),
                new Query.Count(Selection.of(span)),
                new Query.Release("n1/3"))) {
            var read = new Replica.Read(new ReadLevel.Live(4), 0, 0, requester, 1, 2, 3, query);
            var back = KIT.serializationTestKit().verifySerialization(read, false);
            assertThat(back.query()).isEqualTo(query);
            assertThat(back.level()).isEqualTo(read.level());
        }
        var change = Change.newBuilder().setKey(utf8("k")).setValue(utf8("v"));
        var entry = new ChangeLog.Changed(
                4, StoredChanges.newBuilder().addChanges(change).build());
        survives(new ChangesReply.Page(new ChangeLog.Changes(List.of(entry), 5), 6, 7, 8, new SlotRange(64, 127)));
        survives(new ChangesReply.Kept(1, 2, SlotRange.ALL));
        survives(new CountReply.Counted(new ReplicaStore.Estimate(1, 2, true), 3));
        survives(new Rejection(ErrorReason.OVERLOADED, "sentence"));
    }

    private static void survives(BulkReply reply) {
        KIT.serializationTestKit().verifySerialization(new Replica.ReadResult(1, 2, reply), true);
    }

    @Test
    @Tag("slow")
    void theLargestPageFitsAMessageBetweenNodes() {
        var rows = new ArrayList<ReplicaStore.Row>();
        var key = ByteString.copyFrom(new byte[BulkReads.MAX_BYTES / BulkReads.MAX_ROWS]);
        for (int i = 0; i < BulkReads.MAX_ROWS; i++) {
            byte[] value = new byte[i == 0 ? 512 << 10 : 0];
            rows.add(new ReplicaStore.Row(
                    key,
                    ByteString.EMPTY,
                    new Value(
                            value,
                            Long.MAX_VALUE - i,
                            Long.MAX_VALUE - 2L * i,
                            Long.MAX_VALUE - 3L * i,
                            ValueType.VALUE_TYPE_HASH)));
        }
        var next = ByteString.copyFrom(new byte[32 << 10]);
        var page = new ScanReply.Page(
                new ReplicaStore.Page(rows, next),
                "n".repeat(40) + "/" + Long.MAX_VALUE,
                Long.MAX_VALUE,
                Long.MAX_VALUE,
                Long.MAX_VALUE,
                SlotRange.ALL);
        var message = new Replica.ReadResult(Long.MAX_VALUE, Long.MAX_VALUE, page);
        var bytes = SerializationExtension.get(KIT.system()).serialize(message).get();
        assertThat(bytes.length).isLessThan(SizeLimits.FRAME - (64 << 10));
        var back = ((ScanReply.Page) KIT.serializationTestKit()
                        .verifySerialization(message, false)
                        .reply())
                .rows();
        assertThat(back.next()).isEqualTo(next);
        assertThat(back.rows()).hasSameSizeAs(rows);
        for (int i = 0; i < rows.size(); i++) {
            var row = back.rows().get(i);
            assertThat(row.key()).isEqualTo(key);
            assertThat(row.field()).isEqualTo(ByteString.EMPTY);
            assertThat(row.value())
                    .usingRecursiveComparison()
                    .isEqualTo(rows.get(i).value());
        }
    }

    private static ByteString utf8(String text) {
        return ByteString.copyFromUtf8(text);
    }
}
