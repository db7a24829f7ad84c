package io.aitta.tools.backup;

import io.aitta.kv.space.Turns;
import io.aitta.proto.v1.BackupEnd;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.TurnNumber;
import java.io.IOException;
import java.util.Collection;
import java.util.OptionalLong;
import java.util.function.Predicate;

/**
 * Makes the files of a table's full backup end at a {@linkplain Turns cut}. The partitions were copied one after the
 * other, so their files may have parts of transactions across partitions. The aligner takes a horizon above all turns in
 * the files, and appends to each file its partition's changes before that horizon. It takes no locks, and writes nothing
 * to the cluster.
 */
final class CutAligner {
    /** The backup of one partition, which has all its rows. */
    interface File {
        /** Where the file ends. Its newest turn may be from a little earlier. */
        BackupEnd end();

        /** Where the partition's log ends now. */
        BackupEnd probe() throws IOException;

        /** The index of the first such change after the file's end, up to {@code untilIndex}; empty if there is none. */
        OptionalLong firstIndexOf(Predicate<Event> isWanted, long untilIndex) throws IOException;

        /** Appends the changes up to a position. If they are gone, it copies the partition again, and ends later. */
        void extendTo(BackupEnd later) throws IOException;
    }

    enum Outcome {
        ALIGNED,
        /** A file has lost slots to a new partition. That must be copied before the next attempt. */
        SPLIT,
        /** A partition was copied again, so its file may have turns beyond the horizon. */
        COPIED_AGAIN
    }

    private CutAligner() {}

    /** @param files the files of all slots of a table */
    static Outcome align(Collection<? extends File> files) throws IOException {
        if (files.size() == 1) {
            return Outcome.ALIGNED;
        }
        TurnNumber horizon = Turns.NONE;
        for (File file : files) {
            horizon = Turns.max(horizon, file.probe().getNewestTurn());
        }
        if (horizon.equals(Turns.NONE)) {
            return Outcome.ALIGNED;
        }
        Outcome outcome = Outcome.ALIGNED;
        for (File file : files) {
            Outcome ofFile = extend(file, horizon);
            outcome = outcome == Outcome.COPIED_AGAIN || ofFile == Outcome.ALIGNED ? outcome : ofFile;
        }
        return outcome;
    }

    private static Outcome extend(File file, TurnNumber horizon) throws IOException {
        // This probe begins after the horizon is known, so its log has all earlier turns.
        BackupEnd head = file.probe();
        BackupEnd end = file.end();
        if (head.getLastSlot() != end.getLastSlot()) {
            file.extendTo(head);
            return Outcome.SPLIT;
        } else if (head.getNewestTurn().equals(end.getNewestTurn())) {
            // A write set always arrives with the number of a later turn. The partition's newest turn is unchanged, so
            // the partition has applied no write set since the file's end.
            return Outcome.ALIGNED;
        }
        var beyond = file.firstIndexOf(
                change -> Turns.isBeyond(change, horizon), head.getPosition().getIndex());
        var cut = head.toBuilder();
        if (beyond.isPresent()) {
            // The file is cut before the head, so it must not record the head's newest turn. Otherwise the comparison
            // above would treat the file as aligned in a later attempt.
            cut.clearNewestTurn()
                    .getPositionBuilder()
                    .setIndex(beyond.getAsLong() - 1)
                    .clearFingerprint();
        }
        BackupEnd wanted = cut.build();
        file.extendTo(wanted);
        return file.end().equals(wanted) ? Outcome.ALIGNED : Outcome.COPIED_AGAIN;
    }
}
