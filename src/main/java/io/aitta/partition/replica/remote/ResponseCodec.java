package io.aitta.partition.replica.remote;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.kv.types.Value;
import io.aitta.partition.replica.Replica;
import io.aitta.partition.replica.binlog.ChangeLog;
import io.aitta.partition.replica.requests.BulkReply;
import io.aitta.partition.replica.requests.ChangesReply;
import io.aitta.partition.replica.requests.CountReply;
import io.aitta.partition.replica.requests.PartitionNames;
import io.aitta.partition.replica.requests.PinnedReply;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.RunReply;
import io.aitta.partition.replica.requests.ScanReply;
import io.aitta.partition.replica.requests.SearchReply;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.platform.metrics.WriteStages;
import io.aitta.proto.record.v1.ReplicaResponse;
import io.aitta.proto.record.v1.ReplicaResponse.Result;
import io.aitta.proto.record.v1.ReplicaResponse.Settled;
import io.aitta.proto.record.v1.ReplicaResponse.Values;
import io.aitta.proto.record.v1.ReplicaResponse.Written;
import io.aitta.storage.rocksdb.ReplicaStore;
import java.util.Optional;

/** The encoding of the responses of replicas. Decoding throws {@link IllegalArgumentException} for an unknown kind. */
final class ResponseCodec {
    private ResponseCodec() {}

    /** Encodes a response. The caller must set the id of the process that sent the request. */
    static ReplicaResponse.Builder encode(Replica.Response response) {
        var encoded = ReplicaResponse.newBuilder();
        return switch (response) {
            case Replica.Written written -> encoded.setWritten(encode(written));
            case Replica.ReadValues values ->
                encoded.setValues(Values.newBuilder()
                        .setCorrelation(values.correlation())
                        .setIndex(values.index())
                        .setStrong(values.strong())
                        .addAllOutcomes(values.outcomes()));
            case Replica.Notice notice ->
                encoded.setLoaded(ReplicaResponse.Loaded.newBuilder()
                        .setPartition(PartitionNames.encode(notice.partition()))
                        .setConnection(notice.connection()));
            case Replica.ReadResult result ->
                encoded.setResult(encodeResult(result.reply())
                        .setCorrelation(result.correlation())
                        .setFreshIndex(result.freshIndex()));
            case Replica.Settled settled -> encoded.setSettled(encode(settled));
        };
    }

    static Replica.Response decode(ReplicaResponse response) {
        var values = response.getValues();
        var result = response.getResult();
        return switch (response.getKindCase()) {
            case WRITTEN -> decode(response.getWritten());
            case LOADED ->
                new Replica.Notice(
                        PartitionNames.decode(response.getLoaded().getPartition()),
                        response.getLoaded().getConnection());
            case SETTLED -> decode(response.getSettled());
            case VALUES ->
                new Replica.ReadValues(
                        values.getCorrelation(), values.getIndex(), values.getStrong(), values.getOutcomesList());
            case RESULT -> new Replica.ReadResult(result.getCorrelation(), result.getFreshIndex(), decode(result));
            case KIND_NOT_SET -> throw unknownKind();
        };
    }

    private static Written.Builder encode(Replica.Written written) {
        var encoded = Written.newBuilder().setCorrelation(written.correlation()).setIndex(written.index());
        written.outcomes().forEach(outcome -> encoded.addOutcomes(UnsafeByteOperations.unsafeWrap(outcome)));
        var stages = written.stages();
        if (stages != null) {
            encoded.setStages(Written.Stages.newBuilder()
                    .setQueueNanos(stages.queueNanos())
                    .setJournalNanos(stages.journalNanos())
                    .setReplicationNanos(stages.replicationNanos())
                    .setApplyNanos(stages.applyNanos())
                    .putAllExecutionNanos(written.executionNanos()));
            var slow = stages.slowNeighbor();
            if (slow != null) {
                encoded.getStagesBuilder()
                        .getSlowNeighborBuilder()
                        .setOperation(slow.operation())
                        .setKey(slow.key())
                        .setExecutionNanos(slow.executionNanos())
                        .setAgeNanos(slow.ageNanos());
            }
        }
        return encoded;
    }

