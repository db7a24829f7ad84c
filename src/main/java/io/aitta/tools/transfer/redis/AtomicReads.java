package io.aitta.tools.transfer.redis;

import static io.aitta.proto.v1.ValueType.VALUE_TYPE_JSON;
import static io.aitta.proto.v1.ValueType.VALUE_TYPE_STREAM;
import static io.aitta.proto.v1.ValueType.VALUE_TYPE_STRING;
import static io.aitta.tools.transfer.redis.RedisSource.NEVER_EXPIRES;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.common.Exceptions;
import io.aitta.kv.types.Element;
import io.aitta.proto.v1.ValueType;
import io.aitta.redis.rdb.Rdb;
import io.aitta.redis.types.StringParts;
import io.aitta.tools.transfer.Row;
import io.aitta.tools.transfer.RowSplitter;
import io.aitta.tools.transfer.SpooledSections;
import io.aitta.tools.transfer.redis.RedisSource.Key;
import io.aitta.tools.transfer.redis.RedisSource.Reply;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.OptionalLong;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Stream;
import redis.clients.jedis.exceptions.JedisDataException;

/**
 * Reads each key of a live Redis as it was at one point in time, or not at all. A small key is read with one command, so it may change
 * at any rate. That would block Redis for too long with a large key, which is therefore read in pages under WATCH, and passed on
 * only if it has not changed. Nothing is written to Redis. Methods throw Jedis's exceptions. Not thread-safe.
 */
final class AtomicReads {
    /** By MEMORY USAGE. DUMP blocks Redis for some tens of milliseconds at this size. */
    private static final int MAX_DUMPED_BYTES = 8 << 20;

    /** MEMORY USAGE is an estimate, and packed elements grow when they are decoded. A larger value is read in pages. */
    private static final int MAX_DECODED_BYTES = 128 << 20;

    private static final int MAX_BUFFERED_BYTES = 4 << 20;
    private static final int TRIES = 3;

    /** A time to live that has fallen by more than this within one pipeline was set anew. */
    private static final long PIPELINE_MILLIS = 1_000;

    private final RedisSource redis;
    private final Path directory;
    private final Runnable canStopped;

    /**
     * @param directory holds one large key at a time
     * @param canStopped may throw to abort a read
     */
    AtomicReads(RedisSource redis, Path directory, Runnable canStopped) {
        this.redis = redis;
        this.directory = directory;
        this.canStopped = canStopped;
    }

    /** The names of the collections that are small enough for DUMP. */
    Set<ByteString> smallCollections(List<Key> keys) {
        // GETRANGE has failed for the keys that are no strings.
        var names = keys.stream()
                .filter(key -> key.head().value() instanceof JedisDataException)
                .map(Key::name)
                .toList();
        var sizes = redis.pipeline(Lists.transform(names, name -> Element.of("MEMORY", "USAGE", name)));
        var small = new HashSet<ByteString>();
        for (int i = 0; i < names.size(); i++) {
            if (sizes.get(i).value() instanceof Long bytes && bytes <= MAX_DUMPED_BYTES) {
                small.add(names.get(i));
            }
        }
        return small;
    }

    /**
     * Passes on the rows of a key; none if the key has been deleted or has expired since the scan.
     *
     * @param isSmallCollection see {@link #smallCollections}
     * @throws JedisDataException if this key cannot be copied. No row has been passed on then
     */
    void read(Key key, boolean isSmallCollection, Consumer<Row> rows) throws IOException {
        var type = RedisSource.typeOf(key).orElse(null);
        if (type == null || readAtOnce(key, type, isSmallCollection, rows)) {
            return;
        }
        for (int tries = 0; tries < TRIES; tries++) {
            if (readWatched(key.name(), rows)) {
                return;
            }
        }
        throw new JedisDataException("the key is read in several requests, and has changed during each of " + TRIES
                + " attempts; stop its writers and import again, or use --follow");
    }

    /** Returns false if one command cannot read the key. */
    private boolean readAtOnce(Key key, ValueType type, boolean isSmallCollection, Consumer<Row> rows) {
        if (type == VALUE_TYPE_STRING && isPrefetched(key)) {
            pass(
                    key.name(),
                    type,
                    key.remainingMillis(),
                    StringParts.of(key.head().bytes())::forEach,
                    rows);
            return true;
        }
        String command = type == VALUE_TYPE_STRING ? "GET" : type == VALUE_TYPE_JSON ? "JSON.GET" : "DUMP";
        if (type == VALUE_TYPE_STRING ? !fitsGet(key.name()) : type != VALUE_TYPE_JSON && !isSmallCollection) {
            return false;
        }
        var replies = redis.pipeline(List.of(Element.of(command, key.name()), Element.of("PTTL", key.name())));
        if (replies.get(0).value() == null) {
            return true;
        }
        Rdb value;
        try {
            value = decode(type, replies.get(0).bytes());
        } catch (JedisDataException | IllegalArgumentException e) {
            // The key has another type by now, DUMP is disabled, or the server is newer. Ordinary commands may still
            // work.
            return false;
        }
        pass(key.name(), value.type(), replies.get(1).number(), value.elements()::forEach, rows);
        return true;
    }

