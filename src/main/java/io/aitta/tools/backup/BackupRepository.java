package io.aitta.tools.backup;

import static com.google.common.base.Preconditions.checkArgument;

import com.fasterxml.jackson.databind.JsonNode;
import io.aitta.common.OutsideText;
import io.aitta.tools.backup.BackupException.Corrupt;
import io.aitta.tools.backup.Manifest.TableBackup;
import io.aitta.tools.backup.legacy.ChainedManifests;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HexFormat;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.LongStream;

/**
 * The numbered backups of one cluster, in a directory or in S3. Thread-safe.
 *
 * <pre>
 *   000001.json                                  the manifest
 *   000001-5f0c2a9e41d7/begun.json               what --resume needs
 *   000001-5f0c2a9e41d7/cluster.json             users, scripts and settings
 *   000001-5f0c2a9e41d7/users.7/00000.records    partition 0 of the table users, which was created in epoch 7
 *   000001-5f0c2a9e41d7/users.7/00000-1.records  its next segment, if it is large
 *   000001-5f0c2a9e41d7/users.7/00000-1.records.json    for --resume: that segment was verified, and more follow
 *   000002.increment.json                        an incremental backup: see {@link Increment}
 *   log/                                         the changes between full backups: see {@link BackupLog}
 *   claims/                                      which command keeps which backups: see {@link Claims}
 *   encrypted                                    if the location is encrypted: see {@link EncryptedStorage}
 * </pre>
 *
 * <p>Concurrent runs are safe without a lock or a clock. Each run takes the number after the newest manifest, and
 * writes to a directory with a random name. Its last step creates the manifest, which only one run can do for each
 * number. So if a manifest exists for a directory's number but names another directory, the directory can never become
 * a backup, and may be deleted.
 */
public final class BackupRepository implements Closeable {
    /** The lock of the process that makes a numbered backup. */
    static final String LOCK = "lock";

    private static final String INCREMENT = ".increment.json";
    private static final Pattern MANIFEST = Pattern.compile("\\d{6,9}(\\.increment)?\\.json");
    private static final Pattern DIRECTORY = Pattern.compile("\\d{6,9}-[0-9a-f]{12}");
    private static final String BEGUN = "/begun.json";

    /**
     * A run that has begun, with what is needed to resume it.
     *
     * @param full false for an incremental backup of release 0.1.0 or 0.2.0
     * @param tables the definitions of the tables to back up, without files
     * @param logStart the newest batch of the log before the run began; empty if there was no log
     * @param topologyEpoch the epoch of the topology that the tables come from
     */
    record StartedRun(
            String directory,
            String clusterId,
            long startedMillis,
            boolean full,
            Manifest.Scope scope,
            List<TableBackup> tables,
            Optional<LogPosition> logStart,
            long topologyEpoch) {
        StartedRun {
            checkDirectory(directory);
        }

        int number() {
            return numberOf(directory);
        }
    }

    /**
     * The content of a repository at one point in time.
     *
     * @param backups the complete backups, by ascending number
     * @param unreadable the backups whose description is corrupt or of an unknown format, by number
     * @param directories the directories of all runs, complete or not
     */
    public record Catalog(List<Backup> backups, SortedMap<Integer, Corrupt> unreadable, List<String> directories) {
        /** The highest number of a backup, readable or not; 0 if there is none. */
        public int newest() {
            int readable =
                    backups.isEmpty() ? 0 : backups.get(backups.size() - 1).number();
            return Math.max(readable, unreadable.isEmpty() ? 0 : unreadable.lastKey());
        }

        /**
         * The backup with this number; empty if there is no such backup.
         *
         * @throws Corrupt if its description is unreadable
         */
        public Optional<Backup> backup(int number) {
            if (unreadable.containsKey(number)) {
                throw unreadable.get(number);
            }
            return backups.stream().filter(backup -> backup.number() == number).findFirst();
        }

