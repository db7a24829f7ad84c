package io.aitta.kv;

import static io.aitta.sim.World.MILLI;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.common.RecoveryEpochs;
import io.aitta.kv.Evaluator.Request;
import io.aitta.kv.TurnPartition.Reply;
import io.aitta.kv.coordinator.Coordinator;
import io.aitta.kv.coordinator.Reconnaissance;
import io.aitta.kv.coordinator.RowSource;
import io.aitta.kv.coordinator.StoredWriteSets;
import io.aitta.kv.coordinator.TurnMessage;
import io.aitta.kv.coordinator.WaitingAttempt;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.space.TimeLimit;
import io.aitta.kv.space.WorkMemory;
import io.aitta.proto.record.v1.LockOutcome;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.TurnNumber;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.LongSupplier;

/** The coordinator's Raft group in a {@link TurnWorld}. A deposed primary keeps running for a while, but cannot commit. */
final class TurnCoordinator {

    /** The time limit of an operation, and the longest wait for a partition after it. */
    private static final long MAX_TURN_NANOS = 10_000 * MILLI;

    private record Queued(Request request, Reply reply) {}

    private final TurnWorld world;
    private final List<Primary> running = new ArrayList<>();
    private final Set<Map.Entry<Integer, TurnNumber>> sentWriteSets = new HashSet<>();
    private Primary current;

    /** The partitions whose lock requests with a write set are lost, so that they keep their locks. */
    final Set<Integer> missingWriteSets = new HashSet<>();

    /** The lock requests to these partitions stay in the network. */
    final Set<Integer> delayedLocks = new HashSet<>();

    TurnCoordinator(TurnWorld world) {
        this.world = world;
        current = new Primary(1, new MemoryState());
    }

    /** Hands a request to the primary, or sometimes to a deposed one. */
    void write(Request request, Reply reply) {
        var primary = world.chance(0.5) ? current : world.pick(running);
        boolean overtakes = world.bug == TurnBug.SET_ASIDE_WRITE_IS_OVERTAKEN;
        primary.queue.add(new Queued(overtakes ? TurnClient.asSeparateConnections(request) : request, reply));
        primary.proceed();
    }

    void failOver() {
        world.count("the coordinator fails over");
        var deposed = current;
        var store = new MemoryState();
        store.rows.putAll(deposed.store.rows);
        store.applied.mergeFrom(deposed.store.applied.build());
        if (deposed.uncommitted != null && world.random.nextBoolean()) {
            TurnPartition.apply(EffectsCodec.decode(deposed.uncommitted), store);
        }
        if (world.bug == TurnBug.WRITE_SET_NOT_STORED) {
            store.rows.keySet().removeIf(key -> RowLayout.typeOf(key) == RowLayout.VALUE);
        }
        world.recoveries.onCoordinatorApplied(store);
        continueWith(deposed.term + 1, store);
    }

    void continueWith(long term, MemoryState store) {
        var deposed = current;
        current = new Primary(term, store);
        world.after(world.random.nextInt(2_000) * MILLI, () -> running.remove(deposed));
    }

    boolean isAtRest() {
        return current.coordinator.isIdle()
                && !current.coordinator.isBusy()
                && StoredWriteSets.read(current.store).isEmpty()
                && current.memory.usedBytes() == 0;
    }

    private final class Primary implements RowSource {
        final long term;
        final MemoryState store;
        final WorkMemory memory = new WorkMemory(Long.MAX_VALUE);
        final Coordinator coordinator;
        final long skewMillis = world.randomSkewMillis();
        final List<Queued> queue = new ArrayList<>();

        /** The requests of the current turn are the first ones of the queue. */
        int taken;

        long begunNanos;
        byte[] uncommitted;
        boolean isConfirming;

        Primary(long term, MemoryState store) {
            this.term = term;
            this.store = store;
            LongSupplier clock = () -> world.bug == TurnBug.TURN_WAITS_FOR_EVER && isEvaluating()
                    ? begunNanos + (world.time.nanos() - begunNanos) / 50
                    : world.time.nanos();
            coordinator = new EvaluatorBuilder(store, store.applied.build())
                    .timedBy(new TimeLimit(TimeLimit.DEFAULT_NANOS, clock))
                    .sharing(memory)
                    .inRecoveryEpoch(RecoveryEpochs.ofTerm(term))
                    .coordinator(
                            term,
                            () -> world.slotMap,
                            new Reconnaissance(world.random.nextInt(Reconnaissance.TRIES + 1), this::hintsOf));
            running.add(this);
            world.after(0, this::tick);
        }

