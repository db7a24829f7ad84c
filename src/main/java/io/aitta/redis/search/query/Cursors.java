package io.aitta.redis.search.query;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.search.fields.QueryBudget;
import java.security.SecureRandom;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import java.util.function.Predicate;

/**
 * The cursors of a node. A cursor is a position in a snapshot, so its pages show one instant, and its memory does not
 * grow with its rows. Ids are random: after a failover, the new primary reports an
 * unknown cursor, and never continues another one. Thread-safe.
 */
final class Cursors {

    /** Ids must fit the integers of JavaScript. */
    private static final long MAX_ID = 1L << 53;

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

    /** @param bytes what the cursor counts toward {@link #usedBytes} */
    private record Entry(String table, Cursor cursor, Settings settings, long bytes, long readNanos) {}

    private final long maxBytes;
    private final LongSupplier clock;
    private final SecureRandom random = new SecureRandom();

    /** A cursor is absent while a page is being read, so only one thread uses it. */
    @GuardedBy("this")
    private final Map<Long, Entry> cursors = new HashMap<>();

    /** The sum of the bytes of all cursors, including those that are being read. */
    @GuardedBy("this")
    private long usedBytes;

    Cursors(long maxBytes, LongSupplier clock) {
        this.maxBytes = maxBytes;
        this.clock = clock;
    }

    /** Returns the first page. The cursor is closed unless more pages follow. */
    RedisReply open(String table, Cursor cursor, Settings settings, boolean isResp3) {
        removeIdle();
        return nextPage(0, new Entry(table, cursor, settings, 0, 0), settings, isResp3);
    }

    /** @param pageRows applies to the later pages too; 0 keeps the cursor's page size */
    RedisReply read(String table, long id, long pageRows, QueryBudget budget, boolean isResp3) {
        var entry = take(table, id, "Cursor not found, id: " + id);
        entry.cursor.resume(budget);
        return nextPage(
                id,
                entry,
                pageRows > 0 ? new Settings(pageRows, entry.settings.idleMillis()) : entry.settings,
                isResp3);
    }

    /** @param id 0 for a new cursor */
    private RedisReply nextPage(long id, Entry entry, Settings settings, boolean isResp3) {
        long keptId = 0;
        try {
            var page = entry.cursor.nextPage(settings.pageRows(), isResp3);
            keptId = entry.cursor.hasMore() ? keep(id, entry, settings) : 0;
            return Replies.array(page, Replies.integer(keptId));
        } finally {
            if (keptId == 0) {
                close(entry);
            }
        }
    }

    private synchronized long keep(long id, Entry entry, Settings settings) {
        long others = usedBytes - entry.bytes;
        // Rows that are kept ahead only save time, so they leave a third of the memory to further cursors.
        long bytes = entry.cursor.pause(Math.max(0, maxBytes * 2 / 3 - others) * 3 / 4);
        if (others + bytes > maxBytes) {
            bytes = entry.cursor.pause(0);
        }
        // An open cursor varies in size from page to page, and must not fail because new ones have filled the memory.
        long limit = id == 0 ? maxBytes : 2 * maxBytes;
        if (bytes > limit) {
            throw RedisException.limit("the cursor needs more than " + (maxBytes >> 20)
                    + " MiB of memory; use a shorter query or smaller groups, or give the node a larger heap");
        } else if (others + bytes > limit) {
            throw new RedisException(
                    ErrorReason.OVERLOADED,
                    "TRYAGAIN open cursors hold all their memory; read them to the end, or close them with FT.CURSOR DEL");
        }
        long keptId = id;
        while (keptId == 0 || cursors.containsKey(keptId)) {
            keptId = random.nextLong(1, MAX_ID);
        }
        cursors.put(keptId, new Entry(entry.table, entry.cursor, settings, bytes, clock.getAsLong()));
        usedBytes = others + bytes;
        return keptId;
    }

    void delete(String table, long id) {
        close(take(table, id, "Cursor does not exist"));
    }

    private synchronized Entry take(String table, long id, String error) {
        var entry = cursors.get(id);
        if (entry == null || !entry.table.equals(table) || isIdle(entry)) {
            throw new RedisException(error);
        }
        cursors.remove(id);
        return entry;
    }

    private synchronized List<Entry> takeAll(Predicate<Entry> condition) {
        var taken = new ArrayList<Entry>();
        cursors.values().removeIf(entry -> condition.test(entry) && taken.add(entry));
        return taken;
    }

    private boolean isIdle(Entry entry) {
        return clock.getAsLong() - entry.readNanos > TimeUnit.MILLISECONDS.toNanos(entry.settings.idleMillis());
    }

    void removeIdle() {
        takeAll(this::isIdle).forEach(this::close);
    }

    void removeAll() {
        takeAll(entry -> true).forEach(this::close);
    }

    /** Closing a reader may delete files, so it is not done under the monitor. */
    private void close(Entry entry) {
        synchronized (this) {
            usedBytes -= entry.bytes;
        }
        entry.cursor.close();
    }
}