    private static Replica.Written decode(Written written) {
        var outcomes =
                written.getOutcomesList().stream().map(ByteString::toByteArray).toList();
        if (!written.hasStages()) {
            return new Replica.Written(written.getCorrelation(), written.getIndex(), outcomes, null);
        }
        var stages = written.getStages();
        var slow = stages.getSlowNeighbor();
        return new Replica.Written(
                written.getCorrelation(),
                written.getIndex(),
                outcomes,
                new WriteStages(
                        stages.getQueueNanos(),
                        0,
                        stages.getJournalNanos(),
                        stages.getReplicationNanos(),
                        stages.getApplyNanos(),
                        stages.hasSlowNeighbor()
                                ? new WriteStages.SlowWrite(
                                        slow.getOperation(),
                                        slow.getKey(),
                                        slow.getExecutionNanos(),
                                        slow.getAgeNanos())
                                : null),
                stages.getExecutionNanosMap());
    }

    private static Settled.Builder encode(Replica.Settled settled) {
        var encoded = Settled.newBuilder().setCorrelation(settled.correlation());
        return settled.response() instanceof WriteReply.Unknown unknown
                ? encoded.setUnknown(unknown.message())
                : encoded.setRejection(encode((Rejection) settled.response()));
    }

    private static Replica.Settled decode(Settled settled) {
        return new Replica.Settled(
                settled.getCorrelation(),
                settled.hasRejection() ? decode(settled.getRejection()) : new WriteReply.Unknown(settled.getUnknown()));
    }

    private static Result.Builder encodeResult(BulkReply reply) {
        var result = Result.newBuilder();
        return switch (reply) {
            case ScanReply.Page page ->
                result.setRows(encode(page.rows()).setSnapshot(page.snapshot()))
                        .setExecutionNanos(page.executionNanos())
                        .setIndex(page.index())
                        .setTerm(page.term())
                        .setTimestampMillis(page.timestampMillis())
                        .setSlots(SlotRanges.encode(page.slots()));
            case ChangesReply.Page page -> {
                if (page.hasFence()) {
                    result.setFence(page.fence()).setLocked(page.isLocked());
                }
                yield result.setChanges(encode(page.changes()))
                        .setIndex(page.index())
                        .setTerm(page.term())
                        .setTimestampMillis(page.timestampMillis())
                        .setSlots(SlotRanges.encode(page.slots()));
            }
            case ChangesReply.RetainedRange kept ->
                result.setKeptAfter(kept.oldestAfter())
                        .setIndex(kept.index())
                        .setSlots(SlotRanges.encode(kept.slots()));
            case SearchReply.Answered answered -> result.setSearch(answered.reply());
            case RunReply.Read read -> result.setRun(read.response());
            case PinnedReply.Values values ->
                result.setPinned(Result.Outcomes.newBuilder().addAllOutcomes(values.outcomes()))
                        .setIndex(values.index())
                        .setTimestampMillis(values.timestampMillis())
                        .setSlots(SlotRanges.encode(values.slots()));
            case CountReply.Counted counted -> {
                var estimate = counted.estimate();
                yield result.setIndex(counted.index())
                        .setEstimate(Result.Estimate.newBuilder()
                                .setKeys(estimate.keys())
                                .setBytes(estimate.bytes())
                                .setExpiring(estimate.expiring())
                                .setMeanTtlMillis(estimate.meanTtlMillis())
                                .setExact(estimate.exact()));
            }
            case Rejection rejection -> result.setRejection(encode(rejection));
        };
    }

