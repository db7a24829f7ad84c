package io.aitta.multijvm;

import io.aitta.Await;
import java.time.Duration;
import java.util.Random;
import java.util.function.Consumer;

/** Injects one random fault at a time into a cluster with cuttable links. Each method returns when its fault is over. */
final class RandomFaults {
    private static final int LONGEST_MILLIS = 9_000;

    private enum Kind {
        KILL,
        STOP,
        PAUSE,
        ISOLATE,
        CUT,
        KILL_ALL
    }

    private final Cluster cluster;
    private final Random random;
    private final Consumer<String> say;

    RandomFaults(Cluster cluster, Random random, Consumer<String> say) {
        this.cluster = cluster;
        this.random = random;
        this.say = say;
    }

    void inject() {
        var node = cluster.nodes().get(random.nextInt(cluster.nodes().size()));
        inject(Kind.values()[random.nextInt(Kind.values().length)], node);
    }

    /** Injects a fault that the process of {@code survivor} outlives. That node may be paused or cut off. */
    void injectSparing(ClusterNode survivor) {
        var kind = Kind.values()[random.nextInt(Kind.KILL_ALL.ordinal())];
        var victims = kind == Kind.KILL || kind == Kind.STOP ? cluster.allBut(survivor) : cluster.nodes();
        inject(kind, victims.get(random.nextInt(victims.size())));
    }

    private void inject(Kind kind, ClusterNode node) {
        var length = Duration.ofMillis(random.nextInt(LONGEST_MILLIS));
        // A node in this JVM cannot be paused. To the other nodes, its isolation looks the same.
        switch (kind == Kind.PAUSE && !node.isForked() ? Kind.ISOLATE : kind) {
            case KILL -> {
                say.accept("kills " + node);
                cluster.kill(node);
                cluster.restart(node);
            }
            case STOP -> {
                say.accept("stops " + node);
                cluster.stop(node);
                cluster.restart(node);
            }
            case PAUSE -> {
                say.accept("pauses " + node + " for " + length);
                node.pause();
                Await.pass(length);
                node.resume();
            }
            case ISOLATE -> {
                say.accept("isolates " + node + " for " + length);
                cluster.isolate(node);
                Await.pass(length);
                cluster.heal();
            }
            case CUT -> {
                var others = cluster.allBut(node);
                var other = others.get(random.nextInt(others.size()));
                say.accept("cuts " + node + " from " + other + " for " + length);
                cluster.cut(node, other);
                Await.pass(length);
                cluster.heal();
            }
            case KILL_ALL -> {
                say.accept("kills all");
                cluster.killAll();
                cluster.start();
            }
        }
    }
}
