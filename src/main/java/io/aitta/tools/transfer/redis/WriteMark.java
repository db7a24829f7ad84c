package io.aitta.tools.transfer.redis;

import io.aitta.redis.DataCommands;
import io.aitta.redis.commands.Keys;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Two counters of a server, each of which changes when a client writes to any database. Neither is enough: a background save resets
 * Redis's own count of changes, and a command may be called without changing anything. A counter that the server lacks is empty.
 *
 * @param changes the changes since the last save, and which save that was
 * @param calls the calls of commands that can write
 */
record WriteMark(String changes, String calls) {
    /** Differs from every mark. */
    static final WriteMark UNKNOWN = new WriteMark("", "");

    private static final String CHANGES = "rdb_changes_since_last_save";
    private static final Pattern CALLS = Pattern.compile("(?m)^cmdstat_([^:|]+)[^:]*:calls=(\\d+)");

    /** The writes that are not among the {@link DataCommands}. */
    private static final Set<String> OTHER_WRITES = Set.of("flushall", "move", "swapdb", "migrate", "restore-asking");

    static WriteMark of(RedisSource redis) {
        var saves = RedisInfo.parse(redis.call("INFO", "persistence").text());
        String changes = Stream.of(CHANGES, "rdb_last_save_time", "rdb_saves")
                .map(saves::text)
                .collect(Collectors.joining("-"));
        // By now, INFO itself is among the commands, if the server counts them.
        var commands = CALLS.matcher(redis.call("INFO", "commandstats").text())
                .results()
                .toList();
        long calls = commands.stream()
                .filter(command -> isWrite(command.group(1)))
                .mapToLong(command -> Long.parseLong(command.group(2)))
                .sum();
        return new WriteMark(saves.has(CHANGES) ? changes : "", commands.isEmpty() ? "" : Long.toString(calls));
    }

    /** Redis counts the commands of a script by themselves. */
    private static boolean isWrite(String name) {
        return OTHER_WRITES.contains(name)
                || !name.startsWith("eval")
                        && DataCommands.find(name)
                                .filter(command -> !command.isRead() && command.keys() != Keys.NONE)
                                .isPresent();
    }

    /** Whether a counter proves that no client has written between the two marks. */
    boolean isUnchangedSince(WriteMark earlier) {
        return !changes.isEmpty() && changes.equals(earlier.changes) || !calls.isEmpty() && calls.equals(earlier.calls);
    }

    String text() {
        return changes + "/" + calls;
    }

    static WriteMark parse(String text) {
        int slash = text.indexOf('/');
        return new WriteMark(text.substring(0, slash), text.substring(slash + 1));
    }
}
