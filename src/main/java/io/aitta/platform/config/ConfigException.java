package io.aitta.platform.config;

import org.jspecify.annotations.Nullable;

/**
 * An invalid setting, option, port or directory. The message says what is wrong and how to fix it, and is printed
 * without a stack trace.
 */
public sealed class ConfigException extends RuntimeException permits ResourceUnavailableException {
    private static final long serialVersionUID = 1L;

    public ConfigException(String message) {
        super(message);
    }

    public ConfigException(@Nullable String message, @Nullable Throwable cause) {
        super(message, cause);
    }
}
