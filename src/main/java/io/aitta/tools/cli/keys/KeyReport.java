package io.aitta.tools.cli.keys;

import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.google.protobuf.ByteString;
import io.aitta.client.AittaException;
import io.aitta.client.AittaException.OutcomeUnknown;
import io.aitta.client.AittaException.Unavailable;
import io.aitta.client.AittaFuture;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.command.Values;
import io.aitta.tools.cli.text.Json;
import io.aitta.tools.cli.text.Text;
import java.util.ArrayDeque;
import java.util.List;
import java.util.function.BiConsumer;
import java.util.function.Function;

/** Collects the per-key outcomes of a multi-key command. The worst outcome determines the exit status. */
final class KeyReport {
    private static final int IN_FLIGHT = 64;

    private final CliCommand command;
    private final ObjectNode json = Json.object();
    private final ArrayNode entries;
    private int done;
    private int worst = ExitStatus.DONE;

    /** @param name the name of the list of outcomes in JSON */
    KeyReport(CliCommand command, String name) {
        this.command = command;
        this.entries = json.putArray(name);
    }

    /** Sends a call for each key, several at a time, and handles the responses in the order of the keys. */
    static <T> void each(
            List<String> keys,
            Function<String, AittaFuture<T>> call,
            BiConsumer<String, T> responded,
            BiConsumer<String, AittaException> failed) {
        var inProgress = new ArrayDeque<AittaFuture<T>>();
        int sent = 0;
        for (String key : keys) {
            while (sent < keys.size() && inProgress.size() < IN_FLIGHT) {
                inProgress.add(call.apply(keys.get(sent++)));
            }
            try {
                responded.accept(key, inProgress.remove().await());
            } catch (AittaException failure) {
                if (Thread.currentThread().isInterrupted()) {
                    throw failure; // Ctrl-C at a prompt aborts the command, not only the wait for this key
                }
                failed.accept(key, failure);
            }
        }
    }

    /**
     * Records the outcome for a key. If the key was not found, the exit status is at least 1. Returns the key's JSON
     * object, to which the caller may add fields.
     */
    ObjectNode add(String key, boolean found) {
        done += found ? 1 : 0;
        worst = Math.max(worst, found ? ExitStatus.DONE : ExitStatus.NOT_FOUND);
        return entries.addObject().put("key", key);
    }

    void failed(String key, AittaException failure) {
        worst = Math.max(worst, command.warn("key " + Text.quote(key), failure));
        entries.addObject().put("key", key).set("error", error(failure));
    }

    private static ObjectNode error(AittaException failure) {
        String kind = failure instanceof OutcomeUnknown
                ? "outcome_unknown"
                : failure instanceof Unavailable ? "unavailable" : "rejected";
        return Json.object()
                .put("kind", kind)
                .put("reason", failure.reason().name())
                .put("message", failure.getMessage());
    }

    /** Like {@link #failed}, for a command that prints a line for each key. */
    void failedLine(String key, AittaException failure) {
        failed(key, failure);
        line(key, " (error: " + failure.reason() + ")", ByteString.EMPTY);
    }

    /** Prints the line of a key, unless the output is JSON. */
    void line(String key, String text, ByteString value) {
        if (!command.isJson()) {
            command.printLine(Values.utf8(key), text, value);
        }
    }

    /** Adds the outcome of a removal. With {@code --ack fast}, it is unknown whether the key existed. */
    void removed(String key, boolean existed, boolean fast) {
        if (fast) {
            add(key, true).put("sent", true);
            return;
        }
        add(key, existed).put("existed", existed);
        if (!existed) {
            command.warn("key " + Text.quote(key) + " not found");
        }
    }

    boolean isAllDone() {
        return done == entries.size();
    }

    /** Returns a summary count, such as {@code written 1 of 2}. */
    String counted(String verb) {
        return verb + " " + done + " of " + entries.size();
    }

    /** Prints the summary, or the JSON of all keys. Returns the exit status. */
    int print(String summary) {
        command.print(() -> summary, () -> json);
        return worst;
    }
}
