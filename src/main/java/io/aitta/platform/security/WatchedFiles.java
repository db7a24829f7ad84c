package io.aitta.platform.security;

import io.aitta.common.Exceptions;
import io.aitta.platform.config.ConfigException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A group of related files, which are reloaded together when one of them changes. Only {@link #problem} may be called
 * by several threads.
 */
final class WatchedFiles {
    private static final Logger log = LoggerFactory.getLogger(Security.class);

    private final String what;
    private final List<Path> files;
    private final boolean isConfidential;
    private final Runnable reload;

    /** The {@link #stamp()} of the files at the last attempt to load them. */
    private String stamp = "";

    /** Whether the node has settings that have passed validation. */
    private boolean hasLoaded;

    /** Why the last attempt has failed; empty if it has succeeded. */
    private volatile Optional<String> failure = Optional.empty();

    /**
     * @param isConfidential whether errors may quote content that only the log may show
     * @param reload throws a {@link ConfigException}, and changes nothing, if the files are unusable
     */
    WatchedFiles(String what, List<Path> files, boolean isConfidential, Runnable reload) {
        this.what = what;
        this.files = files;
        this.isConfidential = isConfidential;
        this.reload = reload;
    }

    /** Why the files are unusable, in words that the owner of any token may read; empty if they are usable. */
    Optional<String> problem() {
        return failure.map(why -> isConfidential ? files.get(0) + " is invalid, and the node's log says why" : why);
    }

    /**
     * Unusable files are tried again even if they have not changed: a file can become readable, and a certificate can
     * become valid. Only {@link #remind} repeats an error in the log.
     */
    void reloadIfChanged() {
        String before = stamp;
        stamp = stamp();
        if (stamp.equals(before) && failure.isEmpty()) {
            return;
        }
        try {
            reload.run();
            hasLoaded = true;
            failure = Optional.empty();
            if (!before.isEmpty()) {
                log.info("Reloaded {}", what);
            }
        } catch (RuntimeException wrong) {
            var why = Optional.of(Exceptions.messageOf(wrong));
            if (!stamp.equals(before) || !why.equals(failure)) {
                log.error(describe(why.get()), wrong instanceof ConfigException ? null : wrong);
            }
            failure = why;
        }
    }

    /** Logs the error again, if the files are still unusable. */
    void remind() {
        failure.map(this::describe).ifPresent(log::error);
    }

    private String describe(String why) {
        return hasLoaded
                ? "Reloading " + what + " failed, and the old settings stay in use: " + why
                        + ". Correct the file before this node restarts"
                : "This node has started with an unusable file, so connections will fail: " + why
                        + ". Correct the file; the node reloads it without a restart";
    }

    /** Returns a fingerprint that changes when a file is written or replaced. */
    private String stamp() {
        return files.stream().map(WatchedFiles::stamp).collect(Collectors.joining(" "));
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
