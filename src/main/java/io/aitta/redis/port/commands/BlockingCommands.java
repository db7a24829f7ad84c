package io.aitta.redis.port.commands;

import io.aitta.kv.Blocking;
import io.aitta.redis.DataCommands;
import io.aitta.redis.commands.DataCommand;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.port.CommandPlanner;
import io.aitta.redis.port.Fragment;
import io.aitta.redis.port.Plan;
import io.aitta.redis.port.Request;
import io.aitta.redis.port.Waiter;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;

/**
 * Plans commands that may block, such as BLPOP and XREAD. An <em>attempt</em> runs the command once without blocking,
 * and replies nil if it finds nothing.
 */
public final class BlockingCommands {
    /** The maximum number of keys on which a command may block. It is limited because each attempt reads them all. */
    private static final int MAX_KEYS = 1024;

    private static final byte[] BEFORE_FIRST_ID = ascii("0-0");

    private BlockingCommands() {}

    public static Plan plan(Request request, DataCommand command) {
        var attempt = attempt(request);
        var blocking = command.blocking(request).orElse(null);
        if (blocking == null || request.isQueued()) {
            return attempt;
        }
        if (blocking.keys().size() > MAX_KEYS) {
            throw new RedisException("ERR a command can block on at most " + MAX_KEYS + " keys");
        }
        if (command.isRead()) {
            var newest = IntStream.range(request.size() - blocking.keys().size(), request.size())
                    .filter(position -> request.text(position).equals("$"))
                    .toArray();
            if (newest.length > 0) {
                return withLastIds(request, blocking, newest);
            }
        }
        var waiter = new Waiter(request, blocking, attempt);
        if (!command.isRead()) {
            return waiter;
        }
        // XREAD is first tried as an ordinary read, which needs no log entry. It blocks only if that finds nothing.
        var look = attempt(request);
        return new Plan.Keyed(
                look.fragments(),
                replies -> Blocking.isNil(replies.get(0)) ? waiter : look.then().apply(replies));
    }

    /** Plans one attempt. The result always has exactly one fragment. */
    private static Plan.Keyed attempt(Request request) {
        return (Plan.Keyed) CommandPlanner.plan(request, DataCommands.named(request.command.name()));
    }

    /**
     * Replaces each {@code $} of XREAD with the stream's current last id. Otherwise each attempt would resolve
     * {@code $} anew, and never see the entries that were added in between.
     */
    private static Plan withLastIds(Request request, Blocking blocking, int[] positions) {
        var reads = new ArrayList<Fragment>();
        for (int position : positions) {
            byte[] key = request.raw(position - blocking.keys().size());
            var last =
                    request.with(List.of(ascii("xrevrange"), key, ascii("+"), ascii("-"), ascii("COUNT"), ascii("1")));
            reads.addAll(new CommandPlanner(last, DataCommands.named("xrevrange"), last.from(1)).fragments());
        }
        return new Plan.Keyed(reads, replies -> {
            var arguments =
                    IntStream.range(0, request.size()).mapToObj(request::raw).toArray(byte[][]::new);
            for (int i = 0; i < positions.length; i++) {
                var entries = replies.get(i).getElementsList();
                arguments[positions[i]] = entries.isEmpty()
                        ? BEFORE_FIRST_ID
                        : entries.get(0).getElements(0).getText().toByteArray();
            }
            return plan(request.with(List.of(arguments)), DataCommands.named(request.command.name()));
        });
    }

    private static byte[] ascii(String text) {
        return text.getBytes(StandardCharsets.US_ASCII);
    }
}
