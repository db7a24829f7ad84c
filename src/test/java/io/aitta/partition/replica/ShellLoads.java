package io.aitta.partition.replica;

import static io.aitta.partition.replica.FaultyStore.replace;
import static io.aitta.partition.replica.ShellOrchestrator.TABLE;
import static io.aitta.sim.World.MILLI;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.base.Throwables;
import com.google.protobuf.TextFormat;
import io.aitta.common.PartitionId;
import io.aitta.kv.Seals;
import io.aitta.kv.rows.ApplyStates;
import io.aitta.kv.rows.RowCounter;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.partition.load.LoadHeartbeats;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.LoadCommand;
import io.aitta.proto.record.v1.SealLevel;
import io.aitta.proto.v1.BeginLoadRequest;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.DigestRowsRequest;
import io.aitta.proto.v1.LoadMode;
import io.aitta.raft.Input;
import io.aitta.storage.rocksdb.Planted;
import io.aitta.storage.rocksdb.ReplicaStore;
import io.aitta.storage.rocksdb.Store;
import io.aitta.topology.LoadInfo;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.rules.AdminRequests;
import io.aitta.topology.rules.Decision;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletionStage;
import java.util.function.BiConsumer;

/**
 * A scenario for a {@link ShellWorld}: two operators keep replacing and merging the table, while clients use it. Faults, splits and
 * cancellations are aimed at the steps of the loads. When the faults have ended, the table must serve again without an operator. Then
 * loads must succeed, and nothing of the dead generations may remain.
 */
final class ShellLoads {
    private static final long TROUBLE = 8_000 * MILLI;
    private static final long LIMIT = 20_000 * MILLI;
    private static final long HEARTBEAT_INTERVAL = 40 * MILLI;

    /** For the ticks of the orchestrator, and for a request that is in flight when its command dies. */
    private static final long MARGIN = 250 * MILLI;

    private static final int MAX_CLOCK_ERROR_MILLIS = 1_000;

    /** What the simulation must reach to be worth its time. */
    enum Situation {
        OVERWRITTEN,
        MERGED,
        LOADED_INTO_EMPTY,
        NOT_EMPTY,
        CONFLICT,
        DISK_FULL,
        WRONG_DIGEST,
        RESUMED_HALFWAY,
        SWITCH_ABORTED,
        CANCELLED_DURING_SWITCH,
        COMMIT_REJECTED,
        SWITCH_WITHOUT_A_NODE,
        SWITCH_WITH_LEARNER,
        SPLIT_WHILE_SEALED,
        RESTART_HALF_LOADED,
        RESTART_BETWEEN_INGESTION_AND_FLUSH,
        SNAPSHOT_HALF_LOADED,
        READ_AT_HALF_LOADED_REPLICA,
        READ_AT_STALE_NODE,
        RETRY_AFTER_SWITCH,
        TRANSACTION_MEETS_SEAL
    }

    final ShellWorld world;
    final LoadBug planted;
    final ShellLoadModel model;

    /** When the loaded keys expire, in Unix milliseconds: long after the end of the world, but not by a wrong clock. 0: never. */
    long expiresAtMillis;

    /** Explains a load that does not end. */
    String lastRejection = "";

    /** Is told which node has reached which step of a load, perhaps by a task of that node. */
    BiConsumer<ShellLoadCrashes.Step, ShellNode> onStep = (step, node) -> {};

    /** Whether a node is cut off during loads, and the clients only read. Few other worlds read at a half-loaded replica. */
    boolean readsWhileCutOff;

    private final Collection<Situation> reached;
    private final Map<ShellProcess, LoadHeartbeats> heartbeats = new HashMap<>();
    private final ShellTrouble trouble;
    private final List<ShellLoadClient> clients = new ArrayList<>();
    private final List<ShellLoadTool> tools = new ArrayList<>();

    /** The generations whose runs lose a row after they were checked. */
    private final Set<Long> corrupt = new HashSet<>();

