package io.aitta.tools.cli.command;

import io.aitta.client.AittaClient;
import io.aitta.client.Endpoint;
import java.time.Duration;
import java.util.List;
import java.util.Map;

/**
 * The values of the global options, either for one command line or as defaults.
 *
 * @param endpoints the addresses of nodes, as the user gave them. They are validated only by {@link #parsedEndpoints}
 */
public record CliSettings(
        String endpoints, ConnectionSecurity security, String table, Output output, Duration timeout) {
    public static final String DEFAULT_TABLE = "default";

    public static CliSettings defaults(Map<String, String> environment) {
        String endpoints = environment.getOrDefault("AITTA_ENDPOINTS", "");
        return new CliSettings(
                endpoints.isBlank() ? "127.0.0.1:7400" : endpoints,
                ConnectionSecurity.of(environment),
                DEFAULT_TABLE,
                Output.TEXT,
                AittaClient.DEFAULT_DEADLINE);
    }

    public List<Endpoint> parsedEndpoints() {
        try {
            return Endpoint.parseList(endpoints);
        } catch (IllegalArgumentException e) {
            throw CommandException.badInput("--endpoints (or AITTA_ENDPOINTS): " + e.getMessage());
        }
    }
}
