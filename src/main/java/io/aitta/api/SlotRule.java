package io.aitta.api;

import com.google.common.cache.Cache;
import com.google.common.cache.CacheBuilder;
import com.google.protobuf.ByteString;
import io.aitta.api.RoutingTable.TableRoutes;
import io.aitta.common.KeyHash;
import io.aitta.proto.v1.ErrorReason;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.LongAdder;

/**
 * Decides which keys one atomic request may have. In a sharded table, all keys must have the same slot, even while the
 * table has only one partition, so that a later split cannot break an application. A single-partition table allows any
 * keys. Its cross-slot requests are counted, so that an operator can tell whether it is safe to convert the table to a
 * sharded one. Thread-safe.
 */
public final class SlotRule {
    /** The slot of a request whose keys have different slots. */
    public static final int SEVERAL = -1;

    /** The maximum number of keys in an error, which must fit an HTTP header. */
    private static final int MAX_KEYS_NAMED = 8;

    private static final long PERIOD_NANOS = Duration.ofMinutes(10).toNanos();

    private record Period(String table, long tableEpoch, long number) {}

    private final Routing routing;
    private final Cache<Period, LongAdder> crossSlotRequests =
            CacheBuilder.newBuilder().expireAfterWrite(1, TimeUnit.HOURS).build();

    SlotRule(Routing routing) {
        this.routing = routing;
    }

    /**
     * The slot by which an atomic request is routed; empty if the table does not allow these keys together.
     * A request without keys has slot 0.
     */
    public OptionalInt find(TableRoutes table, List<ByteString> keys) {
        int slot = keys.isEmpty() ? 0 : slotOf(keys.get(0));
        for (int i = 1; i < keys.size(); i++) {
            if (slotOf(keys.get(i)) != slot) {
                if (table.isSharded()) {
                    return OptionalInt.empty();
                }
                var period = new Period(table.name(), table.tableEpoch(), System.nanoTime() / PERIOD_NANOS);
                crossSlotRequests
                        .asMap()
                        .computeIfAbsent(period, unused -> new LongAdder())
                        .increment();
                return OptionalInt.of(SEVERAL);
            }
        }
        return OptionalInt.of(slot);
    }

    /** As {@link #find}, but throws CROSS_SLOT. */
    public int slotOf(TableRoutes table, List<ByteString> keys) {
        return find(table, keys).orElseThrow(() -> crossSlot(table, keys));
    }

    public static int slotOf(ByteString key) {
        return KeyHash.slotOf(key.toByteArray());
    }

    /** The atomic requests for several slots that this node has received in about the last hour, by table. */
    public Map<String, Long> recentCrossSlotRequests() {
        var now = routing.now();
        var counts = new HashMap<String, Long>();
        crossSlotRequests.asMap().forEach((period, count) -> {
            if (now.hasTable(period.table) && now.table(period.table).tableEpoch() == period.tableEpoch) {
                counts.merge(period.table, count.sum(), Long::sum);
            }
        });
        return counts;
    }

    static String explanation(TableRoutes table) {
        return "the table '" + table.name()
                + "' is sharded, so the keys of an atomic request need one hash slot, as keys with the same {tag} have";
    }

    /** Builds the CROSS_SLOT error, which names the first key and some of the keys in other slots. */
    private static ApiException crossSlot(TableRoutes table, List<ByteString> keys) {
        int first = slotOf(keys.get(0));
        var apart = new LinkedHashSet<>(keys.subList(0, 1));
        keys.stream().filter(key -> slotOf(key) != first).forEach(apart::add);
        Map<String, String> metadata = new LinkedHashMap<>();
        List<String> named = new ArrayList<>();
        for (ByteString key : apart.stream().limit(MAX_KEYS_NAMED).toList()) {
            metadata.put("key_" + named.size(), TextSanitizer.escaped(key));
            metadata.put("slot_" + named.size(), Integer.toString(slotOf(key)));
            named.add("'" + TextSanitizer.escaped(key) + "' is in slot " + slotOf(key));
        }
        int more = apart.size() - named.size();
        String message = explanation(table) + ": " + named.get(0) + ", but "
                + String.join(", ", named.subList(1, named.size())) + (more == 0 ? "" : " and " + more + " more");
        return ApiException.of(ErrorReason.CROSS_SLOT, message).with(metadata);
    }
}
