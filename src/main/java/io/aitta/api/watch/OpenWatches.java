package io.aitta.api.watch;

import static java.util.Objects.requireNonNull;

import io.aitta.api.Call;
import io.aitta.api.OpenPages;
import io.aitta.common.PartitionId;
import io.aitta.partition.watch.ChangeAccess;
import io.aitta.partition.watch.ChangeAccess.Response;
import io.aitta.proto.record.v1.OpenPage;
import io.aitta.proto.record.v1.OpenPage.Entry;
import io.aitta.proto.record.v1.OpenQuery;
import io.aitta.proto.v1.WatchInfo;
import io.aitta.proto.v1.WatchRequest;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.LongSupplier;

/**
 * The watches that are open on this node. A watch publishes nothing while it runs: a listing asks the watches of its page where they
 * are, and then asks each partition in which one is behind where its log ends. Thread-safe.
 */
public final class OpenWatches {
    /** A watch's lag is reported as unknown after this time, well before the asking node takes this node for silent. */
    private static final long LAG_TIMEOUT_MILLIS = 1_000;

    /**
     * What a watch has yet to send.
     *
     * @param positions its log index in each partition in which it does not wait at the end
     * @param atMillis the timestamp of the next change or, if that is not read yet, of the last one sent; 0 if there is neither
     */
    record Backlog(Map<PartitionId, Long> positions, long atMillis) {}

    /** Asks a watch for its backlog, which is empty while it is starting. A watch that has ended does not respond. */
    interface Probe {
        void ask(Consumer<Optional<Backlog>> then);
    }

    /** One call of a watch. It is listed from {@link #start} until {@link #close}, which are both idempotent. */
    public final class Watch {
        private final String table;
        private final Entry entry;
        private volatile Probe probe = then -> then.accept(Optional.empty());

        private Watch(String table, Entry entry) {
            this.table = table;
            this.entry = entry;
        }

        public void start() {
            open.add(this);
        }

        /** Like {@link #start}, for a watch that follows changes from now on. */
        void follow(Probe stage) {
            probe = stage;
            start();
        }

        public void close() {
            open.remove(this);
        }
    }

    private final Set<Watch> open = ConcurrentHashMap.newKeySet();
    private final ChangeAccess changes;
    private final LongSupplier nowMillis;

    /** @param nowMillis the clock of the timestamps of changes */
    public OpenWatches(ChangeAccess changes, LongSupplier nowMillis) {
        this.changes = changes;
        this.nowMillis = nowMillis;
    }

    public Watch describe(WatchRequest request, Call call) {
        var info = WatchInfo.newBuilder().setOwner(call.owner()).setSinceMillis(nowMillis.getAsLong());
        if (request.hasKey()) {
            info.setKey(request.getKey());
        } else {
            info.setPrefix(request.getPrefix());
        }
        String id = HexFormat.of().toHexDigits(ThreadLocalRandom.current().nextLong());
        var entry = Entry.newBuilder()
                .setCursor(OpenPages.cursor(info.getSinceMillis(), id))
                .setWatch(info);
        return new Watch(request.getTable(), entry.build());
    }

    public CompletionStage<OpenPage> page(OpenQuery query) {
        var byCursor = new HashMap<String, Watch>();
        open.stream()
                .filter(watch -> watch.table.equals(query.getTable()))
                .forEach(watch -> byCursor.put(watch.entry.getCursor(), watch));
        var page = OpenPages.first(byCursor.values().stream().map(watch -> watch.entry), query);
        var ends = new ConcurrentHashMap<PartitionId, CompletableFuture<OptionalLong>>();
        var measured = page.getEntriesList().stream()
                .map(entry -> requireNonNull(byCursor.get(entry.getCursor())))
                .map(watch -> measure(watch, partition -> ends.computeIfAbsent(partition, this::endOf)));
        return WatchStart.all(measured)
                .thenApply(entries -> page.clearEntries().addAllEntries(entries).build());
    }

    private CompletableFuture<Entry> measure(Watch watch, Function<PartitionId, CompletableFuture<OptionalLong>> ends) {
        var asked = new CompletableFuture<Optional<Backlog>>();
        watch.probe.ask(asked::complete);
        var info = watch.entry.getWatch().toBuilder();
        return asked.thenCompose(backlog -> backlog.isPresent()
                        ? withLag(info, backlog.get(), ends)
                        : CompletableFuture.completedFuture(info.setStarting(true)))
                .thenApply(
                        measured -> watch.entry.toBuilder().setWatch(measured).build())
                .completeOnTimeout(watch.entry, LAG_TIMEOUT_MILLIS, TimeUnit.MILLISECONDS);
    }

    private CompletableFuture<WatchInfo.Builder> withLag(
            WatchInfo.Builder info, Backlog backlog, Function<PartitionId, CompletableFuture<OptionalLong>> ends) {
        var positions = backlog.positions();
        return WatchStart.all(positions.keySet().stream().map(ends)).thenApply(found -> {
            if (found.contains(OptionalLong.empty())) {
                return info;
            }
            long entries = positions.entrySet().stream()
                    .mapToLong(at -> Math.max(0, ends.apply(at.getKey()).join().orElseThrow() - at.getValue()))
                    .sum();
            if (entries == 0) {
                info.setLagMillis(0);
            } else if (backlog.atMillis() != 0) {
                info.setLagMillis(Math.max(1, nowMillis.getAsLong() - backlog.atMillis()));
            }
            return info.setLagEntries(entries);
        });
    }

    /** Empty if no replica responds in time. */
    private CompletableFuture<OptionalLong> endOf(PartitionId partition) {
        var end = new CompletableFuture<OptionalLong>();
        var asked = changes.where(
                partition,
                reply -> end.complete(
                        reply instanceof Response.RetainedRange kept
                                ? OptionalLong.of(kept.index())
                                : OptionalLong.empty()));
        return end.completeOnTimeout(OptionalLong.empty(), LAG_TIMEOUT_MILLIS, TimeUnit.MILLISECONDS)
                .whenComplete((_, _) -> asked.withdraw());
    }
}
