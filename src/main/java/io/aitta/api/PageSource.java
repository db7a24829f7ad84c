package io.aitta.api;

import com.google.protobuf.MessageLite;
import io.aitta.api.MemoryBudget.Reservation;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import org.apache.pekko.Done;
import org.apache.pekko.NotUsed;
import org.apache.pekko.stream.javadsl.Source;

/** Streams of responses that are read one at a time, on other threads than the stream's. */
public final class PageSource {
    private PageSource() {}

    /**
     * A stream of a reader's pages. Each page is charged from the moment at which it was read until the stream emits it.
     * All streams of a connection share one actor, so the pages of a thousand streams can wait in that actor's mailbox.
     *
     * @param open creates the reader when the stream starts; an exception fails the stream
     * @param next reads the next page, or returns empty after the last page
     * @param close is called when the stream ends for any reason
     */
    public static <R, P extends MessageLite> Source<P, NotUsed> of(
            Supplier<R> open, Function<R, CompletionStage<Optional<P>>> next, Consumer<R> close, Reservation memory) {
        // If the future that creates a resource fails after a cancellation, Pekko logs the rejection as an error.
        return Source.lazySource(() -> pagesOf(open.get(), next, close, memory))
                .mapMaterializedValue(started -> NotUsed.getInstance());
    }

    private static <R, P extends MessageLite> Source<P, NotUsed> pagesOf(
            R opened, Function<R, CompletionStage<Optional<P>>> next, Consumer<R> close, Reservation memory) {
        Source<P, NotUsed> pages = Source.<P, R>unfoldResourceAsync(
                () -> CompletableFuture.completedFuture(opened),
                reader -> next.apply(reader).thenApply(page -> {
                    page.ifPresent(read -> memory.require(read.getSerializedSize()));
                    return page;
                }),
                reader -> {
                    close.accept(reader);
                    return CompletableFuture.completedFuture(Done.getInstance());
                });
        return pages.map(page -> {
            memory.add(-page.getSerializedSize());
            return page;
        });
    }
}