        public List<Manifest> manifests() {
            return all(Manifest.class);
        }

        public List<Increment> increments() {
            return all(Increment.class);
        }

        private <T> List<T> all(Class<T> kind) {
            return backups.stream().filter(kind::isInstance).map(kind::cast).toList();
        }

        /** The backups with exactly this scope that are full, or are once they are {@link #joined}; the oldest first. */
        public List<Manifest> fullBackups(Manifest.Scope scope) {
            return manifests().stream()
                    .filter(backup -> !backup.isTableCopy() && backup.scope().equals(scope))
                    .toList();
        }

        /** The backups that supplement a full backup after a {@link TableSwitch}, the oldest first. */
        public List<Manifest> tableCopies() {
            return manifests().stream().filter(Manifest::isTableCopy).toList();
        }

        /** This catalog with only the backups that stand for their whole scope. */
        public Catalog withoutTableCopies() {
            return new Catalog(
                    backups.stream()
                            .filter(backup -> !(backup instanceof Manifest full && full.isTableCopy()))
                            .toList(),
                    unreadable,
                    directories);
        }

        /** The newest batch of the log that any backup has seen; 0 if there is none. */
        public long lastNamedBatch() {
            return LongStream.concat(
                            increments().stream().mapToLong(Increment::batch),
                            manifests().stream()
                                    .flatMap(backup -> backup.log().stream())
                                    .mapToLong(span -> span.end().batch()))
                    .reduce(0, Math::max);
        }

        /** The directories of runs that are in progress or were interrupted, and may still become the next backup. */
        public List<String> unfinished() {
            return directories.stream()
                    .filter(name -> numberOf(name) > newest())
                    .toList();
        }
    }

    private final BackupStorage storage;

    public BackupRepository(BackupStorage storage) {
        this.storage = storage;
    }

    public static BackupRepository in(Path directory) {
        return new BackupRepository(new DirectoryStorage(directory));
    }

    /**
     * Opens a location, which is encrypted if its first backup was made with keys. It closes the storage if it fails.
     *
     * @param keys empty for a location that is not encrypted
     * @throws BackupException if the location is encrypted and there are no keys, or the other way round
     */
    public static BackupRepository open(BackupStorage storage, Optional<BackupKeys> keys) throws IOException {
        try {
            checkEncryption(storage, keys.isPresent());
        } catch (IOException | RuntimeException e) {
            storage.close();
            throw e;
        }
        return new BackupRepository(keys.isPresent() ? new EncryptedStorage(storage, keys.get()) : storage);
    }

    /** This only explains a mistake early. Whatever it finds, {@link EncryptedStorage} never returns a plain file. */
    private static void checkEncryption(BackupStorage storage, boolean hasKeys) throws IOException {
        // The marker is a location's first file, so in this order a concurrent first backup does not look plain.
        var names = storage.list("");
        String location = "'" + storage.locate("") + "'";
        if (storage.exists(EncryptedStorage.MARKER)) {
            if (!hasKeys) {
                throw new BackupException(
                        location + " is encrypted; give its key file with --backup-key-file or AITTA_BACKUP_KEY_FILE");
            }
            return;
        }
        var newest = names.stream().filter(MANIFEST.asMatchPredicate()).max(Comparator.naturalOrder());
        var id = newest.isEmpty() ? Optional.<String>empty() : EncryptedStorage.locationOf(storage, newest.get());
        if (id.isPresent()) {
            throw new BackupException("'" + storage.locate(EncryptedStorage.MARKER) + "' is missing, although '"
                    + newest.get() + "' is encrypted. Create that file again, with the line " + id.get());
        }
        if (hasKeys && (newest.isPresent() || !storage.list(BackupLog.DIRECTORY).isEmpty())) {
            throw new BackupException(location + " has backups that are not encrypted, which are never used with a key."
                    + " If you have encrypted this location, they are forged. Otherwise use a new location for encrypted"
                    + " backups, and read this one without --backup-key-file and AITTA_BACKUP_KEY_FILE");
        }
    }

