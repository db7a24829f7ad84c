package io.aitta.cli.tools.backup;

import io.aitta.cli.tools.backup.BackupChain.Link;
import io.aitta.cli.tools.backup.Manifest.TableBackup;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;

/** Verifies the checksums of all backups, and that their base backups exist. Not thread-safe. */
public final class BackupVerifier {
    /**
     * The result of the check.
     *
     * @param problems one sentence for each problem; empty if nothing is corrupt or missing
     */
    public record Report(int backups, int files, long bytes, List<String> problems) {}

    private final BackupDirectory directory;
    private final Consumer<Long> listener;
    private final List<String> problems = new ArrayList<>();
    private int files;
    private long bytes;

    /** @param listener receives the number of verified bytes after each file */
    public BackupVerifier(BackupDirectory directory, Consumer<Long> listener) {
        this.directory = directory;
        this.listener = listener;
    }

    /**
     * Reads and checks all files. Corrupt and missing files are in the report.
     *
     * @throws IOException if the disk cannot be read
     */
    public Report run() throws IOException {
        var manifests = new ArrayList<Manifest>();
        for (int number : directory.numbers()) {
            try {
                manifests.add(directory.manifest(number));
            } catch (BackupException.Corrupt corrupt) {
                problems.add(corrupt.getMessage());
            }
        }
        var chain = new BackupChain(manifests);
        for (Manifest manifest : manifests) {
            for (TableBackup table : manifest.tables()) {
                verify(chain, manifest, table);
            }
        }
        return new Report(manifests.size(), files, bytes, List.copyOf(problems));
    }

    private void verify(BackupChain chain, Manifest manifest, TableBackup table) throws IOException {
        if (!table.hasAllSlots()) {
            problems.add("backup " + manifest.number() + " lacks some partitions of table '" + table.name() + "'");
            return;
        }
        for (var file : table.files()) {
            var link = new Link(manifest.number(), table, file);
            try {
                ChunkReader.verify(directory.file(link), link);
            } catch (BackupException.Corrupt corrupt) {
                problems.add(corrupt.getMessage());
            }
            try {
                chain.of(link);
            } catch (BackupException.Corrupt missing) {
                problems.add(missing.getMessage());
            }
            files++;
            bytes += file.bytes();
            listener.accept(bytes);
        }
    }
}
