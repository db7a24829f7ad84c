package io.aitta.kv;

import static io.aitta.sim.World.MILLI;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.common.RecoveryEpochs;
import io.aitta.common.SizeLimits;
import io.aitta.common.SlotRange;
import io.aitta.kv.Evaluator.Request;
import io.aitta.kv.coordinator.TurnMessage;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.kv.space.KeyLocked;
import io.aitta.kv.space.LockedKeys;
import io.aitta.kv.space.Turns;
import io.aitta.kv.space.WrongPartition;
import io.aitta.proto.record.v1.Effects;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.LockRequest;
import io.aitta.proto.record.v1.Locks;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.Rows;
import io.aitta.proto.record.v1.Split;
import io.aitta.proto.record.v1.UnlockWanted;
import io.aitta.proto.record.v1.WatermarkRequest;
import io.aitta.proto.record.v1.WatermarkResponse;
import io.aitta.proto.v1.RedisReply;
import java.util.ArrayDeque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;

/** A partition of a {@link TurnWorld}: a primary with a real {@link Evaluator}, and a secondary that lags. */
final class TurnPartition {

    /** Receives the outcomes of a prefix of a request, and the index of their entry. */
    interface Reply {
        void accept(List<Outcome> outcomes, long index);
    }

    /** What a read has found in a key. */
    record Found(RedisReply elements, long version, long revision) {}

    private record Uncommitted(byte[] entry, Runnable respond) {}

    final int id;

    /** The states that the log has pinned, and not closed, by their names. */
    final Map<ByteString, MemoryState> pins = new HashMap<>();

    private final TurnWorld world;
    private final TurnWatermarks watermarks;
    private MemoryState primary = new MemoryState();
    private MemoryState secondary = new MemoryState();
    private final ArrayDeque<Uncommitted> uncommitted = new ArrayDeque<>();
    private final ArrayDeque<Effects> unreplicated = new ArrayDeque<>();

    /** The version of each key's last change, which must grow. */
    private final Map<ByteString, Long> versions = new HashMap<>();

    private long skewMillis;
    private Evaluator evaluator;
    private long downUntilNanos;
    private long fullUntilNanos;
    private Split dueSplit;

    /** The locks at the last check. */
    private Locks checkedLocks;

    TurnPartition(TurnWorld world, int id, SlotRange slots) {
        this.world = world;
        this.id = id;
        watermarks = new TurnWatermarks(world);
        skewMillis = world.randomSkewMillis();
        primary.applied.setSlots(SlotRanges.encode(slots));
        secondary.applied.setSlots(SlotRanges.encode(slots));
        reload();
        checkLocks();
        removeExpired();
    }

    SlotRange slots() {
        return SlotRanges.of(primary.applied);
    }

    Locks locks() {
        return primary.applied.getLocks();
    }

    RowReader laggingRows() {
        return secondary;
    }

    private boolean isDown() {
        return world.time.nanos() < downUntilNanos;
    }

    boolean isAtRest() {
        return !isDown() && uncommitted.isEmpty() && !evaluator.holdsLocks() && dueSplit == null;
    }

    private void reload() {
        var coldRows = new Deferral() {
            @Override
            public <T> T withoutWaiting(Supplier<T> evaluation) {
                if (world.hasFaults && world.chance(0.1)) {
                    throw new RowReader.NotCached();
                }
                return evaluation.get();
            }

            @Override
            public BooleanSupplier prefetch(byte[] operation) {
                return () -> true;
            }
        };
        evaluator = new EvaluatorBuilder(primary, primary.applied.build())
                .deferring(coldRows)
                .inRecoveryEpoch(RecoveryEpochs.ofTerm(primary.applied.getAppliedTerm()))
                .build();
    }

    // ---- writes -------------------------------------------------------------------------------------------------

    void write(Request request, Reply reply) {
        if (isDown()) {
            return;
        }
        var locks = primary.applied.getLocks();
        boolean isExpiry = Operations.removesExpired(request.operations().get(0));
        if (world.bug == (isExpiry ? TurnBug.EXPIRY_IGNORES_LOCK : TurnBug.WRITE_IGNORES_LOCK)
                && LockedKeys.holdsAny(locks)
                && replaceLocks(locks.toBuilder().clearKeys().clearAll())) {
            evaluate(request, reply);
            commitAll();
            replaceLocks(locks.toBuilder());
        } else if (world.bug == TurnBug.LOCKED_WRITE_IS_OVERTAKEN) {
            evaluate(TurnClient.asSeparateConnections(request), reply);
        } else {
            evaluate(request, reply);
        }
    }

