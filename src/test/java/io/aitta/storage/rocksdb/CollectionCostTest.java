package io.aitta.storage.rocksdb;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Tier;
import io.aitta.common.PartitionId;
import io.aitta.kv.Commands;
import io.aitta.kv.Evaluator;
import io.aitta.kv.EvaluatorBuilder;
import io.aitta.proto.v1.RedisReply;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.rocksdb.PerfLevel;
import org.rocksdb.RocksDBException;

/**
 * Checks by RocksDB's own counters that commands cost what they touch, however large the collection is and however many
 * tombstones it has left. Nothing is compacted meanwhile. In the commands, # stands for a growing number.
 */
@Tag("slow")
class CollectionCostTest {
    private static final int ROUNDS = Integer.getInteger("aitta.cost.rounds", Tier.amount(800, 2_000));
    private static final int ELEMENTS = Integer.getInteger("aitta.cost.elements", 10_000);

    /** The rows, live or deleted, that iterators may step over for a command or a round of a queue. */
    private static final int MAX_STEPS = 300;

    private Engine engine;
    private ReplicaStore replica;
    private Evaluator evaluator;

    @BeforeEach
    void open(@TempDir Path directory) throws RocksDBException {
        engine = Engine.open(directory, 32 << 20, 64 << 20, new Corruption());
        replica = RocksStore.open(engine, Duration.ofSeconds(5)::toNanos).replica(new PartitionId("t", 1, 0));
        evaluator = new EvaluatorBuilder(replica.rows(), replica.applyState()).build();
        engine.db().setPerfLevel(PerfLevel.ENABLE_COUNT);
    }

    @AfterEach
    void close() {
        engine.db().setPerfLevel(PerfLevel.DISABLE);
        engine.close(() -> {});
    }

    @ParameterizedTest(name = "{0}")
    @CsvSource(delimiter = '|', textBlock = """
            list with a backlog | rpush q a b c              | rpush q #; lpop q 1; lrange q 0 -1
            emptied list        | del q                      | rpush q #; lpop q
            stuck active job    | lpush q stuck              | lpush q #; lrem q -1 #
            capped list         | del q                      | lpush q #; ltrim q 0 9; lrange q 0 -1
            set with a backlog  | sadd q a b c               | sadd q #; spop q; smembers q
            deleted set         | del q                      | sadd q # z; del q
            emptied sorted set  | del q                      | zadd q 1 # 2 # 3 a#; zpopmin q 2
            delayed jobs        | zadd q 1e15 later          | zadd q # #; zrangebyscore q -inf # limit 0 1; zrem q #
            priorities          | zadd q 2e9 a 2e9 b 2e9 c 2e9 d 2e9 e | zadd q 100# h# 200# l#; zpopmin q; zpopmin q
            capped stream       | del q                      | xadd q maxlen 10 # f v; xrange q - +; xrevrange q + -
            acknowledged stream | xgroup create q g 0 mkstream | xadd q # f v; xreadgroup group g a streams q >; xautoclaim q g b 0 0; xpending q g; xack q g #; xdel q #
            ranks in a backlog  | zadd q 0 stuck             | zadd q # # # a#; zremrangebyrank q 1 -201; zrank q #
            stuck lease         | zadd q 0 stuck             | zadd q # #; zremrangebyscore q 1 (#; zrange q 0 -1
            """)
    void aQueueDoesNotSlowDown(String name, String setUp, String round) {
        run(setUp);
        long[] nanos = new long[4];
        for (int i = 0; i < ROUNDS; i++) {
            nanos[4 * i / ROUNDS] += runCheaply(round.replace("#", "" + (1_000_000 + i)));
        }
        System.out.println(name + ", microseconds for a round in each quarter: "
                + LongStream.of(nanos).mapToObj(sum -> sum * 4 / ROUNDS / 1000).toList());
    }

    @ParameterizedTest(name = "{0}")
    @CsvSource(delimiter = '|', textBlock = """
            rpush | #   | lindex q 5000; lset q 5000 x; lrange q 5000 5009; rpop q 9; lrem q 1 5; ltrim q 999 -999
            sadd  | #   | spop q; srandmember q 9; sadd few 1 2; sinter q few; sdiff few q; sscan q 5000
            zadd  | # # | zadd q 5 x; zrange q -9 -1; zrangebyscore q 5000 inf limit 0 9; zrandmember q; zcount q 0 inf
            zadd  | # # | zrank q 5000; zrevrank q 4000; zcount q 2000 7000; zrange q 5000 5009; zremrangebyrank q 4000 4009; zrevrangebyscore q 9000 0 limit 4000 9
            zadd  | 0 # | zrank q 5000; zlexcount q [2 [7; zrangebylex q [2 + limit 4000 9
            """)
    void theCostOfACommandOnALargeCollectionDependsOnlyOnTheRowsThatItTouches(
            String add, String element, String commands) {
        for (int from = 0; from < ELEMENTS; from += 1000) {
            run(IntStream.range(from, from + 1000)
                    .mapToObj(i -> element.replace("#", "" + i))
                    .collect(Collectors.joining(" ", add + " q ", "")));
        }
        for (String command : (commands + "; del q").split("; ")) {
            System.out.println(command + ": " + runCheaply(command) / 1000 + " microseconds");
        }
    }

    /** Returns the time in nanoseconds. */
    private long runCheaply(String commands) {
        var counters = engine.db().getPerfContext();
        counters.reset();
        long start = System.nanoTime();
        Stream.of(commands.split("; ")).forEach(this::run);
        long nanos = System.nanoTime() - start;
        assertThat(counters.getInternalDeleteSkippedCount() + counters.getInternalKeySkippedCount())
                .as(commands)
                .isLessThan(MAX_STEPS);
        return nanos;
    }

    private void run(String command) {
        var result = evaluator.evaluate(List.of(Commands.write((Object[]) command.split(" "))), 1, Long.MAX_VALUE);
        replica.apply(replica.applyState().getAppliedIndex() + 1, 1, result.entry());
        evaluator.applied();
        var outcome = Writes.parse(result.outcomes().get(0));
        assertThat(outcome).matches(it -> it.hasRedis() && it.getRedis().getKind() != RedisReply.Kind.ERROR);
    }
}
