package io.aitta.kv.leases;

import com.google.common.collect.Iterables;
import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.kv.leases.LeaseTimers.Name;
import io.aitta.kv.rows.BigEndian;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.LeaseIds;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.WrongPartition;
import io.aitta.kv.types.Elements;
import io.aitta.proto.record.v1.LeaseAnswer;
import io.aitta.proto.record.v1.LeaseQuery;
import io.aitta.proto.record.v1.StoredClaim;
import io.aitta.proto.record.v1.StoredLease;
import io.aitta.proto.record.v1.Tenure;
import io.aitta.proto.record.v1.Tenure.State;
import io.aitta.proto.v1.Claim;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Optional;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;

/**
 * Serves a {@link LeaseQuery} in two steps: from the applied rows, and then from the primary's timers. The renewal of a lease needs no row,
 * so it never waits for a disk, or for a transaction that has locked the row.
 */
public final class LeaseReads {

    /** A page ends at about this size, which is well below gRPC's default limit. */
    public static final int MAX_PAGE_BYTES = 1 << 20;

    private final KeySpace keys;
    private final LeaseAnswer.Builder answer = LeaseAnswer.newBuilder();
    private long pageBytes;

    private LeaseReads(KeySpace keys) {
        this.keys = keys;
    }

    /** Whether a query is so cheap that any thread may serve it. */
    public static boolean onlyRenews(LeaseQuery query) {
        return !query.hasListing() && query.getDescription().getLimit() == 0;
    }

    // ---- the rows --------------------------------------------------------------------------------------------------

    public static LeaseAnswer fromRows(KeySpace keys, LeaseQuery query) {
        WrongPartition.check(SlotRange.of(query.getSlot()), keys.slots());
        var read = new LeaseReads(keys);
        for (String id : query.getLeasesList()) {
            read.answer.addLeases(
                    LeaseTimers.tenure(keys.slots().contains(LeaseIds.slotOf(id)) ? State.HELD : State.UNKNOWN));
        }
        query.getClaimsList().forEach(claim -> read.answer.addClaims(read.tenureOf(claim)));
        if (query.hasListing()) {
            read.list(query.getListing());
        } else if (query.hasDescription()) {
            read.describe(query.getDescription());
        }
        return read.answer.build();
    }

    private Tenure tenureOf(LeaseQuery.Claim asked) {
        if (!keys.slots().contains(KeyHash.slotOf(asked.getKey().toByteArray()))) {
            return LeaseTimers.tenure(State.UNKNOWN);
        }
        var mutex = new MutexRow(keys, asked.getKey());
        boolean isHolder = mutex.isHeldBy(asked.getClaim());
        Optional<StoredClaim> stored = isHolder
                ? Optional.of(mutex.state.getHolder()).filter(holder -> mutex.showsHolder())
                : mutex.waiter(asked.getClaim().getId())
                        .filter(waiter -> asked.getCall() != 0)
                        .map(MutexRow.Waiter::claim);
        if (stored.isEmpty()) {
            return LeaseTimers.tenure(State.GONE);
        } else if (asked.getCall() != 0 && asked.getCall() != stored.get().getCall()) {
            return LeaseTimers.tenure(State.REPLACED);
        }
        return Tenure.newBuilder()
                .setState(isHolder ? State.HELD : State.WAITING)
                .setToken(mutex.state.getToken())
                .build();
    }

    private void list(LeaseQuery.Listing listing) {
        byte[] from = listing.getFrom().toByteArray();
        var found = new ArrayList<ByteString>();

        for (int bucket = RowLayout.bucketOf(from); bucket <= keys.slots().lastBucket(); bucket++) {
            for (KeySpan reserved : LeaseKeys.spansIn(bucket, true)) {
                KeySpan span = reserved.equals(LeaseKeys.OLD)
                        ? reserved
                        : listing.getIsOfMutexes() ? LeaseKeys.MUTEXES : LeaseKeys.LEASES;
                byte[] start = RowLayout.valuesStart(bucket, span);
                byte[] end = RowLayout.valuesEnd(bucket, span);
                if (answer.getCursor().isEmpty() && Arrays.compareUnsigned(from, end) < 0) {
                    keys.rows().visit(Arrays.compareUnsigned(from, start) > 0 ? from : start, end, (rowKey, row) -> {
                        if (!matches(listing, RowLayout.keyIn(rowKey))) {
                            // It must not become the cursor either, because the caller may have no right to see its
                            // name.
                            return true;
                        } else if (found.size() == listing.getLimit() || pageBytes >= MAX_PAGE_BYTES) {
                            answer.setCursor(ByteString.copyFrom(rowKey));
                            return false;
                        }
                        found.add(RowLayout.keyIn(rowKey));
                        pageBytes += rowKey.length + row.length;
                        return true;
                    });
                }
            }
        }
        if (answer.getCursor().isEmpty() && keys.slots().lastBucket() < KeyHash.BUCKETS - 1) {
            answer.setCursor(ByteString.copyFrom(RowLayout.start(keys.slots().lastBucket() + 1, RowLayout.VALUE)));
        }
        found.forEach(
                row -> describe(LeaseQuery.Description.newBuilder().setRow(row).build()));
    }

    private static boolean matches(LeaseQuery.Listing listing, ByteString key) {
        return !listing.getIsOfMutexes()
                || LeaseKeys.isMutex(key) && LeaseKeys.nameIn(key).startsWith(listing.getPrefix());
    }

