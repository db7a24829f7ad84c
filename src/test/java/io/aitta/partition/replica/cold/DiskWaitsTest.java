package io.aitta.partition.replica.cold;

import static io.aitta.kv.EveryCommand.repeated;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.common.NodeId;
import io.aitta.common.SizeLimits;
import io.aitta.kv.Commands;
import io.aitta.kv.EveryCommand;
import io.aitta.kv.Operations;
import io.aitta.partition.replica.LiveGroup;
import io.aitta.partition.replica.LiveNode;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.GetReply;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WritePolicy;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.RedisRequest;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.v1.RedisReply;
import io.aitta.raft.Input;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Term;
import io.aitta.redis.DataCommands;
import io.aitta.redis.commands.DataCommand;
import io.aitta.storage.rocksdb.DiskReads;
import io.aitta.storage.rocksdb.Store;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Queue;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * No thread that serves others waits for a slow disk. A real replica runs requests while none of their rows is in
 * memory, the test plays the I/O threads, and {@link DiskReads} counts every block that any other thread reads.
 */
@Tag("slow")
class DiskWaitsTest extends LiveGroup {
    /** More rows than two passes guess at the least effort, and more than 1 MiB in a Lua table. */
    private static final int MANY = 21_000;

    private final Queue<Runnable> ioTasks = new LinkedBlockingQueue<>();
    private LiveNode node;
    private DiskReads reads;
    private ManualColdReads coldReads;

    /** The most blocks that one task of the I/O threads has read, one after the other. */
    private long longestTask;

    /** Nothing is evicted or flushed by itself, and no load runs out of time on a slow machine. */
    @Override
    public LiveNode.Sizes sizes() {
        return new LiveNode.Sizes(128 << 20, 128 << 20, Duration.ofMinutes(1));
    }

    @Override
    public ColdReads coldReads(Store store) {
        coldReads = new ManualColdReads(store, ioTasks::add);
        return coldReads;
    }

    @BeforeEach
    void startWithASlowDisk() {
        start(new NodeId("n1"));
        node = nodes.get(0);
        reads = new DiskReads(node.store);
        coldReads.slowDown();
    }

    @Test
    void noCommandWaits() throws IOException {
        var untested =
                DataCommands.all().stream().map(DataCommand::name).collect(Collectors.toCollection(TreeSet::new));
        var problems = new ArrayList<String>();
        for (String line : EveryCommand.lines()) {
            var command = parse(line);
            var definition = DataCommands.find(command);
            if (definition != null) {
                untested.remove(definition.name());
                makeAllRowsCold();
                var reply = run(command);
                if (reply.getKind() == RedisReply.Kind.ERROR) {
                    problems.add(line + ": " + reply.getText().toStringUtf8());
                } else if (reads.forbidden() != 0) {
                    problems.add(line + ": has waited for " + reads.forbidden() + " blocks");
                }
            }
        }

        assertThat(problems).isEmpty();
        // Scripts have their own tests below, and TIME reads no row. The others need a payload, or a live import.
        assertThat(untested)
                .as("add new commands to EveryCommand")
                .containsExactly("evalsha", "evalsha_ro", "follow", "replay", "restore", "time");
    }

    /** A known exception, which also shows that the check works: a trial cannot foresee the choice. */
    @Test
    void theLastAttemptOfARandomPopWaits() {
        run(parse("sadd t " + repeated(2_000, i -> "e" + i)));
        makeAllRowsCold();
        assertThat(run(parse("spop t 20")).getElementsCount()).isEqualTo(20);
        assertThat(reads.forbidden()).isPositive();
    }

    @Test
    void theWriteBackBeforeARangeDeletionReadsNothing() {
        Stream.of("hset h " + repeated(300, i -> "e" + i + " v"), "set k old").forEach(line -> run(parse(line)));
        node.store.flush();
        Stream.of("set k new", "del k").forEach(line -> run(parse(line)));
        reads.emptyCaches();

        assertThat(run(parse("del h")).getInteger()).isOne();

        assertThat(reads.forbidden()).isZero();
        makeAllRowsCold();
        assertThat(run(parse("exists k h")).getInteger()).isZero();
    }

