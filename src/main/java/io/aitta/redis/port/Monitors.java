package io.aitta.redis.port;

import io.aitta.common.NumberedDatabases;
import io.aitta.platform.security.Role;
import java.time.Instant;
import java.util.HexFormat;
import java.util.Locale;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** MONITOR: shows the commands that this node receives to the administrators of their tables. Thread-safe. */
public final class Monitors {
    /** The length at which a line is truncated. Escaping can make a command four times as large. */
    private static final int MAX_LINE_CHARS = 64 << 10;

    private static final String ESCAPED = "\\\"\n\r\t\007\b";
    private static final String ESCAPES = "\\\"nrtab";

    private final Set<Client> clients = ConcurrentHashMap.newKeySet();

    public static Plan monitor(Request request) {
        request.services.monitors().clients.add(request.client);
        return Reply.OK;
    }

    public boolean contains(Client client) {
        return clients.contains(client);
    }

    public void remove(Client client) {
        clients.remove(client);
    }

    public void show(Request request) {
        if (clients.isEmpty()) {
            return;
        }
        String line = line(request);
        for (var monitor : clients) {
            if (monitor.may(Role.ADMIN, request.client.table())) {
                monitor.outbox.push(
                        to -> {
                            // The client may have left monitor mode by RESET since this line was queued.
                            if (contains(monitor)) {
                                to.status(line);
                            }
                        },
                        line.length());
            }
        }
    }

    private static String line(Request request) {
        var now = Instant.now();
        var line = new StringBuilder(String.format(
                Locale.ROOT,
                "%d.%06d [%s %s]",
                now.getEpochSecond(),
                now.getNano() / 1000,
                NumberedDatabases.labelOf(request.client.table()),
                request.client.address));
        for (int i = 0; i < request.size() && line.length() < MAX_LINE_CHARS; i++) {
            line.append(" \"");
            if (request.command.mayBeSecret(i)) {
                line.append("(redacted)");
            } else {
                escape(request.raw(i), line);
            }
            line.append(line.length() < MAX_LINE_CHARS ? "\"" : "...\"");
        }
        return line.toString();
    }

    private static void escape(byte[] bytes, StringBuilder line) {
        for (int i = 0; i < bytes.length && line.length() < MAX_LINE_CHARS; i++) {
            int special = ESCAPED.indexOf(bytes[i]);
            if (special >= 0) {
                line.append('\\').append(ESCAPES.charAt(special));
            } else if (bytes[i] >= ' ' && bytes[i] <= '~') {
                line.append((char) bytes[i]);
            } else {
                line.append("\\x").append(HexFormat.of().toHexDigits(bytes[i]));
            }
        }
    }
}