    public static BackupRepository open(Path directory, Optional<BackupKeys> keys) throws IOException {
        return open(new DirectoryStorage(directory), keys);
    }

    /** Whether all that is read is authenticated. Otherwise anybody who can write to the location may have forged it. */
    public boolean isEncrypted() {
        return storage instanceof EncryptedStorage;
    }

    /** The ids of the old keys that none of the files has needed which this object has read. */
    List<String> unusedKeys() {
        return storage instanceof EncryptedStorage encrypted ? encrypted.unusedKeys() : List.of();
    }

    /** The absolute path or the URL. */
    public String location() {
        return storage.locate("");
    }

    public BackupStorage storage() {
        return storage;
    }

    public BackupLog log() {
        return new BackupLog(storage);
    }

    /**
     * Rejects a repository that holds the backups of another cluster. Otherwise the backups of a new, empty cluster
     * could hide or delete the backups from which that cluster is to be restored.
     *
     * @param stored the cluster id of a backup in this repository
     * @throws BackupException.Mismatch if {@code stored} is not {@code clusterId}, the id of the cluster that is being
     *     backed up
     */
    void checkCluster(String stored, String clusterId) {
        if (!stored.equals(clusterId)) {
            throw new BackupException.Mismatch("'" + location() + "' has backups of cluster " + stored
                    + ", and this is cluster " + clusterId + "; each cluster needs a directory or prefix of its own");
        }
    }

    /** Reads the descriptions of all backups. */
    public Catalog catalog() throws IOException {
        var names = Set.copyOf(storage.list(""));
        var backups = new ArrayList<Backup>();
        var unreadable = new TreeMap<Integer, Corrupt>();
        for (int number : numbersIn(names)) {
            // After a rollback, release 0.2.0 may use the number of an increment again.
            String name = names.contains(manifestName(number)) ? manifestName(number) : name(number) + INCREMENT;
            try {
                backups.add(read(name));
            } catch (Corrupt corrupt) {
                // If the file no longer exists, it is not corrupt: the retention of another run has just deleted it.
                if (storage.exists(name)) {
                    unreadable.put(number, corrupt);
                }
            }
        }
        return new Catalog(
                backups,
                unreadable,
                names.stream().filter(DIRECTORY.asMatchPredicate()).sorted().toList());
    }

    private static List<Integer> numbersIn(Collection<String> names) {
        return names.stream()
                .filter(MANIFEST.asMatchPredicate())
                .map(BackupRepository::numberOf)
                .distinct()
                .sorted()
                .toList();
    }

    private Backup read(String name) throws IOException {
        Backup backup = name.endsWith(INCREMENT)
                ? ChecksummedJson.read(storage, name, Increment.class)
                : ChecksummedJson.read(storage, name, Manifest.class, ChainedManifests::upgrade);
        if (backup.number() != numberOf(name)) {
            throw new Corrupt("'" + storage.locate(name) + "' belongs to backup " + backup.number());
        }
        return backup;
    }

    /**
     * Returns a manifest whose files in the scope have all data. That is the same manifest, unless it is one of the {@link ChainedManifests}.
     *
     * @param untilMillis the time after which the changes of its chains are left out, in Unix milliseconds; empty for none
     * @throws Corrupt if a backup that it needs is missing, or lacks the state of that time
     */
    public Manifest joined(Manifest backup, Manifest.Scope scope, OptionalLong untilMillis) throws IOException {
        if (backup.holdsAllData()) {
            return backup;
        }
        var chains = new ChainedManifests(
                base -> ChecksummedJson.read(storage, manifestName(base), JsonNode.class, ChainedManifests::upgrade),
                table -> scope.includes(table) && backup.scope().includes(table),
                untilMillis.orElse(Long.MAX_VALUE));
        try {
            return ChecksummedJson.read(storage, manifestName(backup.number()), Manifest.class, chains::join);
        } catch (ChainedManifests.BrokenChain | Corrupt broken) {
            throw new Corrupt(
                    "the chain of backup " + backup.number() + " is incomplete: " + broken.getMessage()
                            + "; choose another backup from 'aitta backup list' with --until NUMBER",
                    broken);
        }
    }

