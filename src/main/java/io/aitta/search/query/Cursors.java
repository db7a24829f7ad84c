package io.aitta.search.query;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.kv.redis.RedisException;
import io.aitta.kv.redis.Replies;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RedisReply;
import java.security.SecureRandom;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * The cursors of a node. A cursor holds the remaining rows of an aggregation that has already run, so its pages show one
 * instant, and it pins neither a snapshot nor index files. Ids are random: after a failover, the new primary reports an
 * unknown cursor, and never continues another one. Thread-safe.
 */
final class Cursors {

    /** Ids must fit the integers of JavaScript. */
    private static final long MAX_ID = 1L << 53;

    private static final int CURSOR_BYTES = 256;
    private static final int ROW_BYTES = 64;

    /** A page ends early at this size, since decoding it takes up to twenty times as much heap. */
    private static final int PAGE_BYTES = 1 << 20;

    /** The arguments of WITHCURSOR. The defaults, and the longest idle time, are those of Redis. */
    record Settings(long pageRows, long idleMillis) {
        private static final long DEFAULT_PAGE_ROWS = 1000;
        private static final long MAX_IDLE_MILLIS = 300_000;

        static Settings read(Options options) {
            long rows = DEFAULT_PAGE_ROWS;
            long idleMillis = MAX_IDLE_MILLIS;
            while (true) {
                if (options.accept("COUNT")) {
                    rows = options.integer("COUNT", 1, Long.MAX_VALUE);
                } else if (options.accept("MAXIDLE")) {
                    idleMillis = Math.min(MAX_IDLE_MILLIS, options.integer("MAXIDLE", 1, Long.MAX_VALUE));
                } else {
                    return new Settings(rows, idleMillis);
                }
            }
        }
    }

    private static final class Cursor {
        private final String table;
        private final Queue<ByteString> rows;
        private final long total;
        private final long idleNanos;
        private final int pageBytes;
        private long pageRows;
        private long bytes;
        private long readNanos;

        Cursor(String table, Queue<ByteString> rows, Settings settings, int maxReplyBytes) {
            this.table = table;
            this.rows = rows;
            this.total = rows.size();
            this.idleNanos = TimeUnit.MILLISECONDS.toNanos(settings.idleMillis());
            this.pageBytes = Math.min(PAGE_BYTES, maxReplyBytes);
            this.pageRows = settings.pageRows();
            this.bytes =
                    CURSOR_BYTES + rows.stream().mapToLong(Cursors::heapBytes).sum();
        }

        List<ByteString> nextPage() {
            var page = new ArrayList<ByteString>();
            for (long size = 0; page.size() < pageRows && !rows.isEmpty(); ) {
                size += rows.element().size();
                if (size > pageBytes && !page.isEmpty()) {
                    break;
                }
                bytes -= heapBytes(rows.element());
                page.add(rows.remove());
            }
            return page;
        }
    }

    private final long maxBytes;
    private final LongSupplier clock;
    private final SecureRandom random = new SecureRandom();
    private final Map<Long, Cursor> cursors = new HashMap<>();

    /** The sum of the bytes of all {@link #cursors}. */
    private long usedBytes;

    Cursors(long maxBytes, LongSupplier clock) {
        this.maxBytes = maxBytes;
        this.clock = clock;
    }

    static long heapBytes(ByteString row) {
        return (long) ROW_BYTES + row.size();
    }

    /** Returns the first page, and keeps the other rows. Each row is a serialized map of its properties. */
    RedisReply open(String table, Queue<ByteString> rows, Settings settings, int maxReplyBytes, boolean isResp3) {
        var cursor = new Cursor(table, rows, settings, maxReplyBytes);
        var page = cursor.nextPage();
        return reply(page, cursor.total, rows.isEmpty() ? 0 : add(cursor), isResp3);
    }

    private synchronized long add(Cursor cursor) {
        if (usedBytes + cursor.bytes > maxBytes) {
            removeIdle();
        }
        if (cursor.bytes > maxBytes) {
            throw RedisException.limit("the rows of the cursor need more than " + (maxBytes >> 20)
                    + " MiB of memory; select fewer documents or fields, or give the node a larger heap");
        } else if (usedBytes + cursor.bytes > maxBytes) {
            throw new RedisException(
                    ErrorReason.OVERLOADED,
                    "TRYAGAIN open cursors hold all their memory; read them to the end, or close them with FT.CURSOR DEL");
        }
        long id;
        do {
            id = random.nextLong(1, MAX_ID);
        } while (cursors.containsKey(id));
        keep(id, cursor);
        return id;
    }

    private void keep(long id, Cursor cursor) {
        cursor.readNanos = clock.getAsLong();
        cursors.put(id, cursor);
        usedBytes += cursor.bytes;
    }

    /** @param pageRows applies to the later pages too; 0 keeps the cursor's page size */
    RedisReply read(String table, long id, long pageRows, boolean isResp3) {
        List<ByteString> page;
        Cursor cursor;
        boolean isFinished;
        synchronized (this) {
            cursor = take(table, id, "Cursor not found, id: " + id);
            cursor.pageRows = pageRows > 0 ? pageRows : cursor.pageRows;
            page = cursor.nextPage();
            isFinished = cursor.rows.isEmpty();
            if (!isFinished) {
                keep(id, cursor);
            }
        }
        return reply(page, cursor.total, isFinished ? 0 : id, isResp3);
    }

    synchronized void delete(String table, long id) {
        take(table, id, "Cursor does not exist");
    }

    private Cursor take(String table, long id, String error) {
        var cursor = cursors.get(id);
        if (cursor == null || !cursor.table.equals(table) || isIdle(cursor)) {
            throw new RedisException(error);
        }
        cursors.remove(id);
        usedBytes -= cursor.bytes;
        return cursor;
    }

    private boolean isIdle(Cursor cursor) {
        return clock.getAsLong() - cursor.readNanos > cursor.idleNanos;
    }

    synchronized void removeIdle() {
        cursors.values().removeIf(this::isIdle);
        usedBytes = cursors.values().stream().mapToLong(cursor -> cursor.bytes).sum();
    }

    private static RedisReply reply(List<ByteString> page, long total, long id, boolean isResp3) {
        var results = new Results(isResp3);
        for (var row : page) {
            try {
                results.add(Results.PROPERTIES, RedisReply.parseFrom(row));
            } catch (InvalidProtocolBufferException e) {
                throw new IllegalStateException("A row of a cursor cannot be decoded", e);
            }
            results.endResult();
        }
        return Replies.array(results.build(total), Replies.integer(id));
    }
}
