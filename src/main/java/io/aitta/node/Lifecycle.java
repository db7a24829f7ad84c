package io.aitta.node;

import static java.util.Objects.requireNonNull;

import io.aitta.common.Invariant;
import io.aitta.partition.replica.host.CriticalActors;
import io.aitta.platform.health.Fault;
import io.aitta.platform.internals.SilentShutdown;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import org.apache.pekko.Done;
import org.apache.pekko.actor.CoordinatedShutdown;
import org.apache.pekko.actor.typed.ActorSystem;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * How a {@link Node} stops, and why. A shutdown follows the steps of {@link GracefulStop}, and then leaves the cluster.
 * {@link #close} releases the resources.
 *
 * <p>Any thread may call {@link #leave}, {@link #expect}, {@link #shutDown}, {@link #abort}, {@link #isStopping} and
 * {@link #awaitEnd}. The other methods are for the thread that starts the node.
 */
final class Lifecycle implements AutoCloseable {
    /** Why the node has stopped. */
    sealed interface End {
        /** {@link Node#stop()} or {@link Node#abort()} was called. */
        record Stopped() implements End {}

        /**
         * The node must restart, and can then continue.
         *
         * @param preparation runs at the next start, when only the storage is open
         */
        record Restart(String why, Consumer<NodeStorage> preparation) implements End {
            Restart(String why) {
                this(why, storage -> {});
            }
        }

        /** The cluster has removed this data directory for good. The node continues as a new one, with the same id. */
        record Removed() implements End {}

        /** The cluster does not accept this node. */
        record Rejected(String message) implements End {}

        /** The node has shut down except for a stuck replica, whose thread ends only with the process. */
        record Stuck(String message) implements End {}
    }

    /** The states of a node, in order. A node never returns to an earlier state. */
    private sealed interface State {
        record Running() implements State {}

        /** Pekko has begun the shutdown: the other nodes have removed this one, or an actor that it needs has failed. */
        record ShutDownByPekko() implements State {}

        record Leaving(End how) implements State {}

        /** The node stops without any step of a graceful shutdown. */
        record Aborted(End how) implements State {}
    }

    private static final Logger log = LoggerFactory.getLogger(Lifecycle.class);
    private static final Duration CLOSE_TIMEOUT = Duration.ofSeconds(5);
    private static final Duration STUCK_POLL = Duration.ofSeconds(1);

    private final AtomicReference<State> state = new AtomicReference<>(new State.Running());
    private final CompletableFuture<End> end = new CompletableFuture<>();
    /** Resources to close, in reverse order, after the actor system has terminated. */
    private final List<AutoCloseable> opened = new ArrayList<>();

    private final List<Runnable> abortSteps = new CopyOnWriteArrayList<>();

    /** Null until {@link #started}. */
    private @Nullable ActorSystem<Void> system;

    /** Registers the node's actor system. {@link #awaitEnd} returns when that system has terminated. */
    void started(ActorSystem<Void> system) {
        this.system = system;
        system.getWhenTerminated().thenRun(() -> end.complete(exitReason()));
    }

    /** Registers a resource for {@link #close} to close, and returns it. */
    <T extends AutoCloseable> T opened(T resource) {
        opened.add(resource);
        return resource;
    }

    void onShutdown(GracefulStop stop) {
        addGracefulStep(CoordinatedShutdown.PhaseBeforeServiceUnbind(), "transfer primaries", () -> {
            state.updateAndGet(now -> now instanceof State.Running ? new State.ShutDownByPekko() : now);
            return stop.beforePortsClose();
        });
        addGracefulStep(
                CoordinatedShutdown.PhaseBeforeClusterShutdown(), "announce the leave", stop::beforeReplicasStop);
    }

    /** Pekko begins a coordinated shutdown even after an {@link #abort}, when it notices that its actors have stopped. */
    private void addGracefulStep(String phase, String name, Supplier<CompletionStage<Done>> step) {
        CoordinatedShutdown.get(system)
                .addTask(
                        phase,
                        name,
                        () -> state.get() instanceof State.Aborted
                                ? CompletableFuture.completedFuture(Done.getInstance())
                                : step.get());
    }

    /** Registers a step of {@link #abort}. The step must do no harm after {@link #close}. */
    void onAbort(Runnable step) {
        abortSteps.add(step);
    }

    /**
     * Lets the node stop even if a replica is stuck. An actor system never terminates while one of its actors is stuck,
     * so {@link #awaitEnd} then returns {@link End.Stuck} instead of waiting. The fault is polled, because it may be
     * detected only during the shutdown.
     */
    void endDespiteStuckReplica(Supplier<Optional<Fault>> fault) {
        var actors = Objects.requireNonNull(system);
        Runnable check = () -> fault.get()
                .filter(found -> found.kind() == Fault.Kind.REPLICA_STUCK)
                .ifPresent(
                        found -> end.complete(new End.Stuck("the node has stopped without closing its files, because "
                                + found.message() + ". No data is lost: start the node in a new process")));
        CoordinatedShutdown.get(actors)
                .addTask(CoordinatedShutdown.PhaseBeforeActorSystemTerminate(), "look for stuck replicas", () -> {
                    actors.scheduler().scheduleWithFixedDelay(STUCK_POLL, STUCK_POLL, check, actors.executionContext());
                    return CompletableFuture.completedFuture(Done.getInstance());
                });
    }

    void closeOnShutdown(String server, Function<Duration, CompletionStage<Done>> close) {
        addGracefulStep(
                CoordinatedShutdown.PhaseServiceUnbind(),
                "close the " + server + " server",
                () -> close.apply(CLOSE_TIMEOUT));
    }

    boolean isStopping() {
        return !(state.get() instanceof State.Running);
    }

    /** Initiates shutdown. {@link #awaitEnd} waits for it to complete. */
    void leave(End how) {
        expect(how);
        shutDown();
    }

    /** Like {@link #leave} with {@link End.Restart}, but an earlier reason to stop stays in force. */
    void restartUnlessStopping(String why) {
        state.updateAndGet(now -> now instanceof State.Running ? new State.Leaving(new End.Restart(why)) : now);
        shutDown();
    }

    /** Sets the reason for a shutdown that Pekko or {@link #shutDown} is about to initiate. */
    void expect(End how) {
        state.updateAndGet(now -> now instanceof State.Aborted ? now : new State.Leaving(how));
    }

    /** Initiates a stop that other nodes and clients cannot tell from a crash. It cuts a graceful shutdown short. */
    void abort(End how) {
        state.set(new State.Aborted(how));
        SilentShutdown.begin(Objects.requireNonNull(system));
        abortSteps.forEach(Runnable::run);
    }

    void shutDown() {
        CoordinatedShutdown.get(system).runAll(CoordinatedShutdown.unknownReason());
    }

    private End exitReason() {
        var now = requireNonNull(state.get());
        if (now instanceof State.Aborted aborted) {
            return aborted.how();
        }
        if (now instanceof State.Leaving leaving) {
            return leaving.how();
        }
        Invariant.checkKind(now, now instanceof State.Running || now instanceof State.ShutDownByPekko);
        var reason = CoordinatedShutdown.get(system).getShutdownReason();
        return reason.orElse(null) instanceof CriticalActors.Failed failed
                ? new End.Restart("its actor " + failed.actor() + " has failed; the log shows the error")
                : new End.Restart("the other nodes have removed it from the cluster");
    }

    /** Waits until the actor system has terminated, or is known to be {@linkplain End.Stuck stuck}. */
    End awaitEnd() {
        return end.join();
    }

    /** Stops the actor system and closes all resources. */
    @Override
    public void close() {
        if (end.isDone() && end.join() instanceof End.Stuck) {
            // Closing the store would wait for the stuck thread. The next start recovers as after a crash.
            return;
        }
        if (system != null) {
            NodeSystem.stop(system);
        }
        for (int i = opened.size() - 1; i >= 0; i--) {
            try {
                opened.get(i).close();
            } catch (Exception failure) {
                log.error("Closing {} failed", opened.get(i), failure);
            }
        }
        opened.clear();
    }
}
