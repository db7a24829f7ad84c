package io.aitta.tools.cli.cluster;

import io.aitta.platform.config.ConfigException;
import io.aitta.platform.config.LocalPaths;
import io.aitta.tools.backup.BackupRepository;
import io.aitta.tools.s3.S3Storage;
import java.nio.file.Path;
import java.util.Map;

/** Parses the LOCATION argument of the backup and restore commands, and opens the backups there. */
final class BackupLocations {
    private BackupLocations() {}

    /**
     * @param location a directory, or {@code s3://BUCKET/PREFIX}
     * @param environment the process's environment variables, of which those named {@code AWS_*} configure S3
     * @throws ConfigException if the location or a variable is invalid
     */
    static BackupRepository open(String location, Map<String, String> environment) {
        if (location.isBlank()) {
            throw new ConfigException("the name of a file or directory is missing");
        }
        if (location.startsWith("s3:")) {
            return new BackupRepository(S3Storage.open(location, environment));
        }
        if (LocalPaths.isUrl(location)) {
            throw new ConfigException("the location is a URL of an unsupported kind: give a local directory, or"
                    + " s3://BUCKET/PREFIX with the server in AWS_ENDPOINT_URL");
        }
        return BackupRepository.in(Path.of(location));
    }
}
