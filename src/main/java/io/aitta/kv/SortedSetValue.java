package io.aitta.kv;

import com.google.common.collect.Lists;
import com.google.common.hash.Hashing;
import com.google.protobuf.ByteString;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import java.util.random.RandomGenerator;

/**
 * The sorted set type. Its metadata is the {@link Extents} of its index. Ranks are not stored: they are counted.
 *
 * <pre>
 *   'i' score member     empty: the index
 *   'm' hash member      the score. The hash serves as the cursor of a scan, and for finding a random member
 * </pre>
 */
public final class SortedSetValue {
    private static final ByteString INDEX = ByteString.copyFromUtf8("i");
    private static final ByteString MEMBER = ByteString.copyFromUtf8("m");
    private static final int HASH_BYTES = Integer.BYTES;

    /** A random member is chosen among this many neighbors, which evens out the gaps between hashes, as in Redis. */
    private static final int RANDOM_CANDIDATES = 32;

    private static final int RANK_STRIDE = 100;

    /** The index rows of more members are deleted as a range, which halves the size of the change. */
    private static final int MANY = 2 * Elements.FEW_ROWS;

    public static final Window ALL = Window.between(INDEX, MEMBER);

    public record Entry(ByteString member, double score) {
        public static final Comparator<Entry> ORDER = Comparator.<Entry>comparingDouble(entry -> entry.score + 0.0)
                .thenComparing(Entry::member, Elements.ORDER);

        private static Entry ofIndex(ByteString name) {
            return new Entry(name.substring(1 + Scores.BYTES), Scores.decode(name, 1));
        }

        private ByteString indexName() {
            return INDEX.concat(Scores.encode(score)).concat(member);
        }

        /** An unsigned 32-bit number. */
        public long hash() {
            return hashOf(member);
        }
    }

    private final Elements rows;
    private final Extents index;

    public SortedSetValue(Elements rows) {
        this.rows = rows;
        index = new Extents(rows, rows.metadata(), (low, high) -> {
            double distance = Scores.decode(high, 1) - Scores.decode(low, 1);
            return Double.isNaN(distance) ? 0 : distance;
        });
    }

    /** See {@link Elements#save}. */
    public void save(String event) {
        if (size() > 0) {
            rows.setMetadata(index.shrink());
        }
        rows.save(event);
    }

    public long size() {
        return rows.size() / 2;
    }

    public Optional<Double> score(ByteString member) {
        return rows.get(memberName(member)).map(score -> Scores.decode(score, 0));
    }

    // ---- ranges -------------------------------------------------------------------------------------------------

    public static Window byScore(double min, boolean excludesMin, double max, boolean excludesMax) {
        return Window.between(scoreBound(min, excludesMin), scoreBound(max, !excludesMax));
    }

    private static ByteString scoreBound(double score, boolean isAfter) {
        return INDEX.concat(Elements.bigEndian(Scores.sortable(score) + (isAfter ? 1 : 0), Scores.BYTES));
    }

    /** The members from {@code from} (inclusive) to {@code to} (exclusive). Null is after all members. */
    public Window byMember(ByteString from, ByteString to) {
        if (size() == 0) {
            return Window.EMPTY;
        }
        double lowest = Entry.ofIndex(ALL.nameAt(index::visit, 0, size())).score();
        double highest =
                Entry.ofIndex(ALL.nameAt(index::visit, size() - 1, size())).score();
        UnaryOperator<ByteString> bound = member -> member == null
                ? ALL.to()
                : lowest == highest ? new Entry(member, lowest).indexName() : firstNotBefore(member);
        return Window.between(bound.apply(from), bound.apply(to));
    }

    /** Redis does not define such ranges for unequal scores, but they work there if both orders agree. */
    private ByteString firstNotBefore(ByteString member) {
        var found = new ArrayList<Entry>(1);
        visit(ALL, (entry, rest) -> Elements.ORDER.compare(entry.member(), member) < 0 || !found.add(entry));
        return found.isEmpty() ? ALL.to() : found.get(0).indexName();
    }

    /** @param first a rank that exists, unless {@code count} is 0 */
    public Window byRank(long first, long count, boolean reverse) {
        var all = ALL.directed(reverse);
        return first <= size() / 2 || count == 0
                ? all.limited(first, count)
                : all.beginningAt(all.nameAt(index::visit, first, size()), count);
    }

    public void visit(Window window, Window.Visitor<Entry> visitor) {
        window.visit(index::visit, (name, empty) -> Entry.ofIndex(name), visitor);
    }

