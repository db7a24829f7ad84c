package io.aitta.redis.types;

import static io.aitta.proto.v1.ValueType.VALUE_TYPE_SORTED_SET;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.Seeds;
import io.aitta.Simulator;
import io.aitta.kv.Commands;
import io.aitta.kv.KeySpaces;
import io.aitta.kv.MemoryRedis;
import io.aitta.kv.MemoryState;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.Rejected;
import io.aitta.kv.space.TimeLimit;
import io.aitta.kv.types.Elements;
import io.aitta.kv.types.Value;
import io.aitta.kv.types.Window;
import io.aitta.redis.codec.ElementCodec;
import io.aitta.redis.types.RankTree.Node;
import io.aitta.redis.types.RankTree.Shape;
import io.aitta.redis.types.SortedSetValue.Entry;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.NavigableSet;
import java.util.Random;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Compares sorted sets with a model, with nodes so tiny that trees get deep, and checks the invariants of the trees. */
@Tag("slow")
@Tag("simulation")
public class RankTreeTest {

    private static final Shape TINY = new Shape(4, 3, 16);
    private static final ByteString KEY = ByteString.copyFromUtf8("k");
    private static final TimeLimit NO_LIMIT = new TimeLimit(TimeLimit.DEFAULT_NANOS, () -> 0);

    /** The order in which members arrive. */
    private enum Order {
        RANDOM,
        ASCENDING,
        DESCENDING,
        EQUAL_SCORES,
        /** Members that no bound can separate, among others. */
        LONG_PREFIXES
    }

    private final MemoryRedis redis = new MemoryRedis();
    private final MemoryState state = redis.state;
    private final List<Entry> model = new ArrayList<>();
    private Random random;
    private int added;

    @ParameterizedTest
    @EnumSource
    @Simulator(minSeeds = 2)
    void ranksAgreeWithAModel(Order order) {
        // Each seed begins with an empty set, so that it can be repeated alone.
        Seeds.each(seed -> new RankTreeTest().growAndShrink(order, seed));
    }

    private void growAndShrink(Order order, long seed) {
        random = new Random(seed);
        int height = 0;
        for (int step = 0; step < 300; step++) {
            boolean grows = step % 150 < 90;
            change(TINY, set -> {
                for (int i = random.nextInt(3); i >= 0; i--) {
                    edit(set, order, grows);
                }
                compare(set);
            });
            compare(open(readOnly(state), KEY, TINY));
            var tree = new Checker(state, KEY, TINY);
            height = Math.max(height, tree.height);
            assertThat(order == Order.LONG_PREFIXES || tree.largestLeaf <= TINY.leafRows())
                    .as("seed %d, step %d: leaves are small", seed, step)
                    .isTrue();
        }
        assertThat(height).isGreaterThan(3);
    }

    private void edit(SortedSetValue set, Order order, boolean grows) {
        int size = model.size();
        if (size == 0 || random.nextInt(10) < (grows ? 8 : 2)) {
            for (int i = random.nextInt(20) == 0 ? 40 : 1; i > 0; i--) {
                var entry = next(order);
                assertThat(set.remove(entry.member()))
                        .isEqualTo(model.removeIf(old -> old.member().equals(entry.member())));
                set.insert(entry);
                model.add(entry);
            }
            model.sort(Entry.ORDER);
        } else if (random.nextBoolean()) {
            set.remove(model.remove(random.nextInt(size)));
        } else {
            // Mostly at an end, as in a queue.
            int first = random.nextInt(3) == 0 ? random.nextInt(size) : 0;
            int count = Math.min(size - first, 1 + random.nextInt(random.nextInt(grows ? 99 : 9) == 0 ? 400 : 6));
            boolean reverse = random.nextBoolean();
            assertThat(set.remove(set.byRank(first, count, reverse))).isEqualTo(count);
            directed(model, reverse).subList(first, first + count).clear();
        }
    }

    private Entry next(Order order) {
        added++;
        return switch (order) {
            case RANDOM -> entry("m" + random.nextInt(500), random.nextInt(-100, 100) / 4.0);
            case ASCENDING -> entry("m" + added, added);
            case DESCENDING -> entry("m" + added, -added);
            case EQUAL_SCORES -> entry("\0".repeat(random.nextInt(3)) + random.nextInt(1000), 0);
            case LONG_PREFIXES ->
                entry(random.nextInt(9) + "x".repeat(random.nextInt(2) * 50) + added, random.nextInt(2));
        };
    }