        private boolean isEvaluating() {
            return taken > 0 && uncommitted == null && !isConfirming;
        }

        private void tick() {
            if (running.contains(this)) {
                assertThat(isEvaluating() ? world.time.nanos() - begunNanos : 0)
                        .as("the time of a turn")
                        .isLessThan(MAX_TURN_NANOS);
                if (queue.isEmpty() && coordinator.hasObsoleteWriteSets() && world.chance(0.1)) {
                    queue.add(new Queued(
                            new Request(null, List.of(Operations.removeExpired(1))), (outcomes, index) -> {}));
                }
                proceed();
                world.after(2 * Coordinator.TICK_NANOS, this::tick);
            }
        }

        void proceed() {
            if (!running.contains(this)) {
                return;
            }
            if (coordinator.isIdle() && !queue.isEmpty()) {
                taken = queue.size();
                begunNanos = world.time.nanos();
                var requests = queue.stream().map(Queued::request).toList();
                coordinator.begin(requests, world.wallMicros(skewMillis), world.pick(List.of(2_000, 500_000)), 20);
            }
            coordinator.proceed(this::launch).forEach(this::send);
            if (isConfirming) {
                return;
            } else if (coordinator.mayBeConfirmed() && !(world.hasFaults && world.chance(0.05))) {
                confirm();
            } else if (coordinator.isEvaluated() && world.hasFaults && world.chance(0.02)) {
                world.count("a turn is aborted");
                coordinator.abort();
                taken = 0;
            } else if (coordinator.isEvaluated()) {
                append(coordinator.finish());
            }
        }

        /** This primary's node has the lagging replicas of half of the partitions. */
        private Optional<RowReader> hintsOf(int partition) {
            return Optional.ofNullable(world.partitions.get(partition))
                    .filter(any -> (partition + term) % 2 == 0)
                    .map(TurnPartition::laggingRows);
        }

        private void launch(WaitingAttempt attempt) {
            world.after(world.random.nextLong(MILLI), () -> {
                world.count("an attempt waits for its rows");
                attempt.run(this);
                proceed();
            });
        }

        @Override
        public TurnMessage.Response read(TurnMessage.ReadRows read, long timeoutNanos) {
            var responses = new ArrayList<TurnMessage.Response>();
            send(read, responses::add);
            world.runUntil(() -> !responses.isEmpty(), 1 + timeoutNanos / MILLI);
            return responses.isEmpty() ? new TurnMessage.Failed(read, "no response in time") : responses.get(0);
        }

        @Override
        public boolean isLocal(int partition, long index) {
            return false;
        }

        /** The majority's response may arrive when the primary is deposed already. */
        private void confirm() {
            isConfirming = true;
            Runnable finish = () -> {
                isConfirming = false;
                taken = 0;
                world.count("a turn is confirmed instead of committed");
                responseTo(coordinator.finishConfirmed().result()).run();
                proceed();
            };
            world.after(world.delayNanos(), () -> {
                if (current == this || isAnsweredEarly(queue.subList(0, taken))) {
                    world.after(world.delayNanos(), finish);
                }
            });
        }

        /** Removes the answered requests from the queue, and returns the action that responds to them. */
        private Runnable responseTo(Evaluator.Result result) {
            assertThat(result.bugs()).isEmpty();
            var answered = queue.subList(0, result.responses().size());
            var requests = List.copyOf(answered);
            answered.clear();
            return () -> {
                for (int i = 0; i < requests.size(); i++) {
                    var reply = requests.get(i).reply;
                    var outcomes = result.responses().get(i).stream()
                            .map(bytes -> store.parse(Outcome.parser(), bytes))
                            .toList();
                    world.send(() -> reply.accept(outcomes, 0));
                }
            };
        }

        private void append(Evaluator.Result result) {
            uncommitted = result.entry();
            boolean isEarly =
                    isAnsweredEarly(queue.subList(0, result.responses().size()));
            Runnable respond = responseTo(result);
            if (isEarly) {
                respond.run();
            }
            world.after(world.delayNanos(), () -> {
                if (current == this) {
                    TurnPartition.apply(EffectsCodec.decode(uncommitted), store);
                    world.recoveries.onCoordinatorApplied(store);
                    uncommitted = null;
                    taken = 0;
                    var turn = coordinator.applied();
                    world.count(turn.roundTrips() > 1 ? "a turn fetches more" : "a turn takes one round trip");
                    if (turn.hasLockedTable()) {
                        world.count("a turn locks the table");
                    }
                    respond.run();
                    proceed();
                }
            });
        }

