package io.aitta.partition.replica;

import static io.aitta.sim.World.MILLI;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.proto.v1.LoadMode;
import io.aitta.topology.TopologyCommand;
import java.util.ArrayList;
import java.util.List;

/**
 * A scenario for a {@link ShellWorld} without random faults: a restore, a merge and an import each meet a crash at each of their steps.
 * The table must then serve again without an operator, within the orchestrator's timeouts.
 *
 * <p>To the cluster, a dead command is one that is silent. So the command is only suspended, and wakes up after the clients have written
 * to the table again. A restore must then succeed. A merge must fail unless it has switched, or the model misses these writes.
 */
final class ShellLoadCrashes {
    private static final long DOWNTIME = 100 * MILLI;

    /** In the order of an import. A merge seals the writes before its first run. */
    enum Step {
        BEGIN_SENT,
        BEGUN,
        RUN_SENT,
        RUN_APPENDED,
        VERIFYING,
        SWITCH_REQUESTED,
        SWITCH_BEGUN,
        SEAL_OF_WRITES_SENT,
        WRITES_SEALED,
        SEAL_SENT,
        SEALED,
        OPEN_SENT,
        OPENED,
        COMMIT_SENT,
        COMMITTED
    }

    enum Crash {
        COMMAND,
        /** The node is the one that runs the step. */
        COMMAND_AND_ITS_NODE,
        COMMAND_AND_ALL_NODES,
        /** The command lives, and must not be taken for dead while it waits. */
        ALL_NODES
    }

    private final ShellWorld world;
    private final ShellLoads loads;
    private final Crash crash;
    private ShellLoadTool tool;
    private boolean hasCrashed;

    ShellLoadCrashes(ShellWorld world, LoadBug planted, Crash crash) {
        this.world = world;
        this.crash = crash;
        loads = new ShellLoads(world, planted, new ArrayList<>());
        world.orchestrator.onOverdue = command -> planted
                != (command instanceof TopologyCommand.AbortSwitch
                        ? LoadBug.SWITCH_HAS_NO_OWNER
                        : LoadBug.MERGE_HAS_NO_OWNER);
    }

    /** @throws AssertionError telling what went wrong */
    void run() {
        world.startQuietly();
        loads.startClients();
        loads.awaitService();
        for (Step step : Step.values()) {
            // A restore accepts writes until its only seal.
            if (step != Step.SEAL_OF_WRITES_SENT && step != Step.WRITES_SEALED) {
                crashAt(step, LoadMode.LOAD_MODE_OVERWRITE, "restore" + step);
            }
            crashAt(step, LoadMode.LOAD_MODE_MERGE, "merge");
            crashAt(step, LoadMode.LOAD_MODE_IF_EMPTY, "import" + step);
        }
        loads.checkAtRest();
    }

    private void crashAt(Step step, LoadMode mode, String source) {
        if (loads.planted != LoadBug.NONE && loads.planted.shownBy != mode) {
            return;
        } else if (mode == LoadMode.LOAD_MODE_IF_EMPTY) {
            loads.start(loads.request(LoadMode.LOAD_MODE_OVERWRITE, ShellLoadModel.EMPTY), false);
            loads.awaitTools();
        }
        world.trace("%s will meet a crash of %s at %s", mode, crash, step);
        hasCrashed = false;
        loads.onStep = (reached, node) -> {
            if (reached == step) {
                loads.onStep = (later, any) -> {};
                tool.setSuspended(crash != Crash.ALL_NODES);
                world.time.after(0, () -> kill(node));
            }
        };
        tool = loads.start(loads.request(mode, source), false);
        if (crash == Crash.ALL_NODES && mode == LoadMode.LOAD_MODE_MERGE) {
            // The whole merge then takes longer than the timeout, but no gap between two requests does.
            tool.slowDown(ShellOrchestrator.LOAD_TIMEOUTS.mergeNanos() / 2);
        }
        world.await("the crash and the restart", 10_000 * MILLI, () -> hasCrashed);
        if (crash != Crash.ALL_NODES) {
            loads.awaitService();
            tool.setSuspended(false);
        }
        loads.awaitTools();
        // The writes of the clients have ended a suspended merge or import.
        assertThat(tool.hasSwitched() || crash != Crash.ALL_NODES && mode != LoadMode.LOAD_MODE_OVERWRITE)
                .as("a live command completes its load")
                .isTrue();
        loads.awaitService();
    }

    private void kill(ShellNode ofStep) {
        List<ShellNode> victims = switch (crash) {
            case COMMAND -> List.of();
            case COMMAND_AND_ITS_NODE -> List.of(ofStep);
            case COMMAND_AND_ALL_NODES, ALL_NODES -> List.copyOf(world.nodes());
        };
        victims.forEach(ShellNode::kill);
        world.time.after(DOWNTIME, () -> {
            victims.forEach(ShellNode::start);
            if (!victims.isEmpty()) {
                // The orchestrator has run on a victim, and has lost its timers.
                world.orchestrator.startReconciler();
            }
            hasCrashed = true;
        });
    }
}
