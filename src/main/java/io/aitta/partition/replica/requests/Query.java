package io.aitta.partition.replica.requests;

import com.google.protobuf.ByteString;
import io.aitta.common.keys.KeyPrefixes;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.Selection;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.RunRequest;
import java.util.ArrayList;
import java.util.List;

/** What a {@code Replica.Read} asks for. All kinds are routed, forwarded and checked for freshness alike. */
public sealed interface Query
        permits Query.Keys,
                ScanQuery,
                Query.Count,
                Query.Changes,
                Query.Release,
                Query.Search,
                Query.Run,
                Query.AtSnapshot {
    /**
     * The {@code SnapshotId} of the open scan that this query continues. Only the node with that snapshot can serve the
     * query. Empty if the query has no snapshot; the read level then decides which replicas may serve it.
     */
    default String snapshot() {
        return "";
    }

    /** Values, or read-only Redis commands. All other queries are for {@code BulkReads}. */
    record Keys(List<GetOperation> gets) implements Query {}

    record Count(Selection selection) implements Query {}

    /**
     * Keys, a page or a count, from the state that a replica has pinned for a snapshot of the table.
     *
     * @param index the pin is in the log up to this index. A replica may have pinned a later entry with the same name, if a
     *     lock request was delivered twice, and must not serve that state
     * @param timeMillis the time by which keys have expired in the snapshot, in Unix milliseconds
     */
    record AtSnapshot(ByteString name, long index, long timeMillis, Query query) implements Query {}

    /** Reads stored rows, or their totals, for a load. */
    record Run(RunRequest request) implements Query {}

    /**
     * The changes that entries after a log index made in a span.
     *
     * @param after at least 0, or {@link #INDEX_ONLY}
     * @param maxBytes approximate maximum size; the changes of one entry are never split
     * @param longPoll whether a replica without such entries waits for one, for up to half the time until the deadline
     */
    record Changes(long after, KeySpan span, int maxBytes, boolean longPoll) implements Query {
        /**
         * A value of {@code after} that asks for no changes, but only for the range of log indexes that is retained.
         */
        public static final long INDEX_ONLY = -1;
    }

    /** Closes a snapshot. The response is SCAN_EXPIRED, as it is for all later queries that name this snapshot. */
    record Release(String snapshot) implements Query {}

    /**
     * A command that needs a search index, such as FT.SEARCH.
     *
     * @param arguments the command's name in lower case, and its arguments
     * @param isResp3 whether the reply takes the form that Redis uses in RESP3
     * @param readable the keys that the caller may read; not empty. The search is rejected if its index covers other keys
     */
    record Search(List<ByteString> arguments, boolean isResp3, int maxReplyBytes, KeyPrefixes readable)
            implements Query {

        private static final ByteString EXEC = ByteString.copyFromUtf8("exec");
        private static final ByteString CURSOR = ByteString.copyFromUtf8("ft.cursor");

        /**
         * Searches of one index that read the same snapshot. The reply is the array of their replies. The arguments are
         * "exec", and for each command the number of its words and those words.
         */
        public static Search transaction(
                List<List<ByteString>> commands, boolean isResp3, int maxReplyBytes, KeyPrefixes readable) {
            var arguments = new ArrayList<>(List.of(EXEC));
            for (var command : commands) {
                arguments.add(ByteString.copyFromUtf8(Integer.toString(command.size())));
                arguments.addAll(command);
            }
            return new Search(arguments, isResp3, maxReplyBytes, readable);
        }

        public boolean isTransaction() {
            return arguments.get(0).equals(EXEC);
        }

        /** Whether this is FT.CURSOR READ, the only query that has an effect: a second attempt would skip a page. */
        public boolean advancesCursor() {
            return arguments.get(0).equals(CURSOR)
                    && arguments.get(1).toStringUtf8().equalsIgnoreCase("READ");
        }

        /** The searches of a {@link #transaction}. */
        public List<Search> parts() {
            var parts = new ArrayList<Search>();
            for (int start = 1, end; start < arguments.size(); start = end) {
                end = start + 1 + Integer.parseInt(arguments.get(start).toStringUtf8());
                parts.add(new Search(arguments.subList(start + 1, end), isResp3, maxReplyBytes, readable));
            }
            return parts;
        }
    }
}
