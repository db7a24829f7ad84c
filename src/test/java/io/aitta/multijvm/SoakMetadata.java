package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.client.AittaException;
import io.aitta.client.AittaTable;
import io.aitta.client.Consistency;
import io.aitta.client.KeyLease;
import io.aitta.client.KeyRange;
import io.aitta.client.Operation;
import io.aitta.client.ScanEntry;
import io.aitta.client.ScanOptions;
import io.aitta.client.SetOptions;
import io.aitta.client.Snapshot;
import io.aitta.client.TableReader;
import io.aitta.client.Transaction;
import io.aitta.client.TransactionContext;
import io.aitta.proto.v1.ErrorReason;
import java.time.Duration;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * The clients of a {@link Soak} that use transactions as functions, snapshots and leases. No key has a hash tag, so all of
 * them cross partitions. Thread-safe; each client is used by one thread.
 *
 * <ul>
 *   <li>A transfer scans all accounts, and moves an amount. Accounts appear and vanish, so a phantom would change the total.
 *   <li>A snapshot has the total 0, each acknowledged transfer once, and all or no keys of each lease. It never changes.
 *   <li>A lease has all its keys while it is surely held, and none once it is revoked.
 *   <li>Some snapshots and leases are abandoned, and the nodes must end them.
 * </ul>
 */
final class SoakMetadata {
    private static final String ACCOUNT = "metadata/account/";
    /** Each client counts its transfers in a key of its own. A common key would cause the conflicts that the scan must. */
    private static final String COUNTER = "metadata/counter/";

    private static final String LEASED = "metadata/leased/";
    private static final int ACCOUNTS = 24;
    private static final int KEYS_PER_LEASE = 4;
    private static final Duration LEASE = Duration.ofSeconds(5);
    private static final Duration SNAPSHOT_LIFETIME = Duration.ofSeconds(30);

    /** A snapshot or a lease is used for up to this time, so that most faults strike while some are open. */
    private static final Duration LONGEST_USE = Duration.ofSeconds(10);

    private enum Event {
        TRANSFER,
        SNAPSHOT_READ,
        SNAPSHOT_CLOSED,
        SNAPSHOT_ABANDONED,
        LEASE_READ,
        LEASE_REVOKED,
        LEASE_ABANDONED
    }

    private final Map<Event, Long> events = new ConcurrentSkipListMap<>();
    private final Map<ErrorReason, Long> failures = new ConcurrentSkipListMap<>();
    /** The transfers that have begun, except those that are known to have had no effect. */
    private final AtomicLong possibleTransfers = new AtomicLong();

    private final AtomicLong attempts = new AtomicLong();
    private final AtomicLong leases = new AtomicLong();

    /** @param tables gives each client the table through a connection of its own */
    List<Load.Client> clients(Supplier<AittaTable> tables, Random random) {
        return List.of(
                new Teller(tables.get(), new Random(random.nextLong()), COUNTER + 1),
                new Teller(tables.get(), new Random(random.nextLong()), COUNTER + 2),
                new Auditor(tables.get(), new Random(random.nextLong())),
                new Holder(tables.get(), new Random(random.nextLong())));
    }

    /** Fails if something has never happened, or if an abandoned snapshot or lease remains. Call it after the clients have stopped. */
    void verify(AittaTable table, List<ClusterNode> nodes, Duration timeout, SoakLog log) {
        log.say("functions have run %s times; completed are %s, and failed %s", attempts, events, failures);
        assertThat(events).containsOnlyKeys(Event.values());
        var strong = table.withConsistency(Consistency.STRONG);
        try (var snapshot = strong.snapshot()) {
            audit(read(snapshot), count(Event.TRANSFER));
        }
        Await.pollingSlowly(() -> "the keys of all leases are gone", timeout, () -> countKeys(strong, LEASED) == 0);
        for (var node : nodes) {
            Await.pollingSlowly(
                    () -> node + " has released all snapshots",
                    timeout,
                    () -> node.metric("aitta_snapshots_pinned") == 0);
        }
        log.say("no key of a lease and no snapshot is left");
    }

