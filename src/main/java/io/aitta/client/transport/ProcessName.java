package io.aitta.client.transport;

import io.grpc.ClientInterceptor;
import io.grpc.Metadata;
import io.grpc.stub.MetadataUtils;
import java.io.IOException;
import java.net.InetAddress;
import java.nio.file.Files;
import java.nio.file.Path;

/** Sends PID@HOST with every call, so that an operator can tell which process holds a lease, a lock, a snapshot or a watch. */
final class ProcessName {
    static final ClientInterceptor INTERCEPTOR = MetadataUtils.newAttachHeadersInterceptor(headers());

    private ProcessName() {}

    private static Metadata headers() {
        var headers = new Metadata();
        headers.put(
                Metadata.Key.of("aitta-process", Metadata.ASCII_STRING_MARSHALLER),
                ProcessHandle.current().pid() + "@" + host().strip().replaceAll("[^!-~]", "?"));
        return headers;
    }

    private static String host() {
        // The JDK also resolves the name, which can take seconds.
        Path ofLinux = Path.of("/proc/sys/kernel/hostname");
        try {
            return Files.isReadable(ofLinux) ? Files.readString(ofLinux) : InetAddress.getLocalHost().getHostName();
        } catch (IOException e) {
            return "unknown";
        }
    }
}
