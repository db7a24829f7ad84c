package io.aitta.platform.security;

import static java.util.Objects.requireNonNull;

import io.aitta.platform.config.ConfigException;
import io.aitta.platform.config.ExternalSettings;
import io.aitta.platform.config.Settings;
import io.aitta.proto.record.v1.SecurityReport;
import io.aitta.proto.v1.CertificateExpiry;
import io.aitta.proto.v1.User;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Executors;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The tokens and certificates of a node. Their files are read again when they change. If a changed file is
 * unusable, the old settings stay in use, and the file is {@linkplain #report reported} until it is corrected. This has
 * its own thread, because reading files may block.
 *
 * <p>A certificate that {@link TlsValidator} rejects does not keep a node from starting, and is reported in the same way.
 * The node has no older one, and recovers by itself when the file is corrected or the certificate becomes valid.
 */
public final class Security implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(Security.class);
    private static final Duration WARN_INTERVAL = Duration.ofHours(6);

    private final PortSecurity protection;
    private final Optional<Tls> nodeTls;
    private final List<WatchedFiles> watched = new ArrayList<>();
    private final List<Tls> certificates = new ArrayList<>();
    private final ScheduledExecutorService timer;

    private final boolean insecure;
    private final Duration maxUserStaleness;

    private final LongSupplier nowMillis;
    private final TokenAuthorizer tokens;

    private Security(SecuritySettings settings, String host, Optional<String> externalHost, LongSupplier nowMillis) {
        this.nowMillis = nowMillis;
        insecure = settings.insecure();
        maxUserStaleness = settings.maxUserStaleness();
        tokens = settings.tokens()
                .map(this::tokens)
                .orElseGet(() -> new TokenAuthorizer(TokenFile.NONE, true, nowMillis));
        Authorizer access = settings.tokens().isPresent() ? tokens : new OpenUntilUsers(tokens);
        var clients = settings.clientAuthorities().map(file -> new AtomicReference<>(new ClientAuthorities(file)));
        var tls = settings.tls().map(files -> tls(files, clients));
        protection = new PortSecurity(access, new AuditLog(), tls, Quotas.none());
        nodeTls = settings.nodeTls().map(files -> tls(files, clients));
        clients.ifPresent(this::watchClientAuthorities);
        var hosts = Stream.concat(Stream.of(host), externalHost.stream()).toList();
        Stream.concat(
                        tls.stream().map(used -> forClients(used, hosts, settings.issuers())),
                        nodeTls.stream().map(used -> forNodes(used, host)))
                .collect(Collectors.groupingBy(use -> use.tls().files().certificate()))
                .forEach(this::watch);
        reloadChangedFiles();
        timer = Executors.newSingleThreadScheduledExecutor(work -> {
            var thread = new Thread(work, "aitta-security");
            thread.setDaemon(true);
            return thread;
        });
        long interval = settings.reloadInterval().toMillis();
        timer.scheduleWithFixedDelay(this::reloadChangedFiles, interval, interval, TimeUnit.MILLISECONDS);
        timer.scheduleWithFixedDelay(this::warn, 0, WARN_INTERVAL.toMillis(), TimeUnit.MILLISECONDS);
        // A single error at the start would be lost among the warnings about failed handshakes.
        timer.scheduleWithFixedDelay(() -> watched.forEach(WatchedFiles::remind), 1, 1, TimeUnit.MINUTES);
    }

    /**
     * Reads the files that are configured.
     *
     * @param nowMillis the time by which tokens and client certificates expire, in Unix milliseconds
     * @throws ConfigException if a file is invalid, if other machines could reach this node without protection and
     *     {@code aitta.security.insecure} is off, or if the other nodes could not reach it
     */
    public static Security open(Settings settings, LongSupplier nowMillis) {
        var security = SecuritySettings.read(settings);
        BindAddressValidator.check(settings.node().bind(), security);
        BindAddressValidator.checkSeeds(settings.node().host(), settings.node().seeds());
        return new Security(
                security, settings.node().host(), settings.external().map(ExternalSettings::host), nowMillis);
    }

    /** The security settings of the client ports. */
    public PortSecurity protection() {
        return protection;
    }

    /** TLS between nodes; absent if connections between nodes are not encrypted. */
    public Optional<NodeTls> nodeTls() {
        return nodeTls.map(NodeTls::new);
    }

    /**
     * The expiry times of the certificates in use; empty without TLS. A reload changes the times, but not the number of
     * entries or their purposes (the field {@code use}).
     */
    public List<CertificateExpiry> certificates() {
        var now = Instant.ofEpochMilli(nowMillis.getAsLong());
        return certificates.stream().flatMap(tls -> tls.expiries(now).stream()).toList();
    }

    /** The files that are unusable now, whom this node trusts, and when the tokens of its file expire. Never blocks. */
    public SecurityReport report() {
        var report = nodeTls.map(Tls::keys).orElse(SecurityReport.getDefaultInstance()).toBuilder();
        watched.forEach(files -> files.problem().ifPresent(report::addUnusableFiles));
        return report.putAllTokenFileExpiries(
                        TokenExpiries.of(protection.access().tokenFileUsers()))
                .build();
    }

    /** Returns whether other machines may reach this node without protection. */
    public boolean isInsecure() {
        return insecure;
    }

    /**
     * Replaces the cluster's users with those of a new topology. Until the first call, only the tokens in the token
     * file are accepted. Never blocks for long.
     */
    public void replaceUsers(List<User> users) {
        boolean wasOpen = protection.isOpen();
        tokens.replaceUsers(users);
        if (wasOpen && !protection.isOpen()) {
            log.warn("The cluster has users, so this node requires their tokens. It has no token file, and therefore"
                    + " rejects the tokens in other nodes' files. Set aitta.security.token-file, and restart it");
        }
    }

    /** The setting {@code aitta.security.max-user-staleness}. */
    public Duration maxUserStaleness() {
        return maxUserStaleness;
    }

    /** See {@link TokenAuthorizer#acceptUsersWhile}. */
    public void acceptUsersWhile(BooleanSupplier areCurrent) {
        tokens.acceptUsersWhile(areCurrent);
    }

    private TokenAuthorizer tokens(Path file) {
        var access = new TokenAuthorizer(TokenFile.read(file), false, nowMillis);
        watched.add(new WatchedFiles("the tokens", List.of(file), true, () -> access.replace(TokenFile.read(file))));
        return access;
    }

    private void watchClientAuthorities(AtomicReference<ClientAuthorities> inUse) {
        Path file = requireNonNull(inUse.get()).file();
        watched.add(new WatchedFiles("the client authorities", List.of(file), false, () -> {
            var next = new ClientAuthorities(file);
            nodeTls.ifPresent(tls -> tls.requireSeparateFrom(next));
            inUse.set(next);
        }));
    }

    private Tls tls(TlsFiles files, Optional<AtomicReference<ClientAuthorities>> clients) {
        var tls = Tls.load(files, clients.map(inUse -> () -> requireNonNull(inUse.get())));
        certificates.add(tls);
        return tls;
    }

    /**
     * A certificate in use.
     *
     * @param check throws a {@link ConfigException} if the other side of a connection would reject a replacement
     */
    private record ActiveCertificate(Tls tls, List<Path> files, Consumer<Tls> check) {}

    private static ActiveCertificate forNodes(Tls tls, String host) {
        return new ActiveCertificate(tls, tls.files().all(), next -> TlsValidator.checkForNodes(next, host));
    }

    /**
     * Clients may reach the node only by another name, such as that of a load balancer. So a replacement needs only
     * those advertised names that the certificate in use has.
     */
    private static ActiveCertificate forClients(Tls tls, List<String> hosts, Optional<Path> issuers) {
        hosts.stream()
                .filter(host -> !TlsValidator.hasName(tls, host))
                .forEach(host -> log.warn(
                        "Clients that connect to {} will reject the certificate {}, which is not valid for that name",
                        host,
                        tls.files().certificate()));
        var files = Stream.concat(tls.files().all().stream(), issuers.stream()).toList();
        return new ActiveCertificate(tls, files, next -> {
            var needed = hosts.stream().filter(host -> TlsValidator.hasName(tls, host));
            TlsValidator.checkForClients(next, needed.toList(), issuers);
        });
    }

    /**
     * A file that serves both clients and nodes is reloaded for both or for neither. Otherwise a certificate of a wrong
     * authority would lock out the clients, including {@code aitta check}.
     */
    private void watch(Path certificate, List<ActiveCertificate> uses) {
        var files = uses.stream().flatMap(use -> use.files().stream()).toList();
        watched.add(new WatchedFiles("the certificate " + certificate, files, false, () -> {
            var replacements = new HashMap<Tls, Tls>();
            for (ActiveCertificate use : uses) {
                var next = use.tls().loadAgain();
                use.check().accept(next);
                replacements.put(use.tls(), next);
            }
            replacements.forEach(Tls::use);
        }));
    }

    /** Checks the files for changes now instead of at the next interval. Never blocks. */
    public void reloadSoon() {
        try {
            timer.execute(this::reloadChangedFiles);
        } catch (RejectedExecutionException closed) {
            log.debug("The files are not reloaded, because the node has stopped");
        }
    }

    void reloadChangedFiles() {
        watched.forEach(WatchedFiles::reloadIfChanged);
    }

    private void warn() {
        certificates().stream()
                .filter(CertificateExpiry::getRenewalDue)
                .forEach(due -> log.warn(
                        "The certificate {} expires at {}",
                        due.getFile(),
                        Instant.ofEpochMilli(due.getNotAfterMillis())));
    }

    @Override
    public void close() {
        timer.shutdownNow();
    }
}
