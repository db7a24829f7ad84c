package io.aitta.api.grpc;

import io.aitta.platform.security.PortSecurity;
import io.grpc.ChannelCredentials;
import io.grpc.InsecureChannelCredentials;
import java.io.IOException;
import java.net.Socket;
import org.junit.jupiter.api.Tag;

@Tag("slow")
class PlaintextHttp2AttacksTest extends Http2AttacksContract {
    @Override
    PortSecurity protection() {
        return PortSecurity.NONE;
    }

    @Override
    ChannelCredentials credentials() {
        return InsecureChannelCredentials.create();
    }

    @Override
    Socket socket(int port, String alpn) throws IOException {
        return new Socket("127.0.0.1", port);
    }
}
