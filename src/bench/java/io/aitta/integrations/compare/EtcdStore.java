package io.aitta.integrations.compare;

import com.google.common.util.concurrent.Futures;
import com.google.common.util.concurrent.ListenableFuture;
import com.google.protobuf.ByteString;
import io.aitta.client.ReadOutcome;
import io.aitta.client.VersionedValue;
import io.aitta.client.WriteOutcome;
import io.aitta.tools.cli.node.NodePlan;
import io.etcd.jetcd.api.Compare.CompareTarget;
import io.etcd.jetcd.api.KVGrpc;
import io.etcd.jetcd.api.MaintenanceGrpc;
import io.etcd.jetcd.api.PutRequest;
import io.etcd.jetcd.api.RangeRequest;
import io.etcd.jetcd.api.RangeResponse;
import io.etcd.jetcd.api.RequestOp;
import io.etcd.jetcd.api.StatusRequest;
import io.etcd.jetcd.api.StatusResponse;
import io.etcd.jetcd.api.TxnRequest;
import io.etcd.jetcd.api.TxnResponse;
import io.grpc.ManagedChannel;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import java.io.Closeable;
import java.net.InetSocketAddress;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;

/** Drives one member of etcd through its generated gRPC stubs. Reads are linearizable, and a batch is a transaction. */
final class EtcdStore implements PlainStore, Closeable {
    private final ManagedChannel channel;
    private final KVGrpc.KVFutureStub kv;

    EtcdStore(int port) {
        this(NodePlan.HOST, port);
    }

    EtcdStore(String host, int port) {
        channel = NettyChannelBuilder.forAddress(new InetSocketAddress(host, port))
                .usePlaintext()
                .directExecutor()
                .build();
        kv = KVGrpc.newFutureStub(channel);
    }

    StatusResponse status() {
        return MaintenanceGrpc.newBlockingStub(channel)
                .withDeadlineAfter(30, TimeUnit.SECONDS)
                .status(StatusRequest.getDefaultInstance());
    }

    @Override
    public CompletionStage<Optional<VersionedValue>> get(ByteString key) {
        return stage(kv.range(range(key))).thenApply(EtcdStore::value);
    }

    @Override
    public CompletionStage<?> set(ByteString key, ByteString value) {
        return stage(kv.put(put(key, value)));
    }

    @Override
    public CompletionStage<List<ReadOutcome>> multiGet(List<ByteString> keys) {
        var txn = TxnRequest.newBuilder();
        keys.forEach(key -> txn.addSuccess(RequestOp.newBuilder().setRequestRange(range(key))));
        return stage(kv.txn(txn.build()))
                .thenApply(response -> response.getResponsesList().stream()
                        .map(one -> PlainStore.outcome(value(one.getResponseRange())))
                        .toList());
    }

    @Override
    public CompletionStage<List<WriteOutcome>> multiSet(List<Map.Entry<ByteString, ByteString>> entries) {
        // etcd rejects a transaction that writes a key twice.
        var latest = new HashMap<ByteString, ByteString>();
        entries.forEach(entry -> latest.put(entry.getKey(), entry.getValue()));
        var txn = TxnRequest.newBuilder();
        latest.forEach((key, value) -> txn.addSuccess(RequestOp.newBuilder().setRequestPut(put(key, value))));
        return stage(kv.txn(txn.build())).thenApply(response -> PlainStore.written(entries.size()));
    }

    /** Moves 1 from one account to another. etcd cannot add, so this reads both, and retries if either has changed. */
    CompletionStage<Void> transfer(ByteString payer, ByteString payee) {
        var read = TxnRequest.newBuilder();
        List.of(payer, payee)
                .forEach(key -> read.addSuccess(RequestOp.newBuilder().setRequestRange(range(key))));
        return stage(kv.txn(read.build())).thenCompose(found -> transfer(payer, payee, read.getSuccessList(), found));
    }

    /** A failed attempt returns the current balances, so a retry costs one round trip. */
    private CompletionStage<Void> transfer(
            ByteString payer, ByteString payee, List<RequestOp> reads, TxnResponse found) {
        var write = TxnRequest.newBuilder().addAllFailure(reads);
        addChange(write, payer, found.getResponses(0).getResponseRange(), -1);
        addChange(write, payee, found.getResponses(1).getResponseRange(), 1);
        return stage(kv.txn(write.build()))
                .thenCompose(response -> response.getSucceeded()
                        ? CompletableFuture.completedStage(null)
                        : transfer(payer, payee, reads, response));
    }

    private static void addChange(TxnRequest.Builder write, ByteString key, RangeResponse found, long amount) {
        long balance = value(found).map(value -> Long.parseLong(value.utf8())).orElse(0L);
        write.addCompareBuilder()
                .setKey(key)
                .setTarget(CompareTarget.MOD)
                .setModRevision(found.getKvsCount() == 0 ? 0 : found.getKvs(0).getModRevision());
        write.addSuccessBuilder().setRequestPut(put(key, ByteString.copyFromUtf8(Long.toString(balance + amount))));
    }

    @Override
    public void close() {
        channel.shutdownNow();
    }

    private static RangeRequest range(ByteString key) {
        return RangeRequest.newBuilder().setKey(key).build();
    }

    private static PutRequest put(ByteString key, ByteString value) {
        return PutRequest.newBuilder().setKey(key).setValue(value).build();
    }

    private static Optional<VersionedValue> value(RangeResponse response) {
        return response.getKvsCount() == 0
                ? Optional.empty()
                : Optional.of(new VersionedValue(response.getKvs(0).getValue(), VERSION));
    }

    static <T> CompletionStage<T> stage(ListenableFuture<T> call) {
        var stage = new CompletableFuture<T>();
        Runnable complete = () -> {
            try {
                stage.complete(Futures.getDone(call));
            } catch (ExecutionException e) {
                stage.completeExceptionally(e.getCause());
            }
        };
        call.addListener(complete, Runnable::run);
        return stage;
    }
}
