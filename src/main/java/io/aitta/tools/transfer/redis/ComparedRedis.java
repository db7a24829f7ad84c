package io.aitta.tools.transfer.redis;

import com.google.common.io.Closer;
import com.google.protobuf.ByteString;
import io.aitta.common.Exceptions;
import io.aitta.common.KeyHash;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.function.LongSupplier;
import redis.clients.jedis.exceptions.JedisDataException;

/**
 * The Redis of a {@link Comparison}: one server, or all primaries of a Redis Cluster. Methods throw Jedis's exceptions.
 * Not thread-safe.
 */
final class ComparedRedis implements AutoCloseable {
    private final Closer connections = Closer.create();
    private final List<RedisSource> primaries = new ArrayList<>();
    private final Map<Integer, RedisSource> owners = new HashMap<>();

    /** Must be called first. */
    void connect(RedisAddress address) throws IOException {
        for (var shard : Shards.of(address)) {
            var primary = open(shard.address());
            primaries.add(primary);
            shard.slots().stream().forEach(slot -> owners.put(slot, primary));
        }
    }

    private RedisSource open(RedisAddress address) throws IOException {
        var source = new RedisSource(address);
        connections.register(source::close);
        return source;
    }

    /** The databases that the address includes, and that have keys. */
    SortedSet<Integer> databases() {
        var databases = new TreeSet<Integer>();
        primaries.forEach(primary -> databases.addAll(primary.databases().keySet()));
        return databases;
    }

    /** May be called once. */
    void select(int database) {
        if (database != 0) {
            primaries.forEach(primary -> primary.select(database));
        }
    }

    void scan(Comparison.Pages pages) throws IOException {
        for (var primary : primaries) {
            String cursor = RedisSource.START;
            do {
                var names = new ArrayList<ByteString>();
                cursor = primary.scanNames(cursor, names);
                pages.accept(names);
            } while (!cursor.equals(RedisSource.START));
        }
    }

    /** Returns those of the keys that Redis does not have. */
    List<ByteString> missing(List<ByteString> keys) {
        var missing = new ArrayList<ByteString>();
        byOwner(keys).forEach((primary, names) -> {
            var counts = primary.numbers("EXISTS", names);
            for (int i = 0; i < names.size(); i++) {
                if (counts.get(i) == 0) {
                    missing.add(names.get(i));
                }
            }
        });
        return missing;
    }

    List<KeySummary> read(List<ByteString> keys, long horizonMillis, LongSupplier clock) {
        var found = new HashMap<ByteString, KeySummary>();
        byOwner(keys).forEach((primary, names) -> {
            var expiryTimes = expiryTimes(primary, names, horizonMillis - clock.getAsLong());
            var prefetched = primary.prefetch(names);
            for (int i = 0; i < names.size(); i++) {
                found.put(names.get(i), read(primary, prefetched.get(i), expiryTimes.get(i), horizonMillis));
            }
        });
        return keys.stream().map(found::get).toList();
    }

    private static KeySummary read(RedisSource primary, RedisSource.Key key, long expiryTime, long horizonMillis) {
        var value = new KeySummary.Builder(horizonMillis);
        try {
            RedisSource.typeOf(key).ifPresent(type -> primary.read(key, type, element -> value.add(type, element)));
            return value.build(expiryTime);
        } catch (JedisDataException e) {
            return new KeySummary.Unreadable(Exceptions.messageOf(e));
        }
    }

    /** The replies of PEXPIRETIME, or what PTTL shows of them if the server is older than Redis 7. */
    private static List<Long> expiryTimes(RedisSource primary, List<ByteString> names, long untilHorizon) {
        try {
            return primary.numbers("PEXPIRETIME", names);
        } catch (JedisDataException e) {
            if (!Exceptions.messageOf(e).startsWith("ERR unknown command")) {
                throw e;
            }
        }
        return primary.numbers("PTTL", names).stream()
                .map(millis -> millis < 0 ? millis : millis <= untilHorizon ? 0 : KeySummary.Value.SOME_TIME)
                .toList();
    }

    /** A key of a slot without an owner goes to the first primary, which replies with an error. */
    private Map<RedisSource, List<ByteString>> byOwner(List<ByteString> keys) {
        var groups = new LinkedHashMap<RedisSource, List<ByteString>>();
        for (ByteString key : keys) {
            var owner = Objects.requireNonNullElse(owners.get(KeyHash.slotOf(key.toByteArray())), primaries.get(0));
            groups.computeIfAbsent(owner, first -> new ArrayList<>()).add(key);
        }
        return groups;
    }

    @Override
    public void close() throws IOException {
        connections.close();
    }
}
