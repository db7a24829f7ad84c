package io.aitta.api.watch;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.api.Eventually;
import io.aitta.api.MemoryBudget.Reservation;
import io.aitta.api.OpenServer;
import io.aitta.api.Routing;
import io.aitta.api.TestCalls;
import io.aitta.api.WatchToken;
import io.aitta.api.watch.WatchService.Watched;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.KeySpan;
import io.aitta.proto.v1.WatchRequest;
import io.aitta.proto.v1.WatchResponse;
import io.aitta.redis.codec.ElementCodec;
import java.time.Duration;
import java.util.Deque;
import java.util.Optional;
import java.util.concurrent.ConcurrentLinkedDeque;
import org.apache.pekko.stream.KillSwitches;
import org.apache.pekko.stream.SharedKillSwitch;
import org.apache.pekko.stream.javadsl.Source;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Tests what an idle watch sends, with an interval of a few milliseconds. */
class WatchProgressTest {
    private static final int PARTITIONS = 16;
    private static final PartitionId FIRST = new PartitionId("default", 1, 0);

    private final OpenServer open = new OpenServer();
    private final Routing routing = new Routing(open.topology);
    private final SharedKillSwitch end = KillSwitches.shared("test");
    private final Deque<WatchResponse> seen = new ConcurrentLinkedDeque<>();

    @AfterEach
    void close() throws Exception {
        end.shutdown();
        open.close();
    }

    @Test
    void theTokenOfAnIdleWatchFollowsTheLogWithoutNewRequests() {
        open.changes.reportProgress(partition -> true);
        watch();

        long index = open.changes.set(FIRST, "other", ByteString.EMPTY);

        Eventually.holds(() -> assertThat(indexInLastToken()).isEqualTo(index));
        int responses = seen.size();
        Eventually.holds(() -> assertThat(seen).hasSizeGreaterThan(responses + 2));
        assertThat(seen).allMatch(response -> response.getEventsCount() == 0);
        assertThat(open.changes.asked()).isEqualTo(PARTITIONS);
    }

    @Test
    void aWatchIsSilentWhileOneOfItsPartitionsIsOutOfReach() {
        open.changes.reportProgress(partition -> !partition.equals(FIRST));
        watch();

        Eventually.holds(() -> assertThat(open.changes.progressChecks()).isGreaterThan(5 * PARTITIONS));
        assertThat(seen).hasSize(1);

        open.changes.reportProgress(partition -> true);
        Eventually.holds(() -> assertThat(seen).hasSizeGreaterThan(1));
    }

    private long indexInLastToken() {
        var token = WatchToken.decode(seen.getLast().getToken(), routing.now().table("default"));
        return token.positions().get(0).index();
    }

    private void watch() {
        var span = KeySpan.ofPrefix(ByteString.copyFromUtf8("idle"));
        var watched = new Watched(
                routing.now().table("default"), SlotRange.ALL, span, Optional.empty(), WatchEvents.Form.ELEMENTS);
        var stage = new WatchStage(
                watched,
                new OpenWatches(open.changes, open.partitions::nowMillis)
                        .describe(WatchRequest.getDefaultInstance(), TestCalls.within(Duration.ofMinutes(1))),
                open.partitions,
                open.changes,
                routing,
                ElementCodec.ALL_TYPES,
                Reservation.NONE,
                Duration.ofMillis(10));
        Source.fromGraph(stage).via(end.flow()).runForeach(seen::add, open.system);
        Eventually.holds(() -> assertThat(open.changes.waiting()).isEqualTo(PARTITIONS));
    }
}
