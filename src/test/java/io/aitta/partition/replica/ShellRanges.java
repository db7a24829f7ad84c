package io.aitta.partition.replica;

import static io.aitta.sim.World.MILLI;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * The clients of a {@link ShellWorld} that use ranges and snapshots: {@link RangeWriter}s and {@link SnapshotReader}s, on a few
 * keys in four hash tags. A {@link RangeHistory} checks all their results together.
 *
 * <p>In a world without other trouble, one node is killed again and again, which must end no snapshot.
 */
final class ShellRanges {
    static final long DEADLINE = 1_500 * MILLI;
    static final String ROOT = "r/";

    /** One in each quarter of the slots. */
    static final List<String> TAGS = List.of("a", "b", "c", "d");

    static final List<String> KEYS = TAGS.stream()
            .flatMap(tag -> Stream.of(1, 2, 3).map(number -> ROOT + "{" + tag + "}" + number))
            .toList();

    /** Makes one call after the other. */
    interface Client {
        /** Begins a call, and runs {@code then} when it has ended. */
        void call(Runnable then);

        int successes();
    }

    final ShellWorld world;
    final RangeHistory history = new RangeHistory();
    private final List<Client> clients = new ArrayList<>();
    private int busy;
    private boolean isStopped;

    ShellRanges(ShellWorld world) {
        this.world = world;
        Stream.of("ann", "bob", "cy").forEach(name -> clients.add(new RangeWriter(name, this)));
        clients.addAll(List.of(new SnapshotReader("dee", this), new SnapshotReader("eve", this)));
    }

    void begin() {
        clients.forEach(this::resume);
        if (!world.hasTrouble) {
            var nodes = List.copyOf(world.nodes());
            var trouble = new ShellTrouble(world, nodes);
            var victim = world.pick(nodes);
            world.repeat(() -> world.random.nextLong(2_000 * MILLI), () -> !world.isQuiet(), () -> {
                world.burst();
                trouble.strike(ShellTrouble.Kind.KILL, victim);
            });
        }
    }

    private void resume(Client client) {
        world.within(12, () -> {
            if (isStopped) {
                return;
            } else if (world.skipsCall()) {
                resume(client);
                return;
            }
            busy++;
            client.call(() -> {
                busy--;
                resume(client);
            });
        });
    }

    /** @param then gets null if there is no response: the node is down, or was killed or paused meanwhile */
    <T> void throughAnyNode(Function<ShellNode, CompletionStage<T>> request, Consumer<T> then) {
        var node = world.pick(List.copyOf(world.nodes()));
        var response = new CompletableFuture<T>();
        world.time.after(node.isUp() ? 2 * DEADLINE : 5 * MILLI, () -> response.complete(null));
        if (node.isUp()) {
            request.apply(node).whenComplete((reply, bug) -> {
                world.check(bug == null, () -> "a request has failed with " + bug);
                response.complete(reply);
            });
        }
        response.thenAccept(reply -> world.time.after(0, () -> then.accept(reply)));
    }

    /** In the quiet phase, waits until each client has succeeded, and then checks all results. */
    void finish(long limitNanos) {
        var before = clients.stream().map(Client::successes).toList();
        world.trace("successes of the clients of ranges: %s", before);
        world.await(
                "each client of ranges succeeds",
                limitNanos,
                () -> clients.stream()
                        .allMatch(client -> client.successes() >= before.get(clients.indexOf(client)) + 5));
        isStopped = true;
        world.await("each transaction has an outcome", limitNanos, () -> busy == 0);
        history.check();
        world.await(
                "all snapshots are released",
                limitNanos,
                () -> world.nodes().stream()
                        .allMatch(node ->
                                node.process().orElseThrow().replicas.pinned().size() == 0));
    }
}
