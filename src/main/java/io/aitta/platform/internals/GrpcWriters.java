package io.aitta.platform.internals;

import org.apache.pekko.grpc.GrpcProtocol;
import org.apache.pekko.grpc.internal.GrpcProtocolNative;
import org.apache.pekko.grpc.internal.Identity$;

/** Creates the writer that the public marshalling methods of Pekko gRPC require. */
public final class GrpcWriters {
    private GrpcWriters() {}

    /** A writer for gRPC over HTTP/2 that does not compress messages. */
    public static GrpcProtocol.GrpcProtocolWriter uncompressed() {
        return GrpcProtocolNative.newWriter(Identity$.MODULE$);
    }
}