    /** One in so many steps meets a fault. */
    private final int faultOdds;

    ShellLoads(ShellWorld world, LoadBug planted, Collection<Situation> reached) {
        this.world = world;
        this.planted = planted;
        this.reached = reached;
        readsWhileCutOff = planted == LoadBug.HALF_LOADED_REPLICA_SERVES;
        model = new ShellLoadModel(world);
        trouble = new ShellTrouble(world, List.copyOf(world.nodes()));
        faultOdds = 2 + world.random.nextInt(8);
        world.checkpointInterval = Duration.ofMillis(150 + world.random.nextInt(600));
        // Either each run is ingested at once, or a file stays open until a checkpoint or the last run.
        world.incomingFileBytes = world.random.nextBoolean() ? 0 : 100_000;
        world.placements = node -> planted.placementsOf(node, world.time::nanos);
        world.aroundStore = this::observe;
        world.nodes().forEach(node -> node.clockAheadMillis = world.random.nextInt(MAX_CLOCK_ERROR_MILLIS));
    }

    /** Like {@link #run}, with keys that expire, one wrong clock, and a third operator who drops the table and creates it again. */
    void runWithWrongClockAndDrops() {
        letKeysExpire();
        world.clocks.faults = ShellClocks.Faults.ONE_WRONG;
        world.clocks.begin();
        world.repeat(() -> world.random.nextLong(1_500 * MILLI), () -> !world.isQuiet(), this::recreate);
        run();
    }

    void letKeysExpire() {
        expiresAtMillis = world.nowMillis() + Duration.ofHours(1).toMillis();
    }

    /** @throws AssertionError telling what went wrong */
    void run() {
        world.nodes().forEach(ShellNode::start);
        startClients();
        if (world.hasMoves) {
            new ShellAdmin(world).keepMoving();
        }
        new ShellAdmin(world).split();
        operate(200 * MILLI, null);
        operate(1_500 * MILLI, null);
        switch (planted) {
            case NONE -> {
                world.until(TROUBLE);
                readsWhileCutOff = false;
                recover();
            }
            case CANCELLATION_KEEPS_SEAL -> recover();
            // A short world, so that the seed which finds a bug finds it cheaply.
            default -> world.until(TROUBLE / 3);
        }
    }

    void startClients() {
        world.orchestrator.startReconciler();
        world.nodes().forEach(node -> clients.add(new ShellLoadClient(node, this)));
        clients.forEach(ShellLoadClient::keepCalling);
    }

    private void recover() {
        if (happens(2)) {
            tools.forEach(ShellLoadTool::kill);
        }
        world.stopFaults();
        awaitTools();
        // Pauses of nodes, full disks and late commands end by themselves.
        world.until(world.time.nanos() + 2_500 * MILLI);
        awaitService();
        load().ifPresent(abandoned -> start(resuming(abandoned), false));
        awaitTools();
        start(request(LoadMode.LOAD_MODE_MERGE, "merge"), true);
        checkAtRest();
        var last = start(request(LoadMode.LOAD_MODE_MERGE, "merge"), false);
        checkAtRest();
        assertThat(last.hasSwitched()).as("a merge without faults succeeds").isTrue();
    }

    /** The table must serve reads and writes again within the orchestrator's timeout, although no command is running. */
    void awaitService() {
        var timeouts = ShellOrchestrator.LOAD_TIMEOUTS;
        world.await(
                "the pause ends",
                MARGIN
                        + (load().filter(LoadInfo::isMerge).isPresent()
                                ? timeouts.mergeNanos()
                                : timeouts.switchNanos()),
                () -> load().filter(LoadInfo::pausesTable).isEmpty());
        awaitClients();
    }

    private void awaitClients() {
        clients.forEach(ShellLoadClient::expectSuccess);
        world.await("each client succeeds", LIMIT / 4, () -> clients.stream().allMatch(ShellLoadClient::hasSucceeded));
    }

