package io.aitta.partition.replica.cold;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.io.Resources;
import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.common.NodeId;
import io.aitta.common.SizeLimits;
import io.aitta.kv.Commands;
import io.aitta.kv.DataCommands;
import io.aitta.kv.Operations;
import io.aitta.kv.redis.DataCommand;
import io.aitta.partition.replica.LiveGroup;
import io.aitta.partition.replica.LiveNode;
import io.aitta.partition.replica.requests.PartitionAccess.Acknowledgement;
import io.aitta.partition.replica.requests.PartitionAccess.GetReply;
import io.aitta.partition.replica.requests.PartitionAccess.ReadLevel;
import io.aitta.partition.replica.requests.PartitionAccess.Write;
import io.aitta.partition.replica.requests.PartitionAccess.WritePolicy;
import io.aitta.partition.replica.requests.PartitionAccess.WriteReply;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.RedisRequest;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.v1.RedisReply;
import io.aitta.raft.Input;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Term;
import io.aitta.storage.rocksdb.DiskReads;
import io.aitta.storage.rocksdb.Store;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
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
import java.util.function.IntFunction;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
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

    /** Commands on collections with a row for each element. The file every-write.txt has the writes on small ones. */
    private static final String ON_LARGE_VALUES =
            """
            get s; mget s n; strlen s; getrange s 20000 20001; substr s 0 1; getbit s 7; bitcount s; bitpos s 1; digest s
            bitfield_ro s get u8 0; lcs n n; exists s; type s; ttl s; pttl s; expiretime s; pexpiretime s; touch s; dump h
            setrange s 17000 x; append s x; setbit s 200000 1; copy s s2; set s2 small
            memory usage h; object encoding h; watch s h; dumppart h hash  10; restorepart s2 0 set 0 REPLACE 1 a
            hget h e1; hmget h e2 e3; hexists h e4; hstrlen h e5; hlen h; hkeys h; hvals h; hgetall h; hscan h 0; hrandfield h 3
            hexpire h 900 fields 1 e6; httl h fields 1 e6; hpttl h fields 1 e6; hexpiretime h fields 1 e6
            hpexpiretime h fields 1 e6; hset h e7 v new v; hincrby h e8 1; hdel h e6 e9; rename h h2; del h2
            llen l; lindex l 50; lrange l 10 20; lpos l e70; sort_ro l alpha; lset l 5 x; linsert l before e99 x; lrem l 1 e80
            lmove l l left right; lpop l 3; ltrim l 140 -1; del l
            scard t; sismember t e1; smismember t e2 e3; smembers t; sscan t 0; srandmember t 3; sinter t t; sunion t t
            sdiff t none; sintercard 2 t t; sadd t e1 new; smove t t2 e5; srem t e6; sunionstore t2 t t2; unlink t2
            zcard z; zscore z e1; zmscore z e2 e3; zrank z e150; zrevrank z e150; zcount z 5 250; zlexcount z - +; zscan z 0
            zrange z 100 110; zrevrange z 0 5; zrangebyscore z 5 9; zrevrangebyscore z 9 5; zrangebylex z - + limit 0 3
            zrevrangebylex z + - limit 0 3; zrandmember z 3; zunion 1 z; zinter 2 z z; zdiff 2 z none; zintercard 2 z z
            zadd z 1000 e7; zincrby z 500 e8; zrem z e9; zpopmin z 2; zpopmax z; zremrangebyrank z 10 200; del z
            geopos g1 paris; geohash g1 paris; geodist g1 paris berlin; geosearch g1 frommember paris byradius 900 km
            georadius_ro g1 14 50 500 km; georadiusbymember_ro g1 paris 900 km
            xlen x3; xrange x3 - +; xrevrange x3 + -; xread streams x3 0; xpending x3 g; xinfo stream x3
            arget a4 101; armget a4 102 300; argetrange a4 110 120; arlen a4; arcount a4; arnext a4; arscan a4 0 200
            arlastitems a2 2; arop a4 100 200 used; argrep a4 - + exact x; arinfo a4
            json.get j; json.mget j j $.n; json.type j; json.resp j $.n; json.debug memory j; json.strlen j s; json.objlen j
            json.objkeys j; json.arrlen j a; json.arrindex j a 7; json.set j $.t true; json.merge j $ {"m":1}; json.mset j $.m 2
            json.numincrby j n 1; json.nummultby j n 2; json.numpowby j n 2; json.toggle j t; json.strappend j s "x"
            json.arrappend j a 1; json.arrinsert j a 0 1; json.arrpop j a; json.arrtrim j a 9 5000; json.clear j a; json.del j m
            json.forget j
            keys *; dbsize; publish c m; spublish c m; flushdb; flushall
            """;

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
        var lines = new ArrayList<String>();
        for (String line : Resources.readLines(Resources.getResource("every-write.txt"), StandardCharsets.UTF_8)) {
            if (!line.startsWith("#") && !line.contains("$PAYLOAD")) {
                lines.add(line.replaceFirst("^(VALKEY|REDIS_8) ", "")
                        .replace("@", "")
                        .replace("$LONG", "x".repeat(100))
                        .replace("$MANY", repeated(300, i -> "value")));
            }
        }
        lines.add("set s " + "v".repeat(40_000) + "; set n 1; hset h " + repeated(300, i -> "e" + i + " 1"));
        lines.add("rpush l " + repeated(300, i -> "e" + i) + "; sadd t " + repeated(300, i -> "e" + i));
        lines.add("zadd z " + repeated(300, i -> i + " e" + i));
        lines.add("json.set j $ {\"n\":1,\"s\":\"\",\"a\":["
                + repeated(9_000, i -> i + ",").replace(" ", "") + "0]}");
        lines.addAll(ON_LARGE_VALUES.lines().toList());
        lines.add("ft.create i prefix 1 h schema e1 tag; ft.alter i schema add e2 tag; ft.aliasadd a i; ft._list");
        lines.add("ft.aliasupdate a i; ft._definitions; ft.aliasdel a; ft.dropindex i; ft.create i schema e1 tag");
        lines.add("ft._seal; ft.drop i keepdocs; ft.create i prefix 1 none schema e1 tag; ft._dropstep i");

        var untested =
                DataCommands.all().stream().map(DataCommand::name).collect(Collectors.toCollection(TreeSet::new));
        var problems = new ArrayList<String>();
        for (String line : String.join("; ", lines).split("; ")) {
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
                .as("add new commands to this test")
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
        long loads = coldReads.loads();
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
        assertThat(coldReads.loads() - loads).as("one for each write").isEqualTo(2);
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

    private static String repeated(int times, IntFunction<String> word) {
        return IntStream.range(0, times).mapToObj(word).collect(Collectors.joining(" "));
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