    public long count(Window window) {
        if (size() > Elements.FEW_ROWS && coversAll(window)) {
            return size();
        }
        long[] count = {0};
        window.visit(index::visit, (name, empty) -> name, (name, rest) -> ++count[0] > 0);
        return count[0];
    }

    private boolean coversAll(Window window) {
        return window.offset() == 0
                && window.limit() >= size()
                && Elements.ORDER.compare(window.to(), ALL.nameAt(index::visit, size() - 1, size())) > 0
                && Elements.ORDER.compare(window.from(), ALL.nameAt(index::visit, 0, size())) <= 0;
    }

    /** Counts the members on both sides in turns, until one side ends. */
    public long rank(Entry entry, boolean reverse) {
        var name = entry.indexName();
        Window[] sides = {Window.between(ALL.from(), name), Window.between(Elements.after(name), ALL.to())};
        int wanted = reverse ? 1 : 0;
        for (long turn = 0; ; turn++) {
            int side = (int) ((wanted + turn) % 2);
            var window = sides[side];
            visit(window.limited(RANK_STRIDE, 1), (next, rest) -> {
                sides[side] = rest;
                return false;
            });
            if (sides[side] == window) {
                long count = turn / 2 * RANK_STRIDE + count(window.limited(0, RANK_STRIDE));
                return side == wanted ? count : size() - 1 - count;
            }
        }
    }

    /** Visits members in the order of their {@link Entry#hash hashes}. Returns whether the visitor stopped. */
    public boolean visitByHash(long firstHash, Predicate<Entry> visitor) {
        return rows.visit(
                MEMBER.concat(Elements.bigEndian(firstHash, HASH_BYTES)),
                null,
                false,
                (name, score) -> visitor.test(new Entry(name.substring(1 + HASH_BYTES), Scores.decode(score, 0))));
    }

    /** A member of a large set, with nearly equal chances for all. */
    public Entry any(RandomGenerator random) {
        int[] skipped = {random.nextInt(RANDOM_CANDIDATES)};
        var found = new ArrayList<Entry>(1);
        Predicate<Entry> chooser = entry -> skipped[0]-- > 0 || !found.add(entry);
        if (!visitByHash(Integer.toUnsignedLong(random.nextInt()), chooser)) {
            visitByHash(0, chooser);
        }
        return found.get(0);
    }

    // ---- writing ------------------------------------------------------------------------------------------------

    /** Adds a member that is known to be new. */
    public void insert(Entry entry) {
        rows.insert(memberName(entry.member()), Scores.encode(entry.score()));
        index.insert(entry.indexName());
    }

    /** Removes a member that is known to exist with this score. */
    public void remove(Entry entry) {
        rows.remove(memberName(entry.member()));
        index.remove(entry.indexName());
    }

    /** Returns whether the member existed. */
    public boolean remove(ByteString member) {
        var score = score(member);
        score.ifPresent(old -> remove(new Entry(member, old)));
        return score.isPresent();
    }

    /** Removes the members in a window, and returns their number. */
    public long remove(Window window) {
        long before = size();
        if (before > Elements.FEW_ROWS && coversAll(window)) {
            rows.clear();
        } else {
            take(window);
        }
        return before - size();
    }

    /** Removes the members in a window, and returns them. */
    public List<Entry> take(Window window) {
        var entries = new ArrayList<Entry>();
        long[] bytes = {0};
        visit(window, (entry, rest) -> {
            int size = MeteredRows.ROW_OVERHEAD + entry.member().size();
            bytes[0] += size;
            rows.hold(bytes[0], size);
            return entries.add(entry);
        });
        if (entries.size() > MANY) {
            entries.forEach(entry -> rows.remove(memberName(entry.member())));
            index.removeConsecutive(
                    Lists.transform(window.reverse() ? Lists.reverse(entries) : entries, Entry::indexName));
        } else {
            entries.forEach(this::remove);
        }
        return entries;
    }

    /** The member that a row stands for; empty for a row of the index. */
    static Optional<ByteString> memberOf(ByteString name) {
        return name.startsWith(MEMBER) && name.size() > HASH_BYTES
                ? Optional.of(name.substring(1 + HASH_BYTES))
                : Optional.empty();
    }

    private static ByteString memberName(ByteString member) {
        return MEMBER.concat(Elements.bigEndian(hashOf(member), HASH_BYTES)).concat(member);
    }

    private static long hashOf(ByteString member) {
        return Hashing.murmur3_32_fixed().hashBytes(member.toByteArray()).padToLong();
    }
}