        private boolean isAnsweredEarly(List<Queued> requests) {
            var operations = requests.stream()
                    .flatMap(queued -> queued.request.operations().stream())
                    .map(bytes -> store.parse(Operation.parser(), bytes));
            return switch (world.bug) {
                case SNAPSHOT_SKIPS_CONFIRMATION -> operations.allMatch(Operation::hasPin);
                case READ_ONLY_SKIPS_COMMIT ->
                    operations.allMatch(operation -> operation.hasRedis()
                            && operation.getRedis().getCommandsList().stream()
                                    .allMatch(command -> command.getArguments(0)
                                            .toStringUtf8()
                                            .equals("lrange")));
                default -> false;
            };
        }

        /** Sends a message, and passes on its first response, or a failure after the timeout. */
        private void send(TurnMessage message) {
            boolean[] isAnswered = {false};
            Consumer<TurnMessage.Response> respond = response -> {
                if (!isAnswered[0] && running.contains(this)) {
                    isAnswered[0] = true;
                    coordinator.onResponse(response);
                    proceed();
                }
            };
            send(message, respond);
        }

        private void send(TurnMessage message, Consumer<TurnMessage.Response> respond) {
            Runnable fail = () -> respond.accept(new TurnMessage.Failed(message, "no response"));
            // Usually the transport notices a loss before the timeout.
            world.after(world.chance(0.3) ? message.timeoutNanos() : (5 + world.random.nextInt(300)) * MILLI, fail);
            if (message instanceof TurnMessage.SendLockRequest lock) {
                boolean isFar = world.isMostlyLocal && world.hasFaults && lock.partition() == 0;
                long waitNanos = lock.mayWait() ? world.random.nextLong(Coordinator.STEADY_NANOS) : 0;
                world.after(
                        isFar ? world.random.nextInt(280) * MILLI : waitNanos, () -> sendLockRequest(lock, respond));
            } else if (message instanceof TurnMessage.ReadRows read) {
                world.send(() -> world.partitions
                        .get(read.partition())
                        .rows(read)
                        .ifPresent(rows -> world.send(() -> respond.accept(new TurnMessage.RowsRead(read, rows)))));
            }
        }

        private void sendLockRequest(TurnMessage.SendLockRequest message, Consumer<TurnMessage.Response> respond) {
            var lock = message.lockRequest();
            if (delayedLocks.contains(message.partition())) {
                world.after(MILLI, () -> sendLockRequest(message, respond));
                return;
            }
            if (lock.hasWrites() && missingWriteSets.contains(message.partition())) {
                return;
            }
            world.trace(() -> "lock request " + term + "." + lock.getTurn().getCounter() + " to " + message.partition()
                    + " locks "
                    + (lock.hasAll()
                            ? "all"
                            : lock.getKeysList().stream()
                                    .map(ByteString::toStringUtf8)
                                    .toList()));
            boolean dropsWrites = world.bug == TurnBug.WRITE_SET_SENT_ONCE
                    && !sentWriteSets.add(
                            Map.entry(message.partition(), lock.getWrites().getTurn()));
            var sent = dropsWrites ? lock.toBuilder().clearWrites().build() : lock;
            world.send(() -> Optional.ofNullable(world.partitions.get(message.partition()))
                    .ifPresent(partition -> partition.lockRequest(sent, (outcomes, index) -> {
                        assertThat(outcomes.get(0).hasLock()).as("%s", outcomes).isTrue();
                        world.count(
                                "a lock request is " + outcomes.get(0).getLock().getStatus());
                        respond.accept(new TurnMessage.LockResponse(
                                message, plantIn(outcomes.get(0).getLock()), index));
                    })));
        }

        private LockOutcome plantIn(LockOutcome outcome) {
            var planted = outcome.toBuilder();
            switch (world.bug) {
                case WATCH_IGNORES_HISTORY ->
                    planted.clearChanged().addAllChanged(Collections.nCopies(outcome.getChangedCount(), false));
                case REVISION_IS_NOT_REPORTED -> planted.clearRevision();
                case SESSION_IS_NOT_CONSULTED ->
                    planted.clearKnownOutcomes()
                            .addAllKnownOutcomes(
                                    Collections.nCopies(outcome.getKnownOutcomesCount(), ByteString.EMPTY));
                default -> {}
            }
            return planted.build();
        }
    }
}
