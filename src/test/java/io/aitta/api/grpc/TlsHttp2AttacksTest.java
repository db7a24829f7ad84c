package io.aitta.api.grpc;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.platform.security.AuditLog;
import io.aitta.platform.security.Authorizer;
import io.aitta.platform.security.PortSecurity;
import io.aitta.platform.security.Quotas;
import io.aitta.platform.security.TestCa;
import io.grpc.ChannelCredentials;
import io.grpc.TlsChannelCredentials;
import java.io.IOException;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.util.Optional;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.TrustManagerFactory;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;

@Tag("slow")
class TlsHttp2AttacksTest extends Http2AttacksContract {
    @TempDir
    private static Path dir;

    private TestCa ca;
    private SSLContext clientContext;

    @Override
    void prepare() throws Exception {
        ca = new TestCa(dir, "n1=127.0.0.1");
        var trusted = KeyStore.getInstance("PKCS12");
        trusted.load(null, null);
        try (var pem = Files.newInputStream(ca.authority())) {
            trusted.setCertificateEntry(
                    "ca", CertificateFactory.getInstance("X.509").generateCertificate(pem));
        }
        var trust = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
        trust.init(trusted);
        clientContext = SSLContext.getInstance("TLS");
        clientContext.init(null, trust.getTrustManagers(), null);
    }

    @Override
    PortSecurity protection() {
        return new PortSecurity(Authorizer.OPEN, new AuditLog(), Optional.of(ca.ofServer("n1")), Quotas.none());
    }

    @Override
    ChannelCredentials credentials() throws IOException {
        return TlsChannelCredentials.newBuilder()
                .trustManager(ca.authority().toFile())
                .build();
    }

    @Override
    Socket socket(int port, String alpn) throws IOException {
        var socket = (SSLSocket) clientContext.getSocketFactory().createSocket("127.0.0.1", port);
        var parameters = socket.getSSLParameters();
        parameters.setApplicationProtocols(new String[] {alpn});
        socket.setSSLParameters(parameters);
        socket.startHandshake();
        assertThat(socket.getApplicationProtocol()).isEqualTo(alpn);
        return socket;
    }
}
