package io.aitta.tools.transfer.redis;

import io.aitta.common.Plaintext;
import io.aitta.common.TrustFile;
import io.aitta.platform.config.ConfigException;
import java.io.IOException;
import java.net.Socket;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.util.Optional;
import java.util.regex.Pattern;
import javax.net.ssl.KeyManager;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocketFactory;
import javax.net.ssl.TrustManager;
import org.jspecify.annotations.Nullable;
import redis.clients.jedis.Connection;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.DefaultJedisSocketFactory;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.JedisClientConfig;

/**
 * Where a Redis server is, and how to log in.
 *
 * @param user the user name; null for the default user
 * @param password null if no password is sent
 * @param database the number of the database; empty for all databases
 * @param ca a PEM file with the certificate authority for TLS; null for the system's certificate authorities
 * @param allowsPlaintext whether the rule of {@link Plaintext} is lifted
 */
public record RedisAddress(
        boolean tls,
        @Nullable String user,
        @Nullable String password,
        String host,
        int port,
        Optional<Integer> database,
        @Nullable Path ca,
        boolean allowsPlaintext) {
    private static final Pattern URL = Pattern.compile(
            "redis(?<tls>s)?://(?:(?:(?<user>[^:]+)?:)?(?<password>.+)?@)?(?<host>[\\w.-]+|\\[[\\w:.]+])"
                    + "(?::(?<port>\\d{1,5}))?(?:/(?<database>\\d{1,9})?)?");
    private static final int DEFAULT_PORT = 6379;
    private static final int TIMEOUT_MILLIS = 30_000;

    public static boolean isUrl(String source) {
        return source.startsWith("redis://") || source.startsWith("rediss://");
    }

    /** @throws IllegalArgumentException with a message that does not show the password */
    public static RedisAddress parse(String url, @Nullable String defaultPassword, @Nullable Path ca) {
        var parts = URL.matcher(url);
        if (!parts.matches()) {
            throw new IllegalArgumentException(
                    "a Redis URL has the form redis[s]://[user:password@]host[:port][/database]");
        }
        return new RedisAddress(
                parts.group("tls") != null,
                decoded(parts.group("user")).orElse(null),
                decoded(parts.group("password")).orElse(defaultPassword),
                parts.group("host"),
                decoded(parts.group("port")).map(Integer::valueOf).orElse(DEFAULT_PORT),
                decoded(parts.group("database")).map(Integer::valueOf),
                ca,
                false);
    }

    public RedisAddress allowingPlaintext(boolean isAllowed) {
        return new RedisAddress(tls, user, password, host, port, database, ca, isAllowed);
    }

    /**
     * Each connection checks this, because a Redis Cluster can name any host.
     *
     * @throws ConfigException if the password would be sent in plaintext
     */
    public void checkPlaintext() {
        if (password != null && !tls && !allowsPlaintext && !Plaintext.isLoopback(host)) {
            throw new ConfigException(Plaintext.rejection("the password", host + ":" + port, "use rediss://"));
        }
    }

    private static Optional<String> decoded(@Nullable String part) {
        return Optional.ofNullable(part)
                .map(text -> URLDecoder.decode(text.replace("+", "%2B"), StandardCharsets.UTF_8));
    }

    /** Returns the address of another node of the same Redis Cluster, with the same credentials. */
    RedisAddress at(String otherHost, int otherPort) {
        return new RedisAddress(tls, user, password, otherHost, otherPort, database, ca, allowsPlaintext);
    }

    boolean includes(int number) {
        return database.orElse(number) == number;
    }

    Connection connect() throws IOException {
        return new Connection(new HostAndPort(host, port), config(null));
    }

    /**
     * Connects and logs in, for a caller that reads the replies itself.
     *
     * @param certificate the client's certificate; null if it has none
     */
    public Socket openSocket(@Nullable KeyManager certificate) throws IOException {
        var config = config(certificate);
        var socket = new DefaultJedisSocketFactory(new HostAndPort(host, port), config).createSocket();
        // The constructor logs in, and closes the socket if that fails.
        new Connection(() -> socket, config);
        return socket;
    }

    private JedisClientConfig config(@Nullable KeyManager certificate) throws IOException {
        checkPlaintext();
        // Without this, Jedis would not check the host name.
        var parameters = new SSLParameters();
        parameters.setEndpointIdentificationAlgorithm("HTTPS");
        // Otherwise Jedis negotiates RESP3, whose replies have other types.
        return DefaultJedisClientConfig.builder()
                .serverDefaultProtocol()
                .user(user)
                .password(password)
                .timeoutMillis(TIMEOUT_MILLIS)
                .ssl(tls)
                .sslParameters(parameters)
                .sslSocketFactory(ca == null && certificate == null ? null : sockets(certificate))
                .build();
    }

    private SSLSocketFactory sockets(@Nullable KeyManager certificate) throws IOException {
        try {
            var context = SSLContext.getInstance("TLS");
            context.init(
                    certificate == null ? null : new KeyManager[] {certificate},
                    ca == null ? null : new TrustManager[] {new TrustFile(ca)},
                    null);
            return context.getSocketFactory();
        } catch (GeneralSecurityException e) {
            throw new IOException("'" + ca + "' has no valid certificate: " + e.getMessage(), e);
        }
    }

    @Override
    public String toString() {
        return host + ":" + port + database.map(number -> "/" + number).orElse("");
    }
}
