package io.aitta.partition.replica;

import static io.aitta.sim.World.MILLI;

import java.util.List;

/** Causes failures of the nodes, disks and links of a {@link ShellWorld}, until the quiet phase begins. */
final class ShellTrouble {

    enum Kind {
        KILL,
        /** All nodes are killed at once. */
        POWER_CUT,
        PAUSE,
        /** A pause after which the node does not hear from the others at once: it may think that it is still primary. */
        PAUSE_AND_ISOLATION,
        SUSPENSION,
        ISOLATION,
        DEAFNESS,
        BROKEN_LINK,
        HANGING_DISK,
        FAILING_DISK,
        TRANSFER
    }

    private final ShellWorld world;
    private final List<ShellNode> nodes;
    /** The usual time between two troubles. */
    private final long intervalNanos;
    /** About half of all troubles are of this kind. */
    private final Kind favourite;

    ShellTrouble(ShellWorld world, List<ShellNode> nodes) {
        this.world = world;
        this.nodes = nodes;
        // Among frequent faults, few moves reach their end.
        boolean isCalm = world.hasMoves && world.random.nextBoolean();
        this.intervalNanos = (isCalm ? 4_000 : 50 + world.random.nextInt(1_000)) * MILLI;
        var shownBy = world.hidesSuspensions ? Kind.SUSPENSION : world.planted.shownBy;
        this.favourite = shownBy == null ? anyKind() : shownBy;
    }

    private Kind anyKind() {
        return Kind.values()[world.random.nextInt(Kind.values().length)];
    }

    void begin() {
        world.repeat(this::nextPause, () -> !world.isQuiet(), () -> strike(victim()));
    }

    /** Draws the time until the next fault, and makes the clients busy around that fault. */
    private long nextPause() {
        long nanos = world.random.nextLong(2 * intervalNanos);
        world.time.after(nanos - ShellWorld.BURST / 2, world::burst);
        return nanos;
    }

    /** Must not be called by a task of a process. */
    void strike(ShellNode victim) {
        if (victim.isUp()) {
            happen(world.random.nextBoolean() ? favourite : anyKind(), victim);
        }
    }

    void strike(Kind kind, ShellNode victim) {
        if (victim.isUp()) {
            happen(kind, victim);
        }
    }

    /** Often the primary, since it matters most. */
    private ShellNode victim() {
        var any = world.pick(nodes);
        return world.random.nextBoolean() ? world.primary().orElse(any) : any;
    }

    private void happen(Kind kind, ShellNode victim) {
        long shortest = 0;
        if (world.planted == ShellBug.FAILS_CONDITION_WITHOUT_LEASE && kind == favourite) {
            // Long enough for the others to elect a primary and to change keys.
            shortest = 1_000 * MILLI;
        }
        long nanos = shortest + world.random.nextLong((world.random.nextBoolean() ? 50 : 2_000) * MILLI);
        world.trace("%s of %s for %d ms", kind, victim.id, nanos / MILLI);
        world.time.after(nanos, world::burst);
        var process = victim.process().orElseThrow();
        switch (kind) {
            case KILL -> kill(victim, nanos);
            case POWER_CUT -> nodes.forEach(node -> kill(node, nanos));
            case PAUSE, PAUSE_AND_ISOLATION -> {
                if (kind == Kind.PAUSE_AND_ISOLATION) {
                    world.network.isolate(victim.id, nanos + world.random.nextLong(500 * MILLI));
                }
                process.virtual.pause();
                world.time.after(nanos, process.virtual::resume);
            }
            case SUSPENSION -> process.suspend(nanos);
            case ISOLATION -> world.network.isolate(victim.id, nanos);
            case DEAFNESS -> nodes.forEach(other -> world.links.cut(other.id, victim.id, nanos));
            case BROKEN_LINK -> world.links.split(List.of(victim.id), List.of(world.pick(nodes).id), nanos);
            case HANGING_DISK -> victim.disk().hang(nanos);
            case FAILING_DISK -> victim.disk().fail(nanos);
            case TRANSFER -> process.transfer();
            default -> throw new AssertionError(kind);
        }
    }

    private void kill(ShellNode victim, long nanos) {
        if (victim.process().isPresent()) {
            victim.kill();
            world.time.after(nanos, () -> restart(victim));
        }
    }

    private void restart(ShellNode victim) {
        if (victim.process().isEmpty()) {
            victim.start();
        }
    }
}