    private void compare(SortedSetValue set) {
        assertThat(set.size()).isEqualTo(model.size());
        for (int i = 0; i < 3 && !model.isEmpty(); i++) {
            int rank = random.nextInt(model.size());
            boolean reverse = random.nextBoolean();
            var entry = directed(model, reverse).get(rank);
            assertThat(set.rank(entry, reverse)).isEqualTo(rank);
            assertThat(set.get(rank)).isEqualTo(model.get(rank));
            assertThat(entries(set, set.byRank(rank, 1, reverse))).isEqualTo(List.of(entry));

            double min = entry.score() - random.nextInt(50);
            double max = entry.score() + random.nextInt(-2, 50);
            var window = SortedSetValue.byScore(min, false, max, true).directed(reverse);
            var within = directed(model, reverse).stream()
                    .filter(it -> it.score() >= min && it.score() < max)
                    .toList();
            int offset = random.nextInt(within.size() + 9);
            assertThat(set.count(window)).isEqualTo(within.size());
            assertThat(entries(set, window.limited(offset, 3)))
                    .isEqualTo(within.stream().skip(offset).limit(3).toList());
        }
    }

    @Test
    void aSmallSetHasNoTreeEvenIfItWasLarge() {
        add(0, 128);
        assertThat(state.fields().get(KEY)).hasSize(2 * 128);
        add(128, 3_000);
        assertThat(new Checker(state, KEY, Shape.DEFAULT).height).isEqualTo(2);
        assertThat(ElementCodec.length(Value.of(state.values().get(KEY)))).isEqualTo(3_000);

        redis.call("zremrangebyrank k 32 -33");
        assertThat(state.fields().get(KEY)).hasSize(2 * 64);
    }

    @Test
    void copiesHaveTheirRanksAndFailedRequestsLeaveNoTrace() {
        add(0, 2_500);
        var rows = state.fields();
        var tooLarge = Commands.multi(List.of(
                Commands.command("zremrangebyrank", "k", 100, 1_500),
                Commands.command("zunionstore", "a", 1, "k"),
                Commands.command("copy", "k", "b"),
                Commands.command("set", "c", "x".repeat(500_000))));
        assertThat(state.apply(1, Commands.write(tooLarge)).get(0).toString()).contains("more than 1000000 bytes");
        assertThat(state.fields().equals(rows)).isTrue();

        redis.call("copy k copied");
        redis.call("restore", "restored", "0", (String) redis.call("dump k"));
        redis.call("zrangestore stored k 0 -1");
        redis.call("rename k renamed");
        for (String key : List.of("copied", "restored", "stored", "renamed")) {
            redis.call("zadd " + key + " -1 first");
            assertThat(redis.call("zrank " + key + " m2000")).isEqualTo(2_001L);
        }
        checkAll(state);
    }

    @Test
    void aLeafThatCannotBeSplitIsNotWalkedByEveryWrite() {
        int walks = 0;
        for (int i = 0; i < 300; i++) {
            var entry = entry("x".repeat(50) + i, 0);
            state.reads = 0;
            change(TINY, set -> set.insert(entry));
            // Without a walk: the header and the root.
            walks += state.reads > 2 ? 1 : 0;
        }
        assertThat(walks).isBetween(1, 9);
    }

    /** Walking half a leaf would take more than a write may read. */
    @Test
    void hugeMembersAreSplitOffAsTheReadLimitAllows() {
        var shape = new Shape(12, 3, 16);
        var padding = ByteString.copyFrom(new byte[12 << 20]);
        for (int i = 0; i < 14; i++) {
            var entry = new Entry(bytes("m" + i).concat(i < 6 ? padding : ByteString.EMPTY), i);
            change(shape, set -> set.insert(entry));
        }
        var tree = open(readOnly(state), KEY, shape).ranks();
        assertThat(tree.children(tree.root())).map(leaf -> leaf.count).containsExactly(2L, 12L);
        assertThat(redis.call("zrank k m13")).isEqualTo(13L);
    }

    @Test
    void theStoredBytesStayTheSame() {
        change(TINY, set -> IntStream.range(0, 5).forEach(i -> set.insert(entry("m" + i, i))));
        assertThat(hex(state.values().get(KEY).getValue().substring(2, 21))).isEqualTo("00" + "000000000001".repeat(3));
        assertThat(state.fields().get(KEY).entrySet())
                .filteredOn(row -> row.getKey().substring(2).startsWith(RankTree.NODE))
                .map(row -> hex(row.getKey().substring(2)) + " " + hex(row.getValue()))
                .containsExactly("6a000000000001 " + "0169" + "0200" + "0269c0" + "0300");
    }

