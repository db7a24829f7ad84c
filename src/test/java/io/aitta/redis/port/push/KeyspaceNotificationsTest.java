package io.aitta.redis.port.push;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.api.FakeTopology;
import io.aitta.common.PartitionId;
import io.aitta.platform.security.PortSecurity;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.TableOptions;
import io.aitta.redis.port.OpenRedisServer;
import io.aitta.redis.port.RespClient;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** A subscriber gets every keyspace event, or is disconnected. */
class KeyspaceNotificationsTest {
    private static final String CHANNEL = "__keyevent@0__:set";
    private static final PartitionId PARENT = new PartitionId("default", 1, 0);
    private static final PartitionId CHILD = PARENT.sibling(1);

    private final OpenRedisServer open = new OpenRedisServer(
            FakeTopology.of(
                    3,
                    "default",
                    1,
                    TableOptions.newBuilder().setKeyspaceEvents("E$").build()),
            PortSecurity.NONE,
            10);

    @AfterEach
    void close() throws Exception {
        open.close();
    }

    @Test
    void anOutageOnlyDelaysEvents() {
        try (var subscriber = subscribe(CHANNEL)) {
            duringAnOutage(() -> set(PARENT, "a"));
            expect(subscriber, "a");
        }
    }

    @Test
    void eventsTrimmedFromTheBinlogDisconnectOnlyTheirSubscribers() {
        try (var subscriber = subscribe(CHANNEL);
                var other = subscribe("__keyevent@orders__:set")) {
            duringAnOutage(() -> {
                open.changes.forgetUpTo(PARENT, set(PARENT, "lost"));
                set(PARENT, "kept");
            });
            assertThat(subscriber.isClosed()).isTrue();
            assertThat(other.call("PING")).isEqualTo(List.of("pong", ""));
            try (var again = subscribe(CHANNEL)) {
                set(PARENT, "new");
                expect(again, "new");
            }
        }
    }

    @Test
    void aGapInTheLogOfANewPartitionDisconnectsSubscribers() {
        try (var subscriber = subscribe(CHANNEL)) {
            duringAnOutage(() -> {
                open.changes.split(PARENT, CHILD, 8192);
                open.changes.forgetUpTo(CHILD, set(CHILD, "lost"));
                set(CHILD, "kept");
            });
            assertThat(subscriber.isClosed()).isTrue();
        }
    }

    @Test
    void aSubscriptionWaitsForAPartitionThatThisNodeDoesNotKnowYet() {
        open.changes.split(PARENT, CHILD, 8192);
        set(CHILD, "earlier");
        try (var subscriber = open.client()) {
            subscriber.send("SUBSCRIBE", CHANNEL);
            Await.until("the parent is followed", () -> open.changes.waiting() == 1);
            open.topology.splitAt(0, 8192);
            assertThat(subscriber.reply()).isEqualTo(List.of("subscribe", CHANNEL, 1L));
            set(CHILD, "later");
            expect(subscriber, "later");
        }
    }

    /** Nobody can tell any more whether its last events were read. */
    @Test
    void aDroppedTableDisconnectsSubscribers() {
        try (var subscriber = subscribe(CHANNEL)) {
            var next = open.topology.current().toBuilder().setEpoch(5);
            next.getTablesBuilder(0).setCreatedEpoch(5);
            open.topology.publish(next.build());
            assertThat(subscriber.isClosed()).isTrue();
        }
    }

    @Test
    void aForcedRecoveryDisconnectsSubscribers() {
        try (var subscriber = subscribe(CHANNEL)) {
            open.topology.recover();
            assertThat(subscriber.isClosed()).isTrue();
        }
    }

    private RespClient subscribe(String channel) {
        var subscriber = open.client();
        assertThat(subscriber.call("SUBSCRIBE", channel)).isEqualTo(List.of("subscribe", channel, 1L));
        return subscriber;
    }

    private void duringAnOutage(Runnable writes) {
        Await.until("the feed waits", () -> open.changes.waiting() == 1);
        synchronized (open.changes) {
            open.changes.rejectAll(ErrorReason.NO_QUORUM);
            writes.run();
        }
    }

    private long set(PartitionId partition, String key) {
        return open.changes.set(partition, key, ByteString.EMPTY);
    }

    private static void expect(RespClient subscriber, String key) {
        assertThat(subscriber.reply()).isEqualTo(List.of("message", CHANNEL, key));
    }
}
