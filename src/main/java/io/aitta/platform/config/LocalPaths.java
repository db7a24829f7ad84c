package io.aitta.platform.config;

import java.nio.file.Path;
import java.util.regex.Pattern;

/** Parses the names of files and directories that users give in commands and settings. */
public final class LocalPaths {
    private static final Pattern URL = Pattern.compile("[A-Za-z][A-Za-z0-9+.:-]+://");

    private LocalPaths() {}

    public static boolean isUrl(String name) {
        return URL.matcher(name).lookingAt();
    }

    /**
     * @throws ConfigException if the name is a URL. {@link Path#of} would take {@code s3://bucket} for a local
     *     directory {@code s3:}
     */
    public static Path of(String name) {
        var url = URL.matcher(name);
        if (url.lookingAt()) {
            // Show only the scheme, because the rest of the URL may contain a password.
            throw new ConfigException("'" + url.group() + "...' is a URL, but only local files and directories are"
                    + " supported: give a path, and mount the remote storage there or copy the files");
        }
        return Path.of(name);
    }
}
