package io.aitta.tools.transfer.redis;

import com.google.common.base.Suppliers;
import com.google.common.collect.Lists;
import com.google.common.collect.Maps;
import com.google.protobuf.ByteString;
import io.aitta.common.Exceptions;
import io.aitta.kv.rows.Chunks;
import io.aitta.kv.rows.ValueTypes;
import io.aitta.kv.types.Element;
import io.aitta.proto.v1.ValueType;
import io.aitta.redis.types.ArrayValue;
import io.aitta.redis.types.StringParts;
import io.aitta.redis.types.stream.IdempotentIds;
import io.aitta.redis.types.stream.StreamElements;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import redis.clients.jedis.Connection;
import redis.clients.jedis.Protocol;
import redis.clients.jedis.exceptions.JedisConnectionException;
import redis.clients.jedis.exceptions.JedisDataException;
import redis.clients.jedis.exceptions.JedisException;
import redis.clients.jedis.util.IOUtils;

/**
 * Reads the keys of a live Redis with ordinary commands, in pages, so that neither side needs memory or time for a whole
 * collection. A key may change between its pages: see {@link AtomicReads}. Methods throw Jedis's exceptions. Not thread-safe.
 */
final class RedisSource implements AutoCloseable {
    static final String START = "0";

    private static final int PAGE_KEYS = 1_000;
    private static final int PAGE_ELEMENTS = 128;
    static final int PREFETCHED_BYTES = 16 << 10;

    /** A string up to this size is read with one command, so that it is consistent even if it is overwritten meanwhile. */
    static final int MAX_GET_BYTES = 64 << 20;

    private static final Pattern DATABASE = Pattern.compile("(?m)^db(\\d+):keys=(\\d+)");

    // Replies of PTTL and HPEXPIRETIME.
    static final long NEVER_EXPIRES = -1;
    static final long MISSING = -2;

    /** A RESP2 reply as Jedis returns it: bytes, a number, a list, null or an error. */
    record Reply(@Nullable Object value) {
        List<Reply> list() {
            return ((List<?>) notNil()).stream().map(Reply::new).toList();
        }

        List<ByteString> strings() {
            return list().stream().map(Reply::bytes).toList();
        }

        /** All strings and numbers in nested lists. */
        Stream<ByteString> flattened() {
            return value instanceof List<?>
                    ? list().stream().flatMap(Reply::flattened)
                    : Stream.of(value == null ? ByteString.EMPTY : bytes());
        }

        ByteString bytes() {
            if (value instanceof JedisDataException error) {
                throw error;
            }
            return value instanceof byte[] bytes
                    ? ByteString.copyFrom(bytes)
                    : ByteString.copyFromUtf8(notNil().toString());
        }

        private Object notNil() {
            if (value == null) {
                throw new JedisDataException("Redis has replied with nil; the key may have been deleted meanwhile");
            }
            return value;
        }

        String text() {
            return bytes().toStringUtf8();
        }

        long number() {
            return Long.parseLong(text());
        }

        /**
         * Treats this reply as a map, and returns the value of a field; {@code absent} if the value is nil, or if this
         * version of Redis does not have the field.
         */
        Reply field(String name, @Nullable Object absent) {
            return Lists.partition(list(), 2).stream()
                    .filter(pair -> pair.get(0).text().equals(name) && pair.get(1).value != null)
                    .map(pair -> pair.get(1))
                    .findFirst()
                    .orElse(new Reply(absent));
        }
    }

