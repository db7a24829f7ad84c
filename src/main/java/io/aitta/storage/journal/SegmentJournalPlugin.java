package io.aitta.storage.journal;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import org.apache.pekko.persistence.AtomicWrite;
import org.apache.pekko.persistence.PersistentRepr;
import org.apache.pekko.persistence.journal.Tagged;
import org.apache.pekko.persistence.journal.japi.AsyncWriteJournal;
import org.apache.pekko.serialization.SerializationExtension;
import scala.concurrent.Future;
import scala.jdk.javaapi.CollectionConverters;

/**
 * The journal plugin {@code segment-journal}. Pekko creates it; it uses the {@link Journal} that the ActorSystem's
 * configuration names. Events with tags or metadata are rejected, because the segment files cannot store them.
 */
public final class SegmentJournalPlugin extends AsyncWriteJournal {
    private static final int REPLAY_BATCH_BYTES = 1 << 20;

    private final Journal journal = Journal.of(context().system());
    private final SegmentJournal segments = journal.segments();
    private final Codec codec = new Codec(SerializationExtension.get(context().system()));

    @Override
    public Future<Iterable<Optional<Exception>>> doAsyncWriteMessages(Iterable<AtomicWrite> writes) {
        var rows = new ArrayList<EventRow>(1);
        var rejections = new ArrayList<Optional<Exception>>(1);
        for (var write : writes) {
            try {
                rows.addAll(encode(write));
                rejections.add(Optional.empty());
            } catch (Exception e) {
                // Serializers throw checked exceptions too, without declaring them.
                rejections.add(Optional.of(e));
            }
        }
        // All writes of one call come from the same actor.
        String persistenceId = writes.iterator().next().persistenceId();
        return Futures.toScala(segments.append(persistenceId, rows), done -> rejections);
    }

    private List<EventRow> encode(AtomicWrite write) {
        var rows = new ArrayList<EventRow>(write.size());
        long now = System.currentTimeMillis();
        for (var event : CollectionConverters.asJava(write.payload())) {
            if (event.payload() instanceof Tagged || event.metadata().isDefined()) {
                throw new JournalException("event " + event.sequenceNr() + " of " + event.persistenceId()
                        + " has tags or metadata, which this journal does not keep");
            }
            rows.add(codec.encode(event.sequenceNr(), event.writerUuid(), now, event.manifest(), event.payload()));
        }
        return rows;
    }

    @Override
    public Future<Void> doAsyncDeleteMessagesTo(String persistenceId, long toSequenceNr) {
        return Futures.toScala(segments.deleteEvents(persistenceId, toSequenceNr));
    }

    @Override
    public Future<Long> doAsyncReadHighestSequenceNr(String persistenceId, long fromSequenceNr) {
        return Futures.toScala(segments.highestSequenceNumber(persistenceId), highest -> highest);
    }

    @Override
    public Future<Void> doAsyncReplayMessages(
            String persistenceId, long from, long to, long max, Consumer<PersistentRepr> replay) {
        var replayed = journal.readers().<Void>submit(() -> {
            long next = from;
            for (long left = max; left > 0; ) {
                var rows = segments.reader().events(persistenceId, next, to, REPLAY_BATCH_BYTES);
                if (rows.isEmpty()) {
                    break;
                }
                rows.stream().limit(left).forEach(row -> replay.accept(decode(persistenceId, row)));
                left -= rows.size();
                next = rows.get(rows.size() - 1).sequenceNumber() + 1;
            }
            return null;
        });
        return Futures.toScala(replayed);
    }

    private PersistentRepr decode(String persistenceId, EventRow row) {
        return PersistentRepr.apply(
                        codec.decode(row),
                        row.sequenceNumber(),
                        persistenceId,
                        row.adapterManifest(),
                        false,
                        null,
                        row.writer())
                .withTimestamp(row.writtenAtMillis());
    }
}
