package io.aitta.tools.transfer.redis;

import com.google.common.base.Throwables;
import io.aitta.kv.rows.LiveImportState;
import io.aitta.tools.transfer.Failures;
import io.aitta.tools.transfer.redis.Shards.Shard;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.CancellationException;
import java.util.function.BooleanSupplier;

/**
 * Applies the changes of Redis until it is stopped, or until the tables are an exact copy and the writers have stopped.
 * It keeps a link to the current primary of each shard, and decides when to load new {@link Snapshots}. Not thread-safe.
 */
final class ImportLoop {
    private static final long IDLE_MILLIS = 50;
    private static final Duration SURVEY_INTERVAL = Duration.ofSeconds(1);
    private static final Duration RECONNECT_INTERVAL = Duration.ofSeconds(1);
    private static final int RECONNECTS = 60;
    private static final int FAILED_LOADS = 3;

    /** How long no slot must have moved before a load. A resharding moves its slots one after the other. */
    private static final Duration CALM = Duration.ofSeconds(5);

    /** Replaces {@link #CALM} once the writers have stopped, because the application is down meanwhile. */
    private static final Duration CALM_AT_FINISH = Duration.ofSeconds(1);

    /** A snapshot costs Redis a fork. So a load is followed by a pause that is this many times as long. */
    private static final int PAUSE_FACTOR = 10;

    private static final Duration MIN_PAUSE = Duration.ofSeconds(5);

    private final ImportHost host;
    private final RedisAddress address;
    private final LiveImport.Target target;
    private final ImportState state;
    private final boolean finishes;
    private final BooleanSupplier isStopped;
    private final Shards shards;

    /** Whether a shard has been recognized, which shows that the URL names the right Redis Cluster. */
    private boolean isKnownSource;

    private long surveyedNanos;
    private long nextLoadNanos;
    private int failedLoads;

    /** This process must have {@linkplain ImportState#takeOver taken over}. */
    ImportLoop(
            ImportHost host,
            RedisAddress address,
            LiveImport.Target target,
            ImportState state,
            boolean finishes,
            BooleanSupplier isStopped) {
        this.host = host;
        this.address = address;
        this.target = target;
        this.state = state;
        this.finishes = finishes;
        this.isStopped = isStopped;
        shards = new Shards(host, host::nanos, address, state.isCluster);
        surveyedNanos = nextLoadNanos = host.nanos();
    }

    /** @throws CancellationException if it is stopped */
    void run() throws IOException {
        long startNanos = host.nanos();
        connectFirstTime();
        state.confirmAll();
        while (true) {
            readPass();
            state.nextPass();
            state.saveIfChanged(isStopped.getAsBoolean());
            measureLag();
            target.followed(state.appliedChanges(), describe());
            canStopped();
            boolean isQuiet = finishes
                    && state.primaries.stream()
                            .allMatch(primary -> primary.hasReached(startNanos) && primary.haveWritersStopped());
            if ((isQuiet || host.nanos() - surveyedNanos > SURVEY_INTERVAL.toNanos()) && reconcile(isQuiet)) {
                return;
            }
        }
    }

    private void canStopped() {
        if (isStopped.getAsBoolean()) {
            throw new CancellationException();
        }
    }

    private String describe() {
        var lags = new ArrayList<ReplicationLag>();
        for (var primary : state.primaries) {
            if (primary.link() == null) {
                return "lag unknown: not connected to " + primary.address();
            }
            lags.add(primary.lag());
        }
        int slots = missingSlots();
        int keys = state.outdatedKeys();
        return ReplicationLag.describe(lags)
                + shards.unsettled().map(reason -> "  " + reason).orElse("")
                + (slots + keys == 0 ? "" : String.format(Locale.ROOT, "  outdated: %,d slots, %,d keys", slots, keys))
                + (finishes ? "  waiting for the writers to stop" : "");
    }

    // ---- links --------------------------------------------------------------------------------------------------

    /** A wrong URL fails at once. But a shard of a cluster may be in a failover, so it gets further attempts. */
    private void connectFirstTime() throws IOException {
        if (state.primaries.stream().allMatch(primary -> primary.link() != null)) {
            isKnownSource = true;
        } else if (state.isCluster) {
            host.query(address, "CLUSTER", "NODES");
        } else {
            try {
                connect(state.primaries.get(0));
            } catch (IOException e) {
                throw unreachable(address + ": " + Throwables.getRootCause(e).getMessage());
            }
        }
        shards.survey();
    }

