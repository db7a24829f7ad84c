package io.aitta.partition.routing;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.kv.Commands;
import io.aitta.kv.Evaluator;
import io.aitta.kv.MemoryPartition;
import io.aitta.kv.Operations;
import io.aitta.kv.StandIns;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.Wait;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.redis.DataCommands;
import io.aitta.sim.World;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.function.Consumer;

/**
 * Clients that block on lists in three partitions, in virtual time. Their {@link SpanningWait}s and the partitions'
 * evaluators are real. The lanes are reduced to their order, and the coordinator to an atomic attempt.
 */
final class SpanningWorld extends World<Random> {
    enum Weather {
        /** One element at a time, for clients that wait for ever. Each element must cause exactly one attempt. */
        CALM,
        /** Bursts, timeouts, clients that leave, outages and failovers. No wake-up times out, so none may be lost. */
        BUSY,
        /** Like BUSY, and nodes die with the wake-ups that they have got. */
        DEADLY
    }

    enum Bug {
        NONE(null),
        /** A wake-up reserves nothing, so one element wakes every waiter. */
        NO_RESERVATION(Weather.CALM),
        /** A command that has taken another key's element, or has timed out, keeps its wake-up. */
        USE_NOT_REPORTED(Weather.BUSY),
        /** A stand-in is woken only by a later push, not by an element that has arrived after the attempt. */
        WOKEN_ONLY_BY_CHANGE(Weather.BUSY),
        WAKE_UP_DURING_ATTEMPT_DROPPED(Weather.BUSY),
        NO_PUT_BACK(Weather.BUSY),
        RESERVATION_NEVER_ENDS(Weather.DEADLY);

        final Weather shownBy;

        Bug(Weather shownBy) {
            this.shownBy = shownBy;
        }
    }

    private static final ByteString LANE = ByteString.copyFromUtf8("lane");
    private static final List<String> KEYS = List.of("a", "b", "c");

    private final Weather weather;
    private final Bug planted;
    private final Map<String, Partition> partitions = new TreeMap<>();
    private final List<Client> clients = new ArrayList<>();
    private final List<String> pushed = new ArrayList<>();
    private final List<String> received = new ArrayList<>();

    private long scheduled;
    private int repeatedAttempts;

    SpanningWorld(long seed, Weather weather, Bug planted) {
        super(new Random(seed), null);
        this.weather = weather;
        this.planted = planted;
        KEYS.forEach(key -> partitions.put(key, new Partition()));
    }

    void run() {
        for (int round = 0; round < 20; round++) {
            if (weather == Weather.CALM) {
                calmRound();
            } else {
                busyRound();
            }
            for (var client : clients) {
                if (client.isBlocked()) {
                    client.keys.forEach(
                            key -> assertThat(partitions.get(key).store.list(key))
                                    .as("the elements of %s, for which a client is blocked", key)
                                    .isEmpty());
                }
            }
        }
        partitions.forEach((key, partition) -> received.addAll(partition.store.list(key)));
        assertThat(received)
                .as("the elements that were received or are left")
                .containsExactlyInAnyOrderElementsOf(pushed);
    }

    private void calmRound() {
        for (int i = 0; i < 2; i++) {
            new Client();
            settle();
        }
        String key = pick(KEYS);
        var oldest = clients.stream()
                .filter(client -> client.isBlocked() && client.keys.contains(key))
                .findFirst();
        repeatedAttempts = 0;
        push(key);
        settle();
        assertThat(repeatedAttempts).as("attempts for one element").isEqualTo(oldest.isPresent() ? 1 : 0);
        oldest.ifPresent(client -> assertThat(client.isBlocked())
                .as("the oldest waiter is blocked")
                .isFalse());
    }

    private void busyRound() {
        for (int i = 0; i < 12; i++) {
            after(random.nextInt(40), () -> {
                switch (random.nextInt(10)) {
                    case 0, 1, 2 -> push(pick(KEYS));
                    case 3 -> partitions.get(pick(KEYS)).failOver();
                    case 4 -> disturbClient();
                    default -> new Client();
                }
            });
        }
        settle();
    }

    private void disturbClient() {
        var blocked = clients.stream().filter(Client::isBlocked).toList();
        if (!blocked.isEmpty()) {
            var client = pick(blocked);
            if (weather == Weather.DEADLY && !client.isAttempting) {
                client.isDead = true;
            } else {
                client.isGone = true;
                client.wait.abandon();
            }
        }
    }

