package io.aitta.tools.cli.keys;

import io.aitta.Await;
import java.time.Duration;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Function;
import java.util.regex.Pattern;

/**
 * Random writes of all types, on a thread of their own. The keys of a command have one hash tag. Collections grow past the size
 * at which they are unpacked, and some keys and fields get more time just before they expire. Needs Redis 7.4's commands.
 */
final class MixedLoad implements AutoCloseable {
    private static final int TAGS = 12;
    private static final Duration PAUSE = Duration.ofNanos(200_000);

    /** A key begins with @. # is a digit, ? a number below 60, and % a value of up to 200 bytes. */
    private static final List<String> COMMANDS = List.of(
            "INCR @counter",
            "SET @string# % EX 360?",
            "SET @brief# % PX 1?",
            "PEXPIRE @brief# 3600000",
            "APPEND @string# %",
            "SETRANGE @large 2#?00 %",
            "MSET @string# % @string# %",
            "DEL @string# @list9 @stream9",
            "LPUSH @list# % % %",
            "RPUSH @list0 % % % %",
            "LPOP @list# #",
            "RPOP @list#",
            "LMOVE @list0 @list# RIGHT LEFT",
            "LTRIM @list# 1 -2",
            "LSET @list0 # %",
            "RPUSH @list0 #",
            "LREM @list0 1 #",
            "LINSERT @list0 BEFORE # %",
            "RENAME @list# @list9",
            "PEXPIRE @list8 1?",
            "PERSIST @list8",
            "HSET @hash f? % f? 1",
            "HINCRBY @hash n# 1",
            "HDEL @hash f?",
            "HPEXPIRE @hash 1? FIELDS 2 f? f?",
            "HEXPIRE @hash 360? FIELDS 2 f? n#",
            "HPERSIST @hash FIELDS 1 f?",
            "SADD @set m? m? %",
            "SPOP @set",
            "SREM @set m?",
            "SUNIONSTORE @union @set @missing",
            "ZADD @zset ?.5 m? ? %",
            "ZINCRBY @zset 0.1 m?",
            "ZPOPMIN @zset",
            "EXPIRE @zset 720?",
            "XGROUP CREATE @stream g# 0 MKSTREAM",
            "XADD @stream MAXLEN 3# * f %",
            "XADD @stream * f %",
            "XREADGROUP GROUP g0 c# COUNT 2 STREAMS @stream >",
            "XGROUP DELCONSUMER @stream g0 c#",
            "XGROUP DESTROY @stream g9",
            "COPY @stream @stream9 REPLACE",
            "EVAL for\t_,p\tin\tipairs(redis.pcall('xpending',KEYS[1],'g0','-','+',2))do\t"
                    + "redis.call('xack',KEYS[1],'g0',p[1])end 1 @stream",
            "EVAL for\ti=1,3\tdo\tredis.call('lpush',KEYS[1],i)redis.call('ltrim',KEYS[1],0,9)end\t"
                    + "for\ti=1,2\tdo\tredis.call('xadd',KEYS[2],'maxlen',30,'*','f',i)end 2 @capped @stream");

    private static final Pattern PLACEHOLDER = Pattern.compile("[@#?%]");

    /** What a command may reply because of what its keys hold. */
    private static final Pattern EXPECTED_ERROR =
            Pattern.compile("-(BUSYGROUP|NOGROUP|ERR (no such key|index out of range|The XGROUP subcommand)).*");

    private final AtomicLong done = new AtomicLong();
    private final CompletableFuture<Void> writer;
    private volatile boolean stopped;

    /** @param server runs a command, and returns its reply */
    MixedLoad(Function<String[], Object> server) {
        writer = CompletableFuture.runAsync(() -> write(server), task -> new Thread(task, "mixed-load").start());
    }

    private void write(Function<String[], Object> server) {
        var random = new Random(46);
        while (!stopped) {
            String tag = "{" + random.nextInt(TAGS) + "}";
            String command = PLACEHOLDER
                    .matcher(COMMANDS.get(random.nextInt(COMMANDS.size())))
                    .replaceAll(found -> switch (found.group()) {
                        case "@" -> tag;
                        case "#" -> "" + random.nextInt(10);
                        case "?" -> "" + random.nextInt(60);
                        default -> ("v" + random.nextInt(1000)).repeat(1 + random.nextInt(50));
                    });
            if (server.apply(command.split(" ")) instanceof String text
                    && text.matches("-[A-Z].*")
                    && !EXPECTED_ERROR.matcher(text).matches()) {
                throw new AssertionError(command + ": " + text);
            }
            done.incrementAndGet();
            LockSupport.parkNanos(PAUSE.toNanos());
        }
    }

    /** The number of commands that have run so far. */
    long count() {
        return done.get();
    }

    /** Waits until so many further commands have run. */
    void awaitMore(int commands) {
        long goal = done.get() + commands;
        Await.until("the load continues", Duration.ofSeconds(60), () -> writer.isDone() || done.get() >= goal);
    }

    /** Stops the writes, and waits until the brief times to live are over. */
    @Override
    public void close() {
        stopped = true;
        writer.join();
        Await.pass(Duration.ofMillis(200));
    }
}
