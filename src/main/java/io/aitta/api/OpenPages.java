package io.aitta.api;

import io.aitta.proto.record.v1.OpenPage;
import io.aitta.proto.record.v1.OpenPage.Entry;
import io.aitta.proto.record.v1.OpenQuery;
import io.aitta.proto.v1.ErrorReason;
import java.util.HexFormat;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Cuts the open snapshots or watches of a table into pages, the oldest first. Each node cuts its own entries, and the node that has
 * asked cuts their union by the same rule. So the union's page ends no later than that of any node which has more, and skips nothing.
 */
public final class OpenPages {
    private static final int DEFAULT_LIMIT = 100;
    private static final int MAX_LIMIT = 1_000;

    /** A page ends with the entry at which the watched keys reach this size, so that it fits into a message between nodes. */
    private static final int KEY_BYTES = 256 << 10;

    private static final Pattern CURSOR = Pattern.compile("[0-9a-f]{16}-[0-9a-f]{16}");

    private OpenPages() {}

    /** The size of a page, for the field {@code limit} of a request. Pages of leases and locks have the same limits. */
    public static int limitOf(int asked) {
        if (Integer.compareUnsigned(asked, MAX_LIMIT) > 0) {
            throw ApiException.inField(ErrorReason.BAD_OPTION, "limit", "a page has at most " + MAX_LIMIT + " entries");
        }
        return asked == 0 ? DEFAULT_LIMIT : asked;
    }

    /** @param id 16 hex digits that tell entries of the same age apart */
    public static String cursor(long sinceMillis, String id) {
        return HexFormat.of().toHexDigits(sinceMillis) + "-" + id;
    }

    public static boolean isCursor(String text) {
        return CURSOR.matcher(text).matches();
    }

    /** The first page after the query's cursor. Entries with the same cursor count as one. */
    public static OpenPage.Builder first(Stream<Entry> entries, OpenQuery query) {
        var sorted = new TreeMap<String, Entry>();
        entries.forEach(entry -> sorted.putIfAbsent(entry.getCursor(), entry));
        var page = OpenPage.newBuilder();
        long keyBytes = 0;
        for (Entry entry : sorted.tailMap(query.getAfter(), false).values()) {
            if (page.getEntriesCount() == query.getLimit() || keyBytes >= KEY_BYTES) {
                return page.setHasMore(true);
            }
            page.addEntries(entry);
            keyBytes += entry.getWatch().getKey().size()
                    + entry.getWatch().getPrefix().size();
        }
        return page;
    }
}
