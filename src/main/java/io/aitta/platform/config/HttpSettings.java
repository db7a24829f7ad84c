package io.aitta.platform.config;

/**
 * Health and administration over HTTP; the section {@code aitta.http}.
 *
 * @param port the port to listen on; 0 for any free port
 */
public record HttpSettings(int port) {
    static HttpSettings read(ConfigSection section) {
        return new HttpSettings(section.integer("port", 0, 65_535));
    }
}