    void lockRequest(LockRequest lockRequest, Reply reply) {
        if (!isDown()) {
            byte[] operation =
                    Operation.newBuilder().setLock(plantIn(lockRequest)).build().toByteArray();
            var before = primary.applied.getLocks();
            evaluate(new Request(null, List.of(operation)), (outcomes, index) -> {
                reply.accept(outcomes, index);
                world.recoveries.onResponse(this, lockRequest);
            });
            if (world.bug == TurnBug.SNAPSHOT_DOES_NOT_LOCK
                    && lockRequest.getPinsList().stream().anyMatch(Pins::opens)) {
                commitAll();
                replaceLocks(primary.applied.getLocks().toBuilder().clearAll());
            } else if (world.bug == TurnBug.UNDECLARED_KEY_IS_NOT_LOCKED
                    && new LockedKeys(before).areHeldBy(lockRequest.getTurn())) {
                commitAll();
                replaceLocks(before.toBuilder());
            }
        }
    }

    private LockRequest plantIn(LockRequest lockRequest) {
        var locks = primary.applied.getLocks();
        int order = Turns.ORDER.compare(lockRequest.getTurn(), locks.getTurn());
        if (world.bug == TurnBug.NO_FENCE && order < 0) {
            replaceLocks(Locks.newBuilder());
        } else if (world.bug == TurnBug.WRITE_SET_TWICE && order >= 0 && lockRequest.hasWrites()) {
            replaceLocks(Locks.newBuilder()
                    .setTurn(lockRequest.getWrites().getTurn())
                    .setAll(true));
        } else if (world.bug == TurnBug.FULL_DISK_REJECTS_WRITE_SET && world.time.nanos() < fullUntilNanos) {
            return lockRequest.toBuilder().clearWrites().build();
        } else if (world.bug == TurnBug.TIME_IS_NOT_RAISED && lockRequest.hasWrites()) {
            var writes =
                    lockRequest.getWrites().toBuilder().clearTimestampMillis().clearTimeMicros();
            return lockRequest.toBuilder().setWrites(writes).build();
        } else if (world.bug == TurnBug.LOST_LOCK_IS_TAKEN_AGAIN && lockRequest.hasWrites()) {
            var writes = lockRequest.getWrites().toBuilder().clearRecoveryEpoch();
            return lockRequest.toBuilder().setWrites(writes).build();
        } else if (world.bug == TurnBug.LOST_LOCK_IS_NOT_EXPECTED
                && lockRequest.hasWrites()
                && locks.getRecoveryEpoch() == lockRequest.getWrites().getRecoveryEpoch()) {
            var writes = lockRequest.getWrites().toBuilder().setRecoveryEpoch(Long.MAX_VALUE);
            return lockRequest.toBuilder().setWrites(writes).build();
        }
        return lockRequest;
    }

    /** For planting a bug. Returns false, and does nothing, while entries are pending. */
    private boolean replaceLocks(Locks.Builder locks) {
        if (uncommitted.isEmpty()) {
            primary.applied.setLocks(locks);
            reload();
        }
        return uncommitted.isEmpty();
    }

    private void evaluate(Request request, Reply reply) {
        evaluator.rejectGrowth(Optional.of("the disk is full").filter(full -> world.time.nanos() < fullUntilNanos));
        evaluator.yieldLocks(dueSplit != null);
        var result = evaluator.evaluateAtMicros(
                List.of(request), world.wallMicros(skewMillis), world.wallMicros(0) / 1_000, SizeLimits.BATCH, 100);
        assertThat(result.bugs()).isEmpty();
        var outcomes = result.outcomes().stream()
                .map(bytes -> primary.parse(Outcome.parser(), bytes))
                .toList();
        uncommitted.add(new Uncommitted(result.entry(), () -> {
            long index = primary.applied.getAppliedIndex();
            if (!outcomes.isEmpty()) {
                world.send(() -> reply.accept(outcomes, index));
            }
        }));
        var ofTerm = evaluator;
        world.after(world.delayNanos(), () -> {
            if (evaluator == ofTerm && !uncommitted.isEmpty()) {
                commit().run();
                splitIfDue();
            }
        });
    }

    private void commitAll() {
        while (!uncommitted.isEmpty()) {
            commit().run();
        }
    }

    /** Commits the oldest entry, and returns the action that responds. */
    private Runnable commit() {
        var oldest = uncommitted.remove();
        OwnEntries.checkEqualsDecoded(evaluator, oldest.entry);
        apply(EffectsCodec.decode(oldest.entry));
        evaluator.applied();
        return oldest.respond;
    }

