package io.aitta.tools.backup;

import io.aitta.tools.backup.Manifest.PartitionFile;
import io.aitta.tools.backup.Manifest.Segment;
import io.aitta.tools.backup.Manifest.TableBackup;

/** A partition's file, with the table and the directory of the full backup that it belongs to. */
public record BackupFile(String directory, TableBackup table, PartitionFile file) {
    /** The name of one of the file's segments in the repository. */
    public String name(Segment segment) {
        return Manifest.fileName(directory, table.name(), table.epoch(), file.partition(), segment.number());
    }
}
