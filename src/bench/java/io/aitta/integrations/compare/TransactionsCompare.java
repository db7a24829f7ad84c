package io.aitta.integrations.compare;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.client.AittaTable;
import io.aitta.client.Operation;
import io.aitta.client.Transaction;
import io.aitta.tools.bench.BenchReport;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Function;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;

/** {@code tools/compare transactions}: what a transaction costs if its keys are in two partitions. */
@Command(
        name = "transactions",
        sortOptions = false,
        usageHelpWidth = 100,
        description = {
            "Measures transfers between two accounts: in one partition, across two partitions, and in etcd.",
            "It also measures single-key writes beside such transfers, and the gap when the node of the table's "
                    + "coordinator is killed. Each system has three nodes.%n"
        },
        footer = "%nExit code: 0 on success, 1 if an operation failed, 2 for a wrong option.")
final class TransactionsCompare implements Callable<Integer> {
    private static final int NODES = 3;
    private static final int CLIENTS = 64;
    private static final String JAVA_OPTIONS = TableCluster.javaOptions(Deployment.JAVA_OPTIONS);
    private static final ByteString VALUE = ByteString.copyFrom(new byte[Trial.VALUE_BYTES]);

    /** The loads whose rates are compared take turns this often, so that a drift of the machine meets both. */
    private static final int ROUNDS = 3;

    @Mixin
    private WanOptions options;

    private final StringBuilder table = new StringBuilder();
    private final List<String> notes = new ArrayList<>();

    @Override
    public Integer call() throws IOException {
        Report.header(
                table,
                List.of(
                        "transfers a second (p50, p99 in ms)",
                        "random keys, 1 client",
                        "random keys, " + CLIENTS + " clients",
                        "one hot key, 1 client",
                        "one hot key, " + CLIENTS + " clients"));
        try {
            measureAitta();
            measureEtcd();
        } finally {
            String conditions = Report.format(
                    "Three nodes, %,d accounts. Aitta runs two increments in one transaction, with `%s`. A client of etcd"
                            + " reads both accounts, writes them if neither has changed, and otherwise tries again.",
                    Accounts.COUNT, JAVA_OPTIONS);
            notes.forEach(note -> table.append("\n- ").append(note));
            options.report("transactions", conditions, table.append('\n'));
        }
        return 0;
    }

    private void measureAitta() throws IOException {
        try (var cluster =
                new TableCluster(options.servers(NODES, "transactions-aitta"), options.launcher, JAVA_OPTIONS)) {
            var one = cluster.create("one", 1);
            var two = cluster.create("two", 2);
            var warmUps = List.of(transfers(one), transfers(two), writes(two, 1), transfers(two));
            warmUps.forEach(load -> load.run(CLIENTS, 0, options.warmUp.dividedBy(warmUps.size())));
            double inOne = measure("Aitta, one partition", payer -> Accounts.transfer(one, payer));
            double inTwo = measure("Aitta, two partitions", payer -> Accounts.transfer(two, payer));
            note(
                    "With %d clients and random keys, two partitions reach %.0f %% of the rate of one.",
                    CLIENTS, 100 * inTwo / inOne);
            measureWritesBesideTransfers(two);
            cluster.servers.requireAlive();
            measureGap(cluster, two);
            Accounts.checkTotal(one);
            Accounts.checkTotal(two);
        }
    }

    private static RequestLoad transfers(AittaTable table) {
        return new RequestLoad(() -> Accounts.transfer(table, Accounts.payer()));
    }

    /** Single-key writes, of which some are replaced by transfers. */
    private static RequestLoad writes(AittaTable table, int percentTransfers) {
        return new RequestLoad(() -> ThreadLocalRandom.current().nextInt(100) < percentTransfers
                ? Accounts.transfer(table, Accounts.payer())
                : table.set(
                        ByteString.copyFromUtf8(
                                "key-" + ThreadLocalRandom.current().nextInt(Accounts.COUNT)),
                        VALUE));
    }

    private void measureWritesBesideTransfers(AittaTable two) {
        double alone = 0;
        double beside = 0;
        for (int round = 0; round < ROUNDS; round++) {
            alone += writes(two, 0)
                            .run(CLIENTS, 0, options.duration.dividedBy(ROUNDS))
                            .perSecond()
                    / ROUNDS;
            beside += 0.99
                    * writes(two, 1)
                            .run(CLIENTS, 0, options.duration.dividedBy(ROUNDS))
                            .perSecond()
                    / ROUNDS;
        }
        note(
                "%d clients make %,.0f single-key writes a second in two partitions. If 1 %% of their requests are"
                        + " transfers, they make %,.0f, which is %.0f %%.",
                CLIENTS, alone, beside, 100 * beside / alone);
    }

    private void measureGap(TableCluster cluster, AittaTable two) {
        // The keys a and b are in different halves of the slots.
        var transfer = Transaction.of(Operation.increment("a", 1), Operation.increment("b", -1));
        try (var writer = new GapWriter(
                () -> two.transaction(transfer).await().incremented(0).value())) {
            Await.until("a transfer succeeds", Trial.TIMEOUT, writer::hasWritten);
            int node = cluster.coordinatorOf(two.name());
            writer.take();
            cluster.kill(node);
            // This returns only when transfers work again.
            Accounts.transfer(two, Accounts.HOT).toCompletableFuture().join();
            Await.pass(Duration.ofSeconds(2));
            note("When the coordinator's node is killed, the longest gap between two transfers is %s.", writer.take());
        }
    }

    private void measureEtcd() throws IOException {
        try (var servers = options.servers(NODES, "transactions-etcd");
                var etcd = new EtcdStore(servers.startEtcd())) {
            measure("etcd " + Deployment.version("etcd"), payer -> etcd.transfer(payer, Accounts.payee()));
            servers.requireAlive();
        }
    }

    /** Adds a row, and returns the rate of many clients with random keys. */
    private double measure(String name, Function<ByteString, CompletionStage<?>> transferFrom) {
        var random = new RequestLoad(() -> transferFrom.apply(Accounts.payer()));
        var hot = new RequestLoad(() -> transferFrom.apply(Accounts.HOT));
        List<BenchReport> reports = List.of(
                random.run(1, 0, options.duration),
                random.run(CLIENTS, 0, options.duration),
                hot.run(1, 0, options.duration),
                hot.run(CLIENTS, 0, options.duration));
        var cells = new ArrayList<>(List.of(name));
        reports.forEach(
                report -> cells.add(Report.format("%,.0f (%s)", report.perSecond(), WanOptions.latencies(report))));
        System.err.println(String.join(" | ", cells));
        Report.row(table, cells);
        return reports.get(1).perSecond();
    }

    private void note(String format, Object... arguments) {
        notes.add(Report.format(format, arguments));
        System.err.println(notes.get(notes.size() - 1));
    }
}
