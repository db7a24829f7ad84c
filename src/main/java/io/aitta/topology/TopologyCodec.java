package io.aitta.topology;

import io.aitta.proto.record.v1.TopologyRecord;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.zip.DeflaterOutputStream;
import java.util.zip.InflaterInputStream;

/**
 * A topology as bytes, for {@code _meta}, Distributed Data and the disk: a {@link TopologyRecord}, compressed with zlib
 * because partitions repeat the names of their tables and nodes.
 */
public final class TopologyCodec {
    private static final int VERSION = 2;

    /** The limit on the decompressed size of a topology. It is several times the size of the largest valid topology. */
    private static final int MAX_RECORD_BYTES = 64 << 20;

    private TopologyCodec() {}

    /** Serializes and compresses a topology. The bytes are cached in the topology, so each is compressed only once. */
    public static byte[] encode(Topology topology) {
        if (topology.encoded == null) {
            var bytes = new ByteArrayOutputStream();
            try (var out = new DeflaterOutputStream(bytes)) {
                record(topology).writeTo(out);
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
            topology.encoded = bytes.toByteArray();
        }
        return topology.encoded.clone();
    }

    /** @throws IllegalArgumentException if the bytes are not a topology of a known version */
    public static Topology decode(byte[] bytes) {
        try (var in = new InflaterInputStream(new ByteArrayInputStream(bytes))) {
            var record = TopologyRecord.parseFrom(in.readNBytes(MAX_RECORD_BYTES));
            if (in.read() >= 0) {
                throw new IOException("more than " + MAX_RECORD_BYTES + " bytes");
            }
            checkVersion("topology", record.getRecordVersion(), VERSION);
            Topology topology = topology(record);
            topology.encoded = bytes.clone();
            return topology;
        } catch (IOException e) {
            throw new IllegalArgumentException("not a topology: " + e.getMessage(), e);
        }
    }

    public static void checkVersion(String what, int found, int known) {
        if (found != known) {
            throw new IllegalArgumentException(
                    "a " + what + " of record version " + found + "; this build reads version " + known);
        }
    }

    static TopologyRecord record(Topology topology) {
        Moves moves = topology.moves();
        return topology.otherFields.toBuilder()
                .setRecordVersion(VERSION)
                .setEpoch(topology.epoch().value())
                .setClusterId(topology.clusterId())
                .addAllNodes(map(topology.nodes(), NodeInfo::record))
                .addAllRemovedNodes(topology.removed())
                .addAllUsers(topology.users())
                .addAllTables(map(topology.tables(), TableInfo::record))
                .addAllPartitions(map(topology.partitions(), PartitionInfo::record))
                .setMovesBegun(moves.begun())
                .addAllMoves(map(moves.inProgress(), Move::record))
                .addAllEndedMoves(map(moves.ended(), Move::record))
                .setBalancingPaused(moves.balancingPaused())
                .build();
    }

    private static Topology topology(TopologyRecord record) {
        var partitions = record.getPartitionsList().stream()
                .map(PartitionInfo::new)
                .collect(Collectors.groupingBy(partition -> partition.id().table()));
        var tables = new HashMap<TableInfo, List<PartitionInfo>>();
        for (TableInfo table : map(record.getTablesList(), TableInfo::new)) {
            tables.put(table, partitions.getOrDefault(table.name(), List.of()));
        }
        var moves = new Moves(
                record.getMovesBegun(),
                map(record.getMovesList(), Move::new),
                map(record.getEndedMovesList(), Move::new),
                record.getBalancingPaused());
        return new Topology(
                new Epoch(record.getEpoch()),
                record.getClusterId(),
                map(record.getNodesList(), NodeInfo::new),
                tables,
                moves,
                record.getRemovedNodesList(),
                record.getUsersList(),
                otherFields(record));
    }

    /** Keeps unknown fields, so that an orchestrator of an older release does not drop what a newer one has written. */
    private static TopologyRecord otherFields(TopologyRecord record) {
        return record.toBuilder()
                .clearRecordVersion()
                .clearEpoch()
                .clearClusterId()
                .clearNodes()
                .clearRemovedNodes()
                .clearTables()
                .clearPartitions()
                .clearMovesBegun()
                .clearMoves()
                .clearEndedMoves()
                .clearBalancingPaused()
                .clearUsers()
                .build();
    }

    private static <A, B> List<B> map(Collection<A> all, Function<A, B> function) {
        return all.stream().map(function).toList();
    }
}
