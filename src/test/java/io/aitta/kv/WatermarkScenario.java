package io.aitta.kv;

import static io.aitta.sim.World.MILLI;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.KeyHash;
import io.aitta.common.RecoveryEpochs;
import io.aitta.common.SlotMap;
import io.aitta.common.SlotRange;
import io.aitta.kv.TurnHistory.Call;
import io.aitta.kv.TurnHistory.Command;
import io.aitta.kv.TurnHistory.Verb;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/**
 * The schedule that shows one bug of the reads by watermark, in a {@link TurnWorld} without random faults. Usually a read
 * gets its <em>early</em> key, then that key and the <em>late</em> key change in this order, and then the read gets the late key.
 */
final class WatermarkScenario {
    private static final long SEED = 1;

    private final TurnWorld world;
    private final TurnClient writer;
    private final TurnPartition latePartition;
    private final int early;
    private final int late;

    /** Another key of the late key's partition. */
    private final int neighbor;

    private int elements;

    WatermarkScenario(TurnBug planted) {
        world = new TurnWorld(SEED, planted, false);
        world.hasFaults = false;
        writer = new TurnClient(world, 0);

        var byPartition = IntStream.range(0, TurnWorld.KEYS)
                .boxed()
                .sorted(Comparator.comparing(key -> -bucketOf(key)))
                .collect(Collectors.groupingBy(this::partitionOf))
                .values()
                .stream()
                .sorted(Comparator.comparing(keys -> -keys.size()))
                .toList();
        late = byPartition.get(0).get(0);
        neighbor = byPartition.get(0).get(1);
        early = byPartition.get(1).get(0);
        latePartition = world.partitions.get(partitionOf(late));
    }

    /** Runs the schedule for a bug, whether or not that bug is planted, and returns the history. */
    List<Call> run(TurnBug scenario) {
        write(push(early), push(late), push(neighbor));
        learnWatermarks();

        switch (scenario) {
            case WATERMARK_IGNORES_LOCKS -> writeSetBelowLocalWrites();
            case WATERMARK_READ_IGNORES_LOCK -> halfAppliedTransaction();
            case WATERMARK_IS_LEARNED_LATE -> during(transaction(), () -> write(push(late)));
            case WATERMARK_SKIPS_PIPELINE ->
                during(
                        List.of(List.of(command(Verb.READ, late)), List.of(command(Verb.READ, early))),
                        () -> write(push(late)));
            case WATERMARK_ACCEPTS_MISSING_KEY, WATERMARK_USES_REMOVED_VERSION -> afterRemoval(() -> {});
            case WATERMARK_SURVIVES_FAILOVER -> afterRemoval(() -> latePartition.failOver(0));
            case WATERMARK_FORGETS_REMOVAL -> afterRemoval(this::removeOtherKeys);
            case WATERMARK_IGNORES_FLUSH -> during(transaction(), () -> write(command(Verb.FLUSH, 0)));
            case WATERMARK_IGNORES_EXPIRY -> expiry();
            case WATERMARK_SURVIVES_SPLIT -> split();
            case WATERMARK_SURVIVES_RECOVERY -> recovery();
            default -> throw new IllegalArgumentException(scenario + " has no scenario");
        }
        return world.calls;
    }

    /** Whether a key can be read that was written after another key of its partition was locked for good. */
    boolean readsBesideAbandonedLock() {
        world.coordinator.missingWriteSets.add(latePartition.id);
        write(push(early), push(neighbor));
        write(push(late));
        assertThat(latePartition.locks().getKeysList()).isNotEmpty();
        return end(world.reads.read(transaction())).replies != null;
    }

    /** The transaction locks the late key long before the early key. */
    private void writeSetBelowLocalWrites() {
        var earlyPartition = world.partitions.get(partitionOf(early));
        world.coordinator.delayedLocks.add(earlyPartition.id);
        new TurnClient(world, 2).run(push(early), push(late));
        pass(3);
        for (int i = 0; i < 3; i++) {
            await(push(neighbor));
        }
        end(world.reads.read(List.of(List.of(command(Verb.READ, neighbor)))));

        var read = begin(transaction());
        world.coordinator.delayedLocks.clear();
        pass(200);
        end(read);
    }

