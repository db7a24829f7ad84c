package io.aitta.partition.replica.binlog;

import io.aitta.raft.BinlogEvent;
import io.aitta.storage.journal.BinlogCodec;
import io.aitta.storage.journal.BinlogState;
import io.aitta.storage.journal.JournalFormatException;
import io.aitta.storage.rocksdb.Corruption;
import java.util.function.Supplier;
import org.apache.pekko.persistence.typed.EventAdapter;
import org.apache.pekko.persistence.typed.EventSeq;
import org.apache.pekko.persistence.typed.SnapshotAdapter;

/**
 * Converts events and checkpoints to bytes on the replica's thread, which owns them, before they are handed to the
 * journal.
 */
public final class BinlogAdapters {
    public static EventAdapter<BinlogEvent, byte[]> events(Corruption corruption) {
        return new EventAdapter<>() {
            @Override
            public byte[] toJournal(BinlogEvent event) {
                return BinlogCodec.encode(event);
            }

            @Override
            public String manifest(BinlogEvent event) {
                return "";
            }

            @Override
            public EventSeq<BinlogEvent> fromJournal(byte[] bytes, String manifest) {
                return EventSeq.single(decoding(corruption, () -> BinlogCodec.decodeEvent(bytes)));
            }
        };
    }

    public static SnapshotAdapter<BinlogState> checkpoints(Corruption corruption) {
        return new SnapshotAdapter<>() {
            @Override
            public Object toJournal(BinlogState state) {
                return BinlogCodec.encode(state);
            }

            @Override
            public BinlogState fromJournal(Object bytes) {
                return decoding(corruption, () -> BinlogCodec.decodeState((byte[]) bytes));
            }
        };
    }

    /** Decodes records of the journal, and reports those that are corrupt. */
    static <T> T decoding(Corruption corruption, Supplier<T> decoder) {
        try {
            return decoder.get();
        } catch (JournalFormatException failure) {
            corruption.check("the journal", failure);
            throw failure;
        }
    }

    private BinlogAdapters() {}
}
