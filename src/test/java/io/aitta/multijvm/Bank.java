package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.client.AittaClient;
import io.aitta.client.AittaException;
import io.aitta.client.AittaTable;
import io.aitta.client.Consistency;
import io.aitta.client.Operation;
import io.aitta.client.Transaction;
import io.aitta.client.VersionedValue;
import io.aitta.history.ListAppends;
import io.aitta.history.ListAppends.Outcome;
import io.aitta.tools.cli.Shell;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Queue;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.stream.IntStream;

/**
 * Transactions over keys without hash tags, and so over all partitions of a table. A transfer moves money between two
 * accounts, which begin at 0, and appends its number to some lists. Plain appends compete for the same lists within one
 * partition. An audit reads all accounts and the current lists in one transaction. The total must always be 0, and the
 * lists must be strictly serializable. Thread-safe.
 */
final class Bank {
    static final List<String> ACCOUNTS =
            IntStream.range(0, 16).mapToObj(i -> "account-" + i).toList();

    /** The table that {@link #restore} creates or overwrites. */
    static final String RESTORED_TABLE = "restored";

    private static final int LISTS = 8;

    /** A list is a string. New lists follow after this many numbers, before a watch would report one in patches. */
    private static final int NUMBERS_PER_GENERATION = 1_000;

    private final Consumer<String> failures;
    private final ListAppends history = new ListAppends();
    private final Queue<String> wrongTotals = new ConcurrentLinkedQueue<>();
    private final AtomicLong numbers = new AtomicLong();
    private final AtomicLong transfers = new AtomicLong();
    private final AtomicLong audits = new AtomicLong();

    /** @param failures receives the error of each request that fails */
    Bank(Consumer<String> failures) {
        this.failures = failures;
    }

    /** A client that takes turns at transfers, plain appends and audits. */
    Load.Client client(AittaTable table, Random random) {
        var strong = table.withConsistency(Consistency.STRONG);
        return i -> switch (i % 4) {
            case 0, 1 -> transfer(strong, random);
            case 2 -> append(strong, random, 1, new ArrayList<>());
            default -> audit(strong);
        };
    }

    private static List<String> listsOf(long generation) {
        return IntStream.range(0, LISTS)
                .mapToObj(i -> "list-" + generation + "-" + i)
                .toList();
    }

    private boolean transfer(AittaTable table, Random random) {
        int from = random.nextInt(ACCOUNTS.size());
        int to = (from + 1 + random.nextInt(ACCOUNTS.size() - 1)) % ACCOUNTS.size();
        long amount = 1 + random.nextInt(1_000_000);
        var operations = new ArrayList<>(List.of(
                Operation.increment(ACCOUNTS.get(from), -amount), Operation.increment(ACCOUNTS.get(to), amount)));
        boolean isDone = append(table, random, 3, operations);
        transfers.addAndGet(isDone ? 1 : 0);
        return isDone;
    }

    /** Runs the operations in one transaction with appends to up to {@code count} lists. */
    private boolean append(AittaTable table, Random random, int count, List<Operation> operations) {
        long number = numbers.getAndIncrement();
        var current = listsOf(number / NUMBERS_PER_GENERATION);
        Set<String> lists = new HashSet<>();
        random.ints(count, 0, LISTS).forEach(i -> lists.add(current.get(i)));
        lists.forEach(list -> operations.add(Operation.append(list, number + " ")));
        long begin = System.nanoTime();
        Outcome outcome = Outcome.DONE;
        try {
            table.transaction(Transaction.of(operations.toArray(Operation[]::new)))
                    .await();
        } catch (AittaException failure) {
            failures.accept("transaction " + number + ": " + failure.messageWithReason());
            outcome = failure instanceof AittaException.OutcomeUnknown ? Outcome.UNKNOWN : Outcome.REJECTED;
        }
        history.append(number, lists, outcome, begin, System.nanoTime());
        return outcome == Outcome.DONE;
    }

    private boolean audit(AittaTable table) {
        try {
            audit(table, numbers.get() / NUMBERS_PER_GENERATION);
            return true;
        } catch (AittaException failure) {
            failures.accept("audit: " + failure.messageWithReason());
            return false;
        }
    }

    private Map<String, List<Long>> audit(AittaTable table, long generation) {
        var keys = new ArrayList<>(ACCOUNTS);
        keys.addAll(listsOf(generation));
        long begin = System.nanoTime();
        var values = read(table, keys);
        long end = System.nanoTime();
        if (total(values) != 0) {
            wrongTotals.add("an audit has found the total " + total(values));
        }
        var lists = new HashMap<String, List<Long>>();
        for (String list : listsOf(generation)) {
            var items = Arrays.stream(values.getOrDefault(list, "").split(" ")).filter(item -> !item.isEmpty());
            lists.put(list, items.map(Long::valueOf).toList());
        }
        history.read(lists, begin, end);
        audits.incrementAndGet();
        return lists;
    }

    /** The values of the keys that exist, from one transaction. */
    static Map<String, String> read(AittaTable table, List<String> keys) {
        var result = table.transaction(
                        Transaction.of(keys.stream().map(Operation::get).toArray(Operation[]::new)))
                .await();
        var values = new HashMap<String, String>();
        for (int i = 0; i < keys.size(); i++) {
            Optional<VersionedValue> value = result.got(i);
            if (value.isPresent()) {
                values.put(keys.get(i), value.get().utf8());
            }
        }
        return values;
    }

    static long total(Map<String, String> values) {
        return ACCOUNTS.stream()
                .mapToLong(key -> Long.parseLong(values.getOrDefault(key, "0")))
                .sum();
    }

    /** Must be called after the clients have stopped. */
    void verify(AittaTable table) {
        var lists = new HashMap<String, List<Long>>();
        for (long generation = 0; generation <= numbers.get() / NUMBERS_PER_GENERATION; generation++) {
            lists.putAll(audit(table.withConsistency(Consistency.STRONG), generation));
        }
        assertThat(transfers.get()).as("transfers").isPositive();
        assertThat(wrongTotals).isEmpty();
        assertThat(history.check(lists))
                .as("what makes the lists not strictly serializable")
                .isEmpty();
    }

    @Override
    public String toString() {
        return transfers + " transfers and " + audits + " audits";
    }

    /**
     * Restores a bank's table as {@link #RESTORED_TABLE}, and checks the total.
     *
     * @param time a time that the continuous backup in {@code location} has reached
     * @return the restored balances, by account
     */
    static Map<String, String> restore(Shell shell, AittaClient client, String location, String table, Instant time) {
        var result = shell.runLine("--timeout 3m restore %s --table %s --as %s --partitions 1 --overwrite --until %s"
                .formatted(location, table, RESTORED_TABLE, time));
        assertThat(result.status()).as(result.err()).isZero();
        assertThat(result.err()).doesNotContain("parts of transactions");
        var balances = read(client.table(RESTORED_TABLE), ACCOUNTS);
        assertThat(balances).as("the accounts at %s", time).isNotEmpty();
        assertThat(total(balances)).as("the total at %s", time).isZero();
        return balances;
    }
}
