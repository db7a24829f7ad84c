package io.aitta.orchestrator;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.Message;
import io.aitta.common.Exceptions;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.orchestrator.OrchestratorMessage.Change;
import io.aitta.orchestrator.OrchestratorMessage.RequestInfo;
import io.aitta.proto.record.v1.EpochRecord;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.TopologyHistory;
import io.aitta.raft.Term;
import io.aitta.topology.Epoch;
import io.aitta.topology.Primary;
import io.aitta.topology.Topology;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.pekko.actor.Cancellable;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.javadsl.AskPattern;

/**
 * Sends requests to the orchestrator, on whatever node it runs. Thread-safe. The stages never fail: errors are replies.
 * They complete on threads of the common pool or of Pekko, which must not be blocked. Deadlines are on
 * {@link System#nanoTime()}'s clock, and the response comes at most a little later.
 *
 * <p>A change is retried until there is a reply or its deadline passes, even if another orchestrator has taken over. It
 * is applied only once, because it has an id that is stored with its topology epoch.
 */
public final class OrchestratorClient {
    /** A past state or change from {@code _meta}, or the reason why it cannot be read. */
    public sealed interface HistoryReply<T> {
        record Found<T>(T past) implements HistoryReply<T> {}

        /** @param reason EPOCH_NOT_FOUND, or NO_QUORUM; a retry may succeed after the latter */
        record Rejected<T>(ErrorReason reason, String message) implements HistoryReply<T> {}
    }

    /** The interval between retries. A running orchestrator responds earlier, or at the deadline. */
    private static final Duration RETRY_INTERVAL = Duration.ofSeconds(1);

    private static final Duration STATUS_TIMEOUT = Duration.ofSeconds(1);
    private static final long STATUS_RETRY_MILLIS = 25;

    private final ActorSystem<?> system;
    private final ActorRef<OrchestratorMessage> orchestrator;
    private final ActorRef<PrimaryReporter.Message> reporter;
    private final TopologyView view;
    private final MetaStore meta;
    private final AtomicInteger waitingCommands = new AtomicInteger();

    OrchestratorClient(
            ActorSystem<?> system,
            ActorRef<OrchestratorMessage> orchestrator,
            ActorRef<PrimaryReporter.Message> reporter,
            TopologyView view,
            MetaStore meta) {
        this.system = system;
        this.orchestrator = orchestrator;
        this.reporter = reporter;
        this.view = view;
        this.meta = meta;
    }

    /**
     * Submits an admin command. The response comes when this node knows the topology with the change, and for a new
     * table when its partitions have primaries; at the latest a little before the deadline. Moves that follow from the
     * command run in the background.
     */
    public CompletionStage<OrchestratorReply> submit(Message command, long deadlineNanos) {
        long millisLeft = millisTo(deadlineNanos);
        if (millisLeft <= 0) {
            return CompletableFuture.completedFuture(new OrchestratorReply.Rejected(
                    ErrorReason.DEADLINE_EXCEEDED, "the deadline had passed before anything was done"));
        }
        long responseDeadline = ChangeQueue.responseDeadline(millisLeft, System.nanoTime());
        String requestId = UUID.randomUUID().toString();
        waitingCommands.incrementAndGet();
        var repeating = new AtomicReference<Cancellable>();
        CompletionStage<OrchestratorReply> reply = AskPattern.ask(
                orchestrator,
                (ActorRef<OrchestratorReply> replyTo) -> {
                    repeating.set(system.scheduler()
                            .scheduleWithFixedDelay(
                                    RETRY_INTERVAL,
                                    RETRY_INTERVAL,
                                    () -> orchestrator.tell(new Change(
                                            command,
                                            new RequestInfo(requestId, true, millisTo(deadlineNanos), replyTo))),
                                    system.executionContext()));
                    return new Change(command, new RequestInfo(requestId, false, millisLeft, replyTo));
                },
                Duration.ofMillis(millisLeft),
                system.scheduler());
        return reply.handle((response, failure) -> {
                    waitingCommands.decrementAndGet();
                    requireNonNull(repeating.get()).cancel();
                    return failure == null
                            ? response
                            : new OrchestratorReply.Unknown(
                                    "the orchestrator did not respond in " + millisLeft + " ms");
                })
                .thenCompose(response -> awaitTopology(command, response, responseDeadline));
    }

    /** Whether an admin command of this node waits for the orchestrator's response. */
    public boolean isAwaited() {
        return waitingCommands.get() > 0;
    }

    /**
     * The moves that the orchestrator has planned; {@link OrchestratorReply.Status#UNKNOWN} if it does not respond
     * within a second.
     *
     * <p>The result should match this node's topology, so this waits up to a second for two things. The plan must be
     * for this node's current topology epoch or a later one, because planning lags behind changes. And this node must
     * know the plan's epoch, or a move that has just begun would be neither in the plan nor in the topology.
     */
    public CompletionStage<OrchestratorReply.Status> status() {
        return status(STATUS_TIMEOUT);
    }