    private void apply(Effects effects) {
        watermarks.beforeApply(effects, versions);
        for (var change : EffectsCodec.forWatchers(effects)) {
            world.trace(() -> "partition " + id + ": " + change.getKind() + " "
                    + change.getKey().toStringUtf8());
            assertThat(change.getVersion())
                    .as("a key's version")
                    .isGreaterThanOrEqualTo(versions.getOrDefault(change.getKey(), 0L));
            versions.put(change.getKey(), change.getVersion());
        }
        apply(effects, primary);
        for (var pin : effects.getPinsList()) {
            if (Pins.opens(pin)) {
                pins.computeIfAbsent(pin.getName(), name -> copyOfPrimary());
            } else {
                pins.remove(pin.getName());
            }
        }
        world.recoveries.onApplied(id, effects, primary, versions);
        unreplicated.add(effects);
        var follower = secondary;
        world.after(world.delayNanos() + world.random.nextLong(5 * MILLI), () -> {
            if (secondary == follower) {
                apply(unreplicated.remove(), secondary);
            }
        });
    }

    static void apply(Effects effects, MemoryState replica) {
        replica.changes = List.of();
        replica.write(effects);
        replica.applied.setAppliedIndex(replica.applied.getAppliedIndex() + 1);
    }

    // ---- reads --------------------------------------------------------------------------------------------------

    /** Serves the coordinator's read from the secondary, if that has applied the locks. Empty if the partition is down. */
    Optional<Rows> rows(TurnMessage.ReadRows read) {
        boolean ignoresLag = world.bug == TurnBug.ROWS_FROM_LAGGING_REPLICA;
        var replica = ignoresLag || secondary.applied.getAppliedIndex() >= read.index() ? secondary : primary;
        if (isDown()) {
            return Optional.empty();
        } else if (!ignoresLag
                && !new LockedKeys(replica.applied.getLocks()).permit(read.rows(), replica.applied.getAppliedTerm())) {
            return Optional.of(Rows.newBuilder().setIsUnlocked(true).build());
        }
        return Optional.of(
                replica.get(GetOperation.newBuilder().setRows(read.rows()).build(), 0)
                        .getRows());
    }

    /** A strong read; empty if it has to be tried again. */
    Optional<Found> read(ByteString key) {
        long nowMillis = Math.max(world.wallMicros(skewMillis) / 1_000, primary.timestampMillis);
        // A pending entry may have seen the key before its expiry. The model has no such overlap.
        boolean mayRead = !isDown() && uncommitted.isEmpty();
        return mayRead ? read(key, primary, nowMillis, world.bug == TurnBug.READ_IGNORES_LOCK) : Optional.empty();
    }

    /**
     * A share of a read by watermark; empty if it has to wait, as a strong read does.
     *
     * @throws WrongPartition if a split has moved a key
     */
    Optional<WatermarkResponse> read(WatermarkRequest request) {
        long nowMillis = Math.max(world.wallMicros(skewMillis) / 1_000, primary.timestampMillis);
        try {
            return isDown() || !uncommitted.isEmpty()
                    ? Optional.empty()
                    : Optional.of(watermarks.serve(request, primary, nowMillis));
        } catch (KeyLocked locked) {
            return Optional.empty();
        }
    }

    MemoryState copyOfPrimary() {
        return TurnRecoveries.copyOf(primary);
    }

    /** A read at a snapshot. */
    Found read(ByteString key, ByteString snapshot, long timeMillis) {
        var state = pins.get(snapshot);
        return read(key, state, Math.max(timeMillis, state.timestampMillis), true)
                .orElseThrow();
    }

    /** A session read at the secondary; empty if it has to be tried again. */
    Optional<Found> read(ByteString key, long index) {
        return secondary.applied.getAppliedIndex() < index
                ? Optional.empty()
                : read(key, secondary, secondary.timestampMillis, world.bug == TurnBug.SESSION_READ_IGNORES_LOCK);
    }

    private Optional<Found> read(ByteString key, MemoryState replica, long nowMillis, boolean ignoresLock) {
        if (!SlotRanges.of(replica.applied).contains(KeyHash.slotOf(key.toByteArray()))
                || !ignoresLock && new LockedKeys(replica.applied.getLocks()).contains(key)) {
            return Optional.empty();
        }
        var header = GetOperation.newBuilder().setKey(key).setOmitsBytes(true).build();
        return Optional.of(new Found(
                replica.get(Commands.read(Commands.command("lrange", key, 0, -1)), nowMillis)
                        .getRedis(),
                replica.get(header, nowMillis).getValue().getVersion(),
                replica.revision));
    }

