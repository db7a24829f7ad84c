package io.aitta.partition.watch;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.typesafe.config.ConfigFactory;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.KeySpan;
import io.aitta.partition.replica.FakeReplicaStore;
import io.aitta.partition.replica.FakeStore;
import io.aitta.proto.record.v1.DeleteRangeOperation;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.v1.DeleteRequest;
import io.aitta.proto.v1.SetRequest;
import io.aitta.redis.DataCommands;
import io.aitta.storage.rocksdb.Entries;
import io.aitta.storage.rocksdb.ReplicaStore;
import io.aitta.storage.rocksdb.RocksStore;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.TreeMap;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.actor.testkit.typed.javadsl.TestProbe;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** A watcher that replays the entries of a real store gets the same content as the store. */
@Timeout(120)
class StoredChangesTest {
    private static final PartitionId P = ChangeNode.P;
    private static final List<String> KEYS = List.of("a1", "a2", "b1", "b2", "b3", "c1");

    @TempDir
    Path directory;

    private final ActorTestKit kit = ActorTestKit.create(
            "stored-changes",
            ConfigFactory.parseString("pekko.actor.provider = local").withFallback(ConfigFactory.load()));
    private final Random random = new Random(11);
    private final ChangeNode.Cluster cluster = new ChangeNode.Cluster();
    private ChangeNode here;
    private ChangeNode elsewhere;
    private final FakeReplicaStore binlog = new FakeReplicaStore();
    private RocksStore store;
    private ReplicaStore replica;

    @BeforeEach
    void begin() {
        store = RocksStore.open(directory, 8 << 20, 4 << 20);
        replica = store.replica(P);
        here = new ChangeNode("n1", cluster, kit);
        elsewhere = new ChangeNode("n2", cluster, kit);
        cluster.holders.add(here.id);
        here.hold(binlog);
    }

    @AfterEach
    void end() {
        cluster.gone = true;
        kit.shutdownTestKit();
        store.close();
    }

    private void write() {
        var operations = new ArrayList<byte[]>();
        for (int i = 0; i <= random.nextInt(4); i++) {
            operations.add(operation().build().toByteArray());
        }
        byte[] entry = Entries.evaluate(replica, 1, operations).entry();
        replica.apply(replica.applyState().getAppliedIndex() + 1, 1, entry);
        binlog.apply(entry);
        here.notifyProgress();
    }

    private Operation.Builder operation() {
        var key = ByteString.copyFromUtf8(KEYS.get(random.nextInt(KEYS.size())));
        var operation = Operation.newBuilder();
        int kind = random.nextInt(20);
        if (kind == 0) {
            return operation.setDeleteRange(DeleteRangeOperation.newBuilder()
                    .setFrom(ByteString.copyFromUtf8("a2"))
                    .setTo(ByteString.copyFromUtf8("b2")));
        }
        return kind < 5
                ? operation.setDelete(DeleteRequest.newBuilder().setKey(key))
                : operation.setSet(
                        SetRequest.newBuilder().setKey(key).setValue(ByteString.copyFromUtf8("v" + random.nextInt())));
    }

    private void await(Runnable assertion) {
        TestProbe.create(kit.system()).awaitAssert(Duration.ofSeconds(60), Duration.ofMillis(10), () -> {
            assertion.run();
            return null;
        });
    }

    /** Returns the keys and values that result from all changes that a watcher has seen. */
    private static TreeMap<String, String> replayed(Watcher watcher) {
        var state = new TreeMap<String, String>();
        for (var entry : watcher.seen) {
            for (var change : entry.changes().getChangesList()) {
                var key = change.getKey().toStringUtf8();
                switch (change.getKind()) {
                    case SET -> state.put(key, change.getValue().toStringUtf8());
                    case DELETE, EXPIRED -> state.remove(key);
                    case RANGE_DELETED ->
                        state.subMap(key, change.getTo().toStringUtf8()).clear();
                    default -> {}
                }
            }
        }
        return state;
    }

    private TreeMap<String, String> stored(KeySpan span) {
        var state = new TreeMap<String, String>();
        for (var key : KEYS) {
            if (span.contains(ByteString.copyFromUtf8(key))) {
                var outcome =
                        replica.get(FakeStore.gets(key), DataCommands.TABLE, 1).get(0);
                if (outcome.hasValue()) {
                    state.put(key, outcome.getValue().getValue().toStringUtf8());
                }
            }
        }
        return state;
    }

    @Test
    void replayingAllChangesYieldsTheStoredContentOfAnySpan() {
        var part = KeySpan.ofPrefix(ByteString.copyFromUtf8("b"));
        var key = KeySpan.ofKey(ByteString.copyFromUtf8("a2"));
        var watchers = new ArrayList<Watcher>();
        for (var node : List.of(here, elsewhere)) {
            watchers.add(new Watcher(node.access, P, 0, KeySpan.ALL));
            watchers.add(new Watcher(node.access, P, 0, part));
            watchers.add(new Watcher(node.access, P, 0, key));
        }
        for (int i = 0; i < 400; i++) {
            write();
            if (i % 50 == 20) {
                watchers.forEach(watcher -> watcher.paused = true);
            } else if (i % 50 == 49) {
                watchers.forEach(Watcher::resume);
            }
        }
        watchers.forEach(Watcher::resume);
        var spans = List.of(KeySpan.ALL, part, key, KeySpan.ALL, part, key);
        await(() -> {
            for (int i = 0; i < watchers.size(); i++) {
                assertThat(replayed(watchers.get(i))).isEqualTo(stored(spans.get(i)));
            }
        });
        assertThat(watchers.get(0).indexes()).isSorted().doesNotHaveDuplicates();
        assertThat(watchers.get(3).indexes()).isEqualTo(watchers.get(0).indexes());
    }

    @Test
    void theRemainingChangesAreDeliveredFromAnyIndex() {
        for (int i = 0; i < 60; i++) {
            write();
        }
        var all = new Watcher(here.access, P, 0, KeySpan.ALL);
        await(() -> assertThat(replayed(all)).isEqualTo(stored(KeySpan.ALL)));
        for (long from = 0; from <= 60; from += 7) {
            long after = from;
            var rest = new Watcher(here.access, P, after, KeySpan.ALL);
            var expected = all.indexes().stream().filter(index -> index > after).toList();
            await(() -> assertThat(rest.indexes()).isEqualTo(expected));
        }
    }

    @Test
    void aRequestForTrimmedChangesIsRejectedWithTheOldestIndex() {
        for (int i = 0; i < 300; i++) {
            write();
        }
        long oldest = 280;
        binlog.forgetUpTo(oldest);
        for (var node : List.of(here, elsewhere)) {
            var late = new Watcher(node.access, P, 0, KeySpan.ALL);
            await(() -> assertThat(late.ended)
                    .isEqualTo(new ChangeAccess.Response.RetainedRange(oldest, 300, SlotRange.ALL)));
            var rest = new Watcher(node.access, P, oldest, KeySpan.ALL);
            await(() -> assertThat(rest.after).isEqualTo(300));
        }
    }
}