    void awaitTools() {
        try {
            world.await("all commands end", LIMIT, () -> tools.stream().allMatch(ShellLoadTool::hasEnded));
        } catch (AssertionError stuck) {
            world.trace("the last rejection was %s", lastRejection);
            world.nodes()
                    .forEach(node -> node.process()
                            .orElseThrow()
                            .replicas
                            .all()
                            .forEach(replica -> world.trace(
                                    "%s on %s: %s %s",
                                    replica.id(),
                                    node.id,
                                    replica.status(),
                                    TextFormat.shortDebugString(replica.store().applyState()))));
            throw stuck;
        }
    }

    void checkAtRest() {
        awaitTools();
        assertThat(load()).isEmpty();
        awaitClients();
        world.until(world.time.nanos() + 500 * MILLI);
        world.await("all splits and moves end", LIMIT, world.orchestrator::isSettled);
        world.orchestrator.stopReconciler();
        world.until(world.time.nanos() + 3_000 * MILLI);
        world.checkAtRest();
        for (var node : world.nodes()) {
            var held = node.placements().heldBy(node.id);
            var store = node.process().orElseThrow().store;
            assertThat(store.partitions()).as("the replicas of %s", node.id).isSubsetOf(held);
            assertThat(node.disk().binlogs().persistenceIds())
                    .isSubsetOf(held.stream()
                            .map(id -> ReplicaLog.persistenceId(node.id, id))
                            .toList());
            assertThat(Planted.hasOrphanedRows(store))
                    .as("%s has rows of no replica", node.id)
                    .isFalse();
        }
        world.orchestrator.startReconciler();
    }

    // ---- operators ----------------------------------------------------------------------------------------------

    /** Runs one command after the other. Most commands resume the table's load if it has one, even if its command is running. */
    private void operate(long pauseNanos, ShellLoadTool previous) {
        world.time.after(world.random.nextLong(pauseNanos), () -> {
            if (!world.isQuiet()) {
                boolean isBusy = previous != null && !previous.hasEnded();
                operate(
                        pauseNanos,
                        isBusy
                                ? previous
                                : start(
                                        load().filter(load -> !happens(5))
                                                .map(this::resuming)
                                                .orElseGet(this::anyRequest),
                                        happens(15)));
            }
        });
    }

    /** Any load but a merge would survive the drop, and reserve the table's name. */
    private void recreate() {
        if (load().filter(load -> !load.isMerge()).isEmpty()
                && !world.orchestrator.up().isEmpty()) {
            world.orchestrator.request(AdminRequests.dropTable(TABLE));
            world.orchestrator.request(CreateTableRequest.newBuilder()
                    .setName(TABLE)
                    .setPartitions(1 + world.random.nextInt(2))
                    .build());
            model.recreated(world.orchestrator.topology().epoch().value());
        }
    }

    ShellLoadTool start(BeginLoadRequest request, boolean cancels) {
        var tool = new ShellLoadTool(this).run(request, cancels);
        tools.add(tool);
        return tool;
    }

    private BeginLoadRequest anyRequest() {
        var mode = planted.shownBy != null
                ? planted.shownBy
                : staysEmpty()
                        ? LoadMode.LOAD_MODE_IF_EMPTY
                        : switch (world.random.nextInt(6)) {
                            case 0 -> LoadMode.LOAD_MODE_IF_EMPTY;
                            case 1, 2 -> LoadMode.LOAD_MODE_OVERWRITE;
                            default -> LoadMode.LOAD_MODE_MERGE;
                        };
        if (mode == LoadMode.LOAD_MODE_IF_EMPTY && !staysEmpty()) {
            return request(LoadMode.LOAD_MODE_OVERWRITE, ShellLoadModel.EMPTY);
        }
        return request(mode, mode == LoadMode.LOAD_MODE_MERGE ? "merge" : "source" + tools.size());
    }

    private BeginLoadRequest resuming(LoadInfo load) {
        return request(load.message().getMode(), load.table().message().getLoadSource());
    }

