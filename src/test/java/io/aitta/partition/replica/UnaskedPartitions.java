package io.aitta.partition.replica;

import io.aitta.common.PartitionId;
import io.aitta.kv.DividedRead;
import io.aitta.kv.rows.Selection;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.ChangesReply;
import io.aitta.partition.replica.requests.CountReply;
import io.aitta.partition.replica.requests.GetReply;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.Query;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Response;
import io.aitta.partition.replica.requests.ScanQuery;
import io.aitta.partition.replica.requests.ScanReply;
import io.aitta.partition.replica.requests.Wait;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WritePolicy;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.GetOperation;
import java.util.List;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import java.util.function.Supplier;

/** Partitions that fail on every request. A test overrides the requests that it expects. */
public abstract class UnaskedPartitions implements PartitionAccess {
    private static AssertionError unexpected(String what) {
        return new AssertionError("nobody " + what + " here");
    }

    @Override
    public long nowMillis() {
        throw unexpected("asks for the time");
    }

    @Override
    public Wait await(
            Write command, Supplier<DividedRead> precheck, long deadlineNanos, Consumer<WriteReply> observer) {
        throw unexpected("waits");
    }

    @Override
    public void write(
            List<Write> all,
            Acknowledgement acknowledgement,
            long deadlineNanos,
            WritePolicy policy,
            Consumer<Response> observer) {
        throw unexpected("writes");
    }

    @Override
    public CompletionStage<GetReply> get(
            PartitionId partition, List<GetOperation> gets, ReadLevel level, long deadlineNanos) {
        throw unexpected("gets");
    }

    @Override
    public CompletionStage<GetReply> read(
            PartitionId partition, List<byte[]> keys, ReadLevel level, long deadlineNanos) {
        throw unexpected("reads");
    }

    @Override
    public CompletionStage<ScanReply> scan(
            PartitionId partition, ScanQuery query, ReadLevel level, long deadlineNanos) {
        throw unexpected("scans");
    }

    @Override
    public CompletionStage<ChangesReply> changes(
            PartitionId partition, Query.Changes query, ReadLevel level, long deadlineNanos) {
        throw unexpected("reads changes");
    }

    @Override
    public CompletionStage<CountReply> count(
            PartitionId partition, Selection selection, ReadLevel level, long deadlineNanos) {
        throw unexpected("counts");
    }
}
