package io.aitta.tools.transfer;

import io.aitta.client.AittaClient;
import io.aitta.proto.v1.BackupGrpc;
import io.aitta.proto.v1.LoadsGrpc;
import io.grpc.Channel;

/**
 * The gRPC services with which the {@code aitta} command copies whole tables. They carry rows in the store's own format,
 * so the client's public API leaves them out. Deadlines, retries and errors are those of {@link AittaClient#admin}.
 */
public final class ToolServices {
    private ToolServices() {}

    /** For the unary methods. {@link PartitionStream} reads a partition. */
    public static BackupGrpc.BackupBlockingStub backup(AittaClient client) {
        return BackupGrpc.newBlockingStub(channel(client));
    }

    public static LoadsGrpc.LoadsBlockingStub loads(AittaClient client) {
        return LoadsGrpc.newBlockingStub(channel(client));
    }

    static Channel channel(AittaClient client) {
        return client.admin().getChannel();
    }
}