    BeginLoadRequest request(LoadMode mode, String source) {
        var request = BeginLoadRequest.newBuilder()
                .setTable(TABLE)
                .setMode(mode)
                .setSource(source)
                .setDescription(mode + " of " + source)
                .setReplacesEpoch(model.now().generation());
        if (mode != LoadMode.LOAD_MODE_MERGE) {
            request.getDefinitionBuilder().setPartitions(1 + world.random.nextInt(3));
        }
        return request.build();
    }

    static LoadCommand cancellationOf(LoadInfo load) {
        return LoadCommand.newBuilder()
                .setTable(TABLE)
                .setGeneration(load.generation())
                .setCancel(true)
                .build();
    }

    private Optional<LoadInfo> load() {
        return world.orchestrator.topology().load(TABLE);
    }

    /** Whether a load has emptied the table, for the sake of a load that needs it empty. */
    boolean staysEmpty() {
        return model.seemsEmpty()
                && world.orchestrator
                        .topology()
                        .table(TABLE)
                        .orElseThrow()
                        .message()
                        .getLoadSource()
                        .equals(ShellLoadModel.EMPTY);
    }

    boolean isSwitching() {
        return load().filter(load -> load.switchEpoch() != 0).isPresent();
    }

    LoadHeartbeats heartbeatsOf(ShellProcess process, ShellNode node) {
        return heartbeats.computeIfAbsent(
                process,
                first -> new LoadHeartbeats(
                        node::topology,
                        planted == LoadBug.HEARTBEATS_ARE_LOST ? lost -> {} : world.orchestrator::onHeartbeat,
                        world.time::nanos,
                        HEARTBEAT_INTERVAL));
    }

    /** Applies a command to the topology, and tells the model. */
    Decision decide(LoadCommand command, long nowMillis) {
        var before = load();
        var decision =
                world.orchestrator.apply(new TopologyCommand.ByAdmin(command, world.orchestrator.up(), 3, nowMillis));
        if (!(decision instanceof Decision.Changed)) {
            noteIf(command.hasCommitSwitch() && decision instanceof Decision.Rejected, Situation.COMMIT_REJECTED);
        } else if (before.isEmpty()) {
            world.snapshots.expect(load().orElseThrow());
            if (planted == LoadBug.NONE ? happens(12) : planted == LoadBug.DIGESTS_ARE_IGNORED) {
                corrupt.add(load().orElseThrow().generation());
            }
        } else if (command.hasCommitSwitch()) {
            switched(before.get());
        } else if (before.get().switchEpoch() != 0) {
            note(command.hasCancel() ? Situation.CANCELLED_DURING_SWITCH : Situation.SWITCH_ABORTED);
        }
        return decision;
    }

    private void switched(LoadInfo load) {
        model.switched(load);
        note(
                switch (load.message().getMode()) {
                    case LOAD_MODE_MERGE -> Situation.MERGED;
                    case LOAD_MODE_IF_EMPTY -> Situation.LOADED_INTO_EMPTY;
                    default -> Situation.OVERWRITTEN;
                });
        noteIf(!world.nodes().stream().allMatch(ShellNode::isUp), Situation.SWITCH_WITHOUT_A_NODE);
        noteIf(!load.partitions().get(0).learners().isEmpty(), Situation.SWITCH_WITH_LEARNER);
        if (load.isMerge() && happens(2)) {
            new ShellAdmin(world).split();
        }
    }

    // ---- faults -------------------------------------------------------------------------------------------------

    /** True once in so many calls, but never in the quiet phase. */
    boolean happens(int odds) {
        return !world.isQuiet() && world.random.nextInt(odds) == 0;
    }

    /** Perhaps disturbs the step of a load that this node is about to take. The planted bugs are found sooner without that. */
    void atStep(ShellNode node) {
        if (planted == LoadBug.NONE && happens(faultOdds)) {
            world.time.after(world.random.nextLong(5 * MILLI), () -> {
                if (!world.isQuiet()) {
                    disturb(world.random.nextBoolean() ? node : world.pick(List.copyOf(world.nodes())));
                }
            });
        }
    }