    @Test
    void theSessionsOfAnIdlePartitionAreLoadedByAnIoThreadAndStillRecognizeARetry() {
        var stamp = SessionStamp.newBuilder()
                .setClientId(ByteString.copyFromUtf8("client"))
                .setStartedMillis(System.currentTimeMillis())
                .setSequence(1);
        byte[] increment =
                Operations.encode(Operation.newBuilder().setRedis(Commands.request(parse("incr k"))), stamp.build());
        loadUntil(send(1, increment));
        makeAllRowsCold();
        var applied = node.store.replica(P).applyState();
        for (int checkpoints = 0; checkpoints < 2; checkpoints++) {
            node.replicas
                    .get(P)
                    .decide(new Input.StoreFlushed(
                            new LogIndex(applied.getAppliedIndex()), new Term(applied.getAppliedTerm())));
        }

        assertThat(loadUntil(send(1, increment)).getRedis().getInteger()).isOne();

        assertThat(reads.forbidden()).isZero();
        assertThat(longestTask).isPositive();
    }

    @Test
    void aLargeScriptCommandOrTransactionHasAllItsRowsLoadedConcurrently() {
        String keys = repeated(MANY, i -> "job:" + i);
        run(parse("mset " + repeated(MANY, i -> "job:" + i + " 1")));
        var transaction = Operation.newBuilder();
        transaction.getTableBuilder().setMaxRequestBytes(SizeLimits.DEFAULT_REQUEST);
        for (String key : keys.split(" ")) {
            transaction
                    .getTransactionBuilder()
                    .addThenOperationsBuilder()
                    .getIncrementBuilder()
                    .setKey(ByteString.copyFromUtf8(key))
                    .setAmount(1);
        }
        String source = "local ids = {} for i = 1, " + MANY + " do ids[i] = 'job:' .. (i - 1) end "
                + "for _, id in ipairs(ids) do redis.call('incr', id) end return #ids";
        var writes = List.of(
                write(Commands.request(Commands.script(source))),
                write(Commands.multi(Stream.of(keys.split(" "))
                        .map(key -> parse("incr " + key))
                        .toList())),
                Operations.encode(transaction, null),
                write(Commands.request(parse("del " + keys))));

        for (int i = 0; i < writes.size(); i++) {
            assertThat(run(parse("get job:" + (MANY - 1))).getText().toStringUtf8())
                    .isEqualTo("" + (i + 1));
            makeAllRowsCold();
            assertThat(loadUntil(send(1, writes.get(i))).getRejected().getMessage())
                    .isEmpty();
            assertThat(reads.forbidden()).as("write %d", i).isZero();
            assertThat(longestTask).as("write %d", i).isBetween(1L, 100L);
        }
    }

    @Test
    void theRangesOfAScriptAreLoadedConcurrently() {
        run(Commands.script("for i = 1, 200 do redis.call('hset', i, 'f', ('v'):rep(2000), 'g', 1) end"));
        makeAllRowsCold();

        var fields = run(Commands.script("local n = 0 for i = 1, 200 do n = n + #redis.call('hkeys', i) end return n"));

        assertThat(fields.getInteger()).isEqualTo(400);
        assertThat(reads.forbidden()).isZero();
        assertThat(longestTask).isLessThan(100);
    }

    /** The script fails on each row that is guessed to be absent, so a pass that only guesses would find one row. */
    @Test
    void aLongChainOfDependentReadsIsLoaded() {
        run(parse("mset " + repeated(3_000, i -> i + " " + (i + 1))));
        makeAllRowsCold();

        var end = run(Commands.script("local at = 0 while at < 3000 do at = redis.call('get', at) + 0 end return at"));

        assertThat(end.getInteger()).isEqualTo(3_000);
        assertThat(reads.forbidden()).isZero();
    }

