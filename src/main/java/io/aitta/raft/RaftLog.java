package io.aitta.raft;

import io.aitta.common.Invariant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * A replica's Raft log. It starts after its <em>base</em>, the last entry that was trimmed or replaced by a snapshot.
 * It knows the term and the approximate size of every entry, in memory that grows only with the number of terms and
 * with the bytes since the last checkpoint. The commands of applied entries are removed from memory ({@link #evict}),
 * and are then only in the binlog.
 */
public final class RaftLog {
    /** A run of entries of one term. */
    public record Run(LogIndex first, LogIndex last, Term term, long bytes) {}

    /**
     * A {@link Span} takes further entries up to this many bytes. This bounds the error of {@link #bytesAfter} for
     * recent entries.
     */
    private static final int SPAN_BYTES = 256 << 10;

    /**
     * This many of the newest spans are never merged. The protocol needs accurate sizes only for recent entries, to
     * decide whether a peer has nearly caught up.
     */
    private static final int RECENT_SPANS = 32;

    /** The array behind {@link #commands} is shrunk when more than this many commands are evicted at once. */
    private static final int USUAL_COMMANDS = 256;

    /**
     * Consecutive entries of one term. Only their total size is stored, so they are assumed to be of equal size. A span
     * begins after the previous span, or after the log's base.
     *
     * @param last the index of the last entry
     * @param endOffset the cumulative size in bytes of the log up to entry {@code last}, from an arbitrary origin
     */
    private record Span(LogIndex last, Term term, long endOffset) {}

    private LogIndex base = LogIndex.ZERO;
    private Term baseTerm = Term.ZERO;
    private Membership baseMembership = Membership.NONE;
    /** The cumulative size of the log at its base, from the same origin as {@link Span#endOffset}. */
    private long baseOffset;
    /** The spans that cover all entries after the base, in log order. */
    private final ArrayList<Span> spans = new ArrayList<>();
    /** The commands that are in memory: those of the entries after {@link #evictedTo()}, up to the end of the log. */
    private final ArrayList<Command> commands = new ArrayList<>();
    /** The membership changes after the base, by log index. */
    private final TreeMap<LogIndex, Membership> memberships = new TreeMap<>();

    public LogIndex base() {
        return base;
    }

    public Term baseTerm() {
        return baseTerm;
    }

    public Membership baseMembership() {
        return baseMembership;
    }

    public Map<LogIndex, Membership> memberships() {
        return memberships;
    }

    public LogIndex lastIndex() {
        return spans.isEmpty() ? base : spans.get(spans.size() - 1).last();
    }

    public Term lastTerm() {
        return spans.isEmpty() ? baseTerm : spans.getLast().term();
    }

    /** The newest membership in the log, committed or not. */
    public Membership membership() {
        return memberships.isEmpty() ? baseMembership : memberships.lastEntry().getValue();
    }

    /** The membership in effect at {@code index}, which must not be before the base. */
    public Membership membershipAt(LogIndex index) {
        var entry = memberships.floorEntry(index);
        return entry == null ? baseMembership : entry.getValue();
    }

    /** The index of the entry with the newest membership; the base if no entry above it changes the membership. */
    public LogIndex membershipIndex() {
        return memberships.isEmpty() ? base : memberships.lastKey();
    }

    /** Whether {@code index} is between the base and the last entry, inclusive, so that its term is known. */
    public boolean covers(LogIndex index) {
        return index.compareTo(base) >= 0 && index.compareTo(lastIndex()) <= 0;
    }

    /** @throws IllegalStateException unless {@link #covers} */
    public Term termAt(LogIndex index) {
        if (!covers(index)) {
            throw Invariant.broken("term of %s asked of a log %s..%s", index, base, lastIndex());
        }
        return index.equals(base) ? baseTerm : spans.get(spanOf(index)).term();
    }

    /** Whether the entry at {@code index} is in memory with its command. */
    public boolean isResident(LogIndex index) {
        return index.isAfter(evictedTo()) && index.compareTo(lastIndex()) <= 0;
    }

    /** @throws IllegalStateException unless {@link #isResident} */
    public Entry entry(LogIndex index) {
        if (!isResident(index)) {
            throw Invariant.broken(
                    "entry %s asked of a log %s..%s, evicted to %s", index, base, lastIndex(), evictedTo());
        }
        return new Entry(index, termAt(index), commands.get((int)
                (index.value() - evictedTo().value() - 1)));
    }

    /**
     * The entries from {@code from} to {@code to}: as many as fit into {@code maxBytes}, but at least one. All must be
     * in memory.
     */
    List<Entry> entries(LogIndex from, LogIndex to, int maxBytes) {
        var result = new ArrayList<Entry>();
        long bytes = 0;
        for (var index = from; index.compareTo(to) <= 0; index = index.next()) {
            var entry = entry(index);
            bytes += entry.size();
            if (!result.isEmpty() && bytes > maxBytes) {
                break;
            }
            result.add(entry);
        }
        return result;
    }

    /** The approximate bytes of the entries after {@code index}, which the log must {@link #covers cover}. */
    public long bytesAfter(LogIndex index) {
        return offsetOf(lastIndex()) - offsetOf(index);
    }

    public List<Run> runs() {
        var runs = new ArrayList<Run>();
        var first = base.next();
        long offset = baseOffset;
        for (int i = 0; i < spans.size(); i++) {
            var span = spans.get(i);
            if (i == spans.size() - 1 || !spans.get(i + 1).term().equals(span.term())) {
                var last = span.last();
                runs.add(new Run(first, last, span.term(), span.endOffset() - offset));
                first = last.next();
                offset = span.endOffset();
            }
        }
        return runs;
    }

    void bootstrap(Membership membership) {
        Invariant.check(
                baseMembership.equals(Membership.NONE), "bootstrapped twice: %s, then %s", baseMembership, membership);
        baseMembership = membership;
    }

    void append(List<Entry> entries) {
        truncateFrom(entries.get(0).index());
        for (var entry : entries) {
            Invariant.check(entry.index().equals(lastIndex().next()), "entry %s after %s", entry.index(), lastIndex());
            Invariant.check(!lastTerm().isNewerThan(entry.term()), "term %s after %s", entry.term(), lastTerm());
            int last = spans.size() - 1;
            var span = new Span(
                    entry.index(),
                    entry.term(),
                    endOffsetOf(last) + entry.command().size());
            if (last >= 0
                    && spans.get(last).term().equals(span.term())
                    && span.endOffset() - endOffsetOf(last - 1) <= SPAN_BYTES) {
                spans.set(last, span);
            } else {
                spans.add(span);
            }
            commands.add(entry.command());
            if (entry.command() instanceof Command.ChangeMembership change) {
                memberships.put(entry.index(), change.membership());
            }
        }
    }

    private void truncateFrom(LogIndex index) {
        Invariant.check(index.isAfter(base), "cut from %s, at or below the base %s", index, base);
        if (index.isAfter(lastIndex())) {
            return;
        }
        var kept = index.plus(-1);
        int keptCommands = (int) Math.max(0, kept.value() - evictedTo().value());
        commands.subList(keptCommands, commands.size()).clear();
        if (kept.equals(base)) {
            spans.clear();
        } else {
            var shortened = new Span(kept, termAt(kept), offsetOf(kept));
            spans.subList(spanOf(kept), spans.size()).clear();
            spans.add(shortened);
        }
        memberships.tailMap(index, true).clear();
    }

    /** Forgets the entries up to {@code index}, which becomes the base. */
    void trimTo(LogIndex index) {
        if (!index.isAfter(base)) {
            return;
        }
        var term = termAt(index);
        var membership = membershipAt(index);
        long offset = offsetOf(index);
        evict(index);
        spans.removeIf(span -> !span.last().isAfter(index));
        memberships.headMap(index, true).clear();
        base = index;
        baseTerm = term;
        baseMembership = membership;
        baseOffset = offset;
    }

    /**
     * Saves memory by merging adjacent spans of the same term. The newest {@link #RECENT_SPANS} spans are left alone.
     */
    void mergeOldSpans() {
        int old = spans.size() - RECENT_SPANS;
        var kept = new ArrayList<Span>();
        for (int i = 0; i < spans.size(); i++) {
            if (i + 1 >= old || !spans.get(i).term().equals(spans.get(i + 1).term())) {
                kept.add(spans.get(i));
            }
        }
        spans.clear();
        spans.addAll(kept);
        spans.trimToSize();
    }

    /** Removes all entries and sets a new base. */
    void reset(LogIndex index, Term term, Membership membership) {
        spans.clear();
        commands.clear();
        memberships.clear();
        base = index;
        baseTerm = term;
        baseMembership = membership;
    }

    /**
     * Restores the state that {@link #runs()} and {@link #memberships()} returned, without commands in memory. Call
     * this only after {@link #reset}.
     */
    void restore(List<Run> runs, Map<LogIndex, Membership> changes) {
        for (var run : runs) {
            long count = run.last().value() - run.first().value() + 1;
            if (count > 0) {
                spans.add(new Span(lastIndex().plus(count), run.term(), endOffsetOf(spans.size() - 1) + run.bytes()));
            }
        }
        memberships.putAll(changes);
    }

    /** The index of the last entry whose command is not in memory; the base if all commands are in memory. */
    public LogIndex evictedTo() {
        return lastIndex().plus(-commands.size());
    }

    /**
     * Puts commands that were read from the binlog back into memory after a restart. The entries must reach
     * {@link #evictedTo()}. Entries that a later append has replaced are skipped.
     *
     * @param entries in ascending order
     */
    public void fill(List<Entry> entries) {
        var newestFirst = new ArrayList<Command>();
        var wanted = evictedTo();
        for (int i = entries.size() - 1; i >= 0 && wanted.isAfter(base); i--) {
            var entry = entries.get(i);
            if (entry.index().equals(wanted) && entry.term().equals(termAt(wanted))) {
                newestFirst.add(entry.command());
                wanted = wanted.plus(-1);
            }
        }
        Collections.reverse(newestFirst);
        commands.addAll(0, newestFirst);
    }

    /** Removes the commands up to {@code limit} from memory. */
    void evict(LogIndex limit) {
        int count = (int) Math.max(
                0, Math.min(commands.size(), limit.value() - evictedTo().value()));
        if (count > 0) {
            commands.subList(0, count).clear();
        }
        if (count > USUAL_COMMANDS) {
            commands.trimToSize();
        }
    }

    /** The position in {@link #spans} of the span that contains an entry. The entry must be after the base. */
    private int spanOf(LogIndex index) {
        int low = 0;
        int high = spans.size() - 1;
        while (low < high) {
            int middle = (low + high) >>> 1;
            if (spans.get(middle).last().value() >= index.value()) {
                high = middle;
            } else {
                low = middle + 1;
            }
        }
        return low;
    }

    /** @param position in {@link #spans}; -1 for the base */
    private long endOffsetOf(int position) {
        return position < 0 ? baseOffset : spans.get(position).endOffset();
    }

    /** The offset of the end of an entry: see {@link Span#endOffset}. Within a span, it is interpolated. */
    private long offsetOf(LogIndex index) {
        Invariant.check(covers(index), "size of %s asked of a log %s..%s", index, base, lastIndex());
        if (index.equals(base)) {
            return baseOffset;
        }
        int position = spanOf(index);
        var span = spans.get(position);
        long before =
                position == 0 ? base.value() : spans.get(position - 1).last().value();
        long startOffset = endOffsetOf(position - 1);
        // In floating point, because the bytes of a merged span times its entries can exceed a long.
        double scaled = (double) (span.endOffset() - startOffset) * (index.value() - before);
        return startOffset + Math.round(scaled / (span.last().value() - before));
    }
}
