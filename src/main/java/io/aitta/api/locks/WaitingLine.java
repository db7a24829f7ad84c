package io.aitta.api.locks;

import com.google.common.base.Splitter;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/**
 * The queue of a lock. It is stored as its history, with one line for each change, so that nodes can append changes without
 * conflicts. Each waiter has an <em>owner</em>: the {@link RecordWaiters} of the node that serves the waiter's call.
 *
 * <pre>
 * + ID OWNER    the waiter joins at the end; if it is in the queue already, it keeps its place and gets this owner
 * - ID OWNER    the waiter leaves, unless it has another owner by now. Either word may be *, which matches all
 * </pre>
 *
 * Immutable.
 */
final class WaitingLine {
    static final String ANY = "*";

    /** The owner of the waiters that may be gone. A node that still has the call of one takes it back. */
    static final String SILENT = "silent";

    /** A history is rewritten when it has this many lines more than twice its waiters. */
    private static final int SLACK_LINES = 32;

    /** By id, in the order of arrival. */
    private final Map<String, String> owners = new LinkedHashMap<>();

    private final int lines;

    /** A malformed line is ignored. It can only come from a client that has written the queue's key itself. */
    WaitingLine(String history) {
        List<String> changes = Splitter.on('\n').omitEmptyStrings().splitToList(history);
        lines = changes.size();
        for (String change : changes) {
            String[] words = change.split(" ");
            if (words.length == 3 && words[0].equals("+")) {
                owners.put(words[1], words[2]);
            } else if (words.length == 3 && words[0].equals("-")) {
                remove(words[1], words[2]);
            }
        }
    }

    private void remove(String id, String owner) {
        if (id.equals(ANY)) {
            owners.values().removeIf(owner::equals);
        } else if (owner.equals(ANY)) {
            owners.remove(id);
        } else {
            owners.remove(id, owner);
        }
    }

    static String join(String id, String owner) {
        return "+ " + id + " " + owner + "\n";
    }

    static String leave(String id, String owner) {
        return "- " + id + " " + owner + "\n";
    }

    /** The id of the first waiter. */
    Optional<String> first() {
        return owners.keySet().stream().findFirst();
    }

    Optional<String> ownerOf(String id) {
        return Optional.ofNullable(owners.get(id));
    }

    List<String> idsOf(Predicate<String> isOwner) {
        return owners.entrySet().stream()
                .filter(waiter -> isOwner.test(waiter.getValue()))
                .map(Map.Entry::getKey)
                .toList();
    }

    /** Whether the history should be replaced by {@link #shortest}, or deleted if that is empty. */
    boolean isWorthShortening() {
        return owners.isEmpty() || lines > 2 * owners.size() + SLACK_LINES;
    }

    String shortest() {
        return owners.entrySet().stream()
                .map(waiter -> join(waiter.getKey(), waiter.getValue()))
                .collect(Collectors.joining());
    }
}
