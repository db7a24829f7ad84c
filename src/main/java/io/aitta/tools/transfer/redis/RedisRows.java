package io.aitta.tools.transfer.redis;

import com.google.common.base.Throwables;
import com.google.common.collect.Lists;
import com.google.common.io.Closer;
import com.google.common.primitives.Longs;
import com.google.protobuf.ByteString;
import io.aitta.common.Exceptions;
import io.aitta.redis.rdb.RdbFile;
import io.aitta.tools.transfer.Checkpoint;
import io.aitta.tools.transfer.Pump;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.TreeSet;
import java.util.stream.Collectors;
import redis.clients.jedis.exceptions.JedisDataException;
import redis.clients.jedis.exceptions.JedisException;

/**
 * The keys of a live Redis, or of all primaries of a Redis Cluster, one page of SCAN at a time. A resumed import repeats the pages that were interrupted. This
 * duplicates no elements, because the first row of a key replaces the key. Methods throw {@link IOException} if Redis
 * fails. Not thread-safe.
 */
public final class RedisRows implements Pump.Source<RedisRows.Key>, AutoCloseable {
    public record Key(int database, ByteString name) {}

    /** Separates the parts of a position: SCAN's cursor, the index of its server, and the {@link #marks}. */
    private static final String SEPARATOR = "@";

    private final RedisAddress address;
    private final Path directory;
    private final Closer connections = Closer.create();

    /** The server, or the primaries in the order of {@link #slots}. */
    private final List<RedisSource> servers = new ArrayList<>();

    /** The slots of each shard; empty unless a whole Redis Cluster is read. */
    private final List<BitSet> slots = new ArrayList<>();

    /** The mark of each server from when the import began, before any resume. */
    private final List<WriteMark> marks = new ArrayList<>();

    private long totalKeys;

    /**
     * @param directory holds one large key at a time
     * @param isPartial whether to read only the server of the address, even if it has only a part of the keys
     * @throws TransferFailure if the keys would be incomplete
     */
    public RedisRows(RedisAddress address, Path directory, boolean isPartial) throws IOException {
        this.address = address;
        this.directory = directory;
        try {
            connect(isPartial);
        } catch (IOException | RuntimeException e) {
            connections.close();
            if (e instanceof JedisException ofRedis) {
                throw failure(ofRedis);
            }
            throw e;
        }
    }

    private void connect(boolean isPartial) throws IOException {
        var named = open(address);
        if (!isPartial && named.info("cluster", "cluster_enabled").equals(Optional.of("1"))) {
            for (var shard : shards()) {
                servers.add(open(shard.address()));
                slots.add(shard.slots());
            }
            return;
        }
        if (!isPartial
                && !named.info("replication", "master_link_status").orElse("up").equals("up")) {
            throw new TransferFailure(address + " is a replica that is not connected to its primary, so its keys may be"
                    + " outdated or incomplete. Import from the primary, or add --partial if that is lost");
        }
        servers.add(named);
    }

    private RedisSource open(RedisAddress server) throws IOException {
        var source = new RedisSource(server);
        connections.register(source::close);
        return source;
    }

    private List<Shards.Shard> shards() {
        try {
            var shards = Shards.of(address);
            return shards.stream()
                    .sorted(Comparator.comparingInt(shard -> shard.slots().nextSetBit(0)))
                    .toList();
        } catch (IOException e) {
            throw new TransferFailure(address + " is a node of a Redis Cluster, whose primaries cannot all be read: "
                    + e.getMessage()
                    + ". The user needs '+cluster|nodes', and the addresses that CLUSTER NODES lists must"
                    + " be reachable. Otherwise import each primary with --partial");
        }
    }

    /** @param into names the table; an import can only be resumed into the same one */
    public Checkpoint checkpoint(Path file, String into, boolean resume) throws IOException {
        try {
            String what =
                    address + " " + servers.stream().map(RedisSource::runId).collect(Collectors.joining(","))
                            + (slots.isEmpty() ? "" : " with the slots " + slots.hashCode()) + " into " + into;
            String mismatch = "'" + file
                    + "' is from another import, or Redis has restarted or moved slots; start again without --resume";
            var start = Checkpoint.begin(file, what);
            var checkpoint =
                    resume ? Checkpoint.resume(file, what, other -> mismatch).orElse(start) : start;
            checkpoint.save();
            return checkpoint.every(Duration.ZERO);
        } catch (JedisException e) {
            throw failure(e);
        }
    }

