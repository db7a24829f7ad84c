package io.aitta.redis.types;

import com.google.common.base.Suppliers;
import com.google.common.collect.Lists;
import com.google.common.hash.Hashing;
import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.kv.rows.BigEndian;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.MeteredRows;
import io.aitta.kv.types.Elements;
import io.aitta.kv.types.Extents;
import io.aitta.kv.types.GeneratedRows.Section;
import io.aitta.kv.types.Window;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.function.BiPredicate;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * The sorted set type. Its metadata is the summary of its {@link RankTree}, if it has one, and the {@link Extents} of its
 * index.
 *
 * <pre>
 *   'i' score member     empty: the index
 *   'j' id               a node of the rank tree
 *   'm' hash member      the score. The hash serves as the cursor of a scan
 * </pre>
 */
public final class SortedSetValue {
    private static final ByteString INDEX = ByteString.copyFromUtf8("i");
    public static final ByteString MEMBER = ByteString.copyFromUtf8("m");
    private static final int HASH_BYTES = Integer.BYTES;

    /**
     * When more members than this are removed at once, their index rows are deleted as one range, which halves the size
     * of the logged change.
     */
    private static final int MANY = 2 * Elements.FEW_ROWS;

    public static final Window ALL = Window.between(INDEX, RankTree.NODE);

    public record Entry(ByteString member, double score) {
        public static final Comparator<Entry> ORDER = (one, other) -> one.score == other.score
                ? Elements.ORDER.compare(one.member, other.member)
                : Double.compare(one.score, other.score);

        public static Entry ofIndex(ByteString name) {
            return new Entry(name.substring(1 + Scores.BYTES), Scores.decode(name, 1));
        }

        private ByteString indexName() {
            return name(INDEX, Scores.sortable(score), Scores.BYTES, member);
        }

        /** The hash of the member, an unsigned 32-bit number. Scans visit members in the order of their hashes. */
        public long hash() {
            return hashOf(member);
        }
    }

    private record Hashed(long hash, Entry entry) {
        static final Comparator<Hashed> ORDER = (one, other) -> one.hash == other.hash
                ? Elements.ORDER.compare(one.entry.member, other.entry.member)
                : Long.compare(one.hash, other.hash);

        ByteString memberName() {
            return name(MEMBER, hash, HASH_BYTES, entry.member);
        }
    }

    private final Elements rows;
    private final Extents index;
    private final RankTree ranks;

    public SortedSetValue(Elements rows) {
        this(rows, RankTree.Shape.DEFAULT);
    }

    SortedSetValue(Elements rows, RankTree.Shape shape) {
        this.rows = rows;
        var tree = RankTree.Summary.of(rows.metadata());
        index = new Extents(rows, rows.metadata().substring(tree.bytes()), (low, high) -> {
            double distance = Scores.decode(high, 1) - Scores.decode(low, 1);
            return Double.isNaN(distance) ? 0 : distance;
        });
        ranks = new RankTree(rows, index::visit, ALL, size(rows.size(), rows.metadata()), tree, shape);
    }

    /** See {@link Elements#save}. */
    public void save(KeyspaceEvent event) {
        // Shrink the extents before saving the tree. Both read rows, but only the tree can postpone its reads when it
        // nears its read budget.
        var extents = size() > 0 ? index.shrink() : ByteString.EMPTY;
        rows.setMetadata(ranks.save().encode().concat(extents));
        rows.save(event);
    }

    public long size() {
        return ranks.size();
    }

    /** The number of members of a sorted set, computed from the row count and the metadata in its header. */
    public static long size(long rows, ByteString metadata) {
        return (rows - RankTree.Summary.of(metadata).nodes()) / 2;
    }

    RankTree ranks() {
        return ranks;
    }

    public Optional<Double> score(ByteString member) {
        return rows.get(memberName(member)).map(score -> Scores.decode(score, 0));
    }

    /**
     * Like {@link #score} for each member: see {@link Elements#getAll}.
     *
     * @param members at least one, in the order of {@link #visitByHash}
     */
    public List<Optional<Double>> scores(List<ByteString> members) {
        var names = members.stream().map(SortedSetValue::memberName).toList();
        return Lists.transform(rows.getAll(names), found -> found.map(score -> Scores.decode(score, 0)));
    }

    // ---- ranges -------------------------------------------------------------------------------------------------

    public static Window byScore(double min, boolean excludesMin, double max, boolean excludesMax) {
        return Window.between(scoreBound(min, excludesMin), scoreBound(max, !excludesMax));
    }

    private static ByteString scoreBound(double score, boolean isAfter) {
        return INDEX.concat(BigEndian.encode(Scores.sortable(score) + (isAfter ? 1 : 0), Scores.BYTES));
    }