    /**
     * A key with the replies that were prefetched for it: its type, the beginning of its value if it is a string, and
     * its time to live before and after these were read. The latter is as of {@code readNanos}.
     */
    record Key(ByteString name, Reply millisBefore, Reply type, Reply head, Reply millis, long readNanos) {
        /** The time to live by now, as PTTL would reply. */
        long remainingMillis() {
            long then = millis.number();
            return then < 0 ? then : Math.max(0, then - TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - readNanos));
        }
    }

    /**
     * One page of SCAN.
     *
     * @param cursor the cursor of the next page; {@link #START} after the last page
     */
    record Page(List<Key> keys, String cursor) {}

    private final RedisAddress address;
    private final IdleTimer idleTimer = new IdleTimer(System::nanoTime);
    private final Supplier<LongSupplier> clock = Suppliers.memoize(this::readClock);
    private final String runId;
    private Connection connection;
    private int selected;
    private long reconnects;

    /** Whether the server may have hash fields that expire. False once it has turned out to be older than Redis 7.4. */
    private boolean mayExpireFields = true;

    RedisSource(RedisAddress address) throws IOException {
        this.address = address;
        connection = address.connect();
        try {
            runId = runIdOf(connection);
        } catch (JedisException e) {
            connection.close();
            throw e;
        }
    }

    private static String runIdOf(Connection connection) {
        connection.sendCommand(Protocol.Command.INFO, "server");
        return infoField(new Reply(connection.getOne()), "run_id").orElse("");
    }

    /** The server's run id. It changes when the server restarts, which invalidates SCAN cursors. */
    String runId() {
        return runId;
    }

    /** How often the connection was replaced, which ends a WATCH. */
    long reconnects() {
        return reconnects;
    }

    Optional<String> info(String section, String field) {
        return infoField(call("INFO", section), field);
    }

    private static Optional<String> infoField(Reply info, String field) {
        return info.text()
                .lines()
                .filter(line -> line.startsWith(field + ":"))
                .map(line -> line.substring(field.length() + 1))
                .findFirst();
    }

    /** The number of keys in each database that the address includes. Empty databases are left out. */
    SortedMap<Integer, Long> databases() {
        return Maps.filterKeys(allDatabases(), address::includes);
    }

    SortedMap<Integer, Long> allDatabases() {
        var sizes = new TreeMap<Integer, Long>();
        DATABASE.matcher(call("INFO", "keyspace").text())
                .results()
                .forEach(line -> sizes.put(Integer.valueOf(line.group(1)), Long.valueOf(line.group(2))));
        return sizes;
    }

    void select(int database) {
        call("SELECT", database);
        selected = database;
    }

    Page scan(String cursor) {
        var names = new ArrayList<ByteString>();
        String next = scanNames(cursor, names);
        return new Page(prefetch(names), next);
    }

    /** Adds the names in one page of SCAN to a list, and returns the cursor of the next page. */
    String scanNames(String cursor, List<ByteString> names) {
        var page = call("SCAN", cursor, "COUNT", PAGE_KEYS).list();
        page.get(1).strings().stream().distinct().forEach(names::add);
        return page.get(0).text();
    }

    /** Runs a command that replies with a number for each key, in one pipeline. */
    List<Long> numbers(String command, List<ByteString> names) {
        return pipeline(Lists.transform(names, name -> Element.of(command, name))).stream()
                .map(Reply::number)
                .toList();
    }

    /** Sends several commands at once. An error is returned as the command's reply, and not thrown. */
    List<Reply> pipeline(List<Element> commands) {
        reconnectIfClosed();
        commands.forEach(command -> send(command.text(0), command.from(1).toArray()));
        return new Reply(connection.getMany(commands.size())).list();
    }

    List<Key> prefetch(List<ByteString> names) {
        reconnectIfClosed();
        for (ByteString name : names) {
            send("PTTL", name);
            send("TYPE", name);
            send("GETRANGE", name, 0, PREFETCHED_BYTES);
            send("PTTL", name);
        }
        var keys = new ArrayList<Key>();
        for (ByteString name : names) {
            var replies = new Reply(connection.getMany(4)).list();
            keys.add(new Key(name, replies.get(0), replies.get(1), replies.get(2), replies.get(3), System.nanoTime()));
        }
        return keys;
    }

    /** The type of a prefetched key; empty if the key has been deleted or has expired since the scan. */
    static Optional<ValueType> typeOf(Key key) {
        long millis = key.remainingMillis();
        String name = key.type.text();
        if (name.equals("none") || millis != NEVER_EXPIRES && millis <= 0) {
            return Optional.empty();
        }
        return Optional.of(ValueTypes.named(name)
                .orElseThrow(() -> new JedisDataException("the type " + name + " is not supported")));
    }

    /**
     * Reads the elements of a key, without the idempotency of a stream.
     *
     * @throws JedisDataException if this key cannot be read
     */
    void read(Key key, ValueType type, Consumer<Element> out) {
        switch (type) {
            case VALUE_TYPE_HASH ->
                scanPages("HSCAN", key.name, items -> addFields(key.name, Lists.partition(items, 2), out));
            case VALUE_TYPE_SET -> scanElements("SSCAN", key.name, 1, out);
            case VALUE_TYPE_SORTED_SET -> scanElements("ZSCAN", key.name, 2, out);
            case VALUE_TYPE_LIST -> readList(key.name, out);
            case VALUE_TYPE_STREAM -> readStream(key.name, out);
            case VALUE_TYPE_ARRAY -> readArray(key.name, out);
            case VALUE_TYPE_JSON -> readDocument(key.name, out);
            default -> readString(key, out);
        }
    }

    private void readString(Key key, Consumer<Element> out) {
        var value = key.head;
        if (value.bytes().size() > PREFETCHED_BYTES) {
            long size = call("STRLEN", key.name).number();
            if (size > Chunks.MAX_LENGTH) {
                throw new JedisDataException("a value of " + size + " bytes is too large");
            } else if (size > MAX_GET_BYTES) {
                StringParts.read(
                                (int) size,
                                (offset, count) -> call("GETRANGE", key.name, offset, offset + count - 1)
                                        .bytes())
                        .forEach(out);
                return;
            }
            value = call("GET", key.name);
        }
        if (value.value != null) {
            StringParts.of(value.bytes()).forEach(out);
        }
    }

    private void readDocument(ByteString key, Consumer<Element> out) {
        var text = call("JSON.GET", key);
        if (text.value != null) {
            out.accept(Element.of(text.bytes()));
        }
    }

    private void scanElements(String command, ByteString key, int width, Consumer<Element> out) {
        scanPages(command, key, page -> Lists.partition(page, width).forEach(items -> out.accept(new Element(items))));
    }

    private void scanPages(String command, ByteString key, Consumer<List<ByteString>> pages) {
        String cursor = START;
        do {
            var page = call(command, key, cursor, "COUNT", PAGE_ELEMENTS).list();
            pages.accept(page.get(1).strings());
            cursor = page.get(0).text();
        } while (!cursor.equals(START));
    }

    private void addFields(ByteString key, List<List<ByteString>> fields, Consumer<Element> out) {
        var times = expiryTimes(key, Lists.transform(fields, field -> field.get(0)));
        for (int i = 0; i < fields.size(); i++) {
            long millis = times.get(i);
            if (millis != MISSING) {
                out.accept(Element.field(
                        fields.get(i).get(0), fields.get(i).get(1), millis == NEVER_EXPIRES ? 0 : millis));
            }
        }
    }

    private List<Long> expiryTimes(ByteString key, List<ByteString> names) {
        if (mayExpireFields && !names.isEmpty()) {
            var arguments = Element.of(key, "FIELDS", names.size()).and(names);
            try {
                return Lists.transform(
                        call("HPEXPIRETIME", arguments.items().toArray()).list(), Reply::number);
            } catch (JedisDataException e) {
                if (!Exceptions.messageOf(e).startsWith("ERR unknown command")) {
                    throw e;
                }
                mayExpireFields = false;
            }
        }
        return Collections.nCopies(names.size(), NEVER_EXPIRES);
    }

    private void readList(ByteString key, Consumer<Element> out) {
        for (long from = 0, found = PAGE_ELEMENTS; found == PAGE_ELEMENTS; from += found) {
            var items = call("LRANGE", key, from, from + PAGE_ELEMENTS - 1).strings();
            items.forEach(item -> out.accept(Element.of(item)));
            found = items.size();
        }
    }

    private void readArray(ByteString key, Consumer<Element> out) {
        String last = Long.toUnsignedString(ArrayValue.MAX_INDEX);
        for (long from = 0, found = PAGE_ELEMENTS; found == PAGE_ELEMENTS && from != ArrayValue.MAX_INDEX + 1; ) {
            var page = call("ARSCAN", key, Long.toUnsignedString(from), last, "LIMIT", PAGE_ELEMENTS)
                    .list();
            for (var pair : Lists.transform(page, Reply::list)) {
                out.accept(Element.of(pair.get(0).bytes(), pair.get(1).bytes()));
                from = Long.parseUnsignedLong(pair.get(0).text()) + 1;
            }
            found = page.size();
        }
        var next = call("ARNEXT", key);
        ArrayValue.nextElement(next.value == null ? ArrayValue.MAX_INDEX + 1 : Long.parseUnsignedLong(next.text()))
                .ifPresent(out);
    }

    private void readStream(ByteString key, Consumer<Element> out) {
        var groups = call("XINFO", "GROUPS", key).list();
        forEachById(
                from -> call("XRANGE", key, from, "+", "COUNT", PAGE_ELEMENTS),
                entry -> out.accept(Element.of("entry", entry.get(0).bytes())
                        .and(entry.get(1).strings())));
        var stream = call("XINFO", "STREAM", key);
        out.accept(Element.of(
                "state",
                stream.field("last-generated-id", "0-0").text(),
                stream.field("entries-added", stream.field("length", 0).number())
                        .number(),
                stream.field("max-deleted-entry-id", "0-0").text()));
        groups.forEach(group -> readGroup(key, group, out));
    }

    /** Reads a stream's idempotency settings. Only DUMP shows the ids themselves, so this fails if the stream has any. */
    Optional<Element> readIdempotency(ByteString key) {
        var stream = call("XINFO", "STREAM", key);
        if (stream.field("iids-tracked", 0).number() != 0) {
            throw new JedisDataException("the stream has idempotent ids, and is too large for DUMP; import with"
                    + " --follow, or when the ids have expired after the producers were stopped");
        }
        var settings = Element.of(
                "idempotency",
                stream.field("idmp-duration", IdempotentIds.DEFAULT_SECONDS).number(),
                stream.field("idmp-maxsize", IdempotentIds.DEFAULT_PER_PRODUCER).number(),
                stream.field("iids-added", 0).number(),
                stream.field("iids-duplicates", 0).number());
        return settings.equals(StreamElements.NO_IDEMPOTENCY) ? Optional.empty() : Optional.of(settings);
    }

    private void readGroup(ByteString key, Reply group, Consumer<Element> out) {
        var name = group.field("name", "").bytes();
        out.accept(Element.of(
                "group",
                name,
                group.field("last-delivered-id", "0-0").text(),
                group.field("entries-read", -1).number()));
        for (Reply consumer : call("XINFO", "CONSUMERS", key, name).list()) {
            var idle = consumer.field("idle", 0);
            out.accept(Element.of(
                    "consumer",
                    name,
                    consumer.field("name", "").bytes(),
                    before(clock.get().getAsLong(), idle),
                    before(clock.get().getAsLong(), consumer.field("inactive", idle.value))));
        }
        forEachById(
                from -> call("XPENDING", key, name, from, "+", PAGE_ELEMENTS),
                // An entry that XNACK has released has no idle time. The order of released entries cannot be read.
                entry -> out.accept(
                        entry.get(2).number() < 0
                                ? Element.of(
                                        "released",
                                        name,
                                        entry.get(0).bytes(),
                                        entry.get(3).number(),
                                        1)
                                : Element.of(
                                        "pending",
                                        name,
                                        entry.get(0).bytes(),
                                        entry.get(1).bytes(),
                                        before(clock.get().getAsLong(), entry.get(2)),
                                        entry.get(3).number())));
    }

    private static long before(long nowMillis, Reply idleMillis) {
        return idleMillis.number() < 0 ? -1 : nowMillis - idleMillis.number();
    }

    /** The server's time, which its idle times are based on. The documented user may not call TIME, but INFO has it since Redis 6.2. */
    private LongSupplier readClock() {
        long millis = info("server", "server_time_usec")
                .map(micros -> Long.parseLong(micros) / 1_000)
                .orElseGet(() -> {
                    var time = call("TIME").list();
                    return time.get(0).number() * 1_000 + time.get(1).number() / 1_000;
                });
        long nanos = System.nanoTime();
        return () -> millis + TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - nanos);
    }

    /**
     * Passes each entry of a paged range to {@code action}. Each page begins with the last id of the previous page,
     * which is skipped, because exclusive ranges need Redis 6.2.
     */
    private static void forEachById(Function<String, Reply> pageFrom, Consumer<List<Reply>> action) {
        String last = "-";
        List<Reply> page;
        do {
            page = pageFrom.apply(last).list();
            for (var entry : Lists.transform(page, Reply::list)) {
                if (!entry.get(0).text().equals(last)) {
                    last = entry.get(0).text();
                    action.accept(entry);
                }
            }
        } while (page.size() == PAGE_ELEMENTS);
    }

    /** Replaces a connection that was closed while idle. Cursors stay valid if the server is still the same process. */
    private void reconnectIfClosed() {
        if (!idleTimer.restart()) {
            return;
        }
        try {
            runIdOf(connection);
        } catch (JedisConnectionException closed) {
            IOUtils.closeQuietly(connection);
            try {
                connection = address.connect();
                reconnects++;
                if (runId.isEmpty() || !runId.equals(runIdOf(connection))) {
                    throw closed;
                }
                if (selected != 0) {
                    connection.select(selected);
                }
            } catch (IOException | JedisDataException e) {
                // Callers take a JedisDataException for the failure of one key, and would continue.
                throw new JedisConnectionException(e);
            }
        }
    }

    Reply call(String command, Object... arguments) {
        reconnectIfClosed();
        send(command, arguments);
        return new Reply(connection.getOne());
    }

    private void send(String command, Object... arguments) {
        connection.sendCommand(
                ByteString.copyFromUtf8(command)::toByteArray,
                Element.of(arguments).items().stream()
                        .map(ByteString::toByteArray)
                        .toArray(byte[][]::new));
    }

    @Override
    public void close() {
        connection.close();
    }
}
