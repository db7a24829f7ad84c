package io.aitta.api.watch;

import static java.util.Objects.requireNonNull;

import com.google.common.collect.Iterables;
import io.aitta.api.ApiException;
import io.aitta.api.MemoryBudget.Reservation;
import io.aitta.api.Routing;
import io.aitta.api.WatchPosition;
import io.aitta.api.WatchToken;
import io.aitta.api.watch.OpenWatches.Backlog;
import io.aitta.api.watch.WatchService.Watched;
import io.aitta.common.Invariant;
import io.aitta.common.PartitionId;
import io.aitta.kv.types.CollectionCodec;
import io.aitta.partition.replica.binlog.ChangeLog.Changes;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.watch.ChangeAccess;
import io.aitta.partition.watch.ChangeAccess.Response;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.WatchResponse;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.apache.pekko.stream.Attributes;
import org.apache.pekko.stream.Outlet;
import org.apache.pekko.stream.SourceShape;
import org.apache.pekko.stream.stage.AbstractOutHandler;
import org.apache.pekko.stream.stage.AsyncCallback;
import org.apache.pekko.stream.stage.GraphStage;
import org.apache.pekko.stream.stage.GraphStageLogic;
import org.apache.pekko.stream.stage.TimerGraphStageLogic;
import org.jspecify.annotations.Nullable;

/**
 * The stream source of one watch. It sends the changes of each partition in log order, and those of different
 * partitions in the order of their arrival. After a split, it starts to follow the child partition only when it has
 * sent the parent's changes up to the split, so the changes of each key stay in order.
 *
 * <p>It requests changes from the partitions only while the client wants more, with one pending request for each
 * partition. So a slow client delays only itself. The changes that wait here take at most about twice
 * {@link #READ_AHEAD_BYTES}, or more if single log entries are larger.
 */
final class WatchStage extends GraphStage<SourceShape<WatchResponse>> {
    static final int READ_AHEAD_BYTES = 256 << 10;
    private static final int LEAST_REQUEST_BYTES = 4 << 10;
    /** Tokens up to this size are sent whenever no further event is waiting. Larger ones are sent less often. */
    private static final int SMALL_TOKEN_BYTES = 512;

    /** The heap size of a {@link PartitionWatch} with its pending request. */
    private static final int PARTITION_BYTES = 256;

    private static final Duration TOKEN_INTERVAL = Duration.ofSeconds(1);

    private static final Object PROGRESS_TIMER = new Object();

    private final Outlet<WatchResponse> out = Outlet.create("Watch.out");
    private final Watched watched;
    private final OpenWatches.Watch shown;
    private final PartitionAccess partitions;
    private final ChangeAccess changes;
    private final Routing routing;
    private final CollectionCodec collections;
    private final Reservation memory;
    private final Duration progressInterval;

    /**
     * @param memory is charged for the changes that are buffered here; the caller closes it
     * @param progressInterval how often a watch that gets no changes sends a token, and looks for a forced recovery
     */
    WatchStage(
            Watched watched,
            OpenWatches.Watch shown,
            PartitionAccess partitions,
            ChangeAccess changes,
            Routing routing,
            CollectionCodec collections,
            Reservation memory,
            Duration progressInterval) {
        this.progressInterval = progressInterval;
        this.memory = memory;
        this.watched = watched;
        this.shown = shown;
        this.partitions = partitions;
        this.changes = changes;
        this.routing = routing;
        this.collections = collections;
    }

    @Override
    public SourceShape<WatchResponse> shape() {
        return SourceShape.of(out);
    }

    @Override
    public GraphStageLogic createLogic(Attributes attributes) {
        return new Logic();
    }

    /** The progress of the watch in one partition. */
    private static final class PartitionWatch {
        /** The position up to which changes were sent, or were queued as responses. */
        WatchPosition position;
        /** The pending request to the partition; null if there is none. */
        ChangeAccess.@Nullable Pending pending;
        /** The number of the last request. Responses to earlier ones are ignored. */
        int request;
        /** Changes that have arrived and wait to be sent; null if there are none. */
        @Nullable
        Changes unsent;

        PartitionWatch(WatchPosition position) {
            this.position = position;
        }
    }

    private record Arrival(PartitionWatch watch, int request, Response reply) {
        /** The memory that this arrival alone keeps while it waits in the mailbox of the stream's actor. */
        long bytes() {
            return reply instanceof Response.Changed changed && !changed.isShared()
                    ? changed.changes().bytes()
                    : 0;
        }
    }

    private final class Logic extends TimerGraphStageLogic {
        private final WatchLocator locator = new WatchLocator(partitions, changes, routing, watched.table());
        /** The watched partitions, in slot order. Empty while the start positions are being looked up. */
        private final List<PartitionWatch> watches = new ArrayList<>();

        private final AsyncCallback<Arrival> arrivals = createAsyncCallback(this::arrived);
        private final AsyncCallback<Throwable> failures = createAsyncCallback(this::failStage);
        /** Partitions with changes to send, in the order in which these arrived. */
        private final ArrayDeque<PartitionWatch> ready = new ArrayDeque<>();

