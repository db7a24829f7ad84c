package io.aitta.tools.backup;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Seeds;
import io.aitta.Simulator;
import io.aitta.tools.backup.restore.Restore;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.Random;
import java.util.TreeMap;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Somebody without the key changes, swaps, cuts and deletes the files of a location. The attacker has all files that the
 * location has ever had, and those of two twins with the same cluster id, times and file names, but other values. One twin
 * has the same keys, and the other is not encrypted. Each restore must give exactly the data of the time that it reports,
 * or fail and change no table.
 */
@Tag("slow")
class ForgedBackupPropertyTest {
    private static final int ATTACKS = 60;
    private static final int STEPS = 16;
    private static final Map<String, Map<String, String>> BEFORE = Map.of("a", Map.of("key", "before the restore"));

    /**
     * @param states the content of the cluster from each time on
     * @param everStored includes the files that were merged or deleted
     */
    private record Location(
            NavigableMap<String, byte[]> files,
            NavigableMap<String, byte[]> everStored,
            NavigableMap<Long, Map<String, Map<String, String>>> states) {}

    @TempDir
    private Path temporary;

    @Test
    @Simulator(minSeeds = 2)
    void aRestoreHasExactlyTheStateThatItReportsOrChangesNothing() {
        Seeds.each(seed -> run(seed, Optional.of(BackupWorld.newKeys(temporary))));
    }

    @Test
    void theAttacksSucceedWithoutEncryption() {
        Seeds.find("no encryption", 1, 20, seed -> run(seed, Optional.empty()));
    }

    private void run(long seed, Optional<BackupKeys> keys) throws IOException {
        var own = backUp(seed, "own", keys);
        var twins = List.of(backUp(seed, "twin", keys), backUp(seed, "plain", Optional.empty()));
        assertThat(restore(own, own.files(), keys, Restore.Options.DEFAULT, "no attack"))
                .isEqualTo(own.states().lastEntry().getValue());

        var random = new Random(seed * 0x9E3779B97F4A7C15L);
        int restored = 0;
        for (int i = 0; i < ATTACKS; i++) {
            var files = new TreeMap<>(own.files());
            var attacks = new ArrayList<String>();
            for (int count = 1 + random.nextInt(3); count > 0 && files.size() > 1; count--) {
                attacks.add(attack(files, own, any(twins, random), random));
            }
            var options = options(own, random);
            restored += restore(ownerOf(files, own, twins.get(0)), files, keys, options, attacks + " with " + options)
                            .equals(BEFORE)
                    ? 0
                    : 1;
        }
        if (Seeds.isRepeating()) {
            System.out.println(restored + " of " + ATTACKS + " restores have succeeded");
        }
    }

    /**
     * Two attacks together can plant both the files and the marker of the twin with the same keys. That replaces the whole
     * location, which the threat model says cannot be detected. The restore must then give exactly the twin's data.
     */
    private static Location ownerOf(Map<String, byte[]> files, Location own, Location twin) {
        byte[] marker = files.get(EncryptedStorage.MARKER);
        return marker != null && Arrays.equals(marker, twin.files().get(EncryptedStorage.MARKER)) ? twin : own;
    }

    @Test
    void aLocationThatWasReplacedWholeRestoresAsTheOtherLocation() throws IOException {
        var keys = Optional.of(BackupWorld.newKeys(temporary));
        var own = backUp(1, "own", keys);
        var twin = backUp(1, "twin", keys);
        var files = new TreeMap<>(twin.files());
        assertThat(restore(ownerOf(files, own, twin), files, keys, Restore.Options.DEFAULT, "all files"))
                .isEqualTo(twin.states().lastEntry().getValue());

        files.put(EncryptedStorage.MARKER, own.files().get(EncryptedStorage.MARKER));
        assertThat(restore(own, files, keys, options(own, new Random(1)), "all but the marker"))
                .isEqualTo(BEFORE);
    }

    /** Even seeds make scheduled backups, and odd seeds a continuous one. */
    private Location backUp(long seed, String value, Optional<BackupKeys> keys) throws IOException {
        var random = new Random(seed * 0x9E3779B97F4A7C15L);
        try (var world = new BackupWorld(temporary, keys)) {
            var location = new Location(world.storage.files, new TreeMap<>(), new TreeMap<>());
            world.node.create("b");
            var process = world.start();
            for (int step = 0; step < STEPS; step++) {
                world.pass(random.nextInt(4) == 0 ? 11 * 60_000 : 100);
                for (int i = 0; i < 4; i++) {
                    String written = random.nextInt(6) == 0 && i > 0 ? null : value + "-" + step;
                    world.node.write(i % 2 == 0 ? "a" : "b", "key-" + random.nextInt(8), written, world.clockMillis());
                }
                if (step == STEPS / 2) {
                    world.node.split("a", "key-0", world.clockMillis());
                }
                location.states().put(world.clockMillis(), world.node.content());
                world.pass(100);
                boolean isFull = step % 6 == 0;
                if (seed % 2 == 0) {
                    Retention.apply(world.repository, world.backUp(isFull, false), OptionalInt.of(8), warning -> {});
                } else {
                    world.ship(process);
                    location.everStored().putAll(location.files());
                    process.merge();
                    if (isFull) {
                        world.backUpBeside(false);
                    }
                }
                location.everStored().putAll(location.files());
                if (step == STEPS - 3 && keys.isPresent()) {
                    keys.get().rotate();
                }
            }
            return location;
        }
    }

