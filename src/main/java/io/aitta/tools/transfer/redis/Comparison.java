package io.aitta.tools.transfer.redis;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.client.AittaException;
import io.aitta.client.AittaTable;
import io.aitta.client.Consistency;
import io.aitta.common.Exceptions;
import java.io.IOException;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.SortedSet;
import java.util.function.LongSupplier;
import redis.clients.jedis.exceptions.JedisException;

/**
 * Compares a table with a database of Redis, key by key, while an import or an export may keep one side up to date with
 * the other. It only reads, needs the same memory for any number and size of keys, and covers every key that exists on
 * either side for the whole time. {@link KeySummary} says what counts as equal.
 *
 * <p>The two sides of a key cannot be read at the same instant, and one side lags. So a key that looks different is only
 * a <em>suspect</em>, and is read again after the follower has had time to catch up. It is equal once both sides agree.
 * It differs if neither side has changed over {@value #STABLE_LOOKS} such looks. If neither happens within
 * {@value #MAX_LOOKS} looks, the key is counted as changing, and nothing is known about it.
 */
public final class Comparison {
    private static final int STABLE_LOOKS = 5;
    private static final int MAX_LOOKS = 20;

    /** The scan pauses to look at the suspects again when there are this many. */
    private static final int MAX_SUSPECTS = 10_000;

    /** The number of keys that are read from one side before they are read from the other. */
    private static final int KEYS_PER_LOOK = 256;

    /** Is called on the thread of the comparison. Any method may throw to abort it. */
    public interface Listener {
        /** Reports the progress. */
        void compared(long keys) throws IOException;

        /** Returns when the side that follows has had time to apply the writes before this call. */
        void awaitFollower() throws IOException;

        /** Reports keys that differ, each with the predicate of a sentence, such as "is only in Redis". */
        void differ(Map<ByteString, String> differences) throws IOException;

        /** Reports keys that could not be compared, because they were written all the time. */
        default void changing(Set<ByteString> unknown) throws IOException {}
    }

    /** @param changing the number of keys that could not be compared, because they were written all the time */
    public record Result(long keys, long different, long changing) {
        public boolean isEqual() {
            return different == 0 && changing == 0;
        }

        public Result plus(Result other) {
            return new Result(keys + other.keys, different + other.different, changing + other.changing);
        }

        public String describe() {
            return String.format(Locale.ROOT, "%,d of %,d keys differ between the table and Redis", different, keys);
        }
    }

    /** Receives the keys of a scan. */
    interface Pages {
        void accept(List<ByteString> keys) throws IOException;
    }

    /** @param stableLooks the number of consecutive looks, after the first, that have seen these two summaries */
    private record Suspect(KeySummary inTable, KeySummary inRedis, int stableLooks) {}

    private final ComparedTable table;
    private final ComparedRedis redis;
    private final LongSupplier clock;
    private final Listener listener;
    private final Map<ByteString, Suspect> suspects = new LinkedHashMap<>();
    private long keys;
    private long different;
    private long changing;

    private Comparison(ComparedTable table, ComparedRedis redis, LongSupplier clock, Listener listener) {
        this.clock = clock;
        this.table = table;
        this.redis = redis;
        this.listener = listener;
    }

    /**
     * @param clock the cluster's time
     * @param address a server, or any node of a Redis Cluster
     * @throws IOException if Redis fails
     * @throws AittaException if the cluster fails
     * @throws TransferFailure if the user of Redis may not read
     */
    public static Result run(
            AittaTable table, LongSupplier clock, RedisAddress address, int database, Listener listener)
            throws IOException {
        try (var redis = new ComparedRedis()) {
            redis.connect(address);
            redis.select(database);
            return new Comparison(new ComparedTable(table.withConsistency(Consistency.STRONG)), redis, clock, listener)
                    .run();
        } catch (JedisException e) {
            throw failure(address, e);
        }
    }

    /** The databases that an address includes, and that have keys. Throws as {@link #run} does. */
    public static SortedSet<Integer> databasesOf(RedisAddress address) throws IOException {
        try (var redis = new ComparedRedis()) {
            redis.connect(address);
            return redis.databases();
        } catch (JedisException e) {
            throw failure(address, e);
        }
    }

    private static IOException failure(RedisAddress address, JedisException cause) {
        if (Exceptions.messageOf(cause).startsWith("NOPERM")) {
            throw new TransferFailure(address + " does not allow the comparison (" + cause.getMessage()
                    + "); give the user '~* +@read +info +select' with ACL SETUSER, and run the command again");
        }
        return RedisRows.failure(cause);
    }

    private Result run() throws IOException {
        redis.scan(this::compare);
        // The keys that Redis has were compared above.
        table.scan(page -> compare(redis.missing(page)));
        settle();
        return new Result(keys, different, changing);
    }

    private void compare(List<ByteString> page) throws IOException {
        var fresh = page.stream()
                .filter(key -> !RedisDatabase.isReserved(key) && !suspects.containsKey(key))
                .toList();
        keys += fresh.size();
        look(fresh);
        listener.compared(keys);
        if (suspects.size() >= MAX_SUSPECTS) {
            settle();
        }
    }

    /** Reads both sides of these keys, and updates the suspects. */
    private void look(List<ByteString> all) throws IOException {
        for (var some : Lists.partition(all, KEYS_PER_LOOK)) {
            long horizonMillis = clock.getAsLong() + KeySummary.TOLERANCE_MILLIS;
            var inTable = table.read(some, horizonMillis);
            var inRedis = redis.read(some, horizonMillis, clock);
            for (int i = 0; i < some.size(); i++) {
                saw(some.get(i), inTable.get(i), inRedis.get(i));
            }
            listener.compared(keys);
        }
    }

    private void saw(ByteString key, KeySummary inTable, KeySummary inRedis) {
        var before = suspects.remove(key);
        if (KeySummary.difference(inTable, inRedis).isPresent()) {
            int stableLooks = before != null && before.inTable.equals(inTable) && before.inRedis.equals(inRedis)
                    ? before.stableLooks + 1
                    : 0;
            suspects.put(key, new Suspect(inTable, inRedis, stableLooks));
        }
    }

    /** Looks at the suspects again until each is equal, different or changing. */
    private void settle() throws IOException {
        for (int looks = 0; looks < MAX_LOOKS && !suspects.isEmpty(); looks++) {
            listener.awaitFollower();
            look(List.copyOf(suspects.keySet()));
            var differences = new LinkedHashMap<ByteString, String>();
            suspects.forEach((key, suspect) -> {
                if (suspect.stableLooks == STABLE_LOOKS) {
                    differences.put(
                            key,
                            KeySummary.difference(suspect.inTable, suspect.inRedis)
                                    .orElseThrow());
                }
            });
            if (!differences.isEmpty()) {
                suspects.keySet().removeAll(differences.keySet());
                different += differences.size();
                listener.differ(differences);
            }
        }
        changing += suspects.size();
        listener.changing(suspects.keySet());
        suspects.clear();
    }
}
