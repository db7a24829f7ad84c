package io.aitta.redis.types;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.common.SizeLimits;
import io.aitta.kv.rows.BigEndian;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.types.Elements;
import java.util.List;
import java.util.Optional;
import java.util.TreeSet;
import java.util.function.Predicate;

/**
 * The set type. Members are numbered from 0 without gaps: when a member is removed, the last member takes over its
 * number. So a random member is one lookup, exactly uniform and independent of tombstones, and a number can be the
 * cursor of a scan.
 *
 * <pre>
 *   'i' number     the member
 *   'm' member     its number
 * </pre>
 */
public final class SetValue {
    private static final ByteString INDEX = ByteString.copyFromUtf8("i");
    public static final ByteString MEMBER = ByteString.copyFromUtf8("m");

    private final Elements rows;

    public SetValue(Elements rows) {
        this.rows = rows;
    }

    /** See {@link Elements#save}. */
    public void save(KeyspaceEvent event) {
        rows.save(event);
    }

    public long size() {
        return rows.size() / 2;
    }

    public boolean contains(ByteString member) {
        return rows.get(MEMBER.concat(member)).isPresent();
    }

    /**
     * Like {@link #contains} for each member: see {@link Elements#getAll}.
     *
     * @param members at least one, in the order of {@link #visit}
     */
    public List<Boolean> containsEach(List<ByteString> members) {
        return Lists.transform(rows.getAll(members.stream().map(MEMBER::concat).toList()), Optional::isPresent);
    }

    public ByteString get(long number) {
        return rows.get(INDEX.concat(encode(number))).orElseThrow();
    }

    /** Visits members in byte order, from {@code first} on. That order is stable while the set changes. */
    public void visit(ByteString first, Predicate<ByteString> visitor) {
        // Try to read a small set through its 'i' rows, and sort it here. There may be many tombstones among the 'm'
        // rows, but there are none between the 'i' rows, which have no gaps.
        var few = new TreeSet<>(Elements.ORDER);
        if (size() <= Elements.FEW_ROWS) {
            visitBelow(
                    size(), member -> member.size() <= SizeLimits.FIELDS_READ / Elements.FEW_ROWS && few.add(member));
        }
        if (few.size() < size()) {
            rows.visit(MEMBER.concat(first), null, false, (name, number) -> visitor.test(name.substring(1)));
            return;
        }
        for (var member : few.tailSet(first)) {
            if (!visitor.test(member)) {
                return;
            }
        }
    }

    /**
     * Visits the members whose numbers are below {@code number}, the highest first. A member's number can only
     * decrease, so a scan that descends page by page misses no member.
     */
    public void visitBelow(long number, Predicate<ByteString> visitor) {
        rows.visit(INDEX, INDEX.concat(encode(number)), true, (name, member) -> visitor.test(member));
    }

    /** Returns whether the member is new. */
    public boolean add(ByteString member) {
        if (contains(member)) {
            return false;
        }
        var number = encode(size());
        rows.insert(INDEX.concat(number), member);
        rows.insert(MEMBER.concat(member), number);
        return true;
    }

    /** Returns whether the member existed. */
    public boolean remove(ByteString member) {
        var number = rows.get(MEMBER.concat(member));
        if (number.isEmpty()) {
            return false;
        }
        var last = encode(size() - 1);
        if (!number.get().equals(last)) {
            var moved = get(size() - 1);
            rows.update(INDEX.concat(number.get()), moved);
            rows.update(MEMBER.concat(moved), number.get());
        }
        rows.remove(INDEX.concat(last));
        rows.remove(MEMBER.concat(member));
        return true;
    }

    /** The member that a row stands for; empty for a row of the index. */
    public static Optional<ByteString> memberOf(ByteString name) {
        return name.startsWith(MEMBER) ? Optional.of(name.substring(1)) : Optional.empty();
    }

    private static ByteString encode(long number) {
        int checked = Math.toIntExact(number);
        return BigEndian.encode(checked, Integer.BYTES);
    }
}