    /** The name comes from a file that others may have written, and becomes part of the names of further files. */
    static void checkDirectory(String name) {
        checkArgument(
                DIRECTORY.matcher(name).matches(),
                "'%s' is not the name of a backup's directory",
                OutsideText.name(name));
    }

    static String newDirectory(int number) {
        var random = new byte[6];
        new SecureRandom().nextBytes(random);
        return name(number) + "-" + HexFormat.of().formatHex(random);
    }

    void begin(StartedRun begun) throws IOException {
        ChecksummedJson.create(storage, begun.directory() + BEGUN, begun);
    }

    /** Returns the unfinished run that began last; empty if there is none, or if it is not a full backup. */
    Optional<StartedRun> resumable(Catalog catalog) throws IOException {
        StartedRun last = null;
        for (String directory : catalog.unfinished()) {
            if (numberOf(directory) == catalog.newest() + 1 && storage.exists(directory + BEGUN)) {
                var begun = readBegun(directory);
                last = last == null || begun.startedMillis() > last.startedMillis() ? begun : last;
            }
        }
        return Optional.ofNullable(last).filter(StartedRun::full);
    }

    private StartedRun readBegun(String directory) throws IOException {
        try {
            var begun = ChecksummedJson.read(storage, directory + BEGUN, StartedRun.class);
            if (!begun.directory().equals(directory)) {
                throw new Corrupt("'" + storage.locate(directory + BEGUN) + "' belongs to " + begun.directory());
            }
            return begun;
        } catch (Corrupt corrupt) {
            throw new Corrupt(
                    corrupt.getMessage() + ". Delete '" + storage.locate(directory)
                            + "', which is an unfinished backup",
                    corrupt);
        }
    }

    /**
     * Makes a backup complete, once all of its files are written.
     *
     * @throws BackupException if another run has completed first
     */
    void complete(Backup backup) throws IOException {
        // A free manifest name is no proof that no other run has completed. If this run was very slow, retention may
        // have deleted the other run's manifest already.
        checkNotOvertaken(backup.number());
        String name = backup instanceof Increment ? name(backup.number()) + INCREMENT : manifestName(backup.number());
        // If the storage's response was lost, the retried request finds the manifest that this run has written.
        if (!ChecksummedJson.create(storage, name, backup) && !read(name).equals(backup)) {
            throw overtaken();
        }
    }

    /** @throws BackupException if a backup with this number, or a higher one, is complete */
    void checkNotOvertaken(int number) throws IOException {
        if (numbersIn(storage.list("")).stream().anyMatch(taken -> taken >= number)) {
            throw overtaken();
        }
    }

    private BackupException overtaken() {
        return new BackupException("another backup was made in '" + location()
                + "' at the same time, and completed first; this one is abandoned");
    }

    /** Removes a backup from the catalog. Its directory remains. */
    void deleteManifest(int number) throws IOException {
        storage.delete(name(number) + INCREMENT);
        storage.delete(manifestName(number));
    }

    /** Returns the backup number with which the name of a manifest or of a backup directory begins. */
    static int numberOf(String name) {
        return Integer.parseInt(name.split("\\D", 2)[0]);
    }

    /** The name of a full backup's manifest in the location. */
    public static String manifestName(int number) {
        return name(number) + ".json";
    }

    private static String name(int number) {
        return String.format(Locale.ROOT, "%06d", number);
    }

    @Override
    public void close() throws IOException {
        storage.close();
    }
}
