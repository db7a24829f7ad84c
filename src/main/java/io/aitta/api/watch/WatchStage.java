package io.aitta.api.watch;

import io.aitta.api.ApiException;
import io.aitta.api.MemoryBudget.Reservation;
import io.aitta.api.watch.WatchService.Watched;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.ChangeLog.Changes;
import io.aitta.partition.replica.PartitionAccess.Rejection;
import io.aitta.partition.watch.ChangeAccess;
import io.aitta.partition.watch.ChangeAccess.Response;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.WatchResponse;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Base64;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Function;
import org.apache.pekko.stream.Attributes;
import org.apache.pekko.stream.Outlet;
import org.apache.pekko.stream.SourceShape;
import org.apache.pekko.stream.stage.AbstractOutHandler;
import org.apache.pekko.stream.stage.AsyncCallback;
import org.apache.pekko.stream.stage.GraphStage;
import org.apache.pekko.stream.stage.GraphStageLogic;
import org.apache.pekko.stream.stage.TimerGraphStageLogic;

/**
 * One watch. It sends the changes of each partition in their order, and those of different partitions in the order of
 * their arrival.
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

    /** The state of one partition, with its pending request. */
    private static final int PARTITION_BYTES = 256;

    private static final Duration TOKEN_INTERVAL = Duration.ofSeconds(1);

    private final Outlet<WatchResponse> out = Outlet.create("Watch.out");
    private final Watched watched;
    private final ChangeAccess changes;
    private final Function<Watched, Optional<ApiException>> gone;
    private final Reservation memory;

    /**
     * @param gone returns the error if the table was dropped, otherwise empty
     * @param memory takes the charge for the changes that wait here; the caller closes it
     */
    WatchStage(
            Watched watched, ChangeAccess changes, Function<Watched, Optional<ApiException>> gone, Reservation memory) {
        this.memory = memory;
        this.watched = watched;
        this.changes = changes;
        this.gone = gone;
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
        final PartitionId id;
        /** Changes up to this index were sent. */
        long index;
        /** Changes after this index are still kept. Older ones are forgotten. */
        long oldestAfter;
        /** The pending request to the partition; null if there is none. */
        ChangeAccess.Asked pending;
        /** The number of the last request. Responses to earlier ones are ignored. */
        int request;
        /** Changes that were not sent yet. */
        Changes news;

        PartitionWatch(PartitionId id) {
            this.id = id;
        }
    }

    private record Arrival(PartitionWatch watch, int request, Response reply) {}

    private final class Logic extends TimerGraphStageLogic {
        private final PartitionWatch[] watches;
        private final AsyncCallback<Arrival> arrivals = createAsyncCallback(this::arrived);
        /** Partitions with changes to send, in the order in which these arrived. */
        private final ArrayDeque<PartitionWatch> ready = new ArrayDeque<>();

        private long readyBytes;
        /** The size of the changes that {@link #parts} were made of, until the last part is sent. */
        private long partsBytes;
        /** Responses with one partition's changes that are not sent yet. The last one may carry the token. */
        private final ArrayDeque<WatchResponse> parts = new ArrayDeque<>();
        /** The number of partitions whose position is not known yet. */
        private int unplaced;
        /** Whether some requested changes are no longer kept. Valid when the positions of all partitions are known. */
        private boolean expired;

        private boolean tokenOwed;
        private boolean tokenDue;
        private boolean tokenTimed;
        private long tokenNanos;

        Logic() {
            super(WatchStage.this.shape());
            watches = watched.partitions().stream().map(PartitionWatch::new).toArray(PartitionWatch[]::new);
            setHandler(out, new AbstractOutHandler() {
                @Override
                public void onPull() {
                    proceed();
                }
            });
        }

        @Override
        public void preStart() {
            watched.from().ifPresent(token -> {
                for (var watch : watches) {
                    watch.index = token.indexes().get(watch.id.partition());
                }
            });
            memory.add((long) PARTITION_BYTES * watches.length);
            requestPositions();
        }

        @Override
        public void postStop() {
            for (var watch : watches) {
                withdraw(watch);
            }
        }

        // ---- asking ---------------------------------------------------------------------------------------------

        private void requestPositions() {
            unplaced = watches.length;
            for (var watch : watches) {
                withdraw(watch);
                int request = ++watch.request;
                watch.pending = changes.where(watch.id, reply -> arrivals.invoke(new Arrival(watch, request, reply)));
            }
        }

        /** Requests changes from every partition that has none to send here and no pending request. */
        private void requestChanges() {
            int maxBytes = Math.max(LEAST_REQUEST_BYTES, READ_AHEAD_BYTES / watches.length);
            for (var watch : watches) {
                if (readyBytes >= READ_AHEAD_BYTES) {
                    return;
                }
                if (watch.pending == null && watch.news == null) {
                    int request = ++watch.request;
                    watch.pending = changes.changes(
                            watch.id,
                            watch.index,
                            watched.span(),
                            maxBytes,
                            reply -> arrivals.invoke(new Arrival(watch, request, reply)));
                }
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
            var watch = arrival.watch();
            if (watch.request != arrival.request()) {
                return;
            }
            watch.pending = null;
            if (arrival.reply() instanceof Response.Rejected rejected) {
                fail(rejected.rejection());
            } else if (arrival.reply() instanceof Response.Kept kept) {
                if (unplaced > 0) {
                    placed(watch, kept);
                } else {
                    expired = true;
                    requestPositions();
                }
            } else if (arrival.reply() instanceof Response.Changed changed) {
                take(watch, changed.changes());
            }
        }

        // ---- beginning, and ending ------------------------------------------------------------------------------

        private void placed(PartitionWatch watch, Response.Kept kept) {
            watch.oldestAfter = kept.oldestAfter();
            if (watched.from().isEmpty() && !expired) {
                watch.index = kept.index();
            }
            if (--unplaced > 0) {
                return;
            }
            for (var each : watches) {
                expired |= each.index < each.oldestAfter;
            }
            if (expired) {
                failStage(expiry());
            } else {
                tokenDue = true;
                proceed();
            }
        }

        private ApiException expiry() {
            var oldest = new TreeMap<Integer, Long>();
            for (var watch : watches) {
                oldest.put(watch.id.partition(), Math.max(watch.index, watch.oldestAfter));
            }
            var token = new WatchToken(watched.table(), oldest).encode().toByteArray();
            return ApiException.of(
                            ErrorReason.TOKEN_EXPIRED,
                            "some changes after this token are no longer kept; continue from oldest_token without them,"
                                    + " or read the keys again")
                    .with("oldest_token", Base64.getEncoder().encodeToString(token));
        }

        private void fail(Rejection rejection) {
            var error = rejection.reason() == ErrorReason.PARTITION_NOT_FOUND
                    ? gone.apply(watched)
                    : Optional.<ApiException>empty();
            failStage(error.orElseGet(() -> ApiException.of(rejection)));
        }

        // ---- sending --------------------------------------------------------------------------------------------

        private void take(PartitionWatch watch, Changes news) {
            if (news.entries().isEmpty()) {
                watch.index = news.lookedAtTo();
                oweToken();
            } else {
                watch.news = news;
                ready.add(watch);
                long bytes = news.bytes();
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
            if (unplaced > 0 || !isAvailable(out)) {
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
                push(out, isTokenSensible() ? withToken(parts.poll()) : parts.poll());
            } else {
                requestChanges();
            }
        }

        private void begin(PartitionWatch watch) {
            parts.addAll(WatchEvents.responses(watch.id.partition(), watch.news.entries()));
            watch.index = watch.news.lookedAtTo();
            partsBytes = watch.news.bytes();
            readyBytes -= partsBytes;
            watch.news = null;
        }

        private boolean isTokenSensible() {
            boolean isTime = System.nanoTime() - tokenNanos >= TOKEN_INTERVAL.toNanos();
            boolean isSmall = watches.length * Long.BYTES <= SMALL_TOKEN_BYTES;
            return isTime || isSmall && ready.isEmpty();
        }

        private WatchResponse withToken(WatchResponse response) {
            tokenOwed = false;
            tokenDue = false;
            tokenNanos = System.nanoTime();
            var indexes = new TreeMap<Integer, Long>();
            for (var watch : watches) {
                indexes.put(watch.id.partition(), watch.index);
            }
            return response.toBuilder()
                    .setToken(new WatchToken(watched.table(), indexes).encode())
                    .build();
        }

        private void oweToken() {
            tokenOwed = true;
            if (!tokenTimed) {
                tokenTimed = true;
                scheduleOnce("token", TOKEN_INTERVAL);
            }
        }

        @Override
        public void onTimer(Object key) {
            tokenTimed = false;
            if (tokenOwed) {
                tokenDue = true;
                proceed();
            }
        }
    }
}
