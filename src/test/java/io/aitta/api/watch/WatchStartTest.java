package io.aitta.api.watch;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.reflect.Reflection;
import io.aitta.api.FakeTopology;
import io.aitta.api.Routing;
import io.aitta.api.WatchPosition;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.partition.replica.binlog.ChangeLog;
import io.aitta.partition.replica.requests.ChangesReply;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.Query;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.proto.record.v1.AppliedWrites;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.StoredChanges;
import io.aitta.proto.v1.TurnNumber;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

/** Finds the start of a watch while a model of the coordinator runs turns, and the partitions respond in any order. */
class WatchStartTest {
    private static final int PARTITIONS = 3;

    /** A log entry: the write set of turn {@code applies}, unless that is 0, and the locks after it. */
    private record Entry(long applies, long fence, boolean isLocked) {}

    private final FakeTopology topology = new FakeTopology();

    @Test
    void aStartIsAfterAcknowledgedTurnsAndNeverWithinATurn() {
        topology.publish(FakeTopology.of(3, "default", PARTITIONS));
        for (long seed = 0; seed < 2_000; seed++) {
            new Run(seed).check();
        }
    }

    private final class Run {
        private final Routing routing = new Routing(topology);
        private final long seed;
        private final Random random;
        private final List<List<Entry>> logs = IntStream.range(0, PARTITIONS)
                .<List<Entry>>mapToObj(_ -> new ArrayList<>(List.of(new Entry(0, 0, false))))
                .toList();
        private final List<Runnable> reads = new ArrayList<>();

        /** The running turn. All earlier ones are committed, and may have been acknowledged. */
        private long turn = 1;

        Run(long seed) {
            this.seed = seed;
            random = new Random(seed);
        }

        void check() {
            IntStream.range(0, random.nextInt(20)).forEach(_ -> step());
            long firstUnacknowledged = turn;
            long deadline = System.nanoTime() + Duration.ofMinutes(10).toNanos();
            var start = new WatchStart(primaries(), routing, SlotRange.ALL, deadline)
                    .find(routing.now().table("default"))
                    .toCompletableFuture();
            while (!start.isDone()) {
                IntStream.range(0, random.nextInt(8)).forEach(_ -> step());
                reads.remove(random.nextInt(reads.size())).run();
            }
            for (int partition = 0; partition < PARTITIONS; partition++) {
                sendLockRequest(partition, false);
            }

            var before = new ArrayList<Long>();
            var after = new ArrayList<Long>();
            for (WatchPosition position : start.join()) {
                var log = logs.get(position.partition());
                for (int index = 0; index < log.size(); index++) {
                    if (log.get(index).applies() != 0) {
                        (index <= position.index() ? before : after)
                                .add(log.get(index).applies());
                    }
                }
            }
            assertThat(after)
                    .as("the turns that the watch gets, with seed %d", seed)
                    .noneMatch(seen -> seen < firstUnacknowledged || before.contains(seen));
        }

        private void step() {
            if (random.nextInt(4) == 0) {
                turn++;
            } else {
                sendLockRequest(random.nextInt(PARTITIONS), random.nextBoolean());
            }
        }

        private void sendLockRequest(int partition, boolean locks) {
            var log = logs.get(partition);
            var last = log.getLast();
            boolean isHeld = last.fence() == turn && last.isLocked();
            log.add(new Entry(last.isLocked() && !isHeld ? last.fence() : 0, turn, locks || isHeld));
        }

        private PartitionAccess primaries() {
            return Reflection.newProxy(PartitionAccess.class, (_, _, arguments) -> {
                assertThat(arguments[2]).isEqualTo(ReadLevel.STRONG);
                var reply = new CompletableFuture<ChangesReply>();
                reads.add(() -> reply.complete(page((PartitionId) arguments[0], (Query.Changes) arguments[1])));
                return reply;
            });
        }

        /** Has at most two entries. */
        private ChangesReply page(PartitionId id, Query.Changes query) {
            var log = logs.get(id.partition());
            long index = log.size() - 1L;
            long after = Math.min(query.after(), index);
            long to = Math.min(index, after + 2);
            var entries = LongStream.rangeClosed(after + 1, to)
                    .filter(at -> log.get((int) at).applies() != 0)
                    .mapToObj(at -> new ChangeLog.Changed(
                            at,
                            StoredChanges.newBuilder()
                                    .addChanges(Change.newBuilder().setKey(copyFromUtf8("k")))
                                    .setAppliedWrites(AppliedWrites.newBuilder()
                                            .setTurn(number(log.get((int) at).applies())))
                                    .build()))
                    .toList();
            return new ChangesReply.Page(
                    new ChangeLog.Changes(entries, to),
                    index,
                    1,
                    0,
                    routing.now().table("default").slotsOf(id.partition()),
                    number(log.getLast().fence()),
                    log.getLast().isLocked());
        }
    }

    private static TurnNumber number(long turn) {
        return TurnNumber.newBuilder().setCounter(turn).build();
    }
}