    /**
     * The window of the members from {@code from} (inclusive) to {@code to} (exclusive), in lexicographic order. A null
     * bound stands for the position after all members.
     */
    public Window byMember(@Nullable ByteString from, @Nullable ByteString to) {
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

    /**
     * The index name of the first entry whose member is not below {@code member}, found by a linear search. Redis
     * leaves lexicographic ranges undefined if the scores differ, but they do work in Redis if the order by score
     * agrees with the order by member.
     */
    private ByteString firstNotBefore(ByteString member) {
        var found = new ArrayList<Entry>(1);
        visit(ALL, entry -> Elements.ORDER.compare(entry.member(), member) < 0 || !found.add(entry));
        return found.isEmpty() ? ALL.to() : found.get(0).indexName();
    }

    /**
     * The window of {@code count} members from a rank on. If {@code reverse}, ranks are counted from the highest score.
     *
     * @param first a rank that exists, unless {@code count} is 0
     */
    public Window byRank(long first, long count, boolean reverse) {
        var all = ALL.directed(reverse);
        return first <= size() / 2 || count == 0
                ? all.limited(first, count)
                : all.beginningAt(ranks.nameAt(reverse ? size() - 1 - first : first), count);
    }

    /** @param rank must exist */
    public Entry get(long rank) {
        return Entry.ofIndex(ranks.nameAt(rank));
    }

    /** @param visitor returns whether to continue */
    public void visit(Window window, Predicate<Entry> visitor) {
        ranks.seek(window).visit(index::visit, (name, empty) -> visitor.test(Entry.ofIndex(name)));
    }

    /**
     * Visits the index rows whose names are at least {@code from}, which may be any byte string. {@link Entry#ofIndex}
     * decodes the names.
     */
    public void visitIndex(ByteString from, BiPredicate<ByteString, ByteString> visitor) {
        index.visit(Elements.ORDER.compare(from, INDEX) < 0 ? INDEX : from, RankTree.NODE, false, visitor);
    }

    /** The number of members between the bounds of a window, whatever its offset and limit. */
    public long count(Window window) {
        return ranks.count(window.from(), window.to());
    }

    private boolean coversAll(Window window) {
        return window.offset() == 0
                && window.limit() >= size()
                && Elements.ORDER.compare(window.to(), ALL.nameAt(index::visit, size() - 1, size())) > 0
                && Elements.ORDER.compare(window.from(), ALL.nameAt(index::visit, 0, size())) <= 0;
    }

    /** @param entry must exist */
    public long rank(Entry entry, boolean reverse) {
        long rank = ranks.rank(entry.indexName());
        return reverse ? size() - 1 - rank : rank;
    }

    /** Visits members in the order of their {@link Entry#hash hashes}. Returns whether the visitor stopped. */
    public boolean visitByHash(long firstHash, Predicate<Entry> visitor) {
        return rows.visit(
                MEMBER.concat(BigEndian.encode(firstHash, HASH_BYTES)),
                null,
                false,
                (name, score) -> visitor.test(new Entry(name.substring(1 + HASH_BYTES), Scores.decode(score, 0))));
    }

    // ---- writing ------------------------------------------------------------------------------------------------

    /** Adds a member that is known to be new. */
    public void insert(Entry entry) {
        rows.insert(memberName(entry.member()), Scores.encode(entry.score()));
        var name = entry.indexName();
        index.insert(name);
        ranks.add(name, 1);
    }

    /**
     * Fills an empty replacement: see {@link io.aitta.kv.types.GeneratedRows}. The set must then be saved without further changes.
     *
     * @param entries distinct members in {@link Entry#ORDER}; must not be modified afterwards
     */
    public void fill(List<Entry> entries) {
        if (entries.size() <= MANY) {
            entries.forEach(this::insert);
            return;
        }
        int size = entries.size();
        long bytes = entries.stream()
                .mapToLong(entry -> 1 + Scores.BYTES + entry.member().size())
                .sum();
        var indexNames = Lists.transform(entries, Entry::indexName);
        Supplier<List<Hashed>> byHash = Suppliers.memoize(() -> entries.stream()
                .map(entry -> new Hashed(entry.hash(), entry))
                .sorted(Hashed.ORDER)
                .toList());
        rows.generate(List.of(
                new Section(INDEX, size, bytes, indexNames::get, at -> ByteString.EMPTY),
                new Section(
                        MEMBER,
                        size,
                        bytes + (long) size * HASH_BYTES,
                        at -> byHash.get().get(at).memberName(),
                        at -> Scores.encode(byHash.get().get(at).entry().score()))));
        index.cover(
                indexNames, at -> entries.get(at).score() - entries.get(at - 1).score());
        ranks.fill(indexNames);
    }

    /** Removes a member that is known to exist with this score. */
    public void remove(Entry entry) {
        rows.remove(memberName(entry.member()));
        var name = entry.indexName();
        index.remove(name);
        ranks.add(name, -1);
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
            ranks.clear();
        } else {
            take(window);
        }
        return before - size();
    }

    /** Removes the members in a window, and returns them. */
    public List<Entry> take(Window window) {
        var entries = new ArrayList<Entry>();
        long[] bytes = {0};
        visit(window, entry -> {
            int size = MeteredRows.ROW_OVERHEAD + entry.member().size();
            bytes[0] += size;
            rows.hold(bytes[0], size);
            return entries.add(entry);
        });
        if (entries.size() > MANY) {
            for (var entry : entries) {
                rows.remove(memberName(entry.member()));
                ranks.add(entry.indexName(), -1);
            }
            index.removeConsecutive(
                    Lists.transform(window.reverse() ? Lists.reverse(entries) : entries, Entry::indexName));
        } else {
            entries.forEach(this::remove);
        }
        return entries;
    }

    /** The member that a row stands for; empty for a row of the index or the tree. */
    public static Optional<ByteString> memberOf(ByteString name) {
        return name.startsWith(MEMBER) && name.size() > HASH_BYTES
                ? Optional.of(name.substring(1 + HASH_BYTES))
                : Optional.empty();
    }

    private static ByteString memberName(ByteString member) {
        return name(MEMBER, hashOf(member), HASH_BYTES, member);
    }

    private static ByteString name(ByteString kind, long number, int numberBytes, ByteString member) {
        byte[] name = new byte[1 + numberBytes + member.size()];
        name[0] = kind.byteAt(0);
        BigEndian.write(number, numberBytes, name, 1);
        member.copyTo(name, 1 + numberBytes);
        return UnsafeByteOperations.unsafeWrap(name);
    }

    private static long hashOf(ByteString member) {
        return Hashing.murmur3_32_fixed().hashBytes(member.toByteArray()).padToLong();
    }
}