    /** Whether the prefetched replies have the whole string, and the time to live that belongs to it. */
    private static boolean isPrefetched(Key key) {
        long before = key.millisBefore().number();
        long after = key.millis().number();
        return key.head().value() instanceof byte[] head
                && head.length <= RedisSource.PREFETCHED_BYTES
                && (before == after || after >= 0 && after < before && before - after < PIPELINE_MILLIS);
    }

    private boolean fitsGet(ByteString name) {
        return redis.pipeline(List.of(Element.of("STRLEN", name))).get(0).value() instanceof Long bytes
                && bytes <= RedisSource.MAX_GET_BYTES;
    }

    private static Rdb decode(ValueType type, ByteString reply) {
        if (type == VALUE_TYPE_STRING) {
            return new Rdb(type, StringParts.of(reply).toList());
        } else if (type == VALUE_TYPE_JSON) {
            return new Rdb(type, List.of(Element.of(reply)));
        } else if (!Rdb.hasValidChecksum(reply)) {
            throw new IllegalArgumentException("the payload is not in RDB format");
        }
        return Rdb.decode(reply, MAX_DECODED_BYTES, bytes -> {});
    }

    /** Returns false, and passes on nothing, if the key has changed while it was read. */
    private boolean readWatched(ByteString name, Consumer<Row> rows) throws IOException {
        try (var spool = new SpooledSections(Files.createTempFile(directory, "aitta-", ".key"), MAX_BUFFERED_BYTES)) {
            requireTransactions(
                    redis.pipeline(List.of(Element.of("WATCH", name))).get(0));
            long reconnects = redis.reconnects();
            var elements = spool.newSection();
            ValueType type;
            boolean areGroupsUnchanged;
            try {
                var key = redis.prefetch(List.of(name)).get(0);
                type = RedisSource.typeOf(key).orElse(null);
                areGroupsUnchanged = type == null
                        || readPages(key, type, element -> {
                            canStopped.run();
                            elements.add(element);
                        });
            } catch (JedisDataException e) {
                // A page fails with WRONGTYPE if the key was replaced.
                if (endWatch(name, reconnects).isEmpty()) {
                    return false;
                }
                throw e;
            }
            var millis = endWatch(name, reconnects);
            if (millis.isEmpty() || !areGroupsUnchanged) {
                return false;
            } else if (type != null) {
                pass(name, type, millis.getAsLong(), elements::forEach, rows);
            }
            return true;
        }
    }

    /** Returns false if the consumer groups of a stream have changed. WATCH does not notice deliveries and acknowledgements. */
    private boolean readPages(Key key, ValueType type, Consumer<Element> out) {
        if (type != VALUE_TYPE_STREAM) {
            redis.read(key, type, out);
            return true;
        }
        var idempotency = redis.readIdempotency(key.name());
        var groups = groupsOf(key.name());
        redis.read(key, type, out);
        idempotency.ifPresent(out);
        return groups.equals(groupsOf(key.name()));
    }

    /** The position of each group, and the number of pending entries of each of its consumers. */
    private List<ByteString> groupsOf(ByteString stream) {
        return redis.call("XINFO", "GROUPS", stream).list().stream()
                .flatMap(group -> Stream.of(
                        group,
                        redis.call("XPENDING", stream, group.field("name", "").bytes())))
                .flatMap(Reply::flattened)
                .toList();
    }

    /** Returns the reply of PTTL; empty if the key may have changed since WATCH. The transaction is empty, so Redis replicates nothing. */
    private OptionalLong endWatch(ByteString name, long reconnects) {
        var replies = redis.pipeline(List.of(Element.of("PTTL", name), Element.of("MULTI"), Element.of("EXEC")));
        replies.forEach(AtomicReads::requireTransactions);
        return replies.get(2).value() == null || reconnects != redis.reconnects()
                ? OptionalLong.empty()
                : OptionalLong.of(replies.get(0).number());
    }

    private static void requireTransactions(Reply reply) {
        if (reply.value() instanceof JedisDataException error) {
            throw new JedisDataException(
                    "the key is read in several requests, which needs WATCH, MULTI and EXEC (+@transaction): "
                            + Exceptions.messageOf(error),
                    error);
        }
    }

    /** @param millis the reply of PTTL */
    private static void pass(
            ByteString name, ValueType type, long millis, Consumer<Consumer<Element>> elements, Consumer<Row> rows) {
        if (millis == NEVER_EXPIRES || millis > 0) {
            var out = new RowSplitter(name, type, millis > 0 ? OptionalLong.of(millis) : OptionalLong.empty(), rows);
            elements.accept(out::add);
            out.flush();
        }
    }
}