    private void readPass() throws IOException {
        boolean isIdle = state.primaries.stream().allMatch(primary -> primary.applied.equals(primary.read));
        if (state.primaries.isEmpty()) {
            host.sleep(IDLE_MILLIS);
        }
        for (var primary : state.primaries) {
            long waitMillis = isIdle ? Math.max(1, IDLE_MILLIS / state.primaries.size()) : 0;
            try {
                if (primary.link() != null) {
                    isIdle &= !read(primary, primary.link(), waitMillis);
                } else if (host.nanos() - primary.reconnectNanos >= 0) {
                    connect(primary);
                } else {
                    host.sleep(waitMillis);
                }
            } catch (IOException e) {
                String cause = String.valueOf(Throwables.getRootCause(e).getMessage());
                if (Failures.isDenial(e)) {
                    state.drain();
                    state.saveIfChanged(true);
                    throw new TransferFailure(
                            primary.address() + ": " + cause + "; correct the user, and continue with --resume");
                }
                disconnect(primary, cause);
            }
        }
    }

    /**
     * Reads the transactions that have arrived from a primary, up to one pass's worth. Returns whether there were any.
     */
    private boolean read(FollowedPrimary primary, ReplicationLink link, long waitMillis) throws IOException {
        long start = link.offset();
        while (link.offset() - start < ImportState.PASS_BYTES
                && link.awaitCommand(link.offset() == start ? waitMillis : 0)) {
            state.readTransaction(primary);
        }
        return link.offset() > start;
    }

    private void measureLag() throws IOException {
        for (var primary : state.primaries) {
            if (primary.link() != null) {
                primary.lag().update(primary.applied.offset(), finishes && !state.isCluster);
                if (primary.lag().endsAt(primary.read.offset())) {
                    // SHUTDOWN waits until each replica has acknowledged all changes, or has disconnected.
                    disconnect(primary, "it is shutting down");
                }
            }
        }
    }

    /** Schedules the next attempt to connect, or throws if there have been too many. */
    private void disconnect(FollowedPrimary primary, String cause) throws IOException {
        primary.close();
        canStopped();
        state.drain();
        String problem = primary.address() + ": " + cause;
        if (++primary.reconnects > RECONNECTS) {
            state.saveIfChanged(true);
            throw unreachable(problem);
        }
        target.warn(problem + "; connecting again");
        primary.reconnectNanos = host.nanos() + RECONNECT_INTERVAL.toNanos();
    }

    private TransferFailure unreachable(String problem) {
        return new TransferFailure(problem + "; --resume continues from here. If another server has replaced this one,"
                + " give its URL and '--progress-file " + host.progressFile() + "'");
    }

    /**
     * Connects to a primary, and asks for the changes after the last one read. This also works after a failover, if the
     * new primary continues the replication history of the old one.
     */
    private void connect(FollowedPrimary primary) throws IOException {
        state.drain();
        if (primary.reconnects > 0
                || shards.withHistory(primary.replicationId()).isEmpty()) {
            shards.survey();
        }
        var shard = shards.withHistory(primary.replicationId())
                .orElseThrow(() -> new IOException(shards.failure().orElse("its shard has no primary")));
        var info = RedisInfo.of(host, shard.address());
        state.warnOfEffectsOn(shard.address(), info);
        var from = info.previousId().equals(primary.replicationId())
                ? primary.read.forkedAt(info.forkOffset())
                : primary.read;
        var link = ReplicationLink.after(host, shard.address(), primary.replicationId(), from.offset());
        boolean isNewHistory = !link.replicationId().equals(primary.replicationId());
        try {
            if (link.hasSnapshot()) {
                throw info.isReplica() ? lostChangesOnReplica(shard, info) : lostChanges(shard, primary);
            }
            requireCommonHistory(shard, primary, link, isNewHistory);
        } catch (IOException | RuntimeException e) {
            link.close();
            throw e;
        }
        primary.use(shard, link, from);
        if (isNewHistory) {
            // With the old id in the file, --resume would take the changes of the new primary for lost ones.
            state.save(false);
        }
    }

    private static TransferFailure lostChanges(Shard shard, FollowedPrimary primary) {
        return new TransferFailure(shard.address() + " no longer has the changes after offset " + primary.read.offset()
                + ", because it has restarted, has lost changes in a failover, or its repl-backlog-size is too small."
                + " If it is the right server, " + LiveImport.START_AGAIN);
    }

    /** A replaced primary forgets its history when it loads a snapshot of the new one. */
    private TransferFailure lostChangesOnReplica(Shard shard, RedisInfo info) throws IOException {
        return new TransferFailure(
                shard.address() + " no longer has the changes that the import needs, but its primary "
                        + info.primary(address) + " may have them; continue with --resume, the URL of that primary and"
                        + " '--progress-file " + host.progressFile() + "'");
    }

    /**
     * Checks that no table has applied changes that the primary lacks. Redis has only checked the offset that it was
     * asked for, which may come from the progress file, and the tables may be ahead of that offset.
     */
    private void requireCommonHistory(Shard shard, FollowedPrimary primary, ReplicationLink link, boolean isNewHistory)
            throws IOException {
        long applied = state.tables().stream()
                .flatMap(table -> table.following().stream())
                .mapToLong(partition -> LiveImportState.positionOf(partition, primary.source))
                .max()
                .orElse(LiveImportState.START);
        var info = RedisInfo.of(host, shard.address());
        if (!info.replicationId().equals(link.replicationId())) {
            throw new IOException("its replication history has changed again");
        }
        long common = isNewHistory ? info.forkOffset() : info.number("master_repl_offset");
        if (applied > common) {
            throw new TransferFailure("the tables have changes that " + shard.address()
                    + " has lost in a failover or restart; " + LiveImport.START_AGAIN);
        }
    }