    CompletionStage<OrchestratorReply.Status> status(Duration timeout) {
        return statusOf(view.current().epoch().value(), timeout, System.nanoTime() + timeout.toNanos());
    }

    private CompletionStage<OrchestratorReply.Status> statusOf(long epoch, Duration timeout, long deadlineNanos) {
        return askStatus(timeout).thenCompose(status -> {
            boolean isCurrent = status.epoch() >= epoch
                    && status.epoch() <= view.current().epoch().value();
            if (isCurrent || status.movesPlanned().isEmpty() || millisTo(deadlineNanos) <= 0) {
                return CompletableFuture.completedFuture(status);
            }
            var later = CompletableFuture.delayedExecutor(STATUS_RETRY_MILLIS, TimeUnit.MILLISECONDS);
            return CompletableFuture.supplyAsync(() -> statusOf(epoch, timeout, deadlineNanos), later)
                    .thenCompose(again -> again);
        });
    }

    private CompletionStage<OrchestratorReply.Status> askStatus(Duration timeout) {
        CompletionStage<OrchestratorReply> reply =
                AskPattern.ask(orchestrator, OrchestratorMessage.AskStatus::new, timeout, system.scheduler());
        return reply.handle((response, failure) ->
                response instanceof OrchestratorReply.Status status ? status : OrchestratorReply.Status.UNKNOWN);
    }

    /**
     * The topology of an epoch in the history. It is read from {@code _meta}, so the orchestrator need not run.
     */
    public CompletionStage<HistoryReply<Topology>> topologyAt(Epoch epoch) {
        return meta.loadAt(epoch).thenApply(loaded -> {
            if (loaded instanceof MetaStore.Loaded.Found found) {
                return new HistoryReply.Found<>(found.topology());
            }
            if (loaded instanceof MetaStore.Loaded.Failed failed) {
                return new HistoryReply.Rejected<>(ErrorReason.NO_QUORUM, failed.message());
            }
            Epoch head = ((MetaStore.Loaded.Absent) loaded).head();
            return new HistoryReply.Rejected<>(
                    ErrorReason.EPOCH_NOT_FOUND,
                    epoch.isNewerThan(head)
                            ? "there is no epoch " + epoch + " yet; the newest is about " + head
                            : "epoch " + epoch + " is no longer in the history; the oldest is about "
                                    + (head.value() - MetaStore.EPOCHS_KEPT + 1));
        });
    }

    /**
     * The changes after the epoch {@code after}, up to and including {@code to}. They are read one by one from
     * {@code _meta}, as far as it keeps them, so ask only for as many as will be displayed.
     */
    public CompletionStage<HistoryReply<List<TopologyHistory>>> history(Epoch after, Epoch to) {
        return meta.history(after, to)
                .handle((changes, failure) -> failure == null
                        ? new HistoryReply.Found<>(
                                changes.stream().map(EpochRecord::getHistory).toList())
                        : new HistoryReply.Rejected<>(ErrorReason.NO_QUORUM, Exceptions.messageOf(failure)));
    }

    /**
     * Reports a new primary. Returns immediately. The report is repeated until the topology shows this term or a newer
     * one.
     */
    public void reportPrimary(PartitionId partition, Term term, NodeId primary) {
        reporter.tell(new PrimaryReporter.Elected(partition, new Primary(term, primary)));
    }

    private static long millisTo(long deadlineNanos) {
        return TimeUnit.NANOSECONDS.toMillis(deadlineNanos - System.nanoTime());
    }

    private CompletionStage<OrchestratorReply> awaitTopology(
            Message command, OrchestratorReply reply, long responseDeadline) {
        if (!(reply instanceof OrchestratorReply.Done done)) {
            return CompletableFuture.completedFuture(reply);
        }
        var epoch = new Epoch(done.epoch());
        long nanosLeft = Math.max(1, responseDeadline - System.nanoTime());
        return view.first(topology -> !epoch.isNewerThan(topology.epoch())
                        && (partitionsNotReady(command, epoch, topology) == 0 || isGone(command, epoch, topology)))
                .completeOnTimeout(null, nanosLeft, TimeUnit.NANOSECONDS)
                .thenApply(shown ->
                        new OrchestratorReply.Done(done.epoch(), partitionsNotReady(command, epoch, view.current())));
    }

    /** Whether a new table was dropped again, and perhaps replaced by another one with its name. */
    private static boolean isGone(Message command, Epoch created, Topology topology) {
        return command instanceof CreateTableRequest create
                && topology.table(create.getName())
                        .filter(table -> !table.createdEpoch().isNewerThan(created))
                        .isEmpty();
    }

    /**
     * The number of partitions of a new table that have no primary yet; 0 for other commands. While the topology does
     * not show the table, it is the number in the command, or 1 if there is none.
     */
    private static int partitionsNotReady(Message command, Epoch created, Topology topology) {
        if (!(command instanceof CreateTableRequest create)) {
            return 0;
        }
        return isGone(command, created, topology)
                ? Math.max(1, create.getPartitions())
                : (int) topology.groupsOf(create.getName()).stream()
                        .filter(partition -> partition.primary().isEmpty())
                        .count();
    }
}