    private static <T> T any(List<T> all, Random random) {
        return all.get(random.nextInt(all.size()));
    }

    /** Half of the names are of manifests and of the log, which decide what a restore reads. */
    private static String anyName(Map<String, byte[]> files, Random random) {
        var all = List.copyOf(files.keySet());
        var deciding = all.stream()
                .filter(name -> name.startsWith("log/") || !name.contains("/"))
                .toList();
        return any(deciding.isEmpty() || random.nextBoolean() ? all : deciding, random);
    }

    /** Changes the files, and says how. */
    private static String attack(NavigableMap<String, byte[]> files, Location own, Location twin, Random random) {
        String name = anyName(files, random);
        String other = anyName(files, random);
        byte[] content = files.get(name);
        int kind = random.nextInt(13);
        switch (kind) {
            case 0 -> {
                byte[] changed = Arrays.copyOf(content, Math.max(1, content.length));
                changed[random.nextInt(changed.length)] ^= (byte) (1 << random.nextInt(8));
                files.put(name, changed);
            }
            case 1 -> files.put(name, Arrays.copyOf(content, random.nextInt(content.length + 20)));
            case 2 -> files.remove(name);
            case 3 -> files.put(name, files.put(other, content));
            case 4 -> files.put(anyName(own.everStored(), random), content);
            case 5 -> {
                String replayed = anyName(own.everStored(), random);
                files.put(replayed, own.everStored().get(replayed));
            }
            case 6 -> {
                String foreign = anyName(twin.everStored(), random);
                files.put(foreign, twin.everStored().get(foreign));
            }
            case 7, 8, 9 -> {
                // Whole backups or the whole log of the twin. With its marker too, it would be another location.
                String prefix = any(List.of("0", "log/", "log/tail/", "", ""), random);
                files.keySet().removeIf(file -> file.startsWith(prefix) && !file.equals(EncryptedStorage.MARKER));
                twin.files().forEach((file, bytes) -> {
                    if (file.startsWith(prefix) && !file.equals(EncryptedStorage.MARKER)) {
                        files.put(file, bytes);
                    }
                });
            }
            case 10 -> files.keySet().removeIf(file -> file.startsWith("log/"));
            default -> {
                // The newest backups and the end of the log, which puts the location back to an earlier state.
                var manifests = files.keySet().stream()
                        .filter(file -> file.matches("\\d+\\..*json"))
                        .toList();
                manifests.stream().skip(random.nextInt(manifests.size() + 1)).forEach(files::remove);
                var log = List.copyOf(files.tailMap("log/").keySet());
                log.stream()
                        .skip(Math.max(0, log.size() - 1 - random.nextInt(4)))
                        .forEach(files::remove);
            }
        }
        return "attack " + kind + " on " + name + " and " + other;
    }

    private Restore.Options options(Location own, Random random) {
        int kind = random.nextInt(4);
        long time = any(List.copyOf(own.states().keySet()), random) + 50;
        return new Restore.Options(
                Manifest.Scope.CLUSTER,
                Optional.empty(),
                kind == 0
                        ? OptionalInt.of(
                                Integer.parseInt(any(manifestsOf(own), random).substring(0, 6)))
                        : OptionalInt.empty(),
                kind == 1 ? OptionalLong.of(time) : OptionalLong.empty(),
                OptionalLong.empty(),
                OptionalInt.empty(),
                true,
                temporary,
                false);
    }

    private static List<String> manifestsOf(Location location) {
        return location.files().keySet().stream()
                .filter(file -> file.matches("\\d+\\..*json"))
                .toList();
    }

    /** Checks the property, and returns what the cluster has afterwards. */
    private Map<String, Map<String, String>> restore(
            Location own, Map<String, byte[]> files, Optional<BackupKeys> keys, Restore.Options options, String what)
            throws IOException {
        var bucket = new SimulatedStorage();
        bucket.files.putAll(files);
        var target = new SimulatedTarget();
        if (options.overwrite()) {
            target.content.putAll(BEFORE);
        }
        try (var repository = BackupRepository.open(bucket, keys)) {
            var result = new Restore(repository, target, options, now -> {}).run();
            long reported = result.logUntilMillis() > 0 ? result.logUntilMillis() : result.startedMillis();
            assertThat(target.content)
                    .as(what)
                    .isEqualTo(own.states().floorEntry(reported).getValue());
            options.untilMillis()
                    .ifPresent(wanted -> assertThat(target.content)
                            .as(what)
                            .isEqualTo(own.states().floorEntry(wanted).getValue()));
        } catch (BackupException rejected) {
            assertThat(target.content).as("%s: %s", what, rejected).isEqualTo(BEFORE);
        }
        return target.content;
    }
}