    /** @param acknowledged the number of transfers that were acknowledged before the snapshot was taken */
    private void audit(Map<String, Long> snapshot, long acknowledged) {
        assertThat(sum(snapshot, ACCOUNT)).as("the total of %s", snapshot).isZero();
        assertThat(sum(snapshot, COUNTER))
                .as("the transfers in a snapshot")
                .isBetween(acknowledged, possibleTransfers.get());
        var keysByLease = snapshot.keySet().stream()
                .filter(key -> key.startsWith(LEASED))
                .collect(Collectors.groupingBy(key -> key.substring(0, key.lastIndexOf('/'))));
        assertThat(keysByLease.values()).allSatisfy(keys -> assertThat(keys).hasSize(KEYS_PER_LEASE));
    }

    private static Map<String, Long> read(Snapshot snapshot) {
        try (var scan = snapshot.scan(KeyRange.ofPrefix("metadata/"), ScanOptions.DEFAULT.pageSize(16))) {
            return numbers(scan);
        }
    }

    private static Map<String, Long> numbers(Iterator<ScanEntry> entries) {
        var numbers = new TreeMap<String, Long>();
        entries.forEachRemaining(entry -> numbers.put(
                entry.key().toStringUtf8(), Long.valueOf(entry.value().utf8())));
        return numbers;
    }

    private static long sum(Map<String, Long> numbers, String prefix) {
        return numbers.entrySet().stream()
                .filter(entry -> entry.getKey().startsWith(prefix))
                .mapToLong(Map.Entry::getValue)
                .sum();
    }

    private static long countKeys(TableReader table, String prefix) {
        return table.countExactly(KeyRange.ofPrefix(prefix)).await().keys();
    }

    private long count(Event event) {
        return events.getOrDefault(event, 0L);
    }

    private void record(Event event) {
        events.merge(event, 1L, Long::sum);
    }

    private static boolean hasPassed(long nanos) {
        return System.nanoTime() - nanos >= 0;
    }

    private abstract class Client implements Load.Client {
        final AittaTable table;
        final Random random;

        Client(AittaTable table, Random random) {
            this.table = table.withConsistency(Consistency.STRONG);
            this.random = random;
        }

        abstract void run();

        /** A fault may make any request fail, but it is no reason for a rejection, other than for overload. */
        @Override
        public final boolean step(int i) {
            try {
                run();
                return true;
            } catch (AittaException failure) {
                if (failure instanceof AittaException.Rejected rejected
                        && rejected.kind() != AittaException.Rejected.Kind.EXHAUSTED
                        && !isExpected(rejected.reason())) {
                    throw failure;
                }
                failures.merge(failure.reason(), 1L, Long::sum);
                return false;
            }
        }

        boolean isExpected(ErrorReason rejection) {
            return false;
        }

        final long endOfUseNanos() {
            return System.nanoTime() + random.nextLong(LONGEST_USE.toNanos());
        }
    }

    private final class Teller extends Client {
        private final String counter;

        Teller(AittaTable table, Random random, String counter) {
            super(table, random);
            this.counter = counter;
        }

        @Override
        void run() {
            possibleTransfers.incrementAndGet();
            try {
                table.transact(this::transfer);
            } catch (AittaException.Rejected | AittaException.Unavailable withoutEffect) {
                possibleTransfers.decrementAndGet();
                throw withoutEffect;
            }
            record(Event.TRANSFER);
        }

        private long transfer(TransactionContext tx) {
            attempts.incrementAndGet();
            var accounts = numbers(tx.scan(KeyRange.ofPrefix(ACCOUNT), ScanOptions.DEFAULT));
            // The client passes this failure on only if the reads are still valid.
            assertThat(sum(accounts, ACCOUNT)).as("the total of %s", accounts).isZero();
            int from = random.nextInt(ACCOUNTS);
            int to = (from + 1 + random.nextInt(ACCOUNTS - 1)) % ACCOUNTS;
            long amount = random.nextBoolean() ? accounts.getOrDefault(ACCOUNT + from, 1L) : random.nextInt(1_000_000);
            add(tx, accounts, ACCOUNT + from, -amount);
            add(tx, accounts, ACCOUNT + to, amount);
            long transfers =
                    tx.get(counter).map(value -> Long.valueOf(value.utf8())).orElse(0L);
            tx.set(counter, Long.toString(transfers + 1));
            return amount;
        }

