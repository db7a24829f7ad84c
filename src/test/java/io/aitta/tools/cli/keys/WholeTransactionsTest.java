package io.aitta.tools.cli.keys;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.fasterxml.jackson.databind.ObjectMapper;
import io.aitta.Await;
import io.aitta.Seeds;
import io.aitta.platform.config.Directories;
import io.aitta.proto.v1.GetTopologyRequest;
import io.aitta.redis.port.RealRedis.Current;
import io.aitta.redis.port.RespClient;
import io.aitta.tools.backup.BackupSource;
import io.aitta.tools.backup.restore.RowsAtCut;
import io.aitta.tools.transfer.ExportFile;
import io.aitta.tools.transfer.Pump;
import io.aitta.tools.transfer.RowFormat;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Random;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** A bank makes transfers all the time. Its total is 0 wherever an import, an export or a restore has copied it. */
@Tag("slow")
class WholeTransactionsTest extends LiveImportFixture {
    private static final List<String> ACCOUNTS =
            IntStream.range(0, 16).mapToObj(i -> "account" + i).toList();

    /** How many different states a reader must have checked. */
    private static final int STATES = 10;

    /** Transfers on a thread of their own. Between them are writes of one key, which must not be repeated either. */
    private static final class Transfers implements AutoCloseable {
        private final AtomicLong count = new AtomicLong();
        private final CompletableFuture<Void> writer;
        private volatile boolean isClosed;

        Transfers(InetSocketAddress server) {
            writer = CompletableFuture.runAsync(() -> write(server), task -> new Thread(task, "transfers").start());
            Await.until("a transfer is made", LIMIT, () -> count.get() > 0 || writer.isDone());
        }

        private void write(InetSocketAddress server) {
            var random = new Random(Seeds.first());
            try (var client = new RespClient(server)) {
                while (!isClosed) {
                    String amount = "" + (1 + random.nextInt(1_000_000));
                    client.call("MULTI");
                    client.call("DECRBY", ACCOUNTS.get(random.nextInt(ACCOUNTS.size())), amount);
                    client.call("INCRBY", ACCOUNTS.get(random.nextInt(ACCOUNTS.size())), amount);
                    client.call("RPUSH", "inbox", amount);
                    client.call("LMOVE", "inbox", "history", "LEFT", "RIGHT");
                    assertThat(client.call("EXEC")).isInstanceOf(List.class);
                    client.call("INCR", "counter" + count.incrementAndGet() % 4);
                    Await.pass(Duration.ofMillis(1));
                }
            }
        }

        @Override
        public void close() {
            isClosed = true;
            writer.join();
        }
    }

    /** The other tests of the shared node expect one partition. */
    @AfterEach
    void recreateTable() {
        restartVersions();
    }

    private static List<?> checkedBalances(RespClient client) {
        var balances = (List<?>)
                client.call(Stream.concat(Stream.of("MGET"), ACCOUNTS.stream()).toArray(String[]::new));
        assertThat(balances.stream()
                        .filter(Objects::nonNull)
                        .mapToLong(balance -> Long.parseLong((String) balance))
                        .sum())
                .as("the total of %s", balances)
                .isZero();
        return balances;
    }

    private static void audit(RunningCommand tool, RespClient copy) {
        var seen = new HashSet<List<?>>();
        tool.await("the copy keeps changing", () -> seen.add(checkedBalances(copy)) && seen.size() >= STATES);
    }

    @Test
    @SuppressWarnings("try")
    void aLiveImportKeepsTransactionsWholeThroughASplitAndAnInterruption() throws IOException {
        var redis = start(Current.REDIS_8, "--repl-backlog-size 64mb");
        splitTable("default", 2);
        try (var transfers = new Transfers(redis.address())) {
            try (var importer = follow(redis)) {
                audit(importer, table);
                splitTable("default", 8);
                audit(importer, table);
            }
            try (var importer = follow(redis, redis, "--follow --resume")) {
                audit(importer, table);
            }
        }
        redis.client().call("RENAME", "history", "archive");

        // This compares all keys.
        succeed(importing(redis, "--finish"));

        assertThat(checkedBalances(table)).isEqualTo(checkedBalances(redis.client()));
    }

