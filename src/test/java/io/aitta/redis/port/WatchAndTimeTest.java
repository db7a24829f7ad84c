package io.aitta.redis.port;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.api.FakeTopology;
import io.aitta.common.Release;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.platform.security.PortSecurity;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.Topology;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;

/** The Redis port's part of WATCH and TIME. */
class WatchAndTimeTest extends RedisNodeFixture {
    private static OpenRedisServer open;
    private static long epoch = 1;

    @BeforeAll
    static void open() {
        open = new OpenRedisServer(topology(), PortSecurity.NONE, 10);
    }

    @AfterAll
    static void close() throws Exception {
        open.close();
    }

    private static Topology topology() {
        return FakeTopology.of(++epoch, "default", 1).toBuilder()
                .setClusterVersion(Release.CURRENT.maxVersion())
                .build();
    }

    private static long micros(Object time) {
        var parts = (List<?>) time;
        return Long.parseLong((String) parts.get(0)) * 1_000_000 + Long.parseLong((String) parts.get(1));
    }

    @Test
    void timeIncreasesThroughAPipelineOfCommandsTransactionsAndScripts() {
        long beginMillis = System.currentTimeMillis();
        client.write(
                "TIME\r\nMULTI\r\nTIME\r\nEXEC\r\nMULTI\r\nINCR n\r\nTIME\r\nEXEC\r\nEVAL \"return redis.call('time')\" 0\r\n"
                        .repeat(20));

        var times = new ArrayList<Long>();
        for (int i = 0; i < 20; i++) {
            times.add(micros(client.reply()));
            expect(client, "OK", "QUEUED");
            times.add(micros(((List<?>) client.reply()).get(0)));
            expect(client, "OK", "QUEUED", "QUEUED");
            times.add(micros(((List<?>) client.reply()).get(1)));
            times.add(micros(client.reply()));
        }

        assertThat(times).isSorted().doesNotHaveDuplicates();
        assertThat(times.get(0) / 1_000).isBetween(beginMillis - 10, System.currentTimeMillis() + 10);
        assertThat(times.stream().map(time -> time % 1_000)).anyMatch(fraction -> fraction > 100);
    }

    @Test
    void timeComesFromThePartitionExceptAfterReadonly() {
        try (var redis = open.client()) {
            redis.call("READONLY");
            open.partitions.writes.clear();
            var ofTheNode = new ArrayList<Long>();
            send(redis, "TIME", "TIME", "TIME");
            Stream.generate(redis::reply).limit(3).forEach(time -> ofTheNode.add(micros(time)));
            ofTheNode.add(micros(redis.call("TIME")));
            assertThat(ofTheNode).isSorted().doesNotHaveDuplicates();
            assertThat(open.partitions.writes).isEmpty();

            redis.call("READWRITE");
            assertThat(micros(redis.call("TIME"))).isPositive();
            assertThat(open.partitions.writes).hasSize(1);
        }
    }

    @Test
    void aTransactionDoesNotRunAfterItsWatchHasFailed() {
        try (var redis = open.client()) {
            open.partitions.readRejection = new Rejection(ErrorReason.DEADLINE_EXCEEDED, "no primary has responded");
            try {
                assertThat(redis.call("WATCH", "k")).asString().startsWith("-");
            } finally {
                open.partitions.readRejection = null;
            }

            expect(send(redis, "MULTI", "INCR k"), "OK", "QUEUED");
            assertThat(redis.call("EXEC")).asString().startsWith("-EXECABORT");
            expect(send(redis, "WATCH k", "MULTI", "INCR k", "EXEC"), "OK", "OK", "QUEUED", "[1]");
        }
    }

    @Test
    void aTransactionAbortsIfItsTableWasDroppedAndCreatedAgain() {
        try (var redis = open.client()) {
            redis.call("WATCH", "missing");
            var recreated = topology().toBuilder();
            recreated.getTablesBuilder(0).setCreatedEpoch(epoch);
            open.topology.publish(recreated.build());

            expect(send(redis, "MULTI", "INCR missing", "EXEC"), "OK", "QUEUED", "null");
            expect(send(redis, "WATCH missing", "MULTI", "INCR missing", "EXEC"), "OK", "OK", "QUEUED", "[1]");
        }
    }
}