    // ---- timers and faults --------------------------------------------------------------------------------------

    private void checkLocks() {
        var locks = primary.applied.getLocks();
        if (!isDown() && LockedKeys.holdsAny(locks) && locks.equals(checkedLocks)) {
            if (world.bug == TurnBug.UNLOCK_BY_TIMEOUT) {
                replaceLocks(locks.toBuilder().clearKeys().clearAll());
            } else if (world.bug != TurnBug.PARTITION_NEVER_ASKS) {
                world.count("a partition asks for a lock request");
                var wanted = UnlockWanted.newBuilder().setPartition(id).setTurn(locks.getTurn());
                var request = new Request(
                        null,
                        List.of(Operation.newBuilder()
                                .setUnlockWanted(wanted)
                                .build()
                                .toByteArray()));
                world.send(() -> world.coordinator.write(request, (outcomes, index) -> {}));
            }
        }
        checkedLocks = locks;
        // Sooner than a real partition, so that more happens while a deposed coordinator waits.
        world.after((20 + world.random.nextInt(200)) * MILLI, this::checkLocks);
    }

    private void removeExpired() {
        world.after(world.random.nextInt(60) * MILLI, () -> {
            if (world.hasFaults && !primary.expiryIndex().isEmpty()) {
                write(new Request(null, List.of(Operations.removeExpired(10))), (outcomes, index) -> {});
            }
            removeExpired();
        });
    }

    /** The next primary has some of the uncommitted entries. Nobody gets their responses. */
    void failOver(long downNanos) {
        world.count("a partition fails over");
        for (int kept = world.random.nextInt(uncommitted.size() + 1); kept > 0; kept--) {
            commit();
        }
        uncommitted.clear();
        reload();
        watermarks.onNewPrimary(primary.revision, TurnBug.WATERMARK_SURVIVES_FAILOVER);
        downUntilNanos = Math.max(downUntilNanos, world.time.nanos() + downNanos);
        world.after(downNanos, this::splitIfDue);
    }

    /** A forced recovery. It takes no time, so that turns and messages from before it are still under way. */
    void continueWith(long term, MemoryState survivor, Map<ByteString, Long> survivingVersions) {
        primary = TurnRecoveries.copyOf(survivor);
        primary.applied.setAppliedTerm(term);
        secondary = TurnRecoveries.copyOf(primary);
        versions.clear();
        versions.putAll(survivingVersions);
        uncommitted.clear();
        unreplicated.clear();
        watermarks.onNewPrimary(primary.revision, TurnBug.WATERMARK_SURVIVES_RECOVERY);
        reload();
        world.after(0, this::splitIfDue);
    }

    void fillDisk(long nanos) {
        fullUntilNanos = world.time.nanos() + nanos;
    }

    void split(int child, SlotRange departing) {
        dueSplit = Split.newBuilder()
                .setChild(child)
                .setSlots(SlotRanges.encode(departing))
                .build();
        splitIfDue();
    }

    private void splitIfDue() {
        if (dueSplit == null || isDown() || !uncommitted.isEmpty()) {
            return;
        }
        var locks = primary.applied.getLocks();
        if (world.bug == TurnBug.LOCK_SPANS_SPLIT) {
            replaceLocks(locks.toBuilder().clearKeys().clearAll());
        } else if (evaluator.holdsLocks()) {
            return;
        }
        world.count("a partition splits");
        apply(EffectsCodec.decode(evaluator.split(dueSplit)));
        var departing = SlotRanges.decode(dueSplit.getSlots());
        var child = new TurnPartition(world, dueSplit.getChild(), departing);
        for (var replica : List.of(child.primary, child.secondary)) {
            replica.applied.mergeFrom(primary.applied.build()).setSlots(dueSplit.getSlots());
            replica.timestampMillis = primary.timestampMillis;
            replica.revision = primary.revision;
            primary.rows.forEach((key, row) -> replica.rows.put(
                    RowLayout.typeOf(key) == RowLayout.SESSION
                            ? RowLayout.row(departing.firstBucket(), RowLayout.SESSION, RowLayout.keyIn(key))
                            : key,
                    row));
        }
        child.skewMillis = skewMillis;
        child.versions.putAll(versions);
        child.reload();
        child.watermarks.onNewPrimary(primary.revision, TurnBug.WATERMARK_SURVIVES_SPLIT);
        world.partitions.put(child.id, child);
        dueSplit = null;
        replaceLocks(locks.toBuilder());
    }
}