        private long readyBytes;
        /** The size of the changes from which {@link #parts} were built. It stays charged until the last is sent. */
        private long partsBytes;
        /** Responses with one partition's changes that are not sent yet. The last one may carry the token. */
        private final ArrayDeque<WatchResponse> parts = new ArrayDeque<>();

        /** Whether the watch has advanced since the last token was sent. */
        private boolean tokenOwed;
        /** Whether a token must be sent at the next opportunity, in a response without events. */
        private boolean tokenDue;
        /** Whether the timer that makes an owed token due is running. */
        private boolean tokenTimed;
        /** When the last token was sent, on the clock of {@link System#nanoTime()}. */
        private long tokenNanos;
        /** The timestamp of the last change that was sent, or queued as a response; 0 if there is none. */
        private long sentMillis;

        Logic() {
            super(WatchStage.this.shape());

            setHandler(out, new AbstractOutHandler() {
                @Override
                public void onPull() {
                    proceed();
                }
            });
        }

        @Override
        public void preStart() {
            AsyncCallback<Consumer<Optional<Backlog>>> asked = createAsyncCallback(then -> then.accept(backlog()));
            shown.follow(asked::invoke);
            scheduleWithFixedDelay(PROGRESS_TIMER, progressInterval, progressInterval);
            var from = watched.from().map(WatchToken::positions);
            whenLocated(from.map(locator::retained).orElseGet(() -> locator.newest(watched.slots())), positions -> {
                if (positions.equals(from.orElse(positions))) {
                    follow(0, positions);
                    tokenDue = true;
                    proceed();
                } else {
                    failAsExpired(positions);
                }
            });
        }

        @Override
        public void postStop() {
            shown.close();
            locator.cancel();
            watches.forEach(this::withdraw);
        }

        /** Empty while the start positions are being looked up. */
        private Optional<Backlog> backlog() {
            if (watches.isEmpty()) {
                return Optional.empty();
            }
            var behind = new HashMap<PartitionId, Long>();
            for (var watch : watches) {
                if (watch.pending == null || !watch.pending.isAtEnd()) {
                    behind.put(locator.id(watch.position.partition()), watch.position.index());
                }
            }
            long atMillis = ready.stream()
                    .map(watch -> requireNonNull(watch.unsent).entries().getFirst())
                    .mapToLong(next -> next.changes().getTimestampMillis())
                    .min()
                    .orElse(sentMillis);
            return Optional.of(new Backlog(behind, atMillis));
        }

        // ---- asking ---------------------------------------------------------------------------------------------

        /** Requests changes from every partition that has none to send here and no pending request. */
        private void requestChanges() {
            int maxBytes = Math.max(LEAST_REQUEST_BYTES, READ_AHEAD_BYTES / watches.size());
            for (var watch : watches) {
                if (readyBytes >= READ_AHEAD_BYTES) {
                    return;
                }
                if (watch.pending == null && watch.unsent == null) {
                    int request = ++watch.request;
                    watch.pending = changes.changes(
                            locator.id(watch.position.partition()),
                            watch.position.index(),
                            watched.span(),
                            maxBytes,
                            reply -> enqueue(new Arrival(watch, request, reply)));
                }
            }
        }

        /**
         * Passes a response to this stage, from any thread. All streams of a connection share one actor, so the responses
         * for a thousand watches can wait in that actor's mailbox. They are charged meanwhile, and dropped once the budget
         * has evicted the connection.
         */
        private void enqueue(Arrival arrival) {
            try {
                memory.require(arrival.bytes());
                arrivals.invoke(arrival);
            } catch (ApiException closed) {
                failures.invoke(closed);
            }
        }

        private void withdraw(PartitionWatch watch) {
            if (watch.pending != null) {
                watch.pending.withdraw();
                watch.pending = null;
                watch.request++;
            }
        }

        private void arrived(Arrival arrival) {
            memory.add(-arrival.bytes());
            var watch = arrival.watch();
            if (watch.request != arrival.request()) {
                return;
            }
            watch.pending = null;
            if (wasRecovered()) {
                failStage(WatchToken.expiredByRecovery());
            } else if (arrival.reply() instanceof Response.Rejected rejected) {
                failStage(locator.error(rejected.rejection()));
            } else if (arrival.reply() instanceof Response.RetainedRange) {
                whenLocated(locator.retained(positions()), this::failAsExpired);
                watches.forEach(this::withdraw);
                watches.clear();
            } else if (arrival.reply() instanceof Response.Changed changed) {
                onChanges(watch, changed.changes());
            } else {
                throw Invariant.unknownKind(arrival.reply());
            }
        }

        // ---- beginning, and ending ------------------------------------------------------------------------------

        private boolean wasRecovered() {
            var now = routing.now();
            var table = watched.table();
            return !now.isDropped(table.id(0)) && now.table(table.name()).recoveries() != table.recoveries();
        }

        private void whenLocated(CompletableFuture<List<WatchPosition>> located, Consumer<List<WatchPosition>> then) {
            AsyncCallback<Runnable> inStage = createAsyncCallback(Runnable::run);
            located.whenComplete((positions, failure) -> inStage.invoke(
                    failure == null ? () -> then.accept(positions) : () -> failStage(ApiException.of(failure))));
        }