    private void halfAppliedTransaction() {
        world.coordinator.missingWriteSets.add(latePartition.id);
        write(push(early), push(late));
        var read = world.reads.read(transaction());
        pass(50);
        world.coordinator.missingWriteSets.clear();
        end(read);
    }

    private void removeOtherKeys() {
        for (int i = 0; i < 3; i++) {
            String key = "{" + TurnCommands.key(late).toStringUtf8() + "}" + i;
            latePartition.write(
                    new Evaluator.Request(null, List.of(Commands.write("set", key, 1), Commands.write("del", key))),
                    (outcomes, index) -> {});
            pass(5);
        }
    }

    private void expiry() {
        // This time to live is 297 ms.
        await(new Command(Verb.EXPIRE, late, 0, 8));
        learnWatermarks();
        during(transaction(), () -> {
            await(command(Verb.READ, late));
            pass(600);
        });
    }

    /** The reader's topology is ahead of the split. */
    private void split() {
        int child = world.partitions.size();
        var before = world.slotMap;
        var departing =
                SlotRange.ofBuckets(bucketOf(late), latePartition.slots().lastBucket());
        var after = new HashMap<>(before.ranges());
        after.put(latePartition.id, SlotRange.ofBuckets(latePartition.slots().firstBucket(), bucketOf(late) - 1));
        after.put(child, departing);
        world.reads.watermarks.put(child, world.reads.watermarks.get(latePartition.id));

        world.slotMap = new SlotMap(after);
        var read = begin(transaction());
        world.slotMap = before;
        write(push(early));
        write(command(Verb.DELETE, late));
        latePartition.split(child, departing);
        end(read);
    }

    /** The recovery brings back a value from before the watermark, which the history shows as a further write. */
    private void recovery() {
        write(command(Verb.DELETE, late));
        var lost = push(late);
        write(lost);
        var survivor = latePartition.copyOfPrimary();
        write(command(Verb.DELETE, late));
        learnWatermarks();
        during(transaction(), () -> {
            latePartition.continueWith(RecoveryEpochs.TERMS, survivor, Map.of());
            var undo = new Call(0, List.of(lost), false);
            undo.invokedNanos = world.time.nanos();
            undo.returnedNanos = undo.invokedNanos;
            undo.replies = List.of("1");
            world.calls.add(undo);
        });
    }

    private void afterRemoval(Runnable event) {
        during(transaction(), () -> {
            write(command(Verb.DELETE, late));
            event.run();
        });
    }

    private void during(List<List<Command>> pipeline, Runnable changeOfLateKey) {
        var read = begin(pipeline);
        write(push(early));
        changeOfLateKey.run();
        end(read);
    }

    private TurnReads.Read begin(List<List<Command>> pipeline) {
        world.reads.delayed.add(latePartition.id);
        var read = world.reads.read(pipeline);
        pass(3);
        return read;
    }

    private Call end(TurnReads.Read read) {
        world.reads.delayed.clear();
        assertThat(world.runUntil(read.reader::isDone, 10_000))
                .as("the read ends")
                .isTrue();
        return read.calls.get(0);
    }

    private void learnWatermarks() {
        assertThat(end(world.reads.read(transaction())).replies)
                .as("a read of unchanged keys")
                .isNotNull();
    }

    private List<List<Command>> transaction() {
        return List.of(List.of(command(Verb.READ, early), command(Verb.READ, late)));
    }

    /** Also waits for the release of the locks. */
    private void write(Command... commands) {
        await(commands);
        pass(50);
    }

    private void await(Command... commands) {
        writer.run(commands);
        assertThat(world.runUntil(writer::isDone, 10_000)).as("the write ends").isTrue();
    }

    private void pass(long millis) {
        world.after(millis * MILLI, () -> {});
        world.runUntil(() -> false, millis);
    }

    private Command push(int key) {
        return command(Verb.PUSH, key);
    }

    private Command command(Verb verb, int key) {
        return new Command(verb, key, 0, elements++);
    }

    private int partitionOf(int key) {
        return world.slotMap.partitionOf(TurnCommands.key(key).toByteArray());
    }

    private static int bucketOf(int key) {
        return KeyHash.bucketOf(TurnCommands.key(key).toByteArray());
    }
}
