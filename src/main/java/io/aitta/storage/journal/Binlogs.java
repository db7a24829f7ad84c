package io.aitta.storage.journal;

import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletionStage;
import java.util.stream.Collectors;

/**
 * Reads binlogs and removes their old rows, bypassing the actors that own them. Futures complete on the journal's own
 * threads, so hand their results to an actor ({@code pipeToSelf}) and do not block.
 *
 * <p>A crash during a removal leaves a shorter binlog, never one with a gap. Removing rows that do not exist does
 * nothing. Thread-safe.
 */
public class Binlogs {
    /** The configuration paths of Pekko Persistence plugins. */
    public record Plugins(String journal, String snapshotStore) {}

    private static final long REPLAY_BYTES = 4 << 20;

    private final Journal journal;

    Binlogs(Journal journal) {
        this.journal = journal;
    }

    /** The plugins that the actor of a binlog must use. */
    public Plugins pluginsOf(String persistenceId) {
        return journal.of(persistenceId).plugins();
    }

    /**
     * Reads the durable events in an inclusive range of sequence numbers, in order, up to a limit on their stored size.
     * Returns at least one event if the range has any, and omits purged events. With segment files, old and new events
     * cost the same to read, and writes are not delayed. With SQL, reads and writes share one connection.
     *
     * @return fails with {@link JournalException} if the journal cannot be read, or if too many reads are queued
     */
    public CompletionStage<List<EventRow>> read(
            String persistenceId, long fromSequence, long toSequence, long maxBytes) {
        var reader = journal.of(persistenceId).reader();
        return journal.readers().submit(() -> reader.events(persistenceId, fromSequence, toSequence, maxBytes));
    }

    /**
     * Replays a binlog whose actor is not running. Blocks.
     *
     * @throws java.util.concurrent.CompletionException if the binlog cannot be read
     */
    public BinlogState replay(String persistenceId) {
        var reader = journal.of(persistenceId).reader();
        var state = journal.readers()
                .submit(() -> reader.newestSnapshot(persistenceId))
                .toCompletableFuture()
                .join()
                .map(checkpoint -> BinlogCodec.decodeState(checkpoint.payload()))
                .orElseGet(BinlogState::new);
        List<EventRow> rows;
        do {
            rows = read(persistenceId, state.sequenceNumber() + 1, Long.MAX_VALUE, REPLAY_BYTES)
                    .toCompletableFuture()
                    .join();
            rows.forEach(row -> state.evolve(BinlogCodec.decodeEvent(row.payload())));
        } while (!rows.isEmpty());
        return state;
    }

    /** False if the binlogs are on a database server, so that purging them frees no space on this node. */
    public boolean isOnLocalDisk() {
        return !journal.sql().isRemote();
    }

    /** The size of the whole journal in bytes. In a database that nodes share, it is the size of all their journals. */
    public CompletionStage<Long> databaseBytes() {
        return journal.readers().submit(() -> {
            long bytes = 0;
            for (var engine : journal.engines()) {
                bytes += engine.sizeBytes();
            }
            return bytes;
        });
    }

    /**
     * All persistence ids in the journal. In a shared PostgreSQL database, the result may include the ids of other
     * nodes' binlogs. Does not block.
     */
    public Set<String> persistenceIds() {
        return journal.engines().stream()
                .flatMap(engine -> engine.reader().persistenceIds().stream())
                .collect(Collectors.toSet());
    }

    /**
     * Deletes the rows up to and including a sequence number, and all snapshots but the newest. The newest row is
     * always kept.
     */
    public CompletionStage<Void> purge(String persistenceId, long toSequence) {
        return journal.of(persistenceId).purge(persistenceId, toSequence);
    }

    /**
     * Removes all events and snapshots of a replica; afterwards the persistence id is as if it had never been used. The
     * replica's actor must have stopped.
     */
    public CompletionStage<Void> drop(String persistenceId) {
        return journal.of(persistenceId).drop(persistenceId);
    }
}
