package io.aitta.client.transport;

import io.grpc.Metadata;
import io.grpc.netty.shaded.io.grpc.netty.GrpcSslContexts;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslContext;
import io.grpc.stub.MetadataUtils;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/** The TLS settings and the token of a client. Immutable. Never prints the token. */
public final class Credentials {
    public static final Credentials NONE = new Credentials(null, null);

    /** Null if connections are not encrypted. */
    private final @Nullable SslContext tls;
    /** Null if there is no token. */
    private final @Nullable String token;

    private Credentials(@Nullable SslContext tls, @Nullable String token) {
        this.tls = tls;
        this.token = token;
    }

    /** @param trusted a PEM file of trusted certificates; null for the JVM's default trust store */
    public Credentials withTls(@Nullable Path trusted) {
        try (var certificates = trusted == null ? null : Files.newInputStream(trusted)) {
            return new Credentials(
                    GrpcSslContexts.forClient().trustManager(certificates).build(), token);
        } catch (IOException | IllegalArgumentException e) {
            throw new IllegalArgumentException(
                    "no certificates to trust in " + trusted + ", expected a file in PEM format", e);
        }
    }

    /** @param token printable ASCII characters without spaces; sent with every call */
    public Credentials withToken(String token) {
        if (token.isEmpty() || !token.chars().allMatch(c -> c > ' ' && c < 127)) {
            throw new IllegalArgumentException("a token consists of printable ASCII characters without spaces");
        }
        return new Credentials(tls, token);
    }

    void applyTo(NettyChannelBuilder channel) {
        if (tls == null) {
            channel.usePlaintext();
        } else {
            channel.sslContext(tls);
        }
        if (token != null) {
            var headers = new Metadata();
            headers.put(Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER), "Bearer " + token);
            channel.intercept(MetadataUtils.newAttachHeadersInterceptor(headers));
        }
    }

    @Override
    public String toString() {
        return (tls == null ? "in the clear" : "TLS") + (token == null ? "" : ", with a token");
    }
}
