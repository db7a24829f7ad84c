package io.aitta.tools.cli.command;

import io.aitta.tools.cli.text.Durations;
import java.time.Duration;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;
import picocli.CommandLine.ScopeType;

/** The base class for the {@code aitta} command: the options that all commands have. */
public abstract class GlobalOptions extends CommandGroup {
    @Option(
            names = "--endpoints",
            paramLabel = "H:P,..",
            scope = ScopeType.INHERIT,
            description = "The gRPC addresses of one or more nodes (default: 127.0.0.1:7400). The client finds the "
                    + "other nodes itself.")
    private @Nullable String endpoints;

    @Option(
            names = "--tls",
            scope = ScopeType.INHERIT,
            description = "Encrypt connections. The nodes need certificates that Java trusts.")
    private boolean tls;

    @Option(
            names = "--ca",
            paramLabel = "FILE",
            scope = ScopeType.INHERIT,
            description = "Encrypt connections, and trust the certificate authorities in this PEM file. It is read "
                    + "again for each new connection.")
    private @Nullable String ca;

    @Option(
            names = "--token-file",
            paramLabel = "FILE",
            scope = ScopeType.INHERIT,
            description = "A file with the access token to send with every request. It is read again when a node "
                    + "rejects the token.")
    private @Nullable String tokenFile;

    @Option(
            names = "--allow-plaintext-credentials",
            scope = ScopeType.INHERIT,
            description = "Send tokens and passwords without TLS to other hosts than localhost too.")
    private boolean allowsPlaintext;

    @Option(
            names = "--client-cert",
            paramLabel = "FILE",
            scope = ScopeType.INHERIT,
            description = "A PEM certificate that identifies the user if there is no token.")
    private @Nullable String clientCertificate;

    @Option(
            names = "--client-key",
            paramLabel = "FILE",
            scope = ScopeType.INHERIT,
            description = "Its key, in PKCS #8. Both are read again for each new connection.")
    private @Nullable String clientKey;

    @Option(
            names = {"-t", "--table"},
            paramLabel = "TABLE",
            scope = ScopeType.INHERIT,
            description = "The table to use (default: default).")
    private @Nullable String table;

    @Option(
            names = {"-o", "--output"},
            paramLabel = "text|json",
            completionCandidates = Output.Formats.class,
            scope = ScopeType.INHERIT,
            converter = Output.Converter.class,
            description = "The output format (default: text). Errors are always text, on stderr.")
    private @Nullable Output output;

    @Option(
            names = "--timeout",
            paramLabel = "TIME",
            scope = ScopeType.INHERIT,
            converter = Durations.TimeoutConverter.class,
            description = "The time limit of a request with its retries, such as 500ms or 2m (default: 5s).")
    private @Nullable Duration timeout;

    @Option(
            names = {"-h", "--help"},
            usageHelp = true,
            scope = ScopeType.INHERIT,
            description = "Print this help.")
    @SuppressWarnings("UnusedVariable") // picocli handles the option
    private boolean help;

    @Option(
            names = {"-V", "--version"},
            versionHelp = true,
            description = "Print the version.")
    @SuppressWarnings("UnusedVariable") // picocli handles the option
    private boolean version;

    /** Returns {@code defaults} overridden by the options of this command line. */
    public CliSettings applyTo(CliSettings defaults) {
        return new CliSettings(
                Optional.ofNullable(endpoints).orElse(defaults.endpoints()),
                new ConnectionSecurity(
                        tls || defaults.security().tls(),
                        Optional.ofNullable(ca).orElse(defaults.security().ca()),
                        Optional.ofNullable(tokenFile)
                                .orElse(defaults.security().tokenFile()),
                        Optional.ofNullable(clientCertificate)
                                .orElse(defaults.security().certificate()),
                        Optional.ofNullable(clientKey)
                                .orElse(defaults.security().key()),
                        allowsPlaintext || defaults.security().allowsPlaintext()),
                Optional.ofNullable(table).orElse(defaults.table()),
                Optional.ofNullable(output).orElse(defaults.output()),
                Optional.ofNullable(timeout).orElse(defaults.timeout()));
    }

    /** Returns the value of --table; empty if it was not given. */
    public Optional<String> tableOption() {
        return Optional.ofNullable(table);
    }

    /** Returns the value of --timeout; empty if it was not given. */
    public Optional<Duration> timeoutOption() {
        return Optional.ofNullable(timeout);
    }
}
