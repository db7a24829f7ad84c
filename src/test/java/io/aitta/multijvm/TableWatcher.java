package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.client.AittaTable;
import io.aitta.client.Change;
import io.aitta.client.ChangeFeed;
import io.aitta.client.Consistency;
import io.aitta.client.KeyRange;
import io.aitta.client.ScanEntry;
import io.aitta.client.ScanOptions;
import io.aitta.client.WatchTarget;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;

/**
 * Watches a whole table from before the first write until the end of a test, and checks the changes. A change may arrive
 * more than once, but the changes of a key must arrive in order the first time. They must contain everything that clients
 * have seen, and applying them must give the content of the table.
 */
final class TableWatcher {
    private static final Duration STANDS_LIMIT = Duration.ofSeconds(60);
    /** A key that expires less than this after a scan may already be missing in the scan. */
    private static final long SLACK_MILLIS = 1_000;

    private static final Duration CAUGHT_UP_LIMIT = Duration.ofSeconds(90);

    /** The state of a key after a change. */
    private record Made(Optional<String> value, Optional<Instant> expiresAt) {}

    private final AittaTable table;
    private final ChangeFeed feed;
    private final Map<String, TreeMap<Long, Made>> byKey = new HashMap<>();
    private final List<String> wrong = new ArrayList<>();
    private long changes;
    private long repeated;
    private Throwable end;

    /** Returns when the watch is established. */
    TableWatcher(AittaTable table) {
        this.table = table;
        feed = table.watch(WatchTarget.table());
        var standing = feed.standing().toCompletableFuture();
        Await.until("the watch stands", STANDS_LIMIT, standing::isDone);
        standing.join();
        feed.forEach(this::take).whenComplete((none, why) -> ended(why));
    }

    private synchronized void ended(Throwable why) {
        end = why;
    }

    private synchronized void take(Change change) {
        changes++;
        String key = change.key().toStringUtf8();
        var versions = byKey.computeIfAbsent(key, first -> new TreeMap<>());
        long last = versions.isEmpty() ? 0 : versions.lastKey();
        if (versions.containsKey(change.version())) {
            repeated++;
            check(change, versions);
        } else if (change.version() < last) {
            wrong.add("%s came for the first time after version %d of the key".formatted(change, last));
        } else {
            versions.put(change.version(), made(change, versions));
        }
    }

    private void check(Change change, TreeMap<Long, Made> versions) {
        var again = made(change, new TreeMap<>(versions.headMap(change.version())));
        if (!again.equals(versions.get(change.version()))) {
            wrong.add("%s was %s before".formatted(change, versions.get(change.version())));
        }
    }

    private Made made(Change change, TreeMap<Long, Made> before) {
        return switch (change.kind()) {
            case SET -> new Made(Optional.of(change.value().toStringUtf8()), change.expiresAt());
            case EXPIRY_CHANGED -> {
                if (before.isEmpty() || before.lastEntry().getValue().value().isEmpty()) {
                    wrong.add(change + " of a key without a value");
                    yield new Made(Optional.empty(), change.expiresAt());
                }
                yield new Made(before.lastEntry().getValue().value(), change.expiresAt());
            }
            case DELETE, EXPIRED -> new Made(Optional.empty(), Optional.empty());
            case RANGE_DELETED, FIELDS_CHANGED, PATCHED, LISTED, END_OF_LISTING, OTHER ->
                throw new AssertionError("nobody does this: " + change);
        };
    }

    /** Must be called after the last write. Cancels the watch. */
    void verify(Told told) {
        boolean hasCaughtUp = Await.isSo(
                CAUGHT_UP_LIMIT, () -> missing(told).isEmpty() && differences().isEmpty());
        synchronized (this) {
            assertThat(end).as("why the watch ended by itself").isNull();
            assertThat(wrong).as("what the watch told").isEmpty();
        }
        assertThat(missing(told))
                .as("what clients were told, and the watch was not")
                .isEmpty();
        // Do not scan again after a match: a key could expire between the new scan and the comparison.
        if (!hasCaughtUp) {
            assertThat(differences())
                    .as("what the watch told against what there is")
                    .isEmpty();
        }
        feed.close();
    }

    private synchronized List<String> missing(Told told) {
        var versions = new HashMap<String, Map<Long, Optional<String>>>();
        byKey.forEach((key, made) -> {
            var values = new HashMap<Long, Optional<String>>();
            made.forEach((version, what) -> values.put(version, what.value()));
            versions.put(key, values);
        });
        return told.missingIn(versions);
    }

    /** The differences between the state after all changes and the result of a strong scan. */
    private List<String> differences() {
        var found = scan();
        var different = new ArrayList<String>();
        synchronized (this) {
            var soon = Instant.now().plusMillis(SLACK_MILLIS);
            byKey.forEach((key, versions) -> {
                var last = versions.lastEntry();
                var entry = Optional.ofNullable(found.remove(key));
                boolean mayBeGone =
                        last.getValue().expiresAt().filter(soon::isAfter).isPresent();
                boolean same = entry.map(ScanEntry::value)
                        .map(there -> Optional.of(there.bytes().toStringUtf8())
                                        .equals(last.getValue().value())
                                && there.version() == last.getKey())
                        .orElse(mayBeGone || last.getValue().value().isEmpty());
                if (!same) {
                    different.add(key + " is " + entry + ", not as of " + last);
                }
            });
        }
        found.values().forEach(entry -> different.add(entry + " of which nothing was told"));
        return different;
    }

    private Map<String, ScanEntry> scan() {
        var found = new HashMap<String, ScanEntry>();
        var strong = table.withConsistency(Consistency.STRONG).withDeadline(Duration.ofSeconds(40));
        try (var entries = strong.scan(KeyRange.all(), ScanOptions.DEFAULT)) {
            while (entries.hasNext()) {
                var entry = entries.next();
                found.put(entry.key().toStringUtf8(), entry);
            }
        }
        return found;
    }

    synchronized long repeated() {
        return repeated;
    }

    void close() {
        feed.close();
    }

    @Override
    public synchronized String toString() {
        return changes + " changes of " + byKey.size() + " keys watched, " + repeated + " of them again";
    }
}
