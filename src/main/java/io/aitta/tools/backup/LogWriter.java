package io.aitta.tools.backup;

import static java.util.Objects.requireNonNull;

import com.google.common.collect.Maps;
import io.aitta.common.Invariant;
import io.aitta.tools.backup.BackupException.Corrupt;
import io.aitta.tools.backup.LogBatch.Checkpoint;
import io.aitta.tools.backup.LogBatch.Header;
import io.aitta.tools.backup.LogBatch.LoggedTable;
import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * The end of a {@link BackupLog}, and whether this process may append to it. Stored batches are never changed, so each
 * batch is checked before it is stored. Other threads may call only the methods on the progress and the role.
 */
final class LogWriter {
    /** A writer that stands by takes over when the log has not grown in this many passes. */
    static final int QUIET_PASSES = 3;

    /** The number of failed attempts that are remembered. A forgotten attempt that was stored causes a short standby. */
    private static final int MAX_ATTEMPTS = 100;

    /** The end of the log, as far as this writer knows. */
    record Progress(Header newest, Checkpoint checkpoint) {}

    private enum Role {
        /** The end of the log must be read. */
        LOADING,
        /** The log did not end where this writer expected it to. */
        OVERTAKEN,
        /** Another process writes the log. Two writers could fork it, if the storage ignores conditional writes. */
        STANDING_BY,
        /** The log is new, or its end is missing or corrupt. The next batch attaches all tables. */
        STARTING,
        WRITING
    }

    enum Appended {
        STORED,
        /** The log has another batch with that number. */
        OVERTAKEN
    }

    private final BackupRepository repository;
    private final BackupLog log;
    private final Consumer<String> warnings;

    /** The end of the log; null until a batch has been read or written. */
    private volatile @Nullable Progress progress;

    private volatile Role role = Role.LOADING;

    /** While standing by: for how many passes the log has not grown. */
    private int quietPasses;

    /** The intact batches of the log's newest group. */
    private LogChain chain = new LogChain();

    /** The number of the next batch. If the end of the log is broken, it is further ahead of the chain than by 1. */
    private long nextSequence;

    /** By {@link LogBatch#id}, the times of this writer's newest stored batch, and of its attempts since. */
    private final Map<Long, ClockReading> ownBatches = new HashMap<>();

    /** The latest time of the steady clock that a backup has recorded. */
    private OptionalLong namedSteadyMillis = OptionalLong.empty();

    private long firstBatch;

    private long bytesOfChanges;

    LogWriter(BackupRepository repository, Consumer<String> warnings) {
        this.repository = repository;
        this.log = repository.log();
        this.warnings = warnings;
    }

    /** Whether a batch has been read or written, so that the end of the log is known. */
    boolean hasProgress() {
        return progress != null;
    }

    /** The end of the log. Must only be called if the writer {@link #hasProgress}. */
    Progress progress() {
        return requireNonNull(progress, "no batch has been read or written");
    }

    /** Whether this process writes the log, so that its {@link #progress} is current. */
    boolean isWriting() {
        return role == Role.WRITING;
    }

    boolean isStandingBy() {
        return role == Role.STANDING_BY;
    }

    boolean mayAppend() {
        return role == Role.WRITING || role == Role.STARTING;
    }

    /** The number of the first batch that this writer has tried to store; 0 if there is none. */
    long firstBatch() {
        return firstBatch;
    }

    /** The size of the changes that this writer has stored. */
    long bytesOfChanges() {
        return bytesOfChanges;
    }

    long newestId() {
        return chain.newestId();
    }

    /** By table, the number of partitions at the end of the log. */
    Map<String, Integer> partitions() {
        return Maps.transformValues(chain.tables(), table -> table.positions().size());
    }

    /** The caller must not add to the chain. */
    LogChain chain() {
        return chain;
    }

    long nextSequence() {
        return nextSequence;
    }

    /** Where the steady clock stands, also if the log is lost; empty in a new location. See {@link Header#steadyMillis}. */
    OptionalLong steadyMillis() {
        return chain.newest().map(last -> OptionalLong.of(last.steadyMillis())).orElse(namedSteadyMillis);
    }

    /** When the newest batch was read; empty unless this process has written that batch. */
    Optional<ClockReading> timeOfNewest() {
        return Optional.ofNullable(ownBatches.get(chain.newestId()));
    }

    Optional<Checkpoint> checkpoint() {
        return chain.ofGroup().flatMap(Header::checkpoint);
    }

    List<TableSwitch> switches() {
        return checkpoint().map(Checkpoint::switches).orElse(List.of());
    }

    long loggedEpoch() {
        return chain.newest().map(Header::topologyEpoch).orElse(0L);
    }

    /** Whether the next batch has no batch to continue, because the log is new, or its end is missing or corrupt. */
    boolean isBroken() {
        return chain.newest()
                .filter(last -> last.sequence() == nextSequence - 1)
                .isEmpty();
    }

