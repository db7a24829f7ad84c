package io.aitta.integrations.compare;

import com.google.protobuf.ByteString;
import io.aitta.client.ReadOutcome;
import io.aitta.client.VersionedValue;
import io.aitta.client.WriteOutcome;
import io.aitta.proto.v1.GetRequest;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.ReadConsistency;
import io.aitta.proto.v1.SetRequest;
import io.grpc.ManagedChannel;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import java.io.Closeable;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletionStage;

/** Sends unary calls to one node of Aitta, which forwards them if it must. The Java client would choose the node itself. */
final class NodeStore implements PlainStore, Closeable {
    private static final String TABLE = "default";

    private final ManagedChannel channel;
    private final KvGrpc.KvFutureStub kv;
    private final ReadConsistency consistency;

    NodeStore(String host, int port, ReadConsistency consistency) {
        this.channel = NettyChannelBuilder.forAddress(new InetSocketAddress(host, port))
                .usePlaintext()
                .directExecutor()
                .build();
        this.kv = KvGrpc.newFutureStub(channel);
        this.consistency = consistency;
    }

    @Override
    public CompletionStage<Optional<VersionedValue>> get(ByteString key) {
        var request = GetRequest.newBuilder().setTable(TABLE).setKey(key).setConsistency(consistency);
        return EtcdStore.stage(kv.get(request.build()))
                .thenApply(response -> response.getFound()
                        ? Optional.of(new VersionedValue(response.getValue(), VERSION))
                        : Optional.empty());
    }

    @Override
    public CompletionStage<?> set(ByteString key, ByteString value) {
        var request = SetRequest.newBuilder().setTable(TABLE).setKey(key).setValue(value);
        return EtcdStore.stage(kv.set(request.build()));
    }

    @Override
    public CompletionStage<List<ReadOutcome>> multiGet(List<ByteString> keys) {
        throw new UnsupportedOperationException("no load over a long distance has batches");
    }

    @Override
    public CompletionStage<List<WriteOutcome>> multiSet(List<Map.Entry<ByteString, ByteString>> entries) {
        throw new UnsupportedOperationException("no load over a long distance has batches");
    }

    @Override
    public void close() {
        channel.shutdownNow();
    }
}
