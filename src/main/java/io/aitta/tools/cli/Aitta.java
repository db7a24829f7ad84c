package io.aitta.tools.cli;

import io.aitta.platform.config.Logback;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.command.GlobalOptions;
import io.aitta.tools.cli.command.IoStreams;
import io.aitta.tools.cli.node.CdsArchive;
import io.grpc.netty.shaded.io.netty.util.internal.logging.InternalLoggerFactory;
import io.grpc.netty.shaded.io.netty.util.internal.logging.JdkLoggerFactory;
import java.io.IOException;
import java.io.InputStream;
import java.util.Optional;
import java.util.Properties;
import java.util.logging.Level;
import java.util.logging.Logger;
import picocli.CommandLine.Command;
import picocli.CommandLine.IVersionProvider;

/** The {@code aitta} command: the entry point of the process. {@link Subcommands} lists what it can do. */
@Command(
        name = "aitta",
        description = "A distributed, replicated, durable key-value store.",
        versionProvider = Aitta.BuildVersion.class,
        footer = {
            "",
            "Environment:",
            "  AITTA_ENDPOINTS   the default of --endpoints",
            "  AITTA_CA          the default of --ca",
            "  AITTA_TOKEN_FILE  the default of --token-file",
            "  AITTA_CLIENT_CERT the default of --client-cert",
            "  AITTA_CLIENT_KEY  the default of --client-key",
            "  AITTA_ALLOW_PLAINTEXT_CREDENTIALS",
            "                    true: as --allow-plaintext-credentials",
            "  AITTA_JAVA_OPTS   options for the Java VM of every node (serve, quickstart), e.g. -Xmx2g",
            "  AITTA_LOG_FORMAT  the log format of a node (serve): plain (the default) or json",
            "",
            "Examples:",
            "  aitta quickstart                           three nodes on this machine, and a prompt",
            "  aitta set greeting hello",
            "  aitta get greeting",
            "  aitta --endpoints 10.0.0.1:7400,10.0.0.2:7400 -o json topology",
            "",
            "'aitta COMMAND --help' explains a command."
        })
public final class Aitta extends GlobalOptions {
    /**
     * Most loaded classes come from gRPC and Netty, so only a command that has connected to a node yields a
     * representative class list. This is a name, because a class literal would load the class in every command.
     */
    private static final String LOADED_BY_A_CONNECTION = "io.grpc.netty.shaded.io.grpc.netty.NettyClientHandler";

    /** It would advise an incubating module on stderr, outside the node's log. A logger without a reference forgets its level. */
    private static final Logger LUCENE = Logger.getLogger("org.apache.lucene.internal.vectorization");

    public static void main(String[] args) {
        Logback.configure();
        if (args.length == 0 || !args[0].equals("serve")) {
            keepLibrariesQuiet();
        } else {
            LUCENE.setLevel(Level.SEVERE);
        }
        CdsArchive.deleteIfRejected();
        Optional<CdsArchive> missingArchive = CdsArchive.recordedByThisJvm();
        var io = IoStreams.ofProcess();
        int status;
        try (var cli = new Cli(io)) {
            status = cli.run(args);
        }
        if (missingArchive.isPresent() && (status == ExitStatus.DONE || status == ExitStatus.NOT_FOUND)) {
            missingArchive.get().write(LOADED_BY_A_CONNECTION, io.err(), io.terminal());
        }
        System.exit(status);
    }

    /** Disables library logging, which would clutter stderr. Commands already report every error themselves. */
    private static void keepLibrariesQuiet() {
        InternalLoggerFactory.setDefaultFactory(JdkLoggerFactory.INSTANCE);
        Logger.getLogger("").setLevel(Level.OFF);
    }

    /** The version Maven wrote into the jar. */
    static final class BuildVersion implements IVersionProvider {
        @Override
        public String[] getVersion() throws IOException {
            try (InputStream file =
                    BuildVersion.class.getResourceAsStream("/META-INF/maven/io.aitta/aitta/pom.properties")) {
                var properties = new Properties();
                if (file != null) {
                    properties.load(file);
                }
                return new String[] {"aitta " + properties.getProperty("version", "(not packaged)")};
            }
        }
    }
}
