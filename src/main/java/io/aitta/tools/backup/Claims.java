package io.aitta.tools.backup;

import com.google.common.primitives.Ints;
import io.aitta.tools.backup.Manifest.Scope;
import java.io.IOException;
import java.util.Map;
import java.util.NavigableSet;
import java.util.Objects;
import java.util.TreeMap;
import java.util.TreeSet;

/**
 * Says which backups each command wants to keep, so that the {@link Retention} of one deletes nothing that another has promised.
 * A claim is an empty file, of which only the name is read.
 *
 * <pre>
 *   claims/follow       a continuous backup keeps the whole history of its scope. Only its own retention shortens that
 *   claims/keep-7/12    backup 12 is one of the newest 7 that were made with --keep 7
 *   claims/manual/9     backup 9 was made without --keep, and stays until this file is deleted
 * </pre>
 *
 * <p>A claim does not lapse: a schedule that has ended looks like one that runs once a year, and only a clock could tell them apart.
 */
record Claims(BackupStorage storage) {
    private static final String DIRECTORY = "claims";
    private static final String SCHEDULE = DIRECTORY + "/keep-";
    static final String MANUAL = DIRECTORY + "/manual";

    /** The file by which a continuous backup claims all backups with its scope. */
    static String ofContinuous(Scope scope) {
        return DIRECTORY + "/follow"
                + scope.table().map(table -> "-table-" + table).orElse(scope.tablesOnly() ? "-tables" : "");
    }

    /** The directory with the claims of the commands that have this {@code --keep}. */
    static String ofSchedule(int keep) {
        return SCHEDULE + keep;
    }

    void claimAll(Scope scope) throws IOException {
        create(ofContinuous(scope));
    }

    boolean areAllClaimed(Scope scope) throws IOException {
        return storage.exists(ofContinuous(scope));
    }

    void claim(int keep, int number) throws IOException {
        create(ofSchedule(keep) + "/" + number);
    }

    void claimManual(int number) throws IOException {
        create(MANUAL + "/" + number);
    }

    /** The numbers of the backups that were made without {@code --keep} or {@code --follow}. */
    NavigableSet<Integer> manual() throws IOException {
        return numbersIn(MANUAL);
    }

    /** Whether a schedule or a continuous backup has used the location, and so may delete the beginning of the log. */
    boolean hasRetention() throws IOException {
        return storage.list(DIRECTORY).stream().anyMatch(name -> !MANUAL.equals(DIRECTORY + "/" + name));
    }

    void release(int keep, int number) throws IOException {
        storage.delete(ofSchedule(keep) + "/" + number);
    }

    private void create(String name) throws IOException {
        if (!storage.exists(name)) {
            try (var upload = storage.create(name)) {
                upload.commit();
            }
        }
    }

    NavigableSet<Integer> numbersOf(int keep) throws IOException {
        return numbersIn(ofSchedule(keep));
    }

    private NavigableSet<Integer> numbersIn(String directory) throws IOException {
        var numbers = new TreeSet<Integer>();
        storage.list(directory).stream()
                .map(Ints::tryParse)
                .filter(Objects::nonNull)
                .forEach(numbers::add);
        return numbers;
    }

    /** The numbers of the claimed backups, by the {@code --keep} of their schedule. */
    Map<Integer, NavigableSet<Integer>> bySchedule() throws IOException {
        var claimed = new TreeMap<Integer, NavigableSet<Integer>>();
        for (String name : storage.list(DIRECTORY)) {
            String path = DIRECTORY + "/" + name;
            Integer keep = path.startsWith(SCHEDULE) ? Ints.tryParse(path.substring(SCHEDULE.length())) : null;
            if (keep != null) {
                claimed.put(keep, numbersOf(keep));
            }
        }
        return claimed;
    }
}
