package io.aitta.deploy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.time.Instant;
import java.util.List;
import java.util.Set;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.TrustManagerFactory;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.RedisSentinelClient;
import redis.clients.jedis.exceptions.JedisConnectionException;
import redis.clients.jedis.exceptions.JedisException;

/**
 * The application of tools/kubernetes-trial: Jedis in Sentinel mode, with its default timeouts. It runs in a pod, and
 * depends on Jedis only.
 *
 * <p>Usage: {@code write|verify HOST TABLE}. The working directory has {@code ca.crt} and {@code token}. {@code write}
 * sets new keys until a file {@code stop} appears, and appends the number and time of each acknowledged write to
 * {@code TABLE.acknowledged}. {@code verify} reads these keys, and exits with 1 if one is missing.
 */
public final class TrialClient {
    private static final int SENTINEL_PORT = 7405;
    private static final int PAUSE_MILLIS = 50;
    private static final int CONNECT_ATTEMPTS = 60;

    private final String host;
    private final String table;
    private final Path acknowledged;

    private TrialClient(String host, String table) {
        this.host = host;
        this.table = table;
        acknowledged = Path.of(table + ".acknowledged");
    }

    public static void main(String[] arguments) throws Exception {
        var client = new TrialClient(arguments[1], arguments[2]);
        if (arguments[0].equals("write")) {
            client.write();
        } else if (!client.verify()) {
            System.exit(1);
        }
    }

    private void write() throws Exception {
        try (var redis = connect()) {
            for (long n = 0; Files.notExists(Path.of("stop")); n++) {
                try {
                    redis.set("key-" + n, "value-" + n);
                    Files.writeString(
                            acknowledged,
                            n + " " + System.currentTimeMillis() + "\n",
                            StandardOpenOption.CREATE,
                            StandardOpenOption.APPEND);
                } catch (JedisException failure) {
                    System.out.println(Instant.now() + " " + table + " " + redis.getCurrentMaster() + " " + failure);
                }
                Thread.sleep(PAUSE_MILLIS);
            }
        }
    }

    private boolean verify() throws Exception {
        String text = Files.readString(acknowledged);
        // The writer may be in the middle of a line.
        List<String[]> writes = text.substring(0, text.lastIndexOf('\n'))
                .lines()
                .map(line -> line.split(" "))
                .toList();
        int lost = 0;
        try (var redis = connect()) {
            for (int from = 0; from < writes.size(); from += 500) {
                var batch = writes.subList(from, Math.min(from + 500, writes.size()));
                var values = redis.mget(
                        batch.stream().map(write -> "key-" + write[0]).toArray(String[]::new));
                for (int i = 0; i < batch.size(); i++) {
                    lost += ("value-" + batch.get(i)[0]).equals(values.get(i)) ? 0 : 1;
                }
            }
        }
        long gapMillis = 0;
        for (int i = 1; i < writes.size(); i++) {
            gapMillis = Math.max(gapMillis, Long.parseLong(writes.get(i)[1]) - Long.parseLong(writes.get(i - 1)[1]));
        }
        long failed = Long.parseLong(writes.get(writes.size() - 1)[0]) + 1 - writes.size();
        System.out.printf(
                "%s: %d writes acknowledged, %d of them lost; %d not acknowledged; longest gap %d ms%n",
                table, writes.size(), lost, failed, gapMillis);
        return lost == 0;
    }

    /** Retries, because DNS may still have the old address of a pod that was just replaced. */
    private RedisSentinelClient connect() throws Exception {
        for (int attempt = 1; ; attempt++) {
            RedisSentinelClient redis = null;
            try {
                redis = RedisSentinelClient.builder()
                        .masterName(table)
                        .sentinels(Set.of(new HostAndPort(host, SENTINEL_PORT)))
                        .sentinelClientConfig(config("default"))
                        .clientConfig(config("default@" + table))
                        .build();
                redis.ping();
                return redis;
            } catch (JedisConnectionException failure) {
                if (redis != null) {
                    redis.close();
                }
                if (attempt == CONNECT_ATTEMPTS) {
                    throw failure;
                }
                Thread.sleep(1_000);
            }
        }
    }

    @SuppressWarnings("deprecation") // SslOptions cannot read PEM.
    private static DefaultJedisClientConfig config(String user) throws IOException, GeneralSecurityException {
        var authorities = KeyStore.getInstance("PKCS12");
        authorities.load(null, null);
        try (var in = Files.newInputStream(Path.of("ca.crt"))) {
            authorities.setCertificateEntry(
                    "ca", CertificateFactory.getInstance("X.509").generateCertificate(in));
        }
        var trust = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
        trust.init(authorities);
        var tls = SSLContext.getInstance("TLS");
        tls.init(null, trust.getTrustManagers(), null);
        var checkHostName = new SSLParameters();
        checkHostName.setEndpointIdentificationAlgorithm("HTTPS");
        return DefaultJedisClientConfig.builder()
                .ssl(true)
                .sslSocketFactory(tls.getSocketFactory())
                .sslParameters(checkHostName)
                .user(user)
                .password(Files.readString(Path.of("token")).strip())
                .build();
    }
}