    /** Reads the end of the log, unless another process is writing it. Returns whether this pass may write. */
    boolean becomeWriter() throws IOException {
        if (role == Role.STANDING_BY) {
            long next = log.list().last() + 1;
            quietPasses = next == nextSequence ? quietPasses + 1 : 0;
            nextSequence = next;
            if (quietPasses < QUIET_PASSES) {
                return false;
            }
        }
        long expected = nextSequence;
        load();
        boolean isOfAnother = role == Role.OVERTAKEN
                && nextSequence >= expected
                && !isBroken()
                && !ownBatches.containsKey(chain.newestId());
        if (isOfAnother) {
            warnings.accept("the log in '" + repository.location() + "' has grown meanwhile, so another process"
                    + " follows into this location. This one stands by until the log stops growing");
        }
        quietPasses = 0;
        role = isOfAnother ? Role.STANDING_BY : isBroken() ? Role.STARTING : Role.WRITING;
        return !isOfAnother;
    }

    private void load() throws IOException {
        // Backups name batches, so their numbers must not be used again even if the batches are lost.
        var catalog = repository.catalog();
        long named = catalog.lastNamedBatch();
        namedSteadyMillis = catalog.manifests().stream()
                .flatMap(backup -> backup.log().stream())
                .mapToLong(span -> span.end().steadyMillis())
                .max();
        var listing = log.list();
        var loaded = new LogChain();
        try {
            var head = log.head(listing);
            if (head.isPresent()) {
                try (var reader = log.read(listing, head.get().ofGroup().sequence())) {
                    loaded = reader.chain();
                    while (reader.next() != null) {
                        // The reader adds each batch to its chain.
                    }
                }
            }
        } catch (BackupException.MissingKey wrongKeyFile) {
            throw wrongKeyFile;
        } catch (Corrupt corrupt) {
            warnings.accept(corrupt.getMessage() + "; the log continues after a gap");
        }
        long lastWritten = Math.max(named, listing.last() + (listing.hasLostItsEnd() ? 1 : 0));
        if (lastWritten > listing.last()) {
            warnings.accept("the log has lost its batches up to " + lastWritten + "; it continues after a gap");
        }
        chain = loaded;
        nextSequence = lastWritten + 1;
        publish();
    }

    /** If this throws an {@link IOException}, the batch may be stored all the same. */
    Appended append(LogBatch batch, ClockReading time) throws IOException {
        checkContinues(batch);
        // An attempt whose response was lost may be stored all the same, so remember it until the log has advanced.
        if (ownBatches.size() > MAX_ATTEMPTS) {
            ownBatches.keySet().retainAll(Set.of(chain.newestId()));
        }
        ownBatches.put(batch.id(), time);
        firstBatch = firstBatch == 0 ? nextSequence : firstBatch;
        if (!log.append(batch)) {
            role = Role.OVERTAKEN;
            return Appended.OVERTAKEN;
        }
        ownBatches.keySet().retainAll(Set.of(batch.id()));
        chain.add(batch);
        nextSequence++;
        bytesOfChanges += batch.bytesOfChanges();
        publish();
        role = Role.WRITING;
        return Appended.STORED;
    }

    /** Invariant: a batch continues each binlog where the log ends, or records a gap. A restore relies on that. */
    private void checkContinues(LogBatch batch) {
        Header header = batch.header();
        Invariant.check(mayAppend(), "a batch is stored in the role %s", role);
        Invariant.check(
                header.sequence() == nextSequence, "batch %d is stored instead of %d", header.sequence(), nextSequence);
        chain.breakBefore(batch).ifPresent(why -> {
            throw Invariant.broken("batch %d would be stored after %s", nextSequence, why);
        });
        boolean skipsChanges = isBroken()
                || header.tables().orElse(List.of()).stream()
                        .anyMatch(table -> isAttachedAgain(table) && !endsSwitch(header, table));
        boolean hasGap = header.checkpoint().map(Checkpoint::gaps).orElse(List.of()).stream()
                .anyMatch(gap -> gap.nextBatch() == nextSequence);
        Invariant.check(hasGap || !skipsChanges, "batch %d skips changes, but records no gap", nextSequence);
    }

    private static boolean endsSwitch(Header header, LoggedTable table) {
        return header.checkpoint().map(Checkpoint::switches).orElse(List.of()).stream()
                .anyMatch(switched ->
                        switched.table().equals(table.name()) && switched.attachedIn() == header.sequence());
    }

    private boolean isAttachedAgain(LoggedTable table) {
        var known = chain.tables().get(table.name());
        return known != null
                && known.definition().epoch() == table.definition().epoch()
                && known.attachedIn() != table.attachedIn();
    }

    private void publish() {
        checkpoint()
                .ifPresent(checkpoint -> progress = new Progress(chain.newest().orElseThrow(), checkpoint));
    }
}