    private void disturb(ShellNode victim) {
        world.burst();
        switch (world.random.nextInt(12)) {
            case 0 -> load().ifPresent(load -> decide(cancellationOf(load), 0));
            case 1 -> load().ifPresent(load -> start(resuming(load), false));
            case 2 -> victim.fillDisk(world.random.nextLong(300 * MILLI));
            case 3, 4 -> new ShellAdmin(world).split();
            case 5 ->
                load().flatMap(load -> victim.process()
                                .map(process -> process.replicas.get(
                                        world.pick(load.partitions()).id())))
                        .ifPresent(replica -> replica.decide(new Input.TransferPrimary(Optional.empty())));
            case 6 -> {
                trouble.strike(ShellTrouble.Kind.KILL, victim);
                if (happens(2)) {
                    tools.forEach(ShellLoadTool::kill);
                }
            }
            default -> trouble.strike(victim);
        }
    }

    boolean isCorrupt(long generation) {
        return corrupt.contains(generation);
    }

    /** Rows may change once their load has ended. A planted bug must be found by what clients see. */
    void digestDiffers(DigestRowsRequest request) {
        boolean hasEnded = load().filter(load -> load.generation() == request.getGeneration())
                .isEmpty();
        model.check(
                isCorrupt(request.getGeneration()) || hasEnded || planted != LoadBug.NONE,
                "a digest differs: %s",
                request);
        noteIf(!hasEnded, Situation.WRONG_DIGEST);
    }

    // ---- observations -------------------------------------------------------------------------------------------

    void note(Situation situation) {
        noteIf(true, situation);
    }

    private void noteIf(boolean isReached, Situation situation) {
        if (isReached && !world.isQuiet()) {
            reached.add(situation);
        }
    }

    /** Ends the simulation if a stage fails, which would otherwise go unnoticed. */
    void watch(CompletionStage<?> stage) {
        stage.exceptionally(failure -> {
            throw world.failed(Throwables.getStackTraceAsString(Throwables.getRootCause(failure)));
        });
    }

    private Store observe(Store store) {
        for (var id : store.partitions()) {
            var state = store.replica(id).applyState();
            if (ApplyStates.isLoading(state)) {
                note(
                        rowsIn(store.replica(id))
                                        > state.getLoad()
                                                .getProgress()
                                                .getTotals()
                                                .getRows()
                                ? Situation.RESTART_BETWEEN_INGESTION_AND_FLUSH
                                : Situation.RESTART_HALF_LOADED);
            }
        }
        return replace(
                Store.class,
                store,
                "replica",
                arguments -> observe((PartitionId) arguments[0], store.replica((PartitionId) arguments[0])));
    }

    private static long rowsIn(ReplicaStore replica) {
        var counter = new RowCounter();
        try (var view = replica.view()) {
            view.copyRows(
                    RowLayout.start(SlotRanges.of(view.applyState()).firstBucket(), RowLayout.FIELD),
                    Integer.MAX_VALUE,
                    counter);
        }
        return counter.rows();
    }

    private ReplicaStore observe(PartitionId id, ReplicaStore replica) {
        var state = replica.applyState();
        noteIf(
                state.getForkIndex() == state.getAppliedIndex()
                        && Seals.levelOf(
                                        state.getSeal(),
                                        epoch -> world.orchestrator.topology().isSealWithdrawn(id, epoch))
                                != SealLevel.SEAL_LEVEL_NONE,
                Situation.SPLIT_WHILE_SEALED);
        return replace(ReplicaStore.class, planted.around(replica), "stage", none -> {
            var staging = replica.stage();
            return replace(ReplicaStore.Staging.class, staging, "install", arguments -> {
                staging.install((ApplyStateRecord) arguments[0]);
                noteIf(ApplyStates.isLoading(replica.applyState()), Situation.SNAPSHOT_HALF_LOADED);
                return null;
            });
        });
    }
}
