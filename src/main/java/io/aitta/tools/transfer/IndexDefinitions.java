package io.aitta.tools.transfer;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import com.google.common.collect.Lists;
import com.google.common.util.concurrent.Uninterruptibles;
import com.google.protobuf.ByteString;
import io.aitta.client.AittaException;
import io.aitta.client.AittaTable;
import io.aitta.client.Consistency;
import io.aitta.common.Backoff;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RedisReply;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.DoubleConsumer;

/**
 * Copies the search indexes of a table, which are not among its keys. An index is the command FT.CREATE that defines
 * it, and an alias is its FT.ALIASADD. Each character of a word stands for one byte. Methods throw
 * {@link AittaException}.
 */
public final class IndexDefinitions {

    /** How long {@link #awaitBuilt} waits without any progress. */
    private static final Duration STALL_TIME = Duration.ofMinutes(10);

    private static final Backoff POLL_MILLIS = new Backoff(20, 1_000);

    private IndexDefinitions() {}

    /** The commands that create a table's indexes, followed by those for its aliases. The table has one partition. */
    public static List<List<String>> read(AittaTable table) {
        var reply = table.withConsistency(Consistency.STRONG)
                .execute("FT._DEFINITIONS")
                .await();
        return reply.getElementsList().stream()
                .map(command -> command.getElementsList().stream()
                        .map(word -> word.getText().toString(ISO_8859_1))
                        .toList())
                .toList();
    }

    /**
     * Waits until the table's primary has built the indexes that these commands have created, so that queries work.
     *
     * @param progress receives the share that is built, from 0 to 1, after each poll. It may throw to abort
     * @throws AittaException.Unavailable if a build makes no progress for 10 minutes
     */
    public static void awaitBuilt(AittaTable table, List<List<String>> commands, DoubleConsumer progress) {
        var indexes = namesOfIndexes(commands);
        var last = new Build(0, 0);
        long changedNanos = System.nanoTime();
        for (int polls = 0; !indexes.isEmpty(); polls++) {
            Build now = buildOf(table, indexes).orElse(last);
            progress.accept(now.indexes() / indexes.size());
            if (now.indexes() >= indexes.size()) {
                return;
            }
            if (!now.equals(last)) {
                last = now;
                changedNanos = System.nanoTime();
            } else if (System.nanoTime() - changedNanos > STALL_TIME.toNanos()) {
                throw new AittaException.Unavailable(
                        ErrorReason.DEADLINE_EXCEEDED,
                        "table '" + table.name()
                                + "' has all its keys, but its search indexes have made no progress for "
                                + STALL_TIME.toMinutes()
                                + " minutes. Look for a full disk or a lost node with 'aitta check'; the build then continues by itself");
            }
            Uninterruptibles.sleepUninterruptibly(Duration.ofMillis(POLL_MILLIS.delay(polls)));
        }
    }

    private static List<String> namesOfIndexes(List<List<String>> commands) {
        return commands.stream()
                .filter(IndexDefinitions::isIndex)
                .map(command -> command.get(1))
                .toList();
    }

    /** @param indexes the sum of the indexes' shares that are built */
    private record Build(double indexes, long documents) {}

    /** Empty if the table is unavailable. */
    private static Optional<Build> buildOf(AittaTable table, List<String> indexes) {
        double built = 0;
        long documents = 0;
        try {
            var existing = namesOfIndexes(read(table));
            for (String index : indexes) {
                if (!existing.contains(index)) {
                    // A client has dropped it.
                    built++;
                    continue;
                }
                var info = table.withConsistency(Consistency.STRONG)
                        .execute(bytesOf(List.of("FT.INFO", index)))
                        .await();
                // An index that is built may still be "indexing", as long as clients write.
                built += valueIn(info, "indexing").getInteger() == 0
                        ? 1
                        : Double.parseDouble(
                                valueIn(info, "percent_indexed").getText().toStringUtf8());
                documents += valueIn(info, "num_docs").getInteger();
            }
        } catch (AittaException failure) {
            // A node may not know of a new table yet.
            if (failure.retryAfter().isEmpty() && failure.reason() != ErrorReason.TABLE_NOT_FOUND) {
                throw failure;
            }
            return Optional.empty();
        }
        return Optional.of(new Build(built, documents));
    }

    private static RedisReply valueIn(RedisReply map, String name) {
        return Lists.partition(map.getElementsList(), 2).stream()
                .filter(pair -> pair.get(0).getText().toStringUtf8().equals(name))
                .findFirst()
                .orElseThrow()
                .get(1);
    }

    /** Whether a command is of a kind that {@link #read} returns. */
    public static boolean isDefinition(List<String> command) {
        return command.size() > 2 && (isIndex(command) || command.get(0).equals("FT.ALIASADD"));
    }

    public static boolean isIndex(List<String> command) {
        return command.get(0).equals("FT.CREATE");
    }

    public static List<ByteString> bytesOf(List<String> command) {
        return command.stream()
                .map(word -> ByteString.copyFrom(word, ISO_8859_1))
                .toList();
    }
}
