package io.aitta.tools.cli.keys;

import com.fasterxml.jackson.databind.node.ObjectNode;
import com.google.protobuf.ByteString;
import io.aitta.common.OutsideText;
import io.aitta.kv.ByteText;
import io.aitta.proto.v1.Owner;
import io.aitta.tools.cli.text.Durations;
import io.aitta.tools.cli.text.Json;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Formats who holds a lease or a lock, and for how long. */
final class Holders {
    private Holders() {}

    /** Returns the holder's name, followed by its user, address and process. A holder without a name is known by those three. */
    static String text(String name, Owner owner) {
        String who = Stream.of(owner.getUser(), owner.getAddress(), owner.getProcess())
                .filter(part -> !part.isEmpty())
                .collect(Collectors.joining(", "));
        return OutsideText.line(name.isEmpty() || who.isEmpty() ? name + who : name + " (" + who + ")");
    }

    static ObjectNode put(ObjectNode json, String name, Owner owner, long sinceMillis) {
        json.put("holder", name).set("owner", Json.of(owner));
        return json.put("since_millis", sinceMillis);
    }

    static String key(ByteString key) {
        return ByteText.CELL.write(key);
    }

    /** Returns a dash if the time is unknown. */
    static String since(long unixMillis) {
        return unixMillis == 0
                ? "-"
                : Instant.ofEpochMilli(unixMillis)
                        .truncatedTo(ChronoUnit.SECONDS)
                        .toString();
    }

    static String time(long millis) {
        return Durations.format(Duration.ofMillis(millis));
    }

    /** Says when a lease or a lock ends that can still be renewed. */
    static String end(long remainingMillis) {
        return remainingMillis == 0 ? "now" : "in " + time(remainingMillis) + ", unless it is renewed";
    }
}
