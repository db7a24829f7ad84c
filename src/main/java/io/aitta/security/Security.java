package io.aitta.security;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.config.ConfigException;
import io.aitta.config.Settings;
import io.aitta.proto.v1.CertificateExpiry;
import io.aitta.proto.v1.User;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The tokens, quotas and certificates of a node. Their files are read again when they change. If a changed file is
 * invalid, an error is logged once, and the old settings stay in use. This has its own thread, because reading files
 * may block.
 */
public final class Security implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(Security.class);
    private static final Duration WARN_INTERVAL = Duration.ofHours(6);

    private final PortSecurity protection;
    private final Optional<NodeTls> nodeTls;
    private final List<Watched> watched = new ArrayList<>();
    private final List<Tls> certificates = new ArrayList<>();
    private final ScheduledExecutorService timer;

    private final boolean insecure;

    @GuardedBy("this")
    private boolean ignoresUsers;

    private Security(SecuritySettings settings) {
        insecure = settings.insecure();
        var access = settings.tokens().map(this::tokens);
        var tls = settings.tls().map(this::tls);
        var quotas = settings.quotas().map(this::quotas).orElseGet(Quotas::none);
        protection = new PortSecurity(
                access.map(Authorizer.class::cast).orElse(Authorizer.OPEN), new AuditLog(), tls, quotas);
        nodeTls = settings.nodeTls().map(this::tls).map(NodeTls::new);
        timer = Executors.newSingleThreadScheduledExecutor(work -> {
            var thread = new Thread(work, "aitta-security");
            thread.setDaemon(true);
            return thread;
        });
        long interval = settings.reloadInterval().toMillis();
        timer.scheduleWithFixedDelay(this::reloadChangedFiles, interval, interval, TimeUnit.MILLISECONDS);
        timer.scheduleWithFixedDelay(this::warn, 0, WARN_INTERVAL.toMillis(), TimeUnit.MILLISECONDS);
    }

    /**
     * Reads the files that are configured.
     *
     * @throws ConfigException if a file is invalid, if other machines could reach this node without protection and
     *     {@code aitta.security.insecure} is off, or if the other nodes could not reach it
     */
    public static Security open(Settings settings) {
        var security = SecuritySettings.read(settings);
        BindAddressValidator.check(settings.node().bind(), security);
        BindAddressValidator.checkSeeds(settings.node().host(), settings.node().seeds());
        return new Security(security);
    }

    /** The security settings of the client ports. */
    public PortSecurity protection() {
        return protection;
    }

    /** TLS between nodes; absent if connections between nodes are not encrypted. */
    public Optional<NodeTls> nodeTls() {
        return nodeTls;
    }

    /**
     * The expiry times of the certificates in use; empty without TLS. A reload changes the times, but not the number of
     * entries or their purposes (the field {@code use}).
     */
    public List<CertificateExpiry> certificates() {
        var now = Instant.now();
        return certificates.stream().flatMap(tls -> tls.expiries(now).stream()).toList();
    }

    /** Returns whether other machines may reach this node without protection. */
    public boolean isInsecure() {
        return insecure;
    }

    /**
     * Replaces the cluster's users with those of a new topology. Until the first call, only the tokens in the token
     * file are accepted. Never blocks for long.
     */
    public synchronized void replaceUsers(List<User> users) {
        if (protection.access() instanceof TokenAuthorizer access) {
            access.replaceUsers(users);
            return;
        }
        if (!users.isEmpty() && !ignoresUsers) {
            log.warn("The cluster has users, but this node lets anybody do anything, because it has no token file."
                    + " Set aitta.security.token-file, and restart it");
        }
        ignoresUsers = !users.isEmpty();
    }

    private TokenAuthorizer tokens(Path file) {
        var access = new TokenAuthorizer(TokenFile.read(file), false, System::currentTimeMillis);
        watched.add(new Watched("the tokens", List.of(file), () -> access.replace(TokenFile.read(file))));
        return access;
    }

    private Quotas quotas(Path file) {
        var quotas = Quotas.read(file);
        watched.add(new Watched("the quotas", List.of(file), () -> quotas.replace(Quotas.read(file))));
        return quotas;
    }

    private Tls tls(TlsFiles files) {
        var tls = Tls.load(files);
        certificates.add(tls);
        watched.add(new Watched("the certificate " + files.certificate(), files.all(), tls::reload));
        return tls;
    }

    private void reloadChangedFiles() {
        watched.forEach(Watched::reloadIfChanged);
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

    /** A group of related files, and the action to run when one of them changes. */
    private static final class Watched {
        private final String what;
        private final List<Path> files;
        private final Runnable reload;
        /** The {@link #stamp()} of the files when they were last read without an error. */
        private String stamp;

        /** The stamp of the files at the last failed read; empty if there was none. */
        private String failed = "";

        Watched(String what, List<Path> files, Runnable reload) {
            this.what = what;
            this.files = files;
            this.reload = reload;
            this.stamp = stamp();
        }

        void reloadIfChanged() {
            String now = stamp();
            if (now.equals(stamp)) {
                return;
            }
            try {
                reload.run();
                stamp = now;
                failed = "";
                log.info("Reloaded {}", what);
            } catch (RuntimeException wrong) {
                // The next check tries again even if the stamp is the same: a file can become readable without a new
                // stamp. The same error is logged only once.
                if (now.equals(failed)) {
                    return;
                }
                failed = now;
                if (wrong instanceof ConfigException) {
                    log.error("Reloading {} failed, and the old settings stay in use: {}", what, wrong.getMessage());
                } else {
                    log.error("Reloading {} failed, and the old settings stay in use", what, wrong);
                }
            }
        }

        /** Returns a fingerprint that changes when a file is written or replaced. */
        private String stamp() {
            return files.stream().map(Watched::stamp).collect(Collectors.joining(" "));
        }

        private static String stamp(Path file) {
            try {
                var attributes = Files.readAttributes(file, BasicFileAttributes.class);
                return attributes.lastModifiedTime() + "/" + attributes.size() + "/" + attributes.fileKey();
            } catch (IOException gone) {
                return "gone";
            }
        }
    }
}
