package io.aitta.storage.rocksdb;

import com.google.protobuf.ByteString;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.proto.record.v1.ApplyStateRecord;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * What the newest scans in key order have read of one selection, as an entry of the {@link RowCache}: see {@link MergedScan}.
 *
 * @param blocks the newest first, usually one for each scan
 */
record MergedBlocks(List<Block> blocks) implements RowCache.Clean {
    static final MergedBlocks NONE = new MergedBlocks(List.of());

    private static final int MAX_BLOCKS = 4;

    /** The heap of a block without its rows and bounds. */
    private static final int BLOCK_OVERHEAD = 200;

    /** Identifies the rows of a replica, which change only with its applied entry. */
    record State(long index, long term, long timestampMillis, SlotRange slots) {
        static State of(ApplyStateRecord applied) {
            return new State(
                    applied.getAppliedIndex(),
                    applied.getAppliedTerm(),
                    applied.getTimestampMillis(),
                    SlotRanges.of(applied));
        }
    }

    @SuppressWarnings("ArrayRecordComponent") // Rows are never compared for equality.
    record Row(byte[] key, byte[] value) {
        /** The heap of a row beyond its bytes: this record, two array headers, and a reference. */
        static final int OVERHEAD = 64;

        int bytes() {
            return key.length + value.length + OVERHEAD;
        }
    }

    /**
     * The keys that were read in one pass through the buckets.
     *
     * @param rows all rows of these keys, in the order of the scan. A page that was read by itself leaves a block without its rows,
     *     which only shows where its scan stands
     * @param isLast whether the selection has no further rows
     * @param size of the pass, from which that of the next one follows
     */
    record Block(State state, KeySpan keys, List<Row> rows, boolean isLast, Size size) {
        int bytes() {
            return BLOCK_OVERHEAD
                    + keys.from().size()
                    + keys.to().size()
                    + rows.stream().mapToInt(Row::bytes).sum();
        }
    }

    /** @param bytes with {@link Row#OVERHEAD} */
    record Size(int rows, long bytes) {
        /** How many rows of this average size a pass reads that is larger by a factor, within a limit. At least 1. */
        int rowsOfNext(int factor, long maxBytes) {
            long some = Math.max(1, rows);
            return Math.clamp(maxBytes / Math.max(Row.OVERHEAD, bytes / some), 1, Math.toIntExact(factor * some));
        }
    }

    /** The block in which a scan of a state continues after a key. */
    Optional<Block> find(State state, ByteString after) {
        return blocks.stream()
                .filter(block -> block.state.equals(state) && block.keys.contains(after))
                .findFirst();
    }

    /** @param passed a block that the same scan no longer needs, or null */
    @SuppressWarnings("ReferenceEquality")
    MergedBlocks plus(Block added, @Nullable Block passed) {
        return new MergedBlocks(Stream.concat(Stream.of(added), blocks.stream().filter(block -> block != passed))
                .limit(MAX_BLOCKS)
                .toList());
    }

    @Override
    public int bytes() {
        return blocks.stream().mapToInt(Block::bytes).sum();
    }
}