    // ---- shards -------------------------------------------------------------------------------------------------

    /**
     * Compares the followed primaries with the current shards, and takes the next step to make them agree.
     *
     * @param isQuiet whether this is {@code --finish}, and the writers have stopped
     * @return whether the import is finished
     */
    private boolean reconcile(boolean isQuiet) throws IOException {
        shards.survey();
        surveyedNanos = host.nanos();
        isKnownSource |= state.primaries.stream()
                .anyMatch(primary -> shards.withHistory(primary.replicationId()).isPresent());
        var followed = new HashMap<Shard, FollowedPrimary>();
        for (var primary : List.copyOf(state.primaries)) {
            var shard = shards.withHistory(primary.replicationId()).orElse(null);
            var link = primary.link();
            if (shard == null) {
                removeIfReplaced(primary);
            } else if (link != null && shard.node().equals(primary.node())) {
                followed.put(shard, primary);
            } else if (link != null && !link.awaitCommand(0)) {
                // The commands that have arrived are read first, because the backlog of the new primary may not reach
                // back far enough to repeat them.
                disconnect(primary, "it is no longer the primary of its shard");
            }
        }
        if (followed.size() < state.primaries.size() || !isCalm(isQuiet ? CALM_AT_FINISH : CALM)) {
            return false;
        }
        if (isQuiet) {
            state.confirmAll();
        }
        if (missingSlots() + state.outdatedKeys() == 0) {
            return isQuiet;
        }
        if (isQuiet && failedLoads == 0 || host.nanos() - nextLoadNanos >= 0) {
            loadMissing(followed);
        }
        return false;
    }

    /** Stops following a shard that no longer exists, once other shards own all its slots. */
    private void removeIfReplaced(FollowedPrimary primary) throws IOException {
        for (var shard : shards.all()) {
            if (shard.node().equals(primary.node())) {
                // The node has restarted. The tables may have the only copy of its keys, so the user must decide.
                throw lostChanges(shard, primary);
            }
        }
        if (!isKnownSource && shards.unsettled().isEmpty() && !shards.all().isEmpty()) {
            throw new TransferFailure("no shard of " + address + " has the replication history that the import has"
                    + " followed. If it is the right Redis Cluster, " + LiveImport.START_AGAIN);
        }
        if (isKnownSource
                && Coverage.without(primary.coverage.slots(), shards.ownedSlots())
                        .isEmpty()) {
            state.removePrimary(primary);
            target.warn(
                    "the shard of " + primary.address() + " is gone; its slots will be copied from their new owners");
        }
    }

    /** Whether the slots have stayed for this long, and all changes from before that time are applied. */
    private boolean isCalm(Duration calm) {
        return shards.unsettled().isEmpty()
                && !shards.all().isEmpty()
                && (!state.isCluster || host.nanos() - shards.settledNanos() >= calm.toNanos())
                && state.primaries.stream().allMatch(primary -> primary.hasReached(shards.settledNanos()));
    }

    /** The number of slots that are not covered by the primary that owns them. */
    private int missingSlots() {
        int missing = shards.ownedSlots().cardinality();
        for (var primary : state.primaries) {
            var slots = primary.coverage.slots();
            slots.and(shards.withHistory(primary.replicationId())
                    .map(Shard::slots)
                    .orElseGet(BitSet::new));
            missing -= slots.cardinality();
        }
        return missing;
    }

    private void loadMissing(Map<Shard, FollowedPrimary> followed) {
        long startNanos = host.nanos();
        var snapshots = new Snapshots(host, address, state, state::addRow, bytes -> {
            String read = String.format(Locale.ROOT, "reading a new snapshot: %,d MiB", bytes >> 20);
            target.followed(state.appliedChanges(), read);
            canStopped();
        });
        try {
            snapshots.loadMissing(shards.all(), followed);
            failedLoads = 0;
        } catch (IOException e) {
            canStopped();
            String problem = "a new snapshot is not loaded: " + e.getMessage();
            if (++failedLoads == FAILED_LOADS || Failures.isDenial(e)) {
                throw new TransferFailure(problem + "; remove the cause and continue with --resume");
            }
            target.warn(problem + "; trying again");
        }
        long now = host.nanos();
        long pause = failedLoads > 0 ? 0 : PAUSE_FACTOR * (now - startNanos);
        nextLoadNanos = now + Math.max(MIN_PAUSE.toNanos(), pause);
        // The first replica of a new shard changes its replication id.
        shards.survey();
    }
}