    /** Without a notice, the lane sends the write again each second. The third attempt would wait for the disk. */
    @Test
    void aWriteIsDeferredForAsLongAsItsLoadTakes() {
        run(parse("mset cold 1 later 1"));
        makeAllRowsCold();
        run(parse("set hot 0"));
        long prefetches = coldReads.prefetches();
        var replica = node.replicas.get(P);
        long before = replica.appliedIndex();

        var cold = send(1, Commands.write("incr", "cold"));
        Await.until("the first attempt", () -> replica.appliedIndex() > before);
        var later = send(1, Commands.write("incr", "later"));
        Await.until("three attempts", () -> replica.appliedIndex() >= before + 3 && ioTasks.size() > 1);

        assertThat(send(2, Commands.write("incr", "hot")).join().getRedis().getInteger())
                .isOne();
        assertThat(cold).isNotDone();
        assertThat(loadUntil(cold).getRedis().getInteger()).isEqualTo(2);
        assertThat(loadUntil(later).getRedis().getInteger()).isEqualTo(2);
        assertThat(reads.forbidden()).isZero();
        assertThat(coldReads.prefetches() - prefetches).as("one for each write").isEqualTo(2);
    }

    /** All threads of a Java client share a connection. */
    @Test
    void aSmallWriteDoesNotWaitForTheLongLoadOfALaterWriteOfItsConnection() {
        run(parse("mset small 1 " + repeated(1_000, i -> i + " " + (i + 1))));
        makeAllRowsCold();
        // Each pass of this script takes a task for each of the hundred rows that it finds, and it needs many passes.
        String source = "for at = 0, 900, 100 do local keys = {} for i = 1, 100 do keys[i] = at + i - 1 end "
                + "for _, value in ipairs(redis.call('mget', unpack(keys))) do assert(value) end end return 1";
        var replies = List.of(new CompletableFuture<WriteReply>(), new CompletableFuture<WriteReply>());
        node.router.write(
                Stream.of(Commands.write("incr", "small"), write(Commands.request(Commands.script(source))))
                        .map(operation -> Write.toPartition(P, operation).from(1))
                        .toList(),
                Acknowledgement.QUORUM,
                deadline(),
                WritePolicy.FAIL_FAST,
                response -> replies.get(response.position()).complete(response.reply()));
        for (int tasks = 0; tasks < 400; tasks++) {
            Await.until("a task", () -> !ioTasks.isEmpty());
            reads.permit(ioTasks.remove());
        }

        assertThat(replies.get(0).join()).isInstanceOf(WriteReply.Done.class);
        assertThat(replies.get(1)).isNotDone();
        assertThat(loadUntil(replies.get(1))).isInstanceOf(WriteReply.Done.class);
        assertThat(reads.forbidden()).isZero();
    }

    private void makeAllRowsCold() {
        node.store.flush();
        reads.emptyCaches();
        longestTask = 0;
    }

    private static RedisCommand parse(String line) {
        String[] words = line.split(" ", -1);
        words[0] = words[0].toLowerCase(Locale.ROOT);
        return Commands.command((Object[]) words);
    }

    private RedisReply run(RedisCommand command) {
        if (DataCommands.definitionOf(command).isRead()) {
            var read = node.router.get(P, List.of(Commands.read(command)), ReadLevel.STRONG, deadline());
            return ((GetReply.Found) loadUntil(read.toCompletableFuture()))
                    .outcomes()
                    .get(0)
                    .getRedis();
        }
        var outcome = loadUntil(send(1, write(Commands.request(command))));
        assertThat(outcome.getRejected().getMessage()).isEmpty();
        return outcome.getRedis();
    }

    private static byte[] write(RedisRequest request) {
        var large = request.toBuilder();
        large.getTableBuilder().setMaxRequestBytes(SizeLimits.DEFAULT_REQUEST);
        return Commands.write(large.build());
    }

    private CompletableFuture<Outcome> send(int connection, byte[] operation) {
        return node.router
                .writeAll(List.of(Write.toPartition(P, operation).from(connection)), Acknowledgement.QUORUM, deadline())
                .thenApply(responses -> ((WriteReply.Done) responses.get(0).reply()).decode())
                .toCompletableFuture();
    }

    private static long deadline() {
        return System.nanoTime() + TimeUnit.MINUTES.toNanos(2);
    }

    /** The request's deadline ends the loop. */
    private <T> T loadUntil(CompletableFuture<T> response) {
        while (!response.isDone()) {
            var task = ioTasks.poll();
            if (task == null) {
                LockSupport.parkNanos(TimeUnit.MICROSECONDS.toNanos(500));
            } else {
                longestTask = Math.max(longestTask, reads.permit(task));
            }
        }
        return response.join();
    }
}
