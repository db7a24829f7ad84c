package io.aitta.multijvm;

import static java.nio.file.StandardOpenOption.APPEND;
import static java.nio.file.StandardOpenOption.CREATE;

import io.aitta.Await;
import io.aitta.LiveFiles;
import io.aitta.common.HeapShare;
import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.LongSupplier;
import java.util.stream.Collectors;

/**
 * Samples the resources of a cluster after each round of a {@link Soak}, and judges their {@link Growth}. Heap, threads and
 * descriptors are those of the one node that is never restarted. Files survive restarts, so those of all nodes count.
 * Disk use must end on a plateau, for each {@link FileKind} separately, so that the noise of one cannot hide the growth of another.
 */
final class SoakSamples {
    /** These fill up to their limits, which may take hours. The other shares must not grow at all. */
    private static final List<HeapShare> CACHES =
            List.of(HeapShare.ROW_CACHE, HeapShare.LOG_CACHE, HeapShare.SESSIONS, HeapShare.REMOVALS);

    /** The files of a node, by what limits them under the settings of the {@link SoakCluster}. */
    private enum FileKind {
        /** At most twice {@code retention-size}. The tolerance is two segments. */
        BINLOGS(4 << 10),
        /**
         * The H2 file, with the topologies of the last {@code keep-age}, and above {@code compact-above} up to three times as much garbage.
         * With the default age, it would take hours to fill its budget of 16 MiB.
         */
        META_BINLOG(1 << 10),
        /**
         * The applications' bounded data, the last 1,000 topologies, and the outcomes of the last 10 to 20 minutes' request ids.
         * RocksDB's manifest and log reach their limits only after days, and add far less than the tolerance.
         */
        STORE(3 << 9),
        /** Files that are replaced as a whole, such as the node's identity and topology. */
        OTHER(64);

        final int toleranceKibPerNode;

        FileKind(int toleranceKibPerNode) {
            this.toleranceKibPerNode = toleranceKibPerNode;
        }

        static FileKind of(Path inDataDir) {
            if (inDataDir.startsWith("journal")) {
                return inDataDir.endsWith("journal.mv.db") ? META_BINLOG : BINLOGS;
            }
            return inDataDir.startsWith("store") ? STORE : OTHER;
        }
    }

    private record Resource(String name, Growth growth, LongSupplier sample, boolean needsPlateau) {}

    private final ClusterNode survivor;
    private final Path file;
    private final List<Resource> resources = new ArrayList<>();

    SoakSamples(Cluster cluster, ClusterNode survivor, Path file) {
        this.survivor = survivor;
        this.file = file;
        add("threads", 8, () -> countProcessEntries("task"));
        add("descriptors", 8, () -> countProcessEntries("fd"));
        add("heap_kib_without_caches", 4 << 10, () -> (survivor.liveHeapBytes() - cachedBytes()) >> 10);
        add(
                "files",
                8L * cluster.nodes().size(),
                () -> cluster.nodes().stream()
                        .mapToLong(node -> LiveFiles.countIn(node.dataDir()))
                        .sum());
        add(
                "disk_mib",
                48L * cluster.nodes().size(),
                () -> cluster.nodes().stream().mapToLong(ClusterNode::diskBytes).sum() >> 20);
        for (var kind : FileKind.values()) {
            resources.add(new Resource(
                    kind.name().toLowerCase(Locale.ROOT) + "_kib",
                    new Growth((long) kind.toleranceKibPerNode * cluster.nodes().size()),
                    () -> bytesOf(kind, cluster) >> 10,
                    true));
        }
    }

    private static long bytesOf(FileKind kind, Cluster cluster) {
        return cluster.nodes().stream()
                .mapToLong(node -> LiveFiles.bytesIn(node.dataDir(), file -> FileKind.of(file) == kind))
                .sum();
    }

    private void add(String name, long tolerance, LongSupplier sample) {
        resources.add(new Resource(name, new Growth(tolerance), sample, false));
    }

    private long countProcessEntries(String directory) {
        String[] entries = new File("/proc/" + survivor.pid() + "/" + directory).list();
        if (entries == null) {
            throw new AssertionError("the process of " + survivor + " is gone");
        }
        return entries.length;
    }

    private long cachedBytes() {
        var metrics = new AtomicReference<String>();
        Await.until(survivor + " serves its metrics", Duration.ofMinutes(2), () -> {
            survivor.get("/metrics")
                    .filter(response -> response.statusCode() == 200)
                    .ifPresent(response -> metrics.set(response.body()));
            return metrics.get() != null;
        });
        return CACHES.stream()
                .mapToLong(share -> usedBytes(metrics.get(), share))
                .sum();
    }

    private static long usedBytes(String metrics, HeapShare share) {
        String line = metrics.lines()
                .filter(one -> one.startsWith("aitta_heap_share_used_bytes{"))
                .filter(one -> one.contains("share=\"" + share.label() + "\""))
                .findFirst()
                .orElseThrow(() -> new AssertionError("there is no metric for the share " + share.label()));
        return (long) Double.parseDouble(line.substring(line.lastIndexOf(' ') + 1));
    }

    /** Takes a sample of each resource, appends them to the file, and returns them as text. A failure records none. */
    String take(Duration elapsed) {
        var row = new StringBuilder().append(elapsed.toSeconds());
        var text = new ArrayList<String>();
        var samples = new LinkedHashMap<Resource, Long>();
        resources.forEach(resource -> samples.put(resource, resource.sample().getAsLong()));
        for (var resource : resources) {
            long sample = samples.get(resource);
            resource.growth().add(sample);
            row.append(',').append(sample);
            text.add(resource.name() + "=" + sample);
        }
        String heading = resources.stream().map(Resource::name).collect(Collectors.joining(",", "seconds,", "\n"));
        try {
            Files.writeString(file, (Files.exists(file) ? "" : heading) + row + "\n", CREATE, APPEND);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return String.join(" ", text);
    }

    void judge(SoakLog log) {
        for (var resource : resources) {
            var floors = resource.growth().floors();
            if (floors.isEmpty()) {
                log.fail("the growth of " + resource.name() + " is not judged: that takes " + Growth.MIN_SAMPLES
                        + " rounds, so the run must be longer");
            } else if (resource.growth().keepsGrowing()) {
                log.fail(resource.name() + " keeps growing: its floors are " + floors);
            } else if (resource.needsPlateau() && !resource.growth().endsOnPlateau()) {
                log.fail(resource.name()
                        + " has no plateau in the second half of the run, which must be at least 40 minutes"
                        + " long: its floors are " + floors);
            } else if (resource.needsPlateau()) {
                log.say("%s ends on a plateau: its floors are %s", resource.name(), floors);
            } else {
                log.say("%s does not keep growing: its floors are %s", resource.name(), floors);
            }
        }
    }
}