    @Test
    @SuppressWarnings("try")
    void exportsAndAFullBackupHaveWholeTransactions() throws IOException {
        var redis = start(Current.REDIS_8, "");
        String export = "export redis://127.0.0.1:" + redis.address().getPort();
        Path file = directory.resolve("bank.jsonl");
        splitTable("default", 4);
        try (var transfers = new Transfers(aitta.redisAddress())) {
            succeed("export " + file);
            assertThat(balancesIn(file))
                    .isNotEmpty()
                    .matches(all -> all.stream().mapToLong(Long::longValue).sum() == 0);
            assertThat(directory.resolve("bank.jsonl.aitta-copy")).doesNotExist();

            succeed("backup create " + directory.resolve("backup") + " --table default");

            succeed(export);
            assertThat(checkedBalances(redis.client())).anyMatch(Objects::nonNull);
            redis.client().call("FLUSHALL");

            try (var exporter = new RunningCommand(shell, export + " --follow")) {
                // A write from after the last partition's copy shows that the first copy has ended.
                exporter.await(
                        "all slots are copied",
                        () -> String.valueOf(redis.client().call("GET", "aitta:export"))
                                .contains("16384"));
                for (String mark : List.of("1", "2")) {
                    table.call("MSET", "a", mark, "b", mark);
                    exporter.await(
                            "a later write arrives",
                            () -> mark.equals(redis.client().call("GET", "a")));
                }
                audit(exporter, redis.client());
                splitTable("default", 8);
                audit(exporter, redis.client());
            }
        }
        succeed(export + " --finish");
        succeed("restore " + directory.resolve("backup") + " --until 1 --overwrite");
        assertThat(checkedBalances(table)).anyMatch(Objects::nonNull);
    }

    /** Sets all accounts in one transaction. */
    private void setBalances(long balance) {
        var pairs = ACCOUNTS.stream().flatMap(account -> Stream.of(account, "" + balance));
        table.call(Stream.concat(Stream.of("MSET"), pairs).toArray(String[]::new));
    }

    /** Leaves the files of an export at a cut that was stopped after its first partition, and returns the copy. */
    private Path interruptedExport(Path file) throws IOException {
        var topology = aitta.client().admin().getTopology(GetTopologyRequest.getDefaultInstance());
        String description = RowFormat.JSONL.word() + " rows of " + TransferMixin.identityOf("default", topology);
        Path copy = file.resolveSibling(file.getFileName() + ".aitta-copy");
        try (var out = ExportFile.begin(file, RowFormat.JSONL, description)) {
            var pump = new Pump<>(out, out.checkpoint(), failure -> false, totals -> {
                if (out.checkpoint().state().cursor().length > 0) {
                    throw new CancellationException();
                }
            });
            var rows = new RowsAtCut(BackupSource.of(aitta.client(), LIMIT), "default", copy, key -> true, text -> {});
            assertThatThrownBy(() -> pump.run(rows)).isInstanceOf(CancellationException.class);
            assertThat(out.checkpoint().state().totals().written()).isBetween(1L, ACCOUNTS.size() - 1L);
        }
        return copy;
    }

    @Test
    void aResumedExportContinuesAtItsCutOrFails() throws IOException {
        splitTable("default", 2);
        setBalances(1);
        Path file = directory.resolve("bank.jsonl");
        Path withoutCopy = directory.resolve("other.jsonl");
        interruptedExport(file);
        Directories.delete(interruptedExport(withoutCopy));
        setBalances(2);

        succeed("export " + file + " --resume");

        assertThat(balancesIn(file)).hasSameSizeAs(ACCOUNTS).containsOnly(1L);
        assertThat(errorOf("export " + withoutCopy + " --resume")).contains("was deleted", "--overwrite");
    }

    private static List<Long> balancesIn(Path file) throws IOException {
        var balances = new ArrayList<Long>();
        for (String line : Files.readAllLines(file)) {
            var row = new ObjectMapper().readTree(line);
            if (ACCOUNTS.contains(row.get("key").asText())) {
                balances.add(row.get("value").asLong());
            }
        }
        return balances;
    }
}