        private void follow(int place, List<WatchPosition> positions) {
            watches.addAll(place, positions.stream().map(PartitionWatch::new).toList());
            memory.add((long) PARTITION_BYTES * positions.size());
        }

        private List<WatchPosition> positions() {
            return watches.stream().map(watch -> watch.position).toList();
        }

        private void failAsExpired(List<WatchPosition> oldest) {
            var token = new WatchToken(watched.table(), oldest).encode().toByteArray();
            failStage(ApiException.of(
                            ErrorReason.TOKEN_EXPIRED,
                            "some changes after this token are no longer kept; continue from oldest_token without them,"
                                    + " or read the keys again")
                    .with("oldest_token", Base64.getEncoder().encodeToString(token)));
        }

        // ---- sending --------------------------------------------------------------------------------------------

        private void onChanges(PartitionWatch watch, Changes unsent) {
            if (unsent.entries().isEmpty()) {
                watch.position = watch.position.at(unsent.lookedAtTo());
                oweToken();
            } else {
                watch.unsent = unsent;
                ready.add(watch);
                long bytes = unsent.bytes();
                readyBytes += bytes;
                memory.add(bytes);
                if (readyBytes >= READ_AHEAD_BYTES) {
                    for (var other : watches) {
                        withdraw(other);
                    }
                }
            }
            if (isAvailable(out)) {
                proceed();
            }
        }

        /** Sends changes if the client is ready for them, and requests more. */
        private void proceed() {
            if (watches.isEmpty() || !isAvailable(out)) {
                return;
            }
            if (tokenDue && parts.isEmpty()) {
                push(out, withToken(WatchResponse.getDefaultInstance()));
                return;
            }
            if (parts.isEmpty() && !ready.isEmpty()) {
                begin(ready.poll());
            }
            if (parts.size() > 1) {
                push(out, parts.poll());
            } else if (parts.size() == 1) {
                memory.add(-partsBytes);
                oweToken();
                push(out, shouldAttachToken() ? withToken(parts.poll()) : parts.poll());
            } else {
                requestChanges();
            }
        }

        private void begin(PartitionWatch watch) {
            var unsent = requireNonNull(watch.unsent);
            var entries = unsent.entries();
            int split = Iterables.indexOf(entries, entry -> entry.changes().hasSplit());
            if (split < 0) {
                watch.position = watch.position.at(unsent.lookedAtTo());
            } else {
                // Drop the entries after the split. The parent's new position reads them again, unless all watched
                // slots have moved to the child.
                entries = entries.subList(0, split + 1);
                var entry = entries.get(split);
                follow(
                        watches.indexOf(watch),
                        watch.position.at(entry.index()).after(entry.changes().getSplit()));
                watches.remove(watch);
                memory.add(-PARTITION_BYTES);
            }
            parts.addAll(WatchEvents.responses(watch.position.partition(), entries, watched.form(), collections));
            sentMillis = entries.getLast().changes().getTimestampMillis();
            partsBytes = unsent.bytes();
            readyBytes -= partsBytes;
            watch.unsent = null;
        }

        private boolean shouldAttachToken() {
            boolean isTime = System.nanoTime() - tokenNanos >= TOKEN_INTERVAL.toNanos();
            boolean isSmall = watches.size() * Long.BYTES <= SMALL_TOKEN_BYTES;
            return isTime || isSmall && ready.isEmpty();
        }

        private WatchResponse withToken(WatchResponse response) {
            tokenOwed = false;
            tokenDue = false;
            tokenNanos = System.nanoTime();

            return response.toBuilder()
                    .setToken(new WatchToken(watched.table(), positions()).encode())
                    .build();
        }

        private void oweToken() {
            tokenOwed = true;
            if (!tokenTimed) {
                tokenTimed = true;
                scheduleOnce("token", TOKEN_INTERVAL);
            }
        }

        /**
         * Moves the positions past the entries that had nothing for this watch, so that its token does not expire with
         * them, and sends the token, so that no proxy closes the stream as idle. A client takes that response as a sign
         * that it has missed nothing, so none is sent while a partition is out of reach.
         */
        private void reportProgress() {
            boolean isCurrent = !watches.isEmpty();
            for (var watch : watches) {
                var unchangedTo = watch.pending == null ? OptionalLong.empty() : watch.pending.unchangedTo();
                unchangedTo.ifPresent(index -> watch.position = watch.position.at(index));
                isCurrent &= unchangedTo.isPresent();
            }
            if (isCurrent) {
                tokenDue = true;
                proceed();
            }
        }

        @Override
        public void onTimer(Object key) {
            if (key == PROGRESS_TIMER) {
                if (wasRecovered()) {
                    failStage(WatchToken.expiredByRecovery());
                } else {
                    reportProgress();
                }
                return;
            }
            tokenTimed = false;
            if (tokenOwed) {
                tokenDue = true;
                proceed();
            }
        }
    }
}
