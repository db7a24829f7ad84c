package io.aitta.tools.backup;

import com.fasterxml.jackson.annotation.JsonIgnore;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * A generation of a table that a merge, a restore or an import has loaded. No binlog describes its first rows, so the log
 * follows it from where the shipper has found it, and a restore needs a later backup of it: a full backup, or a
 * {@linkplain Manifest#isTableCopy copy} of this table alone. Unlike a {@link LogBatch.Gap}, a switch loses nothing of other tables.
 *
 * @param epoch the creation epoch of the new generation
 * @param replaces whether the batch before had a table of this name
 * @param batch the first batch that lists the new generation
 * @param fromMillis the time until which the log has the old generation, by the clock of the batch before
 * @param attachedIn the batch since which the log has the new generation's changes; 0 until it could be read
 * @param endBatch the first batch that no longer lists the new generation; 0 while it exists
 * @param endMillis when {@code endBatch} was read
 */
public record TableSwitch(
        String table,
        long epoch,
        boolean replaces,
        long batch,
        long fromMillis,
        long attachedIn,
        long endBatch,
        long endMillis) {

    @JsonIgnore
    boolean isCurrent() {
        return endBatch == 0;
    }

    /** This switch after a batch, in which the log has {@code logged} under the table's name. */
    TableSwitch after(long sequence, long readMillis, LogBatch.@Nullable LoggedTable logged) {
        if (!isCurrent()) {
            return this;
        }
        if (logged == null || logged.definition().epoch() != epoch) {
            return new TableSwitch(table, epoch, replaces, batch, fromMillis, attachedIn, sequence, readMillis);
        }
        return attachedIn != 0
                ? this
                : new TableSwitch(table, epoch, replaces, batch, fromMillis, logged.attachedIn(), 0, 0);
    }

    /** Whether the log followed the new generation when a backup began, so that it has all changes that the backup lacks. */
    boolean isAttachedAt(Optional<LogPosition> backupStart) {
        return attachedIn != 0
                && backupStart.isPresent()
                && attachedIn <= backupStart.get().batch();
    }

    /** Whether a restore that starts from this full backup can disregard the switch. */
    public boolean precedes(Manifest backup) {
        var start = backup.log().map(Manifest.LogSpan::start);
        return isAttachedAt(start)
                || !isCurrent() && start.isPresent() && endBatch <= start.get().batch();
    }

    /** The first of these table copies that the log continues. Later ones never change the choice of a resumed restore. */
    public Optional<Manifest> copyAmong(List<Manifest> copies) {
        return copies.stream()
                .filter(copy -> copy.table(table, epoch).isPresent()
                        && isAttachedAt(copy.log().map(Manifest.LogSpan::start)))
                .findFirst();
    }

    /** Describes the switch, as the beginning of a sentence in a message. */
    public String describe() {
        return "table '" + table + "' was " + (replaces ? "replaced by a merge, " : "created by ")
                + "a restore or an import after " + Instant.ofEpochMilli(fromMillis);
    }
}
