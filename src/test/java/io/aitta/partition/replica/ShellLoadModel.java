package io.aitta.partition.replica;

import com.google.common.base.Splitter;
import com.google.common.collect.HashMultiset;
import com.google.common.collect.Maps;
import com.google.errorprone.annotations.FormatMethod;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.LoadMode;
import io.aitta.topology.LoadInfo;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.IntStream;

/**
 * What clients may see of a table that loads keep replacing. Every write appends its unique id to one or two strings. So the values
 * of a key are prefixes of one another, and each value shows which writes were applied, how often, and in which order.
 */
final class ShellLoadModel {
    static final List<String> KEYS =
            IntStream.range(0, 24).mapToObj(i -> "{k" + i + "}").toList();

    /** The keys that clients write. */
    static final List<String> HOT_KEYS = KEYS.subList(0, 6);

    /** The source without keys. */
    static final String EMPTY = "empty";

    /**
     * What was known when a call began.
     *
     * @param seal the epoch of the newest seal that all partitions of the generation had acknowledged; 0 if there is none
     */
    record Before(long generation, Map<String, String> values, Map<String, Long> versions, long seal) {}

    /**
     * @param first the values at the switch to this generation
     * @param newest the longest values that strong calls have seen. A merge shares this map with the generation before it
     */
    private record Content(Map<String, String> first, Map<String, String> newest) {}

    private final ShellWorld world;
    private final TreeMap<Long, Content> generations = new TreeMap<>();
    private final Set<Long> replacedAsEmpty = new HashSet<>();

    /** A drop seals nothing, so the nodes that have not heard of it still serve these generations. */
    private final TreeSet<Long> dropped = new TreeSet<>();

    private final Map<Long, Long> sealsByGeneration = new HashMap<>();
    private final Set<Long> committedSeals = new HashSet<>();
    private final Map<String, Long> versions = new HashMap<>();
    private final Map<String, String> valuesByVersion = new HashMap<>();
    private final TreeMap<Long, Long> latestMicros = new TreeMap<>();
    private final Map<String, List<String>> keysOfWrites = new HashMap<>();

    ShellLoadModel(ShellWorld world) {
        this.world = world;
        generations.put(
                world.orchestrator.partitions().get(0).id().tableEpoch(), new Content(Map.of(), new HashMap<>()));
    }

    static Map<String, String> valuesOf(String source) {
        return source.equals(EMPTY) ? Map.of() : Maps.toMap(KEYS, key -> source + key + ":");
    }

    /** The ids of the writes in a value. */
    static List<String> writesIn(String value) {
        return Splitter.on(',').omitEmptyStrings().splitToList(value.substring(value.indexOf(':') + 1));
    }

    /** Returns the id of a new write. */
    String newWrite(List<String> keys) {
        String id = Integer.toString(keysOfWrites.size(), Character.MAX_RADIX);
        keysOfWrites.put(id, keys);
        return id;
    }

    private Map<String, String> newest() {
        return generations.lastEntry().getValue().newest();
    }

    boolean seemsEmpty() {
        return newest().isEmpty();
    }

    boolean hasSwitchedTo(long generation) {
        return generations.containsKey(generation);
    }

    Before now() {
        return new Before(
                generations.lastKey(),
                Map.copyOf(newest()),
                Map.copyOf(versions),
                sealsByGeneration.getOrDefault(generations.lastKey(), 0L));
    }

    /** All partitions of a generation have acknowledged the seal of this epoch. */
    void sealed(long generation, long epoch) {
        sealsByGeneration.merge(generation, epoch, Math::max);
    }

    /** A write that began after a seal may succeed in that generation only if the seal was withdrawn. */
    void sawWrite(Before before, long generation) {
        boolean isInForce = committedSeals.contains(before.seal())
                || world.orchestrator.topology().loads().stream()
                        .anyMatch(load -> sealsOf(load).contains(before.seal()));
        check(
                before.seal() == 0 || generation != before.generation() || !isInForce,
                "a write was acknowledged after the seal of epoch %d",
                before.seal());
    }

