package io.aitta.tools.backup.legacy;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeSet;
import java.util.function.Predicate;

/**
 * The incremental backups of releases 0.1.0 and 0.2.0. Such a backup has a manifest like a full one, but a partition's
 * file may have only the changes after the log index {@code afterIndex}, at which its file in the backup {@code base}
 * ends. After a split, the child's first file continues its parent's file, at the index in that file's {@code splits}.
 *
 * <p>A chain of such files is what a full backup of a large partition is today: rows, followed by changes. So a restore
 * {@linkplain #join joins} the segments of each chain, and then has a full backup. For use by one thread.
 */
public final class ChainedManifests {
    /** The manifests of a location. */
    @FunctionalInterface
    public interface Manifests {
        /** Returns the content of a manifest, after {@link #upgrade}. */
        JsonNode read(int number) throws IOException;
    }

    /** The chains do not have the wanted state. The message is a sentence for the user. */
    public static final class BrokenChain extends IOException {
        private static final long serialVersionUID = 1L;

        BrokenChain(String sentence) {
            super(sentence);
        }
    }

    /** A partition's file in the backup with this number. */
    private record Link(String clusterId, int number, String directory, ObjectNode file) {
        static Link of(JsonNode manifest, ObjectNode file) {
            return new Link(
                    manifest.path("clusterId").asText(),
                    manifest.path("number").asInt(),
                    manifest.path("directory").asText(),
                    file);
        }

        int partition() {
            return file.path("partition").asInt();
        }

        /** 0 if the file has rows. */
        int base() {
            return file.path("base").asInt();
        }

        /** A child has a higher number than its parent. So the order is strict, and even a forged chain ends. */
        boolean continues(Link earlier) {
            JsonNode end = earlier.partition() == partition()
                    ? earlier.file.path("index")
                    : earlier.file.path("splits").path(Integer.toString(partition()));
            return earlier.clusterId.equals(clusterId)
                    && (earlier.number < number || (earlier.number == number && earlier.partition() < partition()))
                    && end.asLong(-1) == file.path("afterIndex").asLong();
        }
    }

    private final Manifests location;
    private final Predicate<String> isWanted;
    private final long untilMillis;
    private final Map<Integer, JsonNode> manifests = new HashMap<>();

    /**
     * @param isWanted by name, the tables to join
     * @param untilMillis later changes are left out; in Unix milliseconds
     */
    public ChainedManifests(Manifests location, Predicate<String> isWanted, long untilMillis) {
        this.location = location;
        this.isWanted = isWanted;
        this.untilMillis = untilMillis;
    }

    /** Gives a manifest of any release its {@code segments}, and the numbers of its {@code bases}. */
    public static void upgrade(ObjectNode manifest) {
        var bases = new TreeSet<Integer>();
        for (JsonNode table : manifest.path("tables")) {
            for (ObjectNode file : objectsIn(table.path("files"))) {
                Format4.addSegment(file);
                bases.add(file.path("base").asInt());
            }
        }
        bases.removeAll(List.of(0, manifest.path("number").asInt()));
        ArrayNode numbers = manifest.putArray("bases");
        bases.forEach(numbers::add);
    }

    /** Upgrades a manifest, and gives each file of a wanted table the segments of its whole chain, with their {@code origin}. */
    public void join(ObjectNode manifest) throws IOException {
        upgrade(manifest);
        if (untilMillis != Long.MAX_VALUE) {
            rejectDroppedTables(manifest);
        }
        for (JsonNode table : wantedTablesOf(manifest)) {
            for (ObjectNode file : objectsIn(table.path("files"))) {
                ArrayNode segments = file.arrayNode();
                long bytes = 0;
                for (Link link : chainOf(table, Link.of(manifest, file))) {
                    bytes += link.file().path("bytes").asLong();
                    for (ObjectNode segment : objectsIn(link.file().path("segments"))) {
                        segments.addObject()
                                .<ObjectNode>setAll(segment)
                                .putObject("origin")
                                .put("directory", link.directory())
                                .put("partition", link.partition())
                                .put("untilMillis", link.base() == 0 ? Long.MAX_VALUE : untilMillis);
                    }
                }
                file.put("bytes", bytes).set("segments", segments);
            }
        }
    }

    /** Such a table may still have existed at the wanted time, and no backup has its last changes. */
    private void rejectDroppedTables(JsonNode manifest) throws IOException {
        for (JsonNode base : manifest.path("bases")) {
            for (JsonNode table : wantedTablesOf(read(base.asInt()))) {
                if (sameTableIn(manifest, table).isEmpty()) {
                    throw new BrokenChain("table '" + table.path("name").asText() + "' was dropped between backups "
                            + base + " and " + manifest.path("number") + ", so its state at "
                            + Instant.ofEpochMilli(untilMillis) + " is unknown (--table takes another table)");
                }
            }
        }
    }

    private List<ObjectNode> wantedTablesOf(JsonNode manifest) {
        return objectsIn(manifest.path("tables")).stream()
                .filter(table -> isWanted.test(table.path("name").asText()))
                .toList();
    }

    private static Optional<ObjectNode> sameTableIn(JsonNode manifest, JsonNode table) {
        return objectsIn(manifest.path("tables")).stream()
                .filter(other -> other.path("name").equals(table.path("name"))
                        && other.path("epoch").equals(table.path("epoch")))
                .findFirst();
    }

    private JsonNode read(int number) throws IOException {
        JsonNode manifest = manifests.get(number);
        if (manifest == null) {
            manifest = location.read(number);
            manifests.put(number, manifest);
        }
        return manifest;
    }

    /** Returns the files in the order in which they are applied. The first has the rows. */
    private Iterable<Link> chainOf(JsonNode table, Link last) throws IOException {
        var chain = new ArrayDeque<>(List.of(last));
        while (chain.getFirst().base() != 0) {
            chain.addFirst(baseOf(table, chain.getFirst()));
        }
        long rowsMillis = chain.getFirst().file().path("timestampMillis").asLong();
        if (rowsMillis > untilMillis) {
            throw new BrokenChain(describe(table, chain.getFirst()) + " was copied as a whole, with writes up to "
                    + Instant.ofEpochMilli(rowsMillis) + ", so " + Instant.ofEpochMilli(untilMillis)
                    + " cannot be restored");
        }
        return chain;
    }

    private Link baseOf(JsonNode table, Link link) throws IOException {
        JsonNode manifest = read(link.base());
        return sameTableIn(manifest, table).stream()
                .flatMap(earlier -> objectsIn(earlier.path("files")).stream())
                .map(file -> Link.of(manifest, file))
                .filter(link::continues)
                .findFirst()
                .orElseThrow(() -> new BrokenChain(
                        describe(table, link) + " needs the data of backup " + link.base() + ", which was replaced"));
    }

    private static String describe(JsonNode table, Link link) {
        return "partition " + link.partition() + " of table '"
                + table.path("name").asText() + "' in backup " + link.number();
    }

    /** Skips other elements, which are rejected when the manifest is decoded. */
    private static List<ObjectNode> objectsIn(JsonNode array) {
        var objects = new ArrayList<ObjectNode>();
        for (JsonNode element : array) {
            if (element instanceof ObjectNode object) {
                objects.add(object);
            }
        }
        return objects;
    }
}