    private void settle() {
        boolean hasTimers = weather == Weather.DEADLY && planted != Bug.RESERVATION_NEVER_ENDS;
        do {
            while (time.hasEvents()) {
                time.resume();
                assertThat(scheduled).as("events, which must come to an end").isLessThan(1_000_000);
            }
            if (hasTimers) {
                partitions.values().forEach(Partition::tick);
            }
        } while (time.hasEvents()
                || hasTimers && partitions.values().stream().anyMatch(each -> each.evaluator.hasAskedLane()));
    }

    private void after(long millis, Runnable action) {
        scheduled++;
        time.after(millis * MILLI, action);
    }

    private void push(String key) {
        pushed.add("e" + pushed.size());
        partitions.get(key).run(Commands.write("rpush", key, pushed.get(pushed.size() - 1)));
    }

    private static Outcome parse(byte[] outcome) {
        try {
            return Outcome.parseFrom(outcome);
        } catch (InvalidProtocolBufferException e) {
            throw new AssertionError(e);
        }
    }

    private static WriteReply.Done done(Outcome outcome) {
        return new WriteReply.Done(outcome.toByteArray(), 1);
    }

    /** A stand-in that a primary may have. */
    private record Registration(StandIns.StandIn standIn, Consumer<Outcome> then) {}

    /** A partition's primary, and the one lane that leads to it. */
    private final class Partition {
        final MemoryPartition store = new MemoryPartition(16, 1 << 20);
        final Map<Integer, Registration> registered = new LinkedHashMap<>();
        Evaluator evaluator = store.evaluator().build();
        long deliveredBelow = 1;
        long lastArrivalMillis;
        int lastId;

        /** Delays an action as the lane would, which keeps the order. */
        void send(Runnable action) {
            lastArrivalMillis = Math.max(lastArrivalMillis, nowMillis() + random.nextInt(8));
            after(lastArrivalMillis - nowMillis(), action);
        }

        Wait.Builder waiter(int id) {
            return Wait.newBuilder().setLane(LANE).setWaiter(id).setDeliveredBelow(deliveredBelow);
        }

        /** Commits an operation, and passes on the deliveries of the same entry. */
        Outcome run(byte[] operation) {
            evaluator.poll(waiter(0).build(), nowMillis());
            var result = evaluator.evaluate(List.of(operation), nowMillis(), Long.MAX_VALUE);
            assertThat(result.bugs()).isEmpty();
            store.apply(result.entry());
            evaluator.applied();
            for (var delivery :
                    parse(result.deliveries().get(LANE)).getDeliveries().getOutcomesList()) {
                deliveredBelow = delivery.getSequence() + 1;
                end(delivery.getItem(), parse(delivery.getOutcome().toByteArray()));
            }
            return parse(result.outcomes().get(0));
        }

        void register(int id) {
            var standIn = registered.get(id).standIn;
            var outcome = run(
                    Operations.with(standIn.operation(), Operation.newBuilder().setWait(waiter(id))));
            if (!outcome.hasWaiting() && planted != Bug.WOKEN_ONLY_BY_CHANGE) {
                end(id, outcome);
            }
        }

        void cancel(int id) {
            if (registered.containsKey(id)) {
                end(id, run(Operations.encode(Operation.newBuilder().setCancel(waiter(id)), null)));
            }
        }

        void end(int id, Outcome outcome) {
            var registration = registered.remove(id);
            if (planted == Bug.NO_RESERVATION) {
                after(0, () -> run(registration.standIn.used()));
            }
            after(random.nextInt(8), () -> registration.then.accept(outcome));
        }

        /** The new primary knows no waiters and no wake-ups, and the lane registers its waiters again. */
        void failOver() {
            evaluator = store.evaluator().build();
            for (int id : List.copyOf(registered.keySet())) {
                if (registered.containsKey(id)) {
                    register(id);
                }
            }
        }

        void tick() {
            evaluator.countSilence(250);
            run(Operations.removeExpired(1));
        }
    }

    /** One call of BLPOP, on two or three of the keys. */
    private final class Client implements SpanningWait.Actions {
        final List<String> keys = new ArrayList<>(KEYS);
        final List<StandIns.StandIn> standIns;
        final Map<Integer, Integer> ids = new HashMap<>();
        final SpanningWait wait;
        final byte[] command;
        boolean isAttempting;
        boolean hasResponse;
        boolean isGone;
        boolean isDead;

