package io.aitta.redis.port;

import static java.util.concurrent.CompletableFuture.completedFuture;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.api.FakeTopology;
import io.aitta.kv.Seals;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.platform.security.PortSecurity;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.SealLevel;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.Topology;
import io.aitta.redis.commands.Replies;
import java.util.concurrent.CompletionStage;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** What the Redis port does with a write that a seal has rejected. */
@Timeout(60)
class SwitchTest {
    private final OpenRedisServer node = new OpenRedisServer(FakeTopology.of(1, "default", 1), PortSecurity.NONE, 1);
    private final RespClient redis = node.client();

    @AfterEach
    void close() throws Exception {
        redis.close();
        node.close();
    }

    @Test
    void rejectedWritesRunInTheNextGenerationInTheirOrder() {
        switchAtFirstWrite();

        redis.write("SET k a\r\nAPPEND k b\r\nGET k\r\n");

        assertThat(redis.reply()).isEqualTo("OK");
        assertThat(redis.reply()).hasToString("2");
        assertThat(redis.reply()).isEqualTo("ab");
    }

    @Test
    void aTransactionThatWatchesKeysOfTheOldGenerationIsAborted() {
        redis.call("WATCH", "k");
        redis.call("MULTI");
        redis.call("SET", "k", "a");
        switchAtFirstWrite();

        assertThat(redis.call("EXEC")).isNull();
        assertThat(redis.call("GET", "k")).isNull();
    }

    @Test
    void aWriteWithAnUnknownOutcomeIsNotRepeated() {
        node.partitions.onWrite = (partition, operation) -> {
            node.topology.publish(nextGeneration());
            return partition.tableEpoch() == 1 ? completedFuture(new WriteReply.Unknown("lost")) : null;
        };

        assertThat(redis.call("INCR", "n")).asString().startsWith("-UNKNOWN");
        assertThat(redis.call("GET", "n")).isNull();
    }

    @Test
    void aCommandThatHasFlushedOneDatabaseIsNotRejectedWithLoading() {
        var other = FakeTopology.of(2, "1", 1);
        node.topology.publish(node.topology.current().toBuilder()
                .setEpoch(2)
                .addAllTables(other.getTablesList())
                .addAllPartitions(other.getPartitionsList())
                .build());
        var starting = Outcome.newBuilder();
        starting.getRejectedBuilder().setReason(ErrorReason.STARTING);
        node.partitions.onWrite =
                (partition, operation) -> partition.table().equals("1") ? done(starting.build()) : null;

        assertThat(redis.call("FLUSHALL")).asString().startsWith("-UNKNOWN");
    }

    @Test
    void aDropOfAnIndexThatHasDeletedDocumentsEndsAtASwitch() {
        var more = Outcome.newBuilder();
        more.getRedisBuilder()
                .setKind(RedisReply.Kind.ARRAY)
                .addElements(Replies.bulk(ByteString.copyFromUtf8("index")));
        node.partitions.onWrite = (partition, operation) -> {
            switchAtFirstWrite();
            return done(more.build());
        };

        assertThat(redis.call("FT.DROPINDEX", "index", "DD"))
                .asString()
                .startsWith("-UNKNOWN")
                .contains("was replaced");
    }

    private void switchAtFirstWrite() {
        node.partitions.onWrite = (partition, operation) -> {
            node.topology.publish(nextGeneration());
            return partition.tableEpoch() == 1 ? done(Seals.rejection(SealLevel.SEAL_LEVEL_ALL)) : null;
        };
    }

    private static CompletionStage<WriteReply> done(Outcome outcome) {
        return completedFuture(new WriteReply.Done(outcome.toByteArray(), 1));
    }

    private static Topology nextGeneration() {
        var topology = FakeTopology.of(5, "default", 1).toBuilder();
        topology.getTablesBuilder(0).setCreatedEpoch(3).setLoadSource("restore");
        return topology.build();
    }
}
