package io.aitta.tools.cli.cluster;

import io.aitta.common.Plaintext;
import io.aitta.platform.config.ConfigException;
import io.aitta.platform.config.LocalPaths;
import io.aitta.tools.backup.BackupException;
import io.aitta.tools.backup.BackupKeys;
import io.aitta.tools.backup.BackupRepository;
import io.aitta.tools.backup.Throttle;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.s3.S3Storage;
import java.io.IOException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/** Opens the LOCATION argument of the backup and restore commands, with the key file if there is one. */
final class BackupLocationMixin {
    private static final String VARIABLE = "AITTA_BACKUP_KEY_FILE";

    @Spec(Spec.Target.MIXEE)
    private CommandSpec command;

    @Option(
            names = "--backup-key-file",
            paramLabel = "FILE",
            description = "The keys that encrypt and authenticate the location, from 'aitta backup key create'. Files "
                    + "that are not encrypted are then rejected (default: " + VARIABLE + ", or no encryption).")
    private @Nullable Path keyFile;

    /**
     * @param location a directory, or {@code s3://BUCKET/PREFIX}
     * @param environment the process's environment variables, of which those named {@code AWS_*} configure S3
     * @throws ConfigException if the location or a variable is invalid
     */
    BackupRepository open(String location, Map<String, String> environment) throws IOException {
        if (location.isBlank()) {
            throw new ConfigException("the name of a file or directory is missing");
        }
        var keys = Optional.ofNullable(keyFile)
                .or(() -> Optional.ofNullable(environment.get(VARIABLE))
                        .filter(name -> !name.isEmpty())
                        .map(LocalPaths::of))
                .map(file -> keysIn(file, "--backup-key-file (or " + VARIABLE + "): "));
        if (location.startsWith("s3:")) {
            var caller = (CliCommand) command.userObject();
            var security = caller.settings().security();
            var variables = new HashMap<>(environment);
            variables.put(Plaintext.VARIABLE, Boolean.toString(security.allowsPlaintext()));
            return BackupRepository.open(S3Storage.open(location, variables, new Throttle(caller::warn)), keys);
        }
        if (LocalPaths.isUrl(location)) {
            throw new ConfigException("the location is a URL of an unsupported kind: give a local directory, or"
                    + " s3://BUCKET/PREFIX with the server in AWS_ENDPOINT_URL");
        }
        return BackupRepository.open(Path.of(location), keys);
    }

    /** @param errorPrefix says where the name of the file came from */
    static BackupKeys keysIn(Path file, String errorPrefix) {
        try {
            return new BackupKeys(file);
        } catch (BackupException | IOException e) {
            throw CommandException.badInput(
                    errorPrefix + BackupCommand.failed(e).getMessage());
        }
    }
}