    private static List<Long> sealsOf(LoadInfo load) {
        return load.isMerge() ? List.of(load.switchEpoch(), load.generation()) : List.of(load.switchEpoch());
    }

    void switched(LoadInfo load) {
        committedSeals.addAll(sealsOf(load));
        if (load.message().getMode() == LoadMode.LOAD_MODE_IF_EMPTY) {
            check(seemsEmpty(), "generation %d was not empty: %s", generations.lastKey(), newest());
            replacedAsEmpty.add(generations.lastKey());
        }
        var values = load.isMerge()
                ? newest()
                : new HashMap<>(valuesOf(load.table().message().getLoadSource()));
        generations.put(load.generation(), new Content(Map.copyOf(values), values));
    }

    /** The table was dropped, and created again as this generation. Its versions continue, but its time need not. */
    void recreated(long generation) {
        dropped.add(generations.lastKey());
        generations.put(generation, new Content(Map.of(), new HashMap<>()));
        latestMicros.clear();
    }

    /** A read at any level has returned this value, which is empty for a missing key. */
    void saw(long generation, String key, String value) {
        var content = generations.get(generation);
        String first = content.first().getOrDefault(key, "");
        String newest = content.newest().getOrDefault(key, "");
        check(
                value.startsWith(first),
                "generation %d lacks data: %s was loaded as '%s', but is '%s'",
                generation,
                key,
                first,
                value);
        check(value.startsWith(newest) || newest.startsWith(value), "%s diverges: '%s' and '%s'", key, newest, value);
        check(
                value.isEmpty() || !replacedAsEmpty.contains(generation),
                "generation %d was not empty: it had %s",
                generation,
                key);
        var writes = writesIn(value);
        check(Set.copyOf(writes).size() == writes.size(), "a write was applied twice: %s is '%s'", key, value);
    }

    /** A strong read or a write has seen these values at one instant. */
    void sawStrongly(Before before, long generation, Map<String, String> values) {
        check(
                generation >= before.generation() || dropped.contains(generation),
                "generation %d has served a call after its switch",
                generation);
        values.forEach((key, value) -> {
            saw(generation, key, value);
            String known = generation == before.generation() ? before.values().getOrDefault(key, "") : "";
            check(value.startsWith(known), "%s lacks writes: it was '%s', but is '%s'", key, known, value);
            if (!value.isEmpty()) {
                generations
                        .get(generation)
                        .newest()
                        .merge(key, value, (old, seen) -> old.startsWith(seen) ? old : seen);
            }
        });
        checkTransactionsAreWhole(values);
    }

    private void checkTransactionsAreWhole(Map<String, String> values) {
        var found = HashMultiset.<String>create();
        values.values().forEach(value -> found.addAll(writesIn(value)));
        found.forEachEntry((id, count) -> check(
                count
                        == keysOfWrites.get(id).stream()
                                .filter(values::containsKey)
                                .count(),
                "write %s is divided: %s",
                id,
                values));
    }

    /** A strong read has returned this value. */
    void sawVersion(Before before, long generation, String key, StoredValue stored) {
        long version = stored.getVersion();
        String value = stored.getValue().toStringUtf8();
        check(
                generation < before.generation() || version >= before.versions().getOrDefault(key, 0L),
                "the version of %s went back to %d",
                key,
                version);
        check(
                valuesByVersion.computeIfAbsent(key + version, first -> value).equals(value),
                "two values of %s have the version %d",
                key,
                version);
        versions.merge(key, version, Math::max);
    }

    /** A write has read this time. The partitions of one generation have clocks of their own. */
    void sawTime(long generation, long micros) {
        if (dropped.ceiling(generation) != null) {
            return;
        }
        latestMicros
                .headMap(generation)
                .forEach((earlier, latest) -> check(
                        micros > latest,
                        "the time went back by %d us from generation %d to %d",
                        latest - micros,
                        earlier,
                        generation));
        latestMicros.merge(generation, micros, Math::max);
    }

    @FormatMethod
    void check(boolean holds, String otherwise, Object... arguments) {
        if (!holds) {
            world.failed(String.format(Locale.ROOT, otherwise, arguments));
        }
    }
}
