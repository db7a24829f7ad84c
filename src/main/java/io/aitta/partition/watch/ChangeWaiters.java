package io.aitta.partition.watch;

import io.aitta.core.kv.KeySpan;
import io.aitta.proto.record.v1.Change;
import io.aitta.store.ReplicaStore.Changed;
import io.aitta.store.ReplicaStore.Changes;
import java.util.ArrayDeque;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;

/**
 * The questions that wait for new changes of one partition, and the newest changes. Each new change is matched once for all
 * questions: questions about the same span share the result, and questions about single keys are found by the keys that
 * changed. Not thread-safe.
 */
final class ChangeWaiters {
    /** The bytes of new changes that are kept in memory for watchers that ask a moment late. */
    static final long RECENT_BYTES = 256 << 10;
    /**
     * After this number of entries without a match, a watcher is told the new index, so that its token does not expire.
     */
    static final long PROGRESS_ENTRIES = 1_000;

    static final long PROGRESS_BYTES = 4 << 20;

    private final Map<KeySpan, Set<ChangeQuestion>> keys = new HashMap<>();
    private final Map<KeySpan, Set<ChangeQuestion>> ranges = new HashMap<>();
    private int size;

    /** All changes after {@link #recentAfter} up to {@link #tail}. */
    private final ArrayDeque<Changed> recent = new ArrayDeque<>();

    private long recentBytes;
    private long recentAfter;
    private long tail;
    private long progressAt;
    private long bytesSinceProgress;

    /** The index up to which all waiting questions have seen the changes. */
    long tail() {
        return tail;
    }

    int size() {
        return size;
    }

    /** Whether the changes in memory go back to this index. If not, the caller must read the store. */
    boolean reaches(long after) {
        return after >= recentAfter;
    }

    /** Starts from another index, without knowledge of earlier changes. */
    void beginAt(long index) {
        recent.clear();
        recentBytes = 0;
        recentAfter = index;
        tail = index;
        progressAt = index;
        bytesSinceProgress = 0;
    }

    /** Answers a question from the changes in memory, or lets it wait. {@link #reaches} must be true for its index. */
    void add(ChangeQuestion question) {
        if (question.after < tail) {
            var news = recent.stream()
                    .filter(entry -> entry.index() > question.after)
                    .map(entry -> entry.within(question.span))
                    .filter(entry -> entry.changes().getChangesCount() > 0)
                    .toList();
            if (!news.isEmpty()) {
                question.answer(new ChangeAccess.Answer.Changed(limited(news, tail, question.maxBytes)));
                return;
            }
            question.after = tail;
        }
        if (groups(question)
                .computeIfAbsent(question.span, span -> new LinkedHashSet<>())
                .add(question)) {
            size++;
        }
    }

    void remove(ChangeQuestion question) {
        var groups = groups(question);
        var group = groups.get(question.span);
        if (group != null && group.remove(question)) {
            size--;
            if (group.isEmpty()) {
                groups.remove(question.span);
            }
        }
    }

    /** Removes and returns all waiting questions. */
    List<ChangeQuestion> removeAll() {
        var all = all().toList();
        keys.clear();
        ranges.clear();
        size = 0;
        return all;
    }

    /** The highest index from which a question asks. */
    long furthest() {
        return all().mapToLong(question -> question.after).max().orElse(0);
    }

    private Stream<ChangeQuestion> all() {
        return Stream.concat(keys.values().stream(), ranges.values().stream()).flatMap(Set::stream);
    }

    private Map<KeySpan, Set<ChangeQuestion>> groups(ChangeQuestion question) {
        return isKey(question.span) ? keys : ranges;
    }

    private static boolean isKey(KeySpan span) {
        return span.to().size() == span.from().size() + 1
                && span.to().startsWith(span.from())
                && span.to().byteAt(span.from().size()) == 0;
    }

    // ---- new changes --------------------------------------------------------------------------------------------

    /** @param news all changes after {@link #tail}, of any key */
    void take(Changes news) {
        remember(news);
        if (!news.entries().isEmpty()) {
            var touched = new LinkedHashSet<>(ranges.keySet());
            if (!keys.isEmpty()) {
                news.entries().forEach(entry -> entry.changes().getChangesList().forEach(change -> {
                    if (change.getKind() == Change.Kind.RANGE_DELETED) {
                        var range = new KeySpan(change.getKey(), change.getTo());
                        keys.keySet().stream()
                                .filter(span -> range.contains(span.from()))
                                .forEach(touched::add);
                    } else {
                        touched.add(KeySpan.ofKey(change.getKey()));
                    }
                }));
            }
            touched.forEach(span -> show(span, news));
        }
        tail = news.lookedAtTo();
        if (tail - progressAt >= PROGRESS_ENTRIES || bytesSinceProgress >= PROGRESS_BYTES) {
            tellProgress();
        }
    }

    private void remember(Changes news) {
        for (var entry : news.entries()) {
            long bytes = entry.changes().getSerializedSize();
            recent.addLast(entry);
            recentBytes += bytes;
            bytesSinceProgress += bytes;
        }
        while (recentBytes > RECENT_BYTES) {
            var oldest = recent.removeFirst();
            recentBytes -= oldest.changes().getSerializedSize();
            recentAfter = oldest.index();
        }
    }

    private void show(KeySpan span, Changes news) {
        var group = keys.containsKey(span) ? keys.get(span) : ranges.get(span);
        if (group == null) {
            return;
        }
        var inSpan = news.entries().stream()
                .map(entry -> entry.within(span))
                .filter(entry -> entry.changes().getChangesCount() > 0)
                .toList();
        if (inSpan.isEmpty()) {
            return;
        }
        for (var question : List.copyOf(group)) {
            // Some questions ask for changes after an index that this node has not reached yet.
            var wanted = question.after < inSpan.get(0).index()
                    ? inSpan
                    : inSpan.stream()
                            .filter(entry -> entry.index() > question.after)
                            .toList();
            if (!wanted.isEmpty()) {
                remove(question);
                question.answer(new ChangeAccess.Answer.Changed(limited(wanted, news.lookedAtTo(), question.maxBytes)));
            }
        }
    }

    private void tellProgress() {
        progressAt = tail;
        bytesSinceProgress = 0;
        for (var question : all().filter(waiting -> waiting.after < tail).toList()) {
            remove(question);
            question.answer(new ChangeAccess.Answer.Changed(new Changes(List.of(), tail)));
        }
    }

    private static Changes limited(List<Changed> entries, long lookedAtTo, int maxBytes) {
        long bytes = 0;
        for (int i = 0; i < entries.size(); i++) {
            bytes += entries.get(i).changes().getSerializedSize();
            if (bytes > maxBytes && i > 0) {
                return new Changes(
                        List.copyOf(entries.subList(0, i)), entries.get(i - 1).index());
            }
        }
        return new Changes(entries, lookedAtTo);
    }
}
