package io.aitta.platform.config;

import org.jspecify.annotations.Nullable;

/**
 * The configuration may be right, but the machine cannot provide what it asks for: a port or directory is used by
 * another process, or a directory is corrupt or not writable.
 */
public final class ResourceUnavailableException extends ConfigException {
    private static final long serialVersionUID = 1L;

    public ResourceUnavailableException(String message) {
        super(message);
    }

    public ResourceUnavailableException(@Nullable String message, @Nullable Throwable cause) {
        super(message, cause);
    }
}
