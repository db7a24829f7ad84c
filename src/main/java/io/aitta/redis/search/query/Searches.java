package io.aitta.redis.search.query;

import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.Arguments;
import io.aitta.redis.commands.Numbers;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.json.JsonException;
import io.aitta.redis.search.fields.IndexView;
import io.aitta.redis.search.fields.QueryBudget;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/**
 * Runs the queries of a node on the caller's thread. Thread-safe. Methods throw {@link RedisException} for an error
 * reply, and {@link java.io.UncheckedIOException} if the files of the index cannot be read.
 */
public final class Searches {

    private final Cursors cursors;

    /**
     * @param cursorBytes the heap for all open cursors
     * @param clock monotonic, in nanoseconds
     */
    public Searches(long cursorBytes, LongSupplier clock) {
        this.cursors = new Cursors(cursorBytes, clock);
    }

    /**
     * Runs FT.SEARCH, FT.AGGREGATE or FT.TAGVALS.
     *
     * @param table identifies the index's table. A cursor can be read only through the same table
     * @param retainView keeps the view valid for a cursor, until the action that it returns is run
     */
    public RedisReply run(
            Arguments call,
            IndexView view,
            boolean isResp3,
            QueryBudget budget,
            String table,
            Supplier<Runnable> retainView) {
        if (call.size() < 3) {
            throw call.wrongArity();
        }
        return withRedisErrors(() -> switch (call.word(0)) {
            case "FT.SEARCH" -> new SearchCommand(call, view, budget).run(isResp3);
            case "FT.TAGVALS" -> new TagValues(view, budget).run(call.text(2));
            default -> new AggregateCommand(call, view, budget).run(isResp3, cursors, table, retainView);
        });
    }

    private static RedisReply withRedisErrors(Supplier<RedisReply> query) {
        try {
            return query.get();
        } catch (JsonException.Limit e) {
            throw RedisException.limit(e.getMessage());
        } catch (JsonException e) {
            throw new RedisException("ERR " + e.getMessage());
        }
    }

    /** Runs {@code FT.CURSOR READ index id [COUNT rows]} or {@code FT.CURSOR DEL index id}. */
    public RedisReply cursor(Arguments call, boolean isResp3, QueryBudget budget, String table) {
        if (call.size() < 4) {
            throw call.wrongArity();
        }
        long id = Numbers.read(call.bytes(3)).orElseThrow(() -> new RedisException("Bad cursor ID"));
        boolean reads = call.word(1).equals("READ");
        if (!reads && !call.word(1).equals("DEL")) {
            throw new RedisException("Unknown subcommand");
        }
        var options = new Options(call, 4);
        long rows = reads && options.accept("COUNT") ? options.rows("COUNT") : 0;
        if (options.hasNext()) {
            throw RedisException.syntax();
        }
        if (reads) {
            return withRedisErrors(() -> cursors.read(table, id, rows, budget, isResp3));
        }
        cursors.delete(table, id);
        return Replies.OK;
    }

    public void closeCursors() {
        cursors.removeAll();
    }

    /** Closes the cursors whose MAXIDLE has passed. Call it every few seconds. */
    public void removeIdleCursors() {
        cursors.removeIdle();
    }
}