        private static void add(TransactionContext tx, Map<String, Long> accounts, String account, long amount) {
            long balance = accounts.getOrDefault(account, 0L) + amount;
            if (balance == 0) {
                tx.delete(account);
            } else {
                tx.set(account, Long.toString(balance));
            }
        }
    }

    private final class Auditor extends Client {
        /** Null between two snapshots. */
        private @Nullable Snapshot snapshot;

        /** The result of the snapshot's first read; null before it. */
        private @Nullable Map<String, Long> first;

        private long acknowledged;
        private long expiryNanos;
        private long endNanos;

        Auditor(AittaTable table, Random random) {
            super(table, random);
        }

        @Override
        void run() {
            if (snapshot == null) {
                acknowledged = count(Event.TRANSFER);
                expiryNanos = System.nanoTime() + SNAPSHOT_LIFETIME.toNanos();
                snapshot = table.snapshot(KeyRange.all(), SNAPSHOT_LIFETIME);
                endNanos = endOfUseNanos();
                first = null;
            } else if (hasPassed(endNanos)) {
                boolean isAbandoned = random.nextInt(3) == 0;
                if (!isAbandoned) {
                    snapshot.close();
                }
                record(isAbandoned ? Event.SNAPSHOT_ABANDONED : Event.SNAPSHOT_CLOSED);
                snapshot = null;
                return;
            }
            var content = read(snapshot);
            if (first == null) {
                audit(content, acknowledged);
                first = content;
            }
            assertThat(content).as("a later read of a snapshot").isEqualTo(first);
            record(Event.SNAPSHOT_READ);
        }

        @Override
        boolean isExpected(ErrorReason rejection) {
            return rejection == ErrorReason.SNAPSHOT_EXPIRED && hasPassed(expiryNanos);
        }
    }

    private final class Holder extends Client {
        /** Null for a lease that is abandoned from its start, and so never renewed. */
        private @Nullable KeyLease renewed;

        /** The prefix of the lease's keys; null unless they have been written. */
        private @Nullable String prefix;

        private BooleanSupplier isHeld = () -> false;
        private long endNanos;

        Holder(AittaTable table, Random random) {
            super(table, random);
        }

        @Override
        void run() {
            if (prefix == null) {
                close();
                attachKeys(grant());
            } else if (isHeld.getAsBoolean() && !hasPassed(endNanos)) {
                long keys = countKeys(table, prefix);
                if (isHeld.getAsBoolean()) {
                    assertThat(keys).as("the keys %s of a held lease", prefix).isEqualTo(KEYS_PER_LEASE);
                    record(Event.LEASE_READ);
                }
            } else {
                String ended = prefix;
                prefix = null;
                if (renewed == null) {
                    record(Event.LEASE_ABANDONED);
                    return;
                }
                // Unlike KeyLease.close, this also waits for the revocation of a lease that the holder has lost.
                table.revokeLease(renewed.id()).await();
                assertThat(countKeys(table, ended))
                        .as("the keys %s of a revoked lease", ended)
                        .isZero();
                record(Event.LEASE_REVOKED);
            }
        }

        private String grant() {
            endNanos = endOfUseNanos();
            if (random.nextInt(3) == 0) {
                long expiryNanos = System.nanoTime() + LEASE.toNanos();
                isHeld = () -> !hasPassed(expiryNanos);
                return table.grantLease(LEASE).await();
            }
            renewed = table.lease(LEASE);
            isHeld = renewed::isHeld;
            return renewed.id();
        }

        private void attachKeys(String lease) {
            String keys = LEASED + leases.incrementAndGet() + "/";
            var writes = IntStream.range(0, KEYS_PER_LEASE)
                    .mapToObj(i -> Operation.set(keys + i, "0", SetOptions.DEFAULT.attachedTo(lease)));
            table.transaction(Transaction.of(writes.toArray(Operation[]::new))).await();
            prefix = keys;
        }

        @Override
        boolean isExpected(ErrorReason rejection) {
            return rejection == ErrorReason.LEASE_NOT_FOUND && !isHeld.getAsBoolean();
        }

        @Override
        public void close() {
            try {
                if (renewed != null) {
                    renewed.close();
                }
            } catch (AittaException notConfirmed) {
                // The lease then ends like an abandoned one.
                failures.merge(notConfirmed.reason(), 1L, Long::sum);
            }
            renewed = null;
        }
    }
}