        Client() {
            Collections.shuffle(keys, random);
            keys.subList(2 + random.nextInt(2), keys.size()).clear();
            var words = new ArrayList<Object>(List.of("blpop", 0));
            words.addAll(1, keys);
            command = Commands.write(words.toArray());
            standIns = StandIns.of(command, ByteString.copyFromUtf8("client " + clients.size()), DataCommands.TABLE);
            wait = new SpanningWait(this, standIns.size(), false);
            clients.add(this);
            wait.start();
            if (weather != Weather.CALM && random.nextInt(3) == 0) {
                atNode(random.nextInt(40), wait::cancel);
            }
        }

        boolean isBlocked() {
            return !hasResponse && !isDead && !isGone;
        }

        void atNode(long millis, Runnable event) {
            after(millis, () -> {
                if (!isDead) {
                    event.run();
                    if (wait.needsRetry()) {
                        atNode(50, wait::retry);
                    }
                }
            });
        }

        @Override
        public void precheck() {
            after(random.nextInt(5), () -> {
                boolean hasFailed = random.nextInt(4) == 0;
                boolean isEmpty = keys.stream()
                        .allMatch(key -> partitions.get(key).store.list(key).isEmpty());
                atNode(random.nextInt(5), () -> wait.onPrecheck(isEmpty && !hasFailed));
            });
        }

        @Override
        public void attempt() {
            assertThat(isAttempting).as("an attempt is in progress already").isFalse();
            isAttempting = true;
            repeatedAttempts += wait.hasBlocked() ? 1 : 0;
            after(random.nextInt(10), () -> {
                var reply = weather != Weather.CALM && random.nextInt(10) == 0
                        ? new Rejection(ErrorReason.NO_QUORUM, "an outage")
                        : popFirst();
                atNode(random.nextInt(10), () -> {
                    isAttempting = false;
                    wait.onAttempt(reply);
                });
            });
        }

        private WriteReply popFirst() {
            var key = keys.stream()
                    .filter(each -> !partitions.get(each).store.list(each).isEmpty())
                    .findFirst()
                    .orElse(keys.get(0));
            return done(partitions.get(key).run(Commands.write("blpop", key, 0)));
        }

        @Override
        public void withdrawAttempt() {
            // The attempts of this world are always in flight.
        }

        private Partition partitionOf(int standIn) {
            return partitions.get(standIns.get(standIn).key().toStringUtf8());
        }

        @Override
        public void register(int standIn) {
            var partition = partitionOf(standIn);
            int id = ++partition.lastId;
            ids.put(standIn, id);
            Consumer<Outcome> then = outcome -> atNode(0, () -> {
                if (planted != Bug.WAKE_UP_DURING_ATTEMPT_DROPPED || !isAttempting) {
                    wait.onStandIn(standIn, done(outcome));
                }
            });
            partition.send(() -> {
                partition.registered.put(id, new Registration(standIns.get(standIn), then));
                partition.register(id);
            });
        }

        @Override
        public void cancel(int standIn) {
            int id = ids.get(standIn);
            partitionOf(standIn).send(() -> partitionOf(standIn).cancel(id));
        }

        @Override
        public void reportUsed(int standIn) {
            if (planted != Bug.USE_NOT_REPORTED) {
                var partition = partitionOf(standIn);
                partition.send(() -> partition.run(standIns.get(standIn).used()));
            }
        }

        @Override
        public void putBack(WriteReply.Done result) {
            Operations.putBack(command, result.decode(), DataCommands.TABLE)
                    .filter(any -> planted != Bug.NO_PUT_BACK)
                    .ifPresent(operation -> {
                        var partition = partitions.get(Operations.firstKeyOf(operation, DataCommands.TABLE)
                                .orElseThrow()
                                .toStringUtf8());
                        partition.send(() -> partition.run(operation));
                    });
        }

        @Override
        public void respond(WriteReply reply) {
            assertThat(hasResponse).as("the client has a response already").isFalse();
            hasResponse = true;
            if (!isGone && reply instanceof WriteReply.Done done && done.is(Outcome.KindCase.REDIS)) {
                received.add(Commands.texts(done.decode().getRedis()).get(1));
            }
        }
    }
}
