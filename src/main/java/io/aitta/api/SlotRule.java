package io.aitta.api;

import com.google.common.cache.Cache;
import com.google.common.cache.CacheBuilder;
import com.google.protobuf.ByteString;
import io.aitta.api.RoutingTable.TableRoutes;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.kv.DataCommands;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.v1.ErrorReason;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.LongAdder;

/**
 * Finds the slots by which an atomic request is routed. A request may have any keys of its table: if they belong to
 * several partitions, the table's coordinator runs it.
 *
 * <p>Until the upgrade from release 0.2.0 is finalized, there are no coordinators, and that release's rule holds: in a
 * sharded table, all keys must have the same slot. The cross-slot requests of other tables are counted, so that an
 * operator can tell whether it is safe to convert the table to a sharded one. Thread-safe.
 */
public final class SlotRule {
    private static final SlotRange WITHOUT_KEYS = SlotRange.of(0);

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
     * The smallest range that contains the slots of all keys; empty if the table does not allow these keys together. A
     * partition owns consecutive slots, so it has all the keys exactly if it owns this range. A request without keys has
     * slot 0.
     */
    public Optional<SlotRange> find(TableRoutes table, List<ByteString> keys) {
        if (keys.isEmpty()) {
            return Optional.of(WITHOUT_KEYS);
        }
        int first = Integer.MAX_VALUE;
        int last = 0;
        for (var key : keys) {
            int slot = slotOf(key);
            first = Math.min(first, slot);
            last = Math.max(last, slot);
        }
        if (first != last && !table.hasTransactionsAcrossPartitions()) {
            if (table.isSharded()) {
                return Optional.empty();
            }
            var period = new Period(table.name(), table.tableEpoch(), System.nanoTime() / PERIOD_NANOS);
            crossSlotRequests
                    .asMap()
                    .computeIfAbsent(period, unused -> new LongAdder())
                    .increment();
        }
        return Optional.of(new SlotRange(first, last));
    }

    /** As {@link #find(TableRoutes, List)}, for Redis commands, some of which use keys that they do not name. */
    public Optional<SlotRange> find(TableRoutes table, List<ByteString> keys, List<RedisCommand> commands) {
        var named = find(table, keys);
        for (var command : commands) {
            if (DataCommands.usesAnySlot(command)) {
                return named.map(allowed -> SlotRange.ALL);
            }
        }
        return named;
    }

    /** As {@link #find(TableRoutes, List, List)}, but throws CROSS_SLOT. */
    public SlotRange slotsOf(TableRoutes table, List<ByteString> keys, List<RedisCommand> commands) {
        return find(table, keys, commands).orElseThrow(() -> crossSlot(table, keys));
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
                + "' is sharded, so until the upgrade is finalized ('aitta upgrade status') the keys of an atomic request"
                + " need one hash slot, as keys with the same {tag} have";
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
