package io.aitta.cli.tools.backup;

import io.aitta.cli.tools.backup.BackupChain.Link;
import io.aitta.cli.tools.backup.BackupException.Corrupt;
import io.aitta.cli.tools.backup.Manifest.TableBackup;
import io.aitta.config.DataDirectory;
import io.aitta.config.DurableFile;
import io.aitta.config.FileLocks;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.regex.Pattern;

/**
 * A directory of numbered backups. A backup may hold only the changes since an earlier one. Until a backup is complete,
 * the name of its directory ends with {@code .partial}.
 *
 * <pre>
 *   lock                             locked while a backup is created
 *   000001/manifest.json             the content of the backup
 *   000001/users.7/00000.records      partition 0 of the table users, which was created in epoch 7
 *   000002.partial/begun.json        a backup in progress, or interrupted
 * </pre>
 */
public record BackupDirectory(Path root) {
    private static final Pattern NUMBER = Pattern.compile("\\d{6}");
    private static final String MANIFEST = "manifest.json";
    private static final String BEGUN = "begun.json";

    /** The metadata needed to resume an interrupted backup. Its tables list no files yet. */
    record Begun(String clusterId, long startedMillis, boolean full, List<TableBackup> tables) {}

    public BackupDirectory {
        root = root.toAbsolutePath().normalize();
    }

    /** Returns the numbers of all complete backups, in ascending order. */
    public List<Integer> numbers() throws IOException {
        if (!Files.isDirectory(root)) {
            return List.of();
        }
        try (var children = Files.list(root)) {
            return children.map(child -> child.getFileName().toString())
                    .filter(NUMBER.asMatchPredicate())
                    .map(Integer::valueOf)
                    .sorted()
                    .toList();
        }
    }

    /** @throws Corrupt if the backup does not exist or its manifest is corrupt */
    public Manifest manifest(int number) throws IOException {
        Path file = path(number).resolve(MANIFEST);
        var manifest = ChecksummedJson.read(file, Manifest.class);
        if (manifest.number() != number) {
            throw new Corrupt("'" + file + "' belongs to backup " + manifest.number());
        }
        return manifest;
    }

    /** Returns the manifests of all complete backups, in ascending order. */
    public List<Manifest> manifests() throws IOException {
        var manifests = new ArrayList<Manifest>();
        for (int number : numbers()) {
            manifests.add(manifest(number));
        }
        return manifests;
    }

    Path file(Link link) {
        return path(link.number())
                .resolve(Manifest.fileName(
                        link.table().name(), link.table().epoch(), link.file().partition()));
    }

    /** Returns the directory of an interrupted backup; empty if there is none. */
    public Optional<Path> interrupted() throws IOException {
        if (!Files.isDirectory(root)) {
            return Optional.empty();
        }
        try (var children = Files.newDirectoryStream(root, "*.partial")) {
            var found = children.iterator();
            return found.hasNext() ? Optional.of(found.next()) : Optional.empty();
        }
    }

    /** Returns whether an interrupted backup can be resumed. */
    boolean isBegun(Path partial) {
        return Files.exists(partial.resolve(BEGUN));
    }

    Begun begun(Path partial) throws IOException {
        return ChecksummedJson.read(partial.resolve(BEGUN), Begun.class);
    }

    /** Creates the directory for the next backup. */
    Path begin(Begun begun) throws IOException {
        var numbers = numbers();
        int number = numbers.isEmpty() ? 1 : numbers.get(numbers.size() - 1) + 1;
        Path partial = root.resolve(name(number) + ".partial");
        Files.createDirectory(partial, DataDirectory.OF_OWNER);
        ChecksummedJson.write(partial.resolve(BEGUN), begun);
        DurableFile.syncDirectory(root);
        return partial;
    }

    static int numberOf(Path partial) {
        return Integer.parseInt(partial.getFileName().toString().substring(0, 6));
    }

    /** Marks a backup as complete, once all of its files are written. */
    void complete(Path partial, Manifest manifest) throws IOException {
        ChecksummedJson.write(partial.resolve(MANIFEST), manifest);
        Path whole = path(manifest.number());
        DurableFile.rename(partial, whole);
        Files.deleteIfExists(whole.resolve(BEGUN));
    }

    /** Deletes a directory recursively. */
    static void discard(Path directory) throws IOException {
        try (var files = Files.walk(directory)) {
            for (Path file : files.sorted(Comparator.reverseOrder()).toList()) {
                Files.delete(file);
            }
        } catch (UncheckedIOException unreadable) {
            throw unreadable.getCause();
        }
    }

    /**
     * Creates the directory if it does not exist, and locks it, so that only one backup is created at a time.
     *
     * @throws BackupException if another backup is being created
     */
    FileChannel lock() throws IOException {
        Files.createDirectories(root, DataDirectory.OF_OWNER);
        return FileLocks.lock(
                root.resolve("lock"),
                byThisProcess ->
                        new BackupException("another backup is being made in '" + root + "'; wait for its end"));
    }

    private Path path(int number) {
        return root.resolve(name(number));
    }

    private static String name(int number) {
        return String.format(Locale.ROOT, "%06d", number);
    }
}
