package io.aitta.api.watch;

import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.CommandService;
import io.aitta.api.PageSource;
import io.aitta.api.Routing;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.types.CollectionCodec;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.proto.v1.AnnounceBackupRequest;
import io.aitta.proto.v1.AnnounceBackupResponse;
import io.aitta.proto.v1.Backup;
import io.aitta.proto.v1.BackupRecord;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ListScriptsRequest;
import io.aitta.proto.v1.ListScriptsResponse;
import io.aitta.proto.v1.ReadPartitionRequest;
import io.aitta.proto.v1.StoreScriptRequest;
import io.aitta.proto.v1.StoreScriptResponse;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import org.apache.pekko.NotUsed;
import org.apache.pekko.stream.javadsl.Source;

/**
 * Reads partitions for backups: either all data as of one log index, or only the changes after an earlier index. The
 * response is a stream of records. The next record is read when the client has consumed the previous one, so only one
 * is in memory. Also lists and stores scripts. Methods throw {@link ApiException}.
 */
public record BackupService(
        PartitionAccess partitions,
        CommandService commands,
        CollectionCodec collections,
        Routing routing,
        Function<AnnounceBackupRequest, AnnounceBackupResponse> announcements,
        Call call)
        implements Backup {
    /** The deadline applies to each record. The client decides how long the whole stream may take. */
    @Override
    public Source<BackupRecord, NotUsed> readPartition(ReadPartitionRequest request) {
        var table = routing.now().table(request.getTable());
        table.requireAllKeys();
        // Unsigned: a negative number is larger than any partition count.
        if (Integer.compareUnsigned(request.getPartition(), table.partitions()) >= 0) {
            throw ApiException.inField(
                    ErrorReason.BAD_PARTITIONS,
                    "partition",
                    "the table '" + table.name() + "' has the partitions 0 to " + (table.partitions() - 1)
                            + "; there is no " + Integer.toUnsignedString(request.getPartition()));
        }
        var id = table.id(request.getPartition());
        checkCursor(request);
        checkKey(request);
        return PageSource.of(
                () -> new PartitionReader(partitions, collections, id, request, call.remainingNanos()),
                PartitionReader::next,
                PartitionReader::close,
                call.memory());
    }

    private static void checkCursor(ReadPartitionRequest request) {
        var cursor = request.getCursor();
        if (!cursor.isEmpty() && (request.hasAfter() || !isRowOfBackup(cursor.toByteArray()))) {
            throw ApiException.inField(
                    ErrorReason.BAD_CURSOR, "cursor", "give the cursor of an earlier stream's end, and no `after`");
        }
    }

    /** A cursor is the name of any row, and the caller may have a grant only for the key. */
    private static void checkKey(ReadPartitionRequest request) {
        if (!request.getKey().isEmpty()
                && (request.hasAfter() || !request.getCursor().isEmpty())) {
            throw ApiException.inField(ErrorReason.MALFORMED_REQUEST, "key", "give `key` without `after` and `cursor`");
        }
    }

    private static boolean isRowOfBackup(byte[] rowKey) {
        return rowKey.length > RowLayout.PREFIX_BYTES
                && (RowLayout.typeOf(rowKey) == RowLayout.FIELD || RowLayout.typeOf(rowKey) == RowLayout.VALUE);
    }

    @Override
    public CompletionStage<AnnounceBackupResponse> announceBackup(AnnounceBackupRequest request) {
        return CompletableFuture.completedFuture(announcements.apply(request));
    }

    @Override
    public CompletionStage<ListScriptsResponse> listScripts(ListScriptsRequest request) {
        return commands.listScripts(request.getCursor());
    }

    @Override
    public CompletionStage<StoreScriptResponse> storeScript(StoreScriptRequest request) {

        return commands.storeScript(request);
    }
}
