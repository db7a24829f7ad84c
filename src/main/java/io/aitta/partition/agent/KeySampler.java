package io.aitta.partition.agent;

import com.google.protobuf.ByteString;
import io.aitta.common.PartitionId;
import io.aitta.kv.rows.KeySpan;
import io.aitta.storage.rocksdb.Picks;
import io.aitta.storage.rocksdb.SizeSampler;
import io.aitta.storage.rocksdb.Store;
import io.aitta.storage.rocksdb.StoreException;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;
import java.util.random.RandomGenerator;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Takes the largest sample of some replicas' keys that a time budget allows. A sample that is cut short would be biased, so it
 * takes whole samples of growing size, and keeps the last one. The replicas share the picks by their size, and only those with
 * a pick are opened, one at a time. Not thread-safe.
 */
final class KeySampler {
    private static final Logger LOG = LoggerFactory.getLogger(KeySampler.class);

    private static final int FIRST_PICKS = 8;
    private static final int MAX_PICKS = 8_192;
    private static final int GROWTH = 4;

    private final Store store;
    private final Map<PartitionId, Long> replicaBytes;
    private final String prefix;
    private final RandomGenerator random;
    private final Set<PartitionId> unreadable = new HashSet<>();

    /** @param replicaBytes the replicas to sample, with their estimated sizes */
    KeySampler(Store store, Map<PartitionId, Long> replicaBytes, String prefix, RandomGenerator random) {
        this.store = store;
        this.replicaBytes = replicaBytes;
        this.prefix = prefix;
        this.random = random;
    }

    /** Empty if the time was too short even for the smallest sample. */
    Optional<KeyTally> sample(LongSupplier nanosLeft) {
        Optional<KeyTally> best = Optional.empty();
        for (int picks = FIRST_PICKS; ; ) {
            long before = nanosLeft.getAsLong();
            var tally = new KeyTally(prefix);
            if (!pass(Picks.draw(picks, random), tally, () -> nanosLeft.getAsLong() <= 0)) {
                return best;
            }
            best = Optional.of(tally);
            long left = nanosLeft.getAsLong();
            // The time of a pass grows more slowly than its picks, so the next pass will probably end in time.
            double affordable = 0.9 * picks * left / Math.max(1, before - left);
            int next = (int) Math.min(affordable, Math.min(picks * GROWTH, MAX_PICKS));
            if (!tally.isEstimated() || next <= picks) {
                return best;
            }
            picks = next;
        }
    }

    /** The replicas that were removed meanwhile, or whose rows could not be read. */
    Set<PartitionId> unreadable() {
        return unreadable;
    }

    private boolean pass(Picks all, KeyTally tally, BooleanSupplier isLate) {
        double total = replicaBytes.values().stream()
                .mapToLong(bytes -> bytes + SizeSampler.MIN_WEIGHT_BYTES)
                .sum();
        long passed = 0;
        for (var replica : replicaBytes.entrySet()) {
            double from = passed / total;
            passed += replica.getValue() + SizeSampler.MIN_WEIGHT_BYTES;
            var picks = all.part(from, passed / total);
            var id = replica.getKey();
            if (picks.weight() == 0) {
                tally.add(id.table(), new SizeSampler.Leaf(picks, List.of()));
            } else if (!unreadable.contains(id) && !read(id, picks, tally, isLate)) {
                return false;
            }
        }
        return true;
    }

    /** Returns false if it was late. */
    private boolean read(PartitionId id, Picks picks, KeyTally tally, BooleanSupplier isLate) {
        var span = KeySpan.ofPrefix(ByteString.copyFromUtf8(prefix));
        try (var view = store.find(id)
                .orElseThrow(() -> new StoreException("the replica was removed"))
                .view()) {
            return view.sample(span, picks, isLate, leaf -> tally.add(id.table(), leaf));
        } catch (StoreException failure) {
            // If the store has failed, all replicas fail alike.
            if (unreadable.isEmpty()) {
                LOG.warn("The keys of {} cannot be sampled", id, failure);
            }
            unreadable.add(id);
            return !isLate.getAsBoolean();
        }
    }
}