    // ---- helpers ------------------------------------------------------------------------------------------------

    /** Checks all sorted sets, which commands have written. */
    public static void checkAll(MemoryState state) {
        state.values().forEach((key, header) -> {
            if (header.getType() == VALUE_TYPE_SORTED_SET) {
                assertThat(new Checker(state, key, Shape.DEFAULT).largestLeaf)
                        .isLessThanOrEqualTo(Shape.DEFAULT.leafRows());
            }
        });
    }

    /** Checks a stored tree against the stored index. */
    private static final class Checker {
        private final NavigableSet<ByteString> names = new TreeSet<>(Elements.ORDER);
        private final RankTree tree;
        private final Shape shape;
        private int nodes;
        private int height = -1;
        private long largestLeaf;

        Checker(MemoryState state, ByteString key, Shape shape) {
            this.shape = shape;
            var rows = elements(readOnly(state), key);
            tree = new SortedSetValue(rows, shape).ranks();
            rows.visit(SortedSetValue.ALL.from(), SortedSetValue.ALL.to(), false, (name, empty) -> names.add(name));
            check(tree.root(), SortedSetValue.ALL.from(), SortedSetValue.ALL.to(), 0);

            int[] stored = {0};
            rows.visit((name, value) -> ++stored[0] > 0);
            assertThat(stored[0]).as("no row is lost or left over").isEqualTo(2 * names.size() + nodes);
            assertThat(rows.size()).isEqualTo(stored[0]);
            assertThat(nodes == 0 || names.size() > shape.leafRows() / 2).isTrue();
        }

        private void check(Node node, ByteString from, ByteString to, int depth) {
            assertThat(node.count).isEqualTo(names.subSet(from, to).size()).isGreaterThan(depth == 0 ? -1 : 0);
            if (node.isLeaf()) {
                assertThat(height).as("all leaves have one depth").isIn(-1, depth);
                height = depth;
                largestLeaf = Math.max(largestLeaf, node.count);
                return;
            }
            nodes++;
            var children = tree.children(node);
            assertThat(children.size()).isBetween(depth == 0 && !children.get(0).isLeaf() ? 2 : 1, shape.fanOut());
            for (int i = 0; i < children.size(); i++) {
                assertThat(children.get(i).low.size()).isLessThanOrEqualTo(shape.boundBytes());
                check(
                        children.get(i),
                        i == 0 ? from : children.get(i).low,
                        i + 1 == children.size() ? to : children.get(i + 1).low,
                        depth + 1);
            }
        }
    }

    /** Runs one operation, and applies its changes as a replica does. */
    private void change(Shape shape, Consumer<SortedSetValue> operation) {
        var keys = KeySpaces.begin(state, NO_LIMIT);
        var set = open(keys, KEY, shape);
        operation.accept(set);
        set.save(KeyspaceEvent.ZADD);
        KeySpaces.commit(keys, state);
    }

    private void add(int from, int to) {
        assertThat(redis.call(IntStream.range(from, to)
                        .mapToObj(i -> i + " m" + i)
                        .collect(Collectors.joining(" ", "zadd k ", ""))))
                .isEqualTo((long) to - from);
    }

    private static KeySpace readOnly(MemoryState state) {
        return KeySpaces.readOnly(state, NO_LIMIT);
    }

    private static SortedSetValue open(KeySpace keys, ByteString key, Shape shape) {
        return new SortedSetValue(elements(keys, key), shape);
    }

    private static Elements elements(KeySpace keys, ByteString key) {
        try {
            return Elements.open(keys, key, VALUE_TYPE_SORTED_SET, 0);
        } catch (Rejected e) {
            throw new AssertionError(e);
        }
    }

    private static List<Entry> entries(SortedSetValue set, Window window) {
        var entries = new ArrayList<Entry>();
        set.visit(window, entries::add);
        return entries;
    }

    private static List<Entry> directed(List<Entry> entries, boolean reverse) {
        return reverse ? Lists.reverse(entries) : entries;
    }

    private static Entry entry(String member, double score) {
        return new Entry(bytes(member), score + 0.0);
    }

    private static ByteString bytes(String text) {
        return ByteString.copyFromUtf8(text);
    }

    private static String hex(ByteString bytes) {
        return HexFormat.of().formatHex(bytes.toByteArray());
    }
}
