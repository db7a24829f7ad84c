package io.aitta.api.leases;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.kv.KeySlots;
import io.aitta.kv.leases.ClaimText;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.proto.record.v1.LeaseAnswer;
import io.aitta.proto.record.v1.LeaseQuery;
import io.aitta.proto.record.v1.MutexOperation.Step;
import io.aitta.proto.record.v1.StoredClaim;
import io.aitta.proto.record.v1.Tenure;
import io.aitta.proto.v1.AcquireResponse;
import io.aitta.proto.v1.Claim;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.LockInfo;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * The calls of {@code Acquire} for one lock on one node. Each sends its claim once. Those that must wait share one read at a time, which
 * renews their places, and fetches the grant when a release has offered the lock to one of them. A change of the lock's key only makes that
 * read come sooner, so a missed change costs no more than {@link #POLL_NANOS}.
 *
 * <p>Nothing is retried here. If a request fails, its calls fail, and their clients repeat them with the same claims, which keep their places.
 *
 * <p>The same removes the waiters of a frozen client, each of which would otherwise block the lock for a lease. When a holder is overdue,
 * the other calls of its client fail. A client that is alive repeats them, and the places of the others fall silent.
 *
 * <p>Deterministic, and not thread-safe: all methods and callbacks must run on {@link Environment#execute}.
 */
public final class LockWaiters {
    static final long POLL_NANOS = MILLISECONDS.toNanos(500);

    /** The beginning of a claim's id that names its client: see lock.proto. */
    private static final Pattern CLIENT = Pattern.compile("[0-9a-f]{16}_");

    /** Runs its tasks one after the other. */
    public interface Environment extends Executor {
        /** A monotonic clock. */
        long nanos();

        /**
         * Runs a task once: when the lock's key has changed after a log index, or else after the delay.
         *
         * @param then gets the claim in the key, if a change has shown one
         * @return cancels the wait. The task may still run
         */
        Runnable awaitChange(long afterIndex, long delayNanos, Consumer<Optional<Claim>> then);
    }

    /** One call. */
    public static final class Waiter {
        private final StoredClaim stored;

        private final long waitNanos;
        private final AcquireListener listener;
        private long begunNanos;

        /** Whether its claim is on the way to the partition. */
        private boolean isSending;

        private boolean hasEnded;

        /** @param waitNanos {@link Long#MAX_VALUE} for no limit */
        public Waiter(StoredClaim stored, long waitNanos, AcquireListener listener) {
            this.stored = stored;

            this.waitNanos = waitNanos;
            this.listener = listener;
        }

        /** A claim that does not name its client counts as one of its connection. */
        private String client() {
            return clientOf(claim()).orElse(stored.getInfo().getOwner().getAddress());
        }

        private Claim claim() {
            return stored.getInfo().getClaim();
        }
    }

    private final ByteString key;
    private final LeaseSteps steps;
    private final Environment environment;

    /** The calls that have been told to wait, by the ids of their claims, in the order of arrival. */
    private final Map<String, Waiter> waiting = new LinkedHashMap<>();

    /** The last call that has got the lock after waiting; null if there was none. */
    private @Nullable Waiter granted;

    private boolean isReading;

    /** Whether a call has begun to wait since the last read was sent. */
    private boolean hasNewcomer;

    private long renewedNanos;
    private Runnable cancelSleep = () -> {};

    /** Counts the waits, to ignore the callback of a cancelled one. */
    private int sleeps;

    /** The id of the last holder that was overdue; empty if there was none. */
    private String overdue = "";

    public LockWaiters(ByteString key, LeaseSteps steps, Environment environment) {
        this.key = key;
        this.steps = steps;
        this.environment = environment;
        renewedNanos = environment.nanos();
    }

    private static Optional<String> clientOf(Claim claim) {
        var client = CLIENT.matcher(claim.getId());
        return client.lookingAt() ? Optional.of(client.group()) : Optional.empty();
    }

    public void add(Waiter waiter) {
        waiter.begunNanos = environment.nanos();
        send(waiter);
    }

    /** Ends a call whose client has left without a grant. It gives up its place, or the grant. */
    public void cancel(Waiter waiter) {
        waiting.remove(waiter.claim().getId(), waiter);
        if (!waiter.hasEnded && !waiter.isSending) {
            withdraw(waiter);
        }
        waiter.hasEnded = true;
    }

    /** If this fails, a place falls silent, and a grant ends with its lease. */
    private CompletionStage<?> withdraw(Waiter waiter) {
        return steps.run(Step.WITHDRAW, key, waiter.stored);
    }

    private void send(Waiter waiter) {
        waiter.isSending = true;
        steps.run(waiter.waitNanos == 0 ? Step.TRY_ACQUIRE : Step.ACQUIRE, key, waiter.stored)
                .whenComplete((tenure, failure) -> environment.execute(() -> {
                    waiter.isSending = false;
                    if (waiter.hasEnded) {
                        withdraw(waiter);
                    } else if (failure != null) {
                        fail(waiter, ApiException.of(failure));
                    } else if (tenure.getState() == Tenure.State.HELD) {
                        grant(waiter, tenure);
                    } else if (waiter.waitNanos == 0) {
                        waiter.hasEnded = true;
                        waiter.listener.onTimeout();
                    } else {
                        beginWaiting(waiter);
                    }
                }));
    }

    private void beginWaiting(Waiter waiter) {
        Waiter earlier = waiting.put(waiter.claim().getId(), waiter);
        if (earlier != waiter) {
            if (earlier != null) {
                fail(earlier, replaced());
            }
            waiter.listener.onWaiting();
            hasNewcomer = true;
            read(List.of(waiter));
        }
    }

    private static ApiException replaced() {
        return ApiException.of(ErrorReason.OVERLOADED, "a later call with the same claim has replaced this one");
    }

    private void grant(Waiter waiter, Tenure tenure) {
        granted = waiting.remove(waiter.claim().getId(), waiter) ? waiter : null;
        waiter.listener.onAcquired(AcquireResponse.newBuilder()
                .setAcquired(true)
                .setToken(tenure.getToken())
                .setIfHeld(ClaimText.ifHeld(key, waiter.claim()))
                .build());
    }

    /** The claim stays where it is, so that its client can repeat the call. */
    private void fail(Waiter waiter, ApiException error) {
        waiting.remove(waiter.claim().getId(), waiter);
        waiter.hasEnded = true;
        waiter.listener.onFailure(error.ofOwnDeadline());
    }

    // ---- waiting ---------------------------------------------------------------------------------------------------

    /** Reads the holder, and asks about these calls, or about all if their places are due. */
    private void read(List<Waiter> some) {
        if (isReading) {
            return;
        }
        sleeps++;
        cancelSleep.run();
        endLateCalls();
        if (waiting.isEmpty()) {
            return;
        }
        long now = environment.nanos();
        boolean renewsAll = now - renewedNanos >= POLL_NANOS;
        renewedNanos = renewsAll ? now : renewedNanos;
        List<Waiter> asked = (renewsAll ? waiting.values() : some)
                .stream().filter(waiter -> !waiter.isSending).toList();
        var query = LeaseQuery.newBuilder()
                .setSlot(KeySlots.slotOf(key))
                .setDescription(LeaseQuery.Description.newBuilder().setRow(LeaseKeys.ofMutex(key)));
        asked.forEach(waiter ->
                query.addClaimsBuilder().setKey(key).setClaim(waiter.claim()).setCall(waiter.stored.getCall()));
        isReading = true;
        hasNewcomer = false;
        steps.ask(query.build())
                .whenComplete((answer, failure) -> environment.execute(() -> {
                    isReading = false;
                    if (failure == null) {
                        onAnswer(asked, answer);
                    } else {
                        List.copyOf(waiting.values()).forEach(waiter -> fail(waiter, ApiException.of(failure)));
                    }
                }));
    }

    private void endLateCalls() {
        long now = environment.nanos();
        for (Waiter waiter : List.copyOf(waiting.values())) {
            if (now - waiter.begunNanos >= waiter.waitNanos && !waiter.isSending) {
                waiting.remove(waiter.claim().getId());
                waiter.hasEnded = true;
                withdraw(waiter).whenComplete((done, failure) -> environment.execute(waiter.listener::onTimeout));
            }
        }
    }

    private void onAnswer(List<Waiter> asked, LeaseAnswer answer) {
        for (int i = 0; i < asked.size(); i++) {
            Waiter waiter = asked.get(i);
            if (waiting.get(waiter.claim().getId()) == waiter) {
                switch (answer.getClaims(i).getState()) {
                    case HELD -> grant(waiter, answer.getClaims(i));
                    case GONE -> send(waiter);
                    case REPLACED -> fail(waiter, replaced());
                    default -> {}
                }
            }
        }
        Optional<LockInfo> lock = answer.getLockInfosList().stream().findFirst();
        long untilOverdueNanos = lock.map(this::nanosUntilOverdue).orElse(Long.MAX_VALUE);
        if (untilOverdueNanos <= 0) {
            challenge(lock.orElseThrow().getHolder().getClaim());
        }
        Optional<Waiter> offered = lock.map(
                        held -> waiting.get(held.getHolder().getClaim().getId()))
                .filter(waiter -> !waiter.isSending && !asked.contains(waiter));
        if (offered.isPresent() || hasNewcomer) {
            read(offered.stream().toList());
        } else if (!waiting.isEmpty()) {
            sleep(answer.getIndex(), untilOverdueNanos > 0 ? untilOverdueNanos : Long.MAX_VALUE);
        }
    }

    /** A holder renews after a fifth of its lease, so one that has not done so after half of it is probably gone. */
    private long nanosUntilOverdue(LockInfo lock) {
        Claim holder = lock.getHolder().getClaim();
        // No time remains for a holder whose release is on its way.
        return lock.getRemainingMillis() == 0 || overdue.equals(holder.getId())
                ? Long.MAX_VALUE
                : MILLISECONDS.toNanos(lock.getRemainingMillis() - holder.getLeaseMillis() / 2);
    }

    /**
     * Fails the calls that may be as silent as the holder. A client whose claims do not name it can have many connections, so after a second
     * overdue holder, all calls fail.
     */
    private void challenge(Claim holder) {
        Optional<String> client =
                granted != null && granted.claim().equals(holder) ? Optional.of(granted.client()) : clientOf(holder);
        var silent = ApiException.of(
                ErrorReason.OVERLOADED,
                "the lock's holder has fallen silent; repeat the call with the same claim to keep its place");
        for (Waiter waiter : List.copyOf(waiting.values())) {
            if (!waiter.isSending && (!overdue.isEmpty() || client.equals(Optional.of(waiter.client())))) {
                fail(waiter, silent);
            }
        }
        overdue = holder.getId();
    }

    private void sleep(long index, long mostNanos) {
        long now = environment.nanos();
        long delay = Math.min(mostNanos, POLL_NANOS - (now - renewedNanos));
        for (Waiter waiter : waiting.values()) {
            delay = waiter.isSending ? delay : Math.min(delay, waiter.waitNanos - (now - waiter.begunNanos));
        }
        int number = ++sleeps;
        cancelSleep = environment.awaitChange(index, Math.max(0, delay), holder -> {
            if (number == sleeps) {
                read(holder.map(claim -> waiting.get(claim.getId())).stream().toList());
            }
        });
    }
}
