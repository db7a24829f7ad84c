import io.aitta.client.AittaClient;
import io.aitta.client.AittaException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;

/**
 * The Java client resolves a list of names again, honours the JVM's exceptions from its proxy, and ignores a SOCKS proxy. These
 * are settings of a whole JVM. The argument is the port of a node, and the property jdk.net.hosts.file names a file to write.
 */
class Following {
    public static void main(String[] args) throws Exception {
        var hosts = Path.of(System.getProperty("jdk.net.hosts.file"));
        Files.writeString(hosts, "127.0.0.2 n1.test n2.test\n");
        // The caches of the JVM and of gRPC would keep an address for 30 s.
        System.setProperty("sun.net.inetaddr.ttl", "0");
        System.setProperty("networkaddress.cache.ttl", "0");
        try (var proxy = ServerSocketChannel.open().bind(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0));
                var client = AittaClient.builder()
                        .endpoints("n1.test:" + args[0] + ",n2.test:" + args[0])
                        .build()) {
            System.setProperty("https.proxyHost", "127.0.0.1");
            System.setProperty("https.proxyPort", "" + proxy.socket().getLocalPort());
            System.setProperty("http.nonProxyHosts", "*.test");
            var table = client.table("default");
            try {
                table.withDeadline(Duration.ofSeconds(2)).exists("k").await();
                throw new AssertionError("a node has responded at the old address");
            } catch (AittaException.Unavailable expected) {
                Files.writeString(hosts, "127.0.0.1 n1.test n2.test\n");
            }
            table.withDeadline(Duration.ofMinutes(1)).exists("k").await();
            proxy.configureBlocking(false);
            if (proxy.accept() != null) {
                throw new AssertionError("the client has used the proxy");
            }
            System.clearProperty("https.proxyHost");
            System.clearProperty("http.nonProxyHosts");
            System.setProperty("socksProxyHost", "127.0.0.1");
            System.setProperty("socksProxyPort", "" + proxy.socket().getLocalPort());
            try (var other = AittaClient.builder().endpoints("n1.test:" + args[0]).build()) {
                other.table("default").withDeadline(Duration.ofMinutes(1)).exists("k").await();
            }
        }
    }
}