    /** Says why the import cannot be complete if a server has functions; empty if none has. */
    public Optional<String> unsupportedFunctions() throws IOException {
        try {
            boolean hasFunctions = servers.stream()
                    .anyMatch(redis -> !redis.info("memory", "number_of_functions")
                            .orElse("0")
                            .equals("0"));
            return hasFunctions ? Optional.of(address + ": " + RdbFile.NO_FUNCTIONS) : Optional.empty();
        } catch (JedisException e) {
            throw failure(e);
        }
    }

    /** Says what the URL leaves out. */
    public List<String> caveats() throws IOException {
        try {
            var caveats = new ArrayList<String>();
            var others = new TreeSet<Integer>();
            servers.forEach(redis -> others.addAll(redis.allDatabases().keySet()));
            others.removeIf(address::includes);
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
                    : servers.stream()
                            .mapToLong(redis -> redis.info("memory", "used_memory_dataset")
                                    .map(Longs::tryParse)
                                    .orElse(0L))
                            .sum();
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
            String[] position = new String(from.cursor(), StandardCharsets.UTF_8).split(SEPARATOR, -1);
            marks.clear();
            for (int server = 0; server < servers.size(); server++) {
                if (from.cursor().length == 0) {
                    marks.add(WriteMark.of(servers.get(server)));
                } else {
                    // The position of release 0.7.0 has no marks.
                    marks.add(position.length > 2 ? WriteMark.parse(position[2 + server]) : WriteMark.UNKNOWN);
                }
            }
            var databases = new TreeSet<Integer>();
            totalKeys = 0;
            for (var redis : servers) {
                var sizes = redis.databases();
                databases.addAll(sizes.keySet());
                totalKeys += sizes.values().stream().mapToLong(Long::longValue).sum();
            }
            for (int database : databases.tailSet(from.database())) {
                boolean isBegun = database == from.database() && from.cursor().length > 0;
                int first = isBegun && position.length > 1 ? Integer.parseInt(position[1]) : 0;
                for (int server = first; server < servers.size(); server++) {
                    read(database, server, isBegun && server == first ? position[0] : RedisSource.START, pump);
                }
            }
        } catch (JedisException e) {
            throw failure(e);
        }
        // The scans miss a key that moves to a shard which they have passed.
        if (!slots.isEmpty() && !slots.equals(Lists.transform(shards(), Shards.Shard::slots))) {
            throw new TransferFailure("slots of the Redis Cluster have moved during the import, so keys may be missing;"
                    + " repeat the command without --resume, or use --follow");
        }
    }

    private void read(int database, int server, String from, Pump<Key> pump) throws IOException {
        var redis = servers.get(server);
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
            int next = cursor.equals(RedisSource.START) ? server + 1 : server;
            pump.reached(
                    next == servers.size() ? database + 1 : database,
                    ByteString.copyFromUtf8(cursor
                            + SEPARATOR
                            + next % servers.size()
                            + SEPARATOR
                            + String.join(SEPARATOR, Lists.transform(marks, WriteMark::text))));
        } while (!cursor.equals(RedisSource.START));
    }

    /** After {@link #read}, says why the import may have missed writes; empty if no client has written since it began. */
    public Optional<String> missedWrites() {
        try {
            for (int server = 0; server < servers.size(); server++) {
                if (marks.get(server).equals(WriteMark.UNKNOWN)) {
                    return Optional.of("it is unknown whether clients have written to " + address + " meanwhile");
                } else if (!WriteMark.of(servers.get(server)).isUnchangedSince(marks.get(server))) {
                    return Optional.of("clients have written to " + address + " meanwhile");
                }
            }
            return Optional.empty();
        } catch (JedisException e) {
            return Optional.of(address + " cannot be asked whether clients have written meanwhile ("
                    + failure(e).getMessage() + ")");
        }
    }

    static IOException failure(JedisException e) {
        return new IOException(Throwables.getRootCause(e).getMessage(), e);
    }

    @Override
    public void close() throws IOException {
        try {
            connections.close();
        } catch (JedisException e) {
            throw failure(e);
        }
    }
}
