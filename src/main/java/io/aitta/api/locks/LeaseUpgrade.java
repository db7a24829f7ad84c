package io.aitta.api.locks;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.Routing;
import io.aitta.api.leases.LockService;
import io.aitta.api.leases.RoutedTables;
import io.aitta.common.Feature;
import io.aitta.common.PartitionId;
import io.aitta.kv.rows.LeaseIds;
import io.aitta.partition.watch.ChangeAccess;
import io.aitta.proto.v1.AcquireRequest;
import io.aitta.proto.v1.AcquireResponse;
import io.aitta.proto.v1.DescribeLockRequest;
import io.aitta.proto.v1.DescribeLockResponse;
import io.aitta.proto.v1.EndLockRequest;
import io.aitta.proto.v1.EndLockResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.Kv;
import io.aitta.proto.v1.ListLocksRequest;
import io.aitta.proto.v1.ListLocksResponse;
import io.aitta.proto.v1.Locking;
import io.aitta.proto.v1.ObserveRequest;
import io.aitta.proto.v1.ObserveResponse;
import io.aitta.proto.v1.ReleaseRequest;
import io.aitta.proto.v1.ReleaseResponse;
import io.aitta.proto.v1.RenewAllRequest;
import io.aitta.proto.v1.RenewAllResponse;
import io.aitta.proto.v1.RenewRequest;
import io.aitta.proto.v1.RenewResponse;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import java.util.function.Supplier;
import org.apache.pekko.NotUsed;
import org.apache.pekko.stream.javadsl.Source;

/** Sends each call for a lease or a lock to the mechanism of the cluster's version. Thread-safe. */
public final class LeaseUpgrade {
    private final RoutedTables tables;
    private final LockService locks;
    private final LeaseRecordService oldLeases;
    private final LockRecordService oldLocks;
    private final ReaperService reaper;
    private final RecordMover mover;

    public LeaseUpgrade(RoutedTables tables, ChangeAccess changes, Function<Call, ? extends Kv> kv) {
        this.tables = tables;
        locks = new LockService(tables, changes);
        oldLeases =
                new LeaseRecordService(kv, tables.partitions(), tables.routing(), tables.validator(), tables.threads());
        oldLocks = new LockRecordService(oldLeases, changes);
        reaper = new ReaperService(oldLeases);
        mover = new RecordMover(tables, oldLeases);
    }

    public static boolean isFinalized(Routing routing) {
        return Feature.LEASE_TIMERS.isEnabledAt(routing.now().topology().getClusterVersion());
    }

    /** Whether a lease is timed in {@code _meta}. A new id proves that this node's topology is stale. */
    public static boolean isInMeta(Routing routing, String lease) {
        return !isFinalized(routing) && LeaseIds.isOld(lease);
    }

    /** Must be called every {@link ReaperService#INTERVAL}. Does not block. */
    public void tick() {
        if (!isFinalized(tables.routing())) {
            reaper.tick();
        } else if (tables.pauses().hasOldRecords() && tables.partitions().localAppliedIndex(PartitionId.META) >= 0) {
            mover.moveAll(reaper::records);
        }
    }

    /** The service for one call. */
    public Locking locking(Call call) {
        Locking current = locks.forCall(call);
        boolean isOld = !isFinalized(tables.routing());
        return !isOld && !tables.pauses().hasOldRecords() ? current : new Upgrading(current, isOld, call);
    }

    /** Before the upgrade is finalized, and until all records have moved. */
    private final class Upgrading implements Locking {
        private final Locking current;
        private final boolean isOld;
        private final Call call;

        Upgrading(Locking current, boolean isOld, Call call) {
            this.current = current;
            this.isOld = isOld;
            this.call = call;
        }

        private <R> CompletionStage<R> afterMove(String table, ByteString key, Supplier<CompletionStage<R>> then) {
            return mover.moveLock(table, key).thenComposeAsync(moved -> then.get(), tables.threads());
        }

        private <R> Source<R, NotUsed> streamAfterMove(
                String table, ByteString key, Supplier<Source<R, NotUsed>> then) {
            return Source.completionStage(mover.moveLock(table, key).thenApply(moved -> key))
                    .flatMapConcat(moved -> then.get());
        }

        @Override
        public Source<AcquireResponse, NotUsed> acquire(AcquireRequest request) {
            return isOld
                    ? oldLocks.acquire(request, call)
                    : streamAfterMove(request.getTable(), request.getKey(), () -> current.acquire(request));
        }

        @Override
        public CompletionStage<RenewResponse> renew(RenewRequest request) {
            return isOld
                    ? oldLocks.renew(request, call)
                    : afterMove(request.getTable(), request.getKey(), () -> current.renew(request));
        }

        @Override
        public CompletionStage<RenewAllResponse> renewAll(RenewAllRequest request) {
            if (request.getLocksCount() > 0) {
                throw ApiException.of(
                        ErrorReason.UPGRADE_NOT_FINALIZED,
                        "RenewAll renews locks only when the upgrade is finalized, and they have left _meta; use Renew");
            }
            return current.renewAll(request);
        }

        @Override
        public CompletionStage<ReleaseResponse> release(ReleaseRequest request) {
            return isOld
                    ? oldLocks.release(request, call)
                    : afterMove(request.getTable(), request.getKey(), () -> current.release(request));
        }

        @Override
        public Source<ObserveResponse, NotUsed> observe(ObserveRequest request) {
            return isOld
                    ? oldLocks.observe(request)
                    : streamAfterMove(request.getTable(), request.getKey(), () -> current.observe(request));
        }

        @Override
        public CompletionStage<ListLocksResponse> listLocks(ListLocksRequest request) {
            return current.listLocks(request);
        }

        @Override
        public CompletionStage<DescribeLockResponse> describeLock(DescribeLockRequest request) {
            return afterMove(request.getTable(), request.getKey(), () -> current.describeLock(request));
        }

        @Override
        public CompletionStage<EndLockResponse> endLock(EndLockRequest request) {
            return afterMove(request.getTable(), request.getKey(), () -> current.endLock(request));
        }
    }
}
