package io.aitta.tools.backup.restore;

import static java.nio.file.StandardOpenOption.APPEND;
import static java.nio.file.StandardOpenOption.CREATE;

import com.google.common.io.CountingInputStream;
import io.aitta.common.SlotRange;
import io.aitta.proto.v1.BackupEvents;
import io.aitta.proto.v1.Event;
import io.aitta.tools.backup.BackupException;
import io.aitta.tools.backup.BackupLog;
import io.aitta.tools.backup.EventFrames;
import io.aitta.tools.transfer.scratch.ScratchDirectory.Unusable;
import java.io.BufferedInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Iterator;
import java.util.List;
import java.util.NavigableSet;
import java.util.TreeSet;
import java.util.function.LongConsumer;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * A temporary file with the changes for one range of slots, which a restore has taken from a {@link BackupLog}. The
 * file is open only while it is used, because a restore may have thousands of such files. After the last append, any threads
 * may read it.
 */
final class StagedChanges {
    private final SlotRange slots;
    private final Supplier<Path> newFile;

    /** The first slots of the {@link #parts}. */
    private final NavigableSet<Integer> cuts = new TreeSet<>();

    /** Null while there are no changes. */
    private @Nullable Path file;

    private long events;
    private long bytes;
    private long highestVersion;

    /** The changes that {@link #read} returns. */
    private Predicate<Event> isKept = change -> true;

    /** @param newFile returns an unused path in the temporary directory */
    StagedChanges(SlotRange slots, Supplier<Path> newFile) {
        this.slots = slots;
        this.newFile = newFile;
        cuts.add(slots.first());
    }

    /** @throws BackupException if the temporary directory cannot be written */
    void append(List<Event> changes) {
        for (Event change : changes) {
            highestVersion = Math.max(highestVersion, change.getVersion());
            if (change.getKind() == Event.Kind.KIND_RANGE_DELETED) {
                cutAt(change.getFirstSlot());
                cutAt(change.getLastSlot() + 1);
            }
        }
        if (file == null) {
            file = newFile.get();
        }
        try {
            byte[] frame = EventFrames.encode(
                    BackupEvents.newBuilder().addAllEvents(changes).build());
            Files.write(file, frame, CREATE, APPEND);
            bytes += frame.length;
        } catch (IOException e) {
            throw new BackupException(Unusable.messageOf(e), e);
        }
        events += changes.size();
    }

    /** Makes later reads skip the other changes. */
    void keepOnly(Predicate<Event> wanted) {
        isKept = wanted;
    }

    private void cutAt(int slot) {
        if (slots.contains(slot)) {
            cuts.add(slot);
        }
    }

    /**
     * Divides the slots so that each deletion of a range covers all slots of a part or none, as {@link ChangeReplay}
     * requires. There are several parts only if the changes come from several partitions.
     */
    List<SlotRange> parts() {
        var parts = new ArrayList<SlotRange>();
        for (int first : cuts) {
            Integer next = cuts.higher(first);
            parts.add(new SlotRange(first, next == null ? slots.last() : next - 1));
        }
        return parts;
    }

    /** A cleaner of the temporary directory may have deleted the file, which the next append has created again. */
    private void checkComplete(long read) {
        if (read != events) {
            var lost = new IOException("'" + file + "' has " + read + " changes instead of " + events);
            throw new BackupException(Unusable.messageOf(lost), lost);
        }
    }

    long highestVersion() {
        return highestVersion;
    }

    long events() {
        return events;
    }

    long bytes() {
        return bytes;
    }

    /** @param progress receives numbers of bytes as the file is read, which add up to {@link #bytes} */
    EventReader read(LongConsumer progress) throws IOException {
        var in = new CountingInputStream(
                file == null ? InputStream.nullInputStream() : new BufferedInputStream(Files.newInputStream(file)));
        return new EventReader() {
            private Iterator<Event> frame = Collections.emptyIterator();
            private long reported;
            private long read;

            @Override
            public @Nullable Event next() throws IOException {
                while (!frame.hasNext()) {
                    var changes = EventFrames.read(in);
                    if (changes == null) {
                        checkComplete(read);
                        return null;
                    }
                    read += changes.size();
                    progress.accept(in.getCount() - reported);
                    reported = in.getCount();
                    frame = changes.stream().filter(isKept).iterator();
                }
                return frame.next();
            }

            @Override
            public BackupException.Corrupt corrupt(String problem) {
                return new BackupException.Corrupt("the log of the continuous backup " + problem);
            }

            @Override
            public void close() throws IOException {
                in.close();
            }
        };
    }
}
