package io.aitta.partition.routing;

import static io.aitta.partition.replica.FakePlacements.PARTITION;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.typesafe.config.ConfigFactory;
import io.aitta.common.SizeLimits;
import io.aitta.kv.KeySpan;
import io.aitta.kv.Value;
import io.aitta.node.config.CborMessage;
import io.aitta.partition.replica.ChangeLog;
import io.aitta.partition.replica.PartitionAccess.ChangesReply;
import io.aitta.partition.replica.PartitionAccess.CountReply;
import io.aitta.partition.replica.PartitionAccess.ReadLevel;
import io.aitta.partition.replica.PartitionAccess.Rejection;
import io.aitta.partition.replica.PartitionAccess.ScanQuery;
import io.aitta.partition.replica.PartitionAccess.ScanReply;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.StoredChanges;
import io.aitta.proto.v1.ErrorReason;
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
        var requester = KIT.<CborMessage>createTestProbe().getRef();
        var span = new KeySpan(utf8("a"), ByteString.EMPTY);
        for (var level : List.of(ReadLevel.STRONG, new ReadLevel.Session(4), new ReadLevel.Eventual(5))) {
            var query = new ScanQuery(span, null, utf8("b"), 7, 8, true, "n1/9", true, true);
            survives(new ScanServer.Scan(PARTITION, level, query, 9, requester));
            survives(new ScanServer.ReadChanges(PARTITION, level, 5, 6, 7, requester));
            survives(new ScanServer.Count(PARTITION, level, span, requester));
        }
        survives(new ScanServer.Release(PARTITION, 3));
        var change = Change.newBuilder().setKey(utf8("k")).setValue(utf8("v"));
        var entry = new ChangeLog.Changed(
                4, StoredChanges.newBuilder().addChanges(change).build());
        survives(new ChangesReply.Page(new ChangeLog.Changes(List.of(entry), 5), "n1/3", 6, 7, 8));
        survives(new ChangesReply.Forgotten());
        survives(new CountReply.Counted(new ReplicaStore.Estimate(1, 2, true), 3));
        survives(new ScanServer.NoSnapshot());
        survives(new Rejection(ErrorReason.OVERLOADED, "sentence"));
    }

    private static void survives(Object message) {
        KIT.serializationTestKit().verifySerialization(message, true);
    }

    @Test
    @Tag("slow")
    void theLargestPageFitsAMessageBetweenNodes() {
        var rows = new ArrayList<ReplicaStore.Row>();
        var key = ByteString.copyFrom(new byte[LocalScans.MAX_BYTES / LocalScans.MAX_ROWS]);
        for (int i = 0; i < LocalScans.MAX_ROWS; i++) {
            byte[] value = new byte[i == 0 ? 512 << 10 : 0];
            rows.add(new ReplicaStore.Row(
                    key,
                    ByteString.EMPTY,
                    new Value(value, Long.MAX_VALUE - i, Long.MAX_VALUE - 2L * i, Long.MAX_VALUE - 3L * i)));
        }
        var next = ByteString.copyFrom(new byte[32 << 10]);
        var page = new ScanReply.Page(
                new ReplicaStore.Page(rows, next),
                "n".repeat(40) + "/" + Long.MAX_VALUE,
                Long.MAX_VALUE,
                Long.MAX_VALUE,
                Long.MAX_VALUE);
        var bytes = SerializationExtension.get(KIT.system()).serialize(page).get();
        assertThat(bytes.length).isLessThan(SizeLimits.FRAME - (64 << 10));
        var back = KIT.serializationTestKit().verifySerialization(page, false).rows();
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
