package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.collect.Iterables;
import com.google.common.collect.Lists;
import io.aitta.Seeds;
import io.aitta.Simulator;
import io.aitta.common.KeyHash;
import io.aitta.common.SizeLimits;
import io.aitta.kv.SizedRequests.Form;
import io.aitta.kv.SizedRequests.Request;
import io.aitta.kv.rows.RowLayout;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.DataCommands;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.SplittableRandom;
import java.util.function.Function;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Runs the same requests, with up to 100,000 keys or elements, on one partition and on eight. The replies and the data must
 * be equal, and the costs must not grow with the number of keys. The test counts, and its time limit is never reached.
 */
@Tag("simulation")
class SizeDifferentialTest {
    private static final int PARTITIONS = 8;
    private static final long NO_LIMIT_NANOS = Duration.ofDays(1).toNanos();

    /** Three wrong guesses of rows, three of locks, and the miss that locks the table. */
    private static final int MAX_RERUNS = 7;

    /** For each partition: the declared keys, three guesses, the whole partition, and the write set. */
    private static final int MAX_LOCK_REQUESTS = 6;

    @Test
    @Simulator(minSeeds = 8)
    void requestsOfRandomSizesGiveTheSameResults() {
        Seeds.each(2, seed -> {
            var random = new Random(new SplittableRandom(seed).nextLong());
            compare((int) Math.pow(3_000, random.nextDouble()), seed % 2 == 0 ? PARTITIONS : 1, random);
        });
    }

    @ParameterizedTest
    @CsvSource({"1, 1", "10000, 8", "20000, 1"})
    @Tag("slow")
    void tinyAndLargeRequestsGiveTheSameResults(int size, int localPartitions) {
        compare(size, localPartitions, new Random(size));
    }

    /** Takes minutes, mostly in the real evaluator. */
    @Test
    @Tag("slow")
    @Tag("nightly")
    void theLargestRequestsGiveTheSameResults() {
        compare(100_000, 1, new Random(100_000));
    }

    private static void compare(int size, int localPartitions, Random random) {
        var tables = new Tables(localPartitions, SizeLimits.DEFAULT_REQUEST, random);
        var requests = new SizedRequests(size, random);
        for (var request : Iterables.concat(requests.repeatable(), requests.random())) {
            assertThat(tables.run(request, size))
                    .as(request.name())
                    .noneMatch(outcome ->
                            outcome.hasRejected() || outcome.getRedis().getKind() == RedisReply.Kind.ERROR);
        }
        tables.compareData();
    }

    /** The reads need several times the memory that a turn has for rows. */
    @ParameterizedTest
    @ValueSource(ints = {1_000, 100_000})
    @Tag("slow")
    void theSizeLimitsAreThoseOfOnePartition(int valueBytes) {
        int limit = 8 << 20;
        int count = limit / (valueBytes + 100) * 97 / 100;
        var tables = new Tables(1, limit, new Random(valueBytes));
        var keys = IntStream.range(0, 4 * count).mapToObj(i -> "k" + i).toList();
        String value = "v".repeat(valueBytes);
        Function<List<String>, Request> mset = some -> SizedRequests.command(
                "mset", some.stream().flatMap(key -> Stream.of(key, value)).toList());
        var tooMany = keys.subList(0, count * 6 / 5);

        for (var part : Lists.partition(keys, count)) {
            assertThat(tables.run(mset.apply(part), count)).noneMatch(Outcome::hasRejected);
            assertThat(tables.run(SizedRequests.command("mget", part), count)).noneMatch(Outcome::hasRejected);
        }
        assertThat(tables.run(mset.apply(tooMany), count)).allMatch(Outcome::hasRejected);
        assertThat(tables.run(SizedRequests.command("mget", tooMany), count)).allMatch(Outcome::hasRejected);
        tables.compareData();
        assertThat(tables.run(SizedRequests.command("del", keys), count)
                        .get(0)
                        .getRedis()
                        .getInteger())
                .isEqualTo(keys.size());
        tables.compareData();
    }

    private static final class Tables {
        private final MemoryState single = new MemoryState();
        private final MemoryTable split = new MemoryTable(PARTITIONS, NO_LIMIT_NANOS);
        private final TableSettings settings;
        private final Random random;

        Tables(int localPartitions, int maxBytes, Random random) {
            this.random = random;
            settings = Commands.TABLE.toBuilder().setMaxRequestBytes(maxBytes).build();
            single.limitNanos = NO_LIMIT_NANOS;
            split.local = partition -> partition < localPartitions;
        }

        /** Runs a request on both tables, checks the outcomes and the costs, and returns the outcomes. */
        List<Outcome> run(Request request, int size) {
            String name = request.name() + " of size " + size;
            var operations = encode(request);
            var expected = single.apply(MemoryTable.NOW_MILLIS, operations);
            var actual = new ArrayList<Outcome>();
            split.turns.clear();
            while (actual.size() < operations.size()) {
                split.messages.clear();
                split.runAll(operations.subList(actual.size(), operations.size()))
                        .forEach(outcome ->
                                actual.add(outcome.toBuilder().clearLockedAt().build()));
                assertThat(split.lockRequests().size())
                        .as("the lock requests for %s", name)
                        .isLessThanOrEqualTo(MAX_LOCK_REQUESTS * PARTITIONS);
                // Reading ahead takes a few reads for each bucket, and then one for dozens of rows.
                assertThat(split.messages.size())
                        .as("the messages for %s", name)
                        .isLessThan(4 * KeyHash.BUCKETS + size / 10);
            }
            assertThat(actual.equals(expected))
                    .as("%s has the same outcomes", name)
                    .isTrue();
            assertThat(split.turns)
                    .as(name)
                    .hasSizeLessThanOrEqualTo(1 + operations.size() / 500)
                    .allMatch(turn -> turn.reruns() <= MAX_RERUNS);
            assertThat(split.memory.usedBytes()).isZero();
            return actual;
        }

        private List<byte[]> encode(Request request) {
            var commands = request.commands().stream()
                    .map(words -> words.get(0).equals("eval")
                            ? Commands.script(words.get(1).toString())
                            : Commands.command(words.toArray()));
            return (request.form() == Form.TRANSACTION
                            ? Stream.of(Commands.multi(commands.toList()))
                            : commands.map(Commands::request))
                    .map(each -> Commands.write(
                            DataCommands.withSeed(each.toBuilder().setTable(settings), random.nextLong())
                                    .build()))
                    .toList();
        }

        /** Every write goes through the coordinator, so even the versions in the rows are equal. */
        void compareData() {
            var expected = single.rows.entrySet().iterator();
            split.partitions.forEach(partition -> partition.rows.forEach((key, row) -> {
                var other = expected.next();
                if (!Arrays.equals(key, other.getKey()) || !Arrays.equals(row, other.getValue())) {
                    throw new AssertionError("the tables differ at " + RowLayout.keyIn(key));
                }
            }));
            assertThat(expected).isExhausted();
        }
    }
}
