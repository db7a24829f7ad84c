package io.aitta.tools.cli;

import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.node.LocalCluster;
import io.aitta.tools.cli.node.NodePlan;
import java.nio.file.Path;
import java.util.concurrent.ThreadLocalRandom;

/** Finds a {@code --base-port} for a quickstart. */
public final class QuickstartPorts {
    private static final int MAX_TRIES = 100;

    private QuickstartPorts() {}

    /** Returns a base port from which all ports of this many nodes are free, below the range of ephemeral ports. */
    public static int free(int nodes) {
        for (int tries = 1; ; tries++) {
            int base = ThreadLocalRandom.current().nextInt(10_000, 30_000);
            try {
                LocalCluster.checkPorts(NodePlan.of(nodes, base, Path.of(".")));
                return base;
            } catch (CommandException inUse) {
                if (tries == MAX_TRIES) {
                    throw inUse;
                }
            }
        }
    }
}
