package io.aitta.kv.leases;

import com.google.protobuf.ByteString;
import io.aitta.kv.rows.BigEndian;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.types.Elements;
import io.aitta.proto.record.v1.StoredClaim;
import io.aitta.proto.record.v1.StoredMutex;
import io.aitta.proto.v1.Claim;
import io.aitta.proto.v1.ValueType;
import java.util.Optional;
import java.util.function.BiPredicate;

/**
 * The row of one mutex, for the duration of one operation. It exists while the mutex has a holder. It is a set whose metadata is a
 * {@link StoredMutex}, and whose elements are the queue, so that an operation costs the same for any number of waiters:
 *
 * <pre>
 * (empty)     keeps the set in existence
 * i ID        the number of the waiter whose claim has this id
 * q NUMBER    the waiter's StoredClaim
 * </pre>
 */
final class MutexRow {
    private static final ByteString BY_ID = ByteString.copyFromUtf8("i");
    private static final ByteString QUEUE = ByteString.copyFromUtf8("q");

    record Waiter(long number, StoredClaim claim) {}

    private final KeySpace keys;

    /** The mutex's own key. */
    final ByteString name;

    private final ByteString row;
    private final Elements elements;
    final StoredMutex.Builder state;

    MutexRow(KeySpace keys, ByteString name) {
        this.keys = keys;
        this.name = name;
        row = LeaseKeys.ofMutex(name);
        elements = keys.get(row)
                .map(header -> Elements.of(keys, row, header))
                .orElseGet(() -> Elements.replace(keys, row, ValueType.VALUE_TYPE_SET, 0));
        state = keys.rows().parse(StoredMutex.parser(), elements.metadata().toByteArray()).toBuilder();
    }

    LeaseTimers.Name timerOf(Claim claim) {
        return new LeaseTimers.Name(row, claim.getId());
    }

    /** The default instance if the mutex is free. */
    Claim holder() {
        return state.getHolder().getInfo().getClaim();
    }

    boolean isHeldBy(Claim claim) {
        return state.hasHolder() && holder().equals(claim);
    }

    /** Whether the mutex's own key has the holder's claim. Once it has not, the holder cannot renew. */
    boolean showsHolder() {
        return state.hasHolder()
                && !state.getIsEvicted()
                && keys.get(name)
                        .filter(value ->
                                value.getFields() == 0 && value.getValue().equals(ClaimText.of(holder())))
                        .isPresent();
    }

    long waiters() {
        return elements.size() / 2;
    }

    private static ByteString idName(String id) {
        return BY_ID.concat(ByteString.copyFromUtf8(id));
    }

    private static ByteString queueName(long number) {
        return QUEUE.concat(BigEndian.encode(number, Long.BYTES));
    }

    private StoredClaim claimIn(ByteString element) {
        return keys.rows().parse(StoredClaim.parser(), element.toByteArray());
    }

    Optional<Waiter> waiter(String id) {
        return waiters() == 0
                ? Optional.empty()
                : elements.get(idName(id))
                        .map(number -> BigEndian.decode(number, 0, Long.BYTES))
                        .flatMap(number ->
                                elements.get(queueName(number)).map(found -> new Waiter(number, claimIn(found))));
    }

    /** @param visitor gets the waiters from this number on, and returns whether to continue. It must not change the queue */
    void visitWaiters(long fromNumber, BiPredicate<Long, StoredClaim> visitor) {
        if (waiters() > 0) {
            // The waiters before the first number have left tombstones.
            elements.visit(
                    queueName(Math.max(fromNumber, state.getFirstNumber())),
                    null,
                    false,
                    (element, claim) ->
                            visitor.test(BigEndian.decode(element, QUEUE.size(), Long.BYTES), claimIn(claim)));
        }
    }

    void enqueue(StoredClaim claim) {
        long number = state.getNextNumber();
        state.setNextNumber(number + 1);
        elements.insert(idName(claim.getInfo().getClaim().getId()), BigEndian.encode(number, Long.BYTES));
        elements.insert(queueName(number), claim.toByteString());
    }

    void replace(Waiter waiter) {
        elements.update(queueName(waiter.number), waiter.claim.toByteString());
    }

    void remove(Waiter waiter) {
        elements.remove(idName(waiter.claim.getInfo().getClaim().getId()));
        elements.remove(queueName(waiter.number));
    }

    void save() {
        if (elements.size() == 0) {
            elements.insert(ByteString.EMPTY, ByteString.EMPTY);
        }
        elements.setMetadata(state.build().toByteString());
        elements.save(KeyspaceEvent.SILENT);
    }

    void delete() {
        keys.delete(row, KeyspaceEvent.SILENT);
    }
}