    private void describe(LeaseQuery.Description wanted) {
        if (LeaseKeys.isMutex(wanted.getRow())) {
            describeMutex(new MutexRow(keys, LeaseKeys.nameIn(wanted.getRow())), wanted);
        } else {
            String id = LeaseKeys.idIn(wanted.getRow());
            LeaseMembers.find(keys, id).ifPresent(lease -> describeLease(id, lease, wanted));
        }
    }

    private void describeLease(String id, LeaseMembers lease, LeaseQuery.Description wanted) {
        StoredLease terms = lease.terms();
        var info = answer.addLeaseInfosBuilder()
                .setLease(id)
                .setLeaseMillis(terms.getLeaseMillis())
                .setHolder(terms.getHolder())
                .setSinceMillis(terms.getSinceMillis())
                .setMaxKeys(lease.size());
        if (terms.hasOwner()) {
            info.setOwner(terms.getOwner());
        }
        if (wanted.getLimit() > 0) {
            // The cursor counts keys instead of naming one, which the caller may have no right to see.
            var sorted = new TreeSet<>(Elements.ORDER);
            sorted.addAll(lease.keys());
            long position = positionIn(wanted);
            for (ByteString key : Iterables.skip(sorted, (int) Math.min(position, sorted.size()))) {
                if (isFull(answer.getKeysCount(), wanted, position++, key.size())) {
                    return;
                }
                answer.addKeys(key);
            }
        }
    }

    private void describeMutex(MutexRow mutex, LeaseQuery.Description wanted) {
        if (!mutex.state.hasHolder()) {
            return;
        }
        answer.addLockInfosBuilder()
                .setKey(mutex.name)
                .setHolder(mutex.state.getHolder().getInfo())
                .setToken(mutex.state.getToken())
                .setWaiters(mutex.waiters())
                .setIsEnding(!mutex.showsHolder());
        if (wanted.getLimit() > 0) {
            mutex.visitWaiters(positionIn(wanted), (number, waiter) -> {
                if (isFull(answer.getWaitersCount(), wanted, number, waiter.getSerializedSize())) {
                    return false;
                }
                answer.addWaiters(waiter.getInfo());
                return true;
            });
        }
    }

    private static long positionIn(LeaseQuery.Description wanted) {
        return wanted.getCursor().isEmpty() ? 0 : Math.max(0, BigEndian.decode(wanted.getCursor(), 0, Long.BYTES));
    }

    /** Sets the cursor if the item at this position does not fit into the page. */
    private boolean isFull(int items, LeaseQuery.Description wanted, long position, int bytes) {
        boolean isFull = items == wanted.getLimit() || pageBytes >= MAX_PAGE_BYTES;
        pageBytes += bytes;
        if (isFull) {
            answer.setCursor(BigEndian.encode(position, Long.BYTES));
        }
        return isFull;
    }

    // ---- the timers ------------------------------------------------------------------------------------------------

    /**
     * Renews what the rows say is held or waits, and adds the remaining times.
     *
     * @param timers null if the primary has none yet
     * @param revision the applied one
     */
    public static LeaseAnswer withTimers(
            LeaseQuery query, LeaseAnswer fromRows, @Nullable LeaseTimers timers, long revision) {
        if (timers == null) {
            boolean needsTimers = query.getLeasesCount()
                            + query.getClaimsCount()
                            + fromRows.getLeaseInfosCount()
                            + fromRows.getLockInfosCount()
                    > 0;
            return needsTimers ? LeaseAnswer.newBuilder().setIsUntimed(true).build() : fromRows;
        }
        var answer = fromRows.toBuilder();
        long user = LeaseTimer.hashOf(query.getUser());
        for (int i = 0; i < query.getLeasesCount(); i++) {
            if (answer.getLeases(i).getState() == State.HELD) {
                answer.setLeases(i, timers.renew(Name.ofLease(query.getLeases(i)), user, revision));
            }
        }
        for (int i = 0; i < query.getClaimsCount(); i++) {
            answer.setClaims(i, renew(query.getClaims(i), answer.getClaims(i), timers, revision));
        }
        for (var lease : answer.getLeaseInfosBuilderList()) {
            lease.setRemainingMillis(timers.remainingMillis(Name.ofLease(lease.getLease())));
        }
        for (var lock : answer.getLockInfosBuilderList()) {
            lock.setRemainingMillis(timers.remainingMillis(
                    nameOf(lock.getKey(), lock.getHolder().getClaim())));
        }
        return answer.build();
    }

    private static Name nameOf(ByteString mutex, Claim claim) {
        return new Name(LeaseKeys.ofMutex(mutex), claim.getId());
    }

    private static Tenure renew(LeaseQuery.Claim asked, Tenure stored, LeaseTimers timers, long revision) {
        if (stored.getState() == State.UNKNOWN || !timers.rules().isRunning()) {
            return LeaseTimers.tenure(State.UNKNOWN);
        } else if (!timers.rules().mayHold(asked.getKey(), asked.getClaim().getId())) {
            return LeaseTimers.tenure(asked.getCall() == 0 ? State.GONE : State.WAITING);
        }
        Name name = nameOf(asked.getKey(), asked.getClaim());
        if (stored.getState() == State.HELD) {
            return timers.renew(name, 0, revision).toBuilder()
                    .setToken(Math.max(stored.getToken(), timers.firstRevision))
                    .build();
        } else if (stored.getState() == State.WAITING) {
            timers.renewPlace(name);
        }
        return stored;
    }
}