    private static BulkReply decode(Result result) {
        long index = result.getIndex();
        var slots = SlotRanges.decode(result.getSlots());
        var estimate = result.getEstimate();
        return switch (result.getKindCase()) {
            case REJECTION -> decode(result.getRejection());
            case ROWS ->
                new ScanReply.Page(
                        decode(result.getRows()),
                        result.getRows().getSnapshot(),
                        index,
                        result.getTerm(),
                        result.getTimestampMillis(),
                        slots,
                        result.getExecutionNanos());
            case CHANGES ->
                new ChangesReply.Page(
                        decode(result.getChanges()),
                        index,
                        result.getTerm(),
                        result.getTimestampMillis(),
                        slots,
                        result.getFence(),
                        result.getLocked());
            case SEARCH -> new SearchReply.Answered(result.getSearch());
            case RUN -> new RunReply.Read(result.getRun());
            case PINNED ->
                new PinnedReply.Values(result.getPinned().getOutcomesList(), index, result.getTimestampMillis(), slots);
            case KEPT_AFTER -> new ChangesReply.RetainedRange(result.getKeptAfter(), index, slots);
            case ESTIMATE ->
                new CountReply.Counted(
                        new ReplicaStore.Estimate(
                                estimate.getKeys(),
                                estimate.getBytes(),
                                estimate.getExpiring(),
                                estimate.getMeanTtlMillis(),
                                estimate.getExact()),
                        index);
            case KIND_NOT_SET -> throw unknownKind();
        };
    }

    private static Result.Rows.Builder encode(ReplicaStore.Page page) {
        var rows = Result.Rows.newBuilder().setCountedKeys(page.countedKeys()).setCountedBytes(page.countedBytes());
        Optional.ofNullable(page.next()).ifPresent(rows::setNext);
        for (var row : page.rows()) {
            var encoded = Result.Row.newBuilder()
                    .setKey(row.key())
                    .setValue(UnsafeByteOperations.unsafeWrap(row.value().bytes()))
                    .setVersion(row.value().version())
                    .setExpiresAtMillis(row.value().expiresAtMillis())
                    .setFields(row.value().fields())
                    .setType(row.value().type())
                    .setLease(row.value().lease());
            if (row.field() != null) {
                encoded.setField(row.field());
            }
            rows.addRows(encoded);
        }
        return rows;
    }

    private static ReplicaStore.Page decode(Result.Rows page) {
        var rows = page.getRowsList().stream()
                .map(row -> new ReplicaStore.Row(
                        row.getKey(),
                        row.hasField() ? row.getField() : null,
                        new Value(
                                row.getValue().toByteArray(),
                                row.getVersion(),
                                row.getExpiresAtMillis(),
                                row.getFields(),
                                row.getType(),
                                row.getLease())))
                .toList();
        return new ReplicaStore.Page(
                rows, page.hasNext() ? page.getNext() : null, page.getCountedKeys(), page.getCountedBytes());
    }

    private static Result.Changes.Builder encode(ChangeLog.Changes changes) {
        var encoded = Result.Changes.newBuilder().setLookedAtTo(changes.lookedAtTo());
        for (var entry : changes.entries()) {
            encoded.addEntries(
                    Result.Changed.newBuilder().setIndex(entry.index()).setChanges(entry.changes()));
        }
        return encoded;
    }

    private static ChangeLog.Changes decode(Result.Changes changes) {
        var entries = changes.getEntriesList().stream()
                .map(entry -> new ChangeLog.Changed(entry.getIndex(), entry.getChanges()))
                .toList();
        return new ChangeLog.Changes(entries, changes.getLookedAtTo());
    }

    private static ReplicaResponse.Rejection.Builder encode(Rejection rejection) {
        return ReplicaResponse.Rejection.newBuilder()
                .setReason(rejection.reason())
                .setCause(rejection.cause())
                .setMessage(rejection.message());
    }

    private static Rejection decode(ReplicaResponse.Rejection rejection) {
        return new Rejection(rejection.getReason(), rejection.getCause(), rejection.getMessage());
    }

    private static IllegalArgumentException unknownKind() {
        return new IllegalArgumentException("a response of an unknown kind");
    }
}
