package io.aitta.tools.cli.keys;

import com.google.protobuf.ByteString;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.Numbers;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BiFunction;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** The option --limit of a command that reads a listing in pages. */
final class PagesMixin {
    private static final int MAX_PAGE = 1_000;

    /** @param first the first response, which also has whatever is not listed */
    record Listing<R, T>(R first, List<T> items) {}

    @Option(names = "--limit", paramLabel = "N", description = "List no more than this many (default: all).")
    private @Nullable Long limit;

    /**
     * Reads pages up to the last one or the limit, and warns if the limit has cut the listing.
     *
     * @param request returns the page of at most a size at a cursor
     */
    <R, T> Listing<R, T> read(
            CliCommand command,
            BiFunction<Integer, ByteString, R> request,
            Function<R, List<T>> itemsOf,
            Function<R, ByteString> cursorOf) {
        Numbers.checkLimit(limit);
        long most = limit == null ? Long.MAX_VALUE : limit;
        R first = request.apply((int) Math.min(most, MAX_PAGE), ByteString.EMPTY);
        var items = new ArrayList<>(itemsOf.apply(first));
        ByteString cursor = cursorOf.apply(first);
        while (!cursor.isEmpty() && items.size() < most) {
            R page = request.apply((int) Math.min(most - items.size(), MAX_PAGE), cursor);
            items.addAll(itemsOf.apply(page));
            cursor = cursorOf.apply(page);
        }
        if (!cursor.isEmpty()) {
            command.warn("the listing has stopped at --limit " + most + "; there may be more");
        }
        return new Listing<>(first, items);
    }
}
