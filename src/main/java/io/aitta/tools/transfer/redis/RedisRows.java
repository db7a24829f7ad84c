package io.aitta.tools.transfer.redis;

import com.google.common.base.Throwables;
import com.google.common.collect.Sets;
import com.google.common.primitives.Longs;
import com.google.protobuf.ByteString;
import io.aitta.common.Exceptions;
import io.aitta.tools.transfer.Checkpoint;
import io.aitta.tools.transfer.Pump;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import redis.clients.jedis.exceptions.JedisDataException;
import redis.clients.jedis.exceptions.JedisException;

/**
 * The keys of a live Redis, one page of SCAN at a time. A resumed import repeats the pages that were interrupted. This
 * duplicates no elements, because the first row of a key replaces the key. Methods throw {@link IOException} if Redis
 * fails. Not thread-safe.
 */
public final class RedisRows implements Pump.Source<RedisRows.Key>, AutoCloseable {
    public record Key(int database, ByteString name) {}

    private final RedisAddress address;
    private final Path directory;
    private final RedisSource redis;
    private long totalKeys;

    /** @param directory holds one large key at a time */
    public RedisRows(RedisAddress address, Path directory) throws IOException {
        this.address = address;
        this.directory = directory;
        try {
            redis = new RedisSource(address);
        } catch (JedisException e) {
            throw failure(e);
        }
    }

    /** @param into names the table; an import can only be resumed into the same one */
    public Checkpoint checkpoint(Path file, String into, boolean resume) throws IOException {
        try {
            String what = address + " " + redis.runId() + " into " + into;
            String mismatch =
                    "'" + file + "' is from another import, or Redis has restarted; start again without --resume";
            var start = Checkpoint.begin(file, what);
            var checkpoint =
                    resume ? Checkpoint.resume(file, what, other -> mismatch).orElse(start) : start;
            checkpoint.save();
            return checkpoint.every(Duration.ZERO);
        } catch (JedisException e) {
            throw failure(e);
        }
    }

    /** Says what the import leaves out, and why the server may have only a part of the application's keys. */
    public List<String> caveats() throws IOException {
        try {
            var caveats = new ArrayList<String>();
            if (redis.info("cluster", "cluster_enabled").equals(Optional.of("1"))) {
                caveats.add(address + " is a node of a Redis Cluster, and only its own keys are copied; import"
                        + " each primary, or use --follow, which takes them all");
            }
            if (!redis.info("replication", "master_link_status").orElse("up").equals("up")) {
                caveats.add(address + " is a replica that is not connected to its primary, so its keys may be"
                        + " outdated or incomplete; import from the primary, unless that is lost");
            }
            if (!redis.info("memory", "number_of_functions").orElse("0").equals("0")) {
                caveats.add(address + " has functions, which are not copied; turn them into scripts");
            }
            var others = Sets.filter(redis.allDatabases().keySet(), database -> !address.includes(database));
            if (!others.isEmpty()) {
                caveats.add("the databases " + others + " have keys too, which are not copied; a URL without a"
                        + " database takes them all");
            }
            return caveats;
        } catch (JedisException e) {
            throw failure(e);
        }
    }

    /** The memory that Redis uses for the keys to import; 0 if that is unknown. */
    public long memoryBytes() throws IOException {
        try {
            return address.database().isPresent()
                    ? 0
                    : redis.info("memory", "used_memory_dataset")
                            .map(Longs::tryParse)
                            .orElse(0L);
        } catch (JedisException e) {
            throw failure(e);
        }
    }

    /** The number of keys that Redis had when the reading began. */
    public long totalKeys() {
        return totalKeys;
    }

    @Override
    public void read(Checkpoint.State from, Pump<Key> pump) throws IOException {
        try {
            var databases = redis.databases();
            totalKeys = databases.values().stream().mapToLong(Long::longValue).sum();
            for (int database : databases.tailMap(from.database()).keySet()) {
                boolean isBegun = database == from.database() && from.cursor().length > 0;
                read(database, isBegun ? new String(from.cursor(), StandardCharsets.UTF_8) : RedisSource.START, pump);
            }
        } catch (JedisException e) {
            throw failure(e);
        }
    }

    private void read(int database, String from, Pump<Key> pump) throws IOException {
        redis.select(database);
        var reads = new AtomicReads(redis, directory, pump::canStopped);
        String cursor = from;
        do {
            var page = redis.scan(cursor);
            var small = reads.smallCollections(page.keys());
            for (var key : page.keys()) {
                var origin = new Key(database, key.name());
                try {
                    reads.read(key, small.contains(key.name()), row -> pump.write(origin, row));
                } catch (JedisDataException e) {
                    pump.invalid(origin, Exceptions.messageOf(e));
                }
            }
            cursor = page.cursor();
            pump.reached(cursor.equals(RedisSource.START) ? database + 1 : database, ByteString.copyFromUtf8(cursor));
        } while (!cursor.equals(RedisSource.START));
    }

    static IOException failure(JedisException e) {
        return new IOException(Throwables.getRootCause(e).getMessage(), e);
    }

    @Override
    public void close() throws IOException {
        try {
            redis.close();
        } catch (JedisException e) {
            throw failure(e);
        }
    }
}
