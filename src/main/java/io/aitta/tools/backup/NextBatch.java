package io.aitta.tools.backup;

import io.aitta.proto.v1.Topology;
import io.aitta.tools.backup.ContinuousBackup.Tuning;
import io.aitta.tools.backup.LogBatch.Checkpoint;
import io.aitta.tools.backup.LogBatch.ClockJump;
import io.aitta.tools.backup.LogBatch.Gap;
import io.aitta.tools.backup.LogBatch.Header;
import io.aitta.tools.backup.LogBatch.LoggedTable;
import io.aitta.tools.backup.Manifest.Scope;
import io.aitta.tools.backup.PartitionPoller.Changes;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * Labels the changes of a pass with their time and their place in the log, and decides when a group begins. The cluster's
 * clock is compared with the monotonic one, and each jump is recorded as a {@link ClockJump}. Valid until the log changes.
 */
final class NextBatch {
    /** The maximum number of gaps in a checkpoint. Beyond it, the two oldest gaps are combined into one. */
    private static final int MAX_GAPS = 100;

    /**
     * The maximum number of switches in a checkpoint whose generations no longer exist. Older ones are forgotten, and a
     * restore of such a generation then fails unless a full backup has it.
     */
    private static final int MAX_ENDED_SWITCHES = 10_000;

    private final LogWriter log;
    private final LogChain chain;
    private final Scope scope;
    private final Tuning tuning;
    private final ClockReading time;
    private final Topology topology;
    private final Optional<ClockJump> jump;
    private final long steadyMillis;

    NextBatch(LogWriter log, Scope scope, Tuning tuning, ClockReading time, Topology topology) {
        this.log = log;
        this.chain = log.chain();
        this.scope = scope;
        this.tuning = tuning;
        this.time = time;
        this.topology = topology;
        long now = time.cluster();
        // If another process has written the newest batch, only a jump backward can be seen.
        var earlier = log.timeOfNewest();
        this.jump = chain.newest()
                .filter(last -> earlier.map(time::hasJumpedSince)
                        .orElse(now < last.readMillis() - ClockPeriod.TOLERANCE_MILLIS))
                .map(last -> new ClockJump(log.nextSequence(), last.readMillis(), last.behind(), now));
        this.steadyMillis = log.steadyMillis().orElse(now)
                + time.after()
                - earlier.orElse(time).after();
    }

    long readMillis() {
        return time.cluster();
    }

    Topology topology() {
        return topology;
    }

    /** The jump of the clock since the newest batch, if there was one. */
    Optional<ClockJump> jump() {
        return jump;
    }

    /** When the current {@link ClockPeriod} began. */
    long periodMillis() {
        var jumps = jumps();
        return jumps.isEmpty() ? 0 : jumps.get(jumps.size() - 1).toMillis();
    }

    /**
     * Whether to write a batch in this pass. A batch with changes is always followed by another one, even an empty
     * one, because its changes may be newer than its {@code readMillis}, and cannot be restored by time until a
     * later batch covers them.
     */
    boolean isWorthStoring(ShippingPass.Result pass) {
        Header last = chain.newest().orElseThrow();
        return jump.isPresent()
                || !pass.changes().isEmpty()
                || !pass.followed().equals(chain.tables())
                || !last.streams().isEmpty()
                || !last.behind().equals(pass.behind())
                // The first batch of a process starts the steady clock again.
                || log.timeOfNewest().isEmpty()
                || steadyMillis - last.steadyMillis() >= tuning.idleInterval().toMillis();
    }

    /** @param monotonicMillis the time at which the pass's reads had ended */
    LogBatch build(ShippingPass.Result pass, List<Gap> gaps, @Nullable ClusterData offered, long monotonicMillis)
            throws IOException {
        var group = chain.ofGroup()
                .filter(first -> gaps.isEmpty()
                        && jump.isEmpty()
                        && pass.switches().equals(log.switches())
                        // Each process begins a group, because the steady clock stands still between scheduled
                        // runs.
                        && log.timeOfNewest().isPresent()
                        && steadyMillis - first.steadyMillis()
                                < tuning.groupAge().toMillis()
                        && chain.bytes() - first.bytesBefore() < tuning.groupBytes());
        var header = new Header(
                log.nextSequence(),
                log.isBroken() ? LogBatch.NO_BATCH : chain.newestId(),
                group.map(Header::sequence).orElse(log.nextSequence()),
                group.map(Header::readMillis).orElse(time.cluster()),
                time.cluster(),
                time.cluster() + monotonicMillis - time.before() + 1,
                steadyMillis,
                pass.behind(),
                topology.getEpoch(),
                chain.bytes(),
                group.isEmpty() ? Optional.of(nextCheckpoint(gaps, pass.switches())) : Optional.empty(),
                group.isEmpty() || !pass.followed().equals(chain.tables())
                        ? Optional.of(pass.followed().values().stream()
                                .map(table -> new LoggedTable(
                                        table.definition(), table.attachedIn(), new TreeMap<>(table.positions())))
                                .toList())
                        : Optional.empty(),
                Optional.ofNullable(offered),
                pass.changes().stream().map(Changes::stream).toList());
        var body = ByteBuffer.allocate(
                pass.changes().stream().mapToInt(read -> read.frames().length).sum());
        pass.changes().forEach(read -> body.put(read.frames()));
        return LogBatch.of(header, body.array());
    }

    private Checkpoint nextCheckpoint(List<Gap> newGaps, List<TableSwitch> switches) {
        var gaps = new ArrayList<>(log.checkpoint().map(Checkpoint::gaps).orElse(List.of()));
        gaps.addAll(newGaps);
        while (gaps.size() > MAX_GAPS) {
            Gap one = gaps.remove(0);
            Gap other = gaps.get(0);
            Gap first = one.lastBatch() <= other.lastBatch() ? one : other;
            Gap last = one.nextBatch() > other.nextBatch() ? one : other;
            gaps.set(0, new Gap(first.lastBatch(), first.fromMillis(), last.nextBatch(), last.toMillis(), List.of()));
        }
        var ended = switches.stream().filter(switched -> !switched.isCurrent()).toList();
        var kept = new ArrayList<>(switches);
        kept.removeAll(ended.subList(0, Math.max(0, ended.size() - MAX_ENDED_SWITCHES)));
        return new Checkpoint(topology.getClusterId(), scope, gaps, jumps(), kept);
    }

    private List<ClockJump> jumps() {
        var jumps = new ArrayList<>(log.checkpoint().map(Checkpoint::steps).orElse(List.of()));
        jump.ifPresent(jumps::add);
        return jumps.subList(Math.max(0, jumps.size() - ClockPeriod.MAX_JUMPS), jumps.size());
    }
}
