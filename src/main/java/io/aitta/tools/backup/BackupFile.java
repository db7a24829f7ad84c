package io.aitta.tools.backup;

import io.aitta.tools.backup.Manifest.Origin;
import io.aitta.tools.backup.Manifest.PartitionFile;
import io.aitta.tools.backup.Manifest.Segment;
import io.aitta.tools.backup.Manifest.TableBackup;
import java.util.Objects;

/** A partition's file, with the table and the directory of the full backup that it belongs to. */
public record BackupFile(String directory, TableBackup table, PartitionFile file) {
    /** The name of one of the file's segments in the repository. */
    public String name(Segment segment) {
        Origin origin = originOf(segment);
        return Manifest.fileName(origin.directory(), table.name(), table.epoch(), origin.partition(), segment.number());
    }

    public Origin originOf(Segment segment) {
        return Objects.requireNonNullElseGet(
                segment.origin(), () -> new Origin(directory, file.partition(), Long.MAX_VALUE));
    }
}
