package io.aitta.redis.port.push;

import static io.aitta.kv.space.KeyspaceEvent.DEL;
import static io.aitta.kv.space.KeyspaceEvent.EXPIRE;
import static io.aitta.kv.space.KeyspaceEvent.EXPIRED;
import static io.aitta.kv.space.KeyspaceEvent.PERSIST;
import static io.aitta.kv.space.KeyspaceEvent.SET;
import static java.util.Objects.requireNonNull;

import com.google.common.base.CharMatcher;
import com.google.common.collect.Iterables;
import com.google.protobuf.ByteString;
import io.aitta.api.RoutingTable;
import io.aitta.common.NumberedDatabases;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Publication;
import io.aitta.redis.commands.ReservedChannels;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import java.util.HashMap;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Collectors;

/**
 * A value of Redis's setting {@code notify-keyspace-events}, which decides what is published for a change.
 *
 * @param flags the setting's characters in the order of {@link #FLAGS}, with A expanded to the classes it stands for
 */
public record KeyspaceEvents(String flags) {
    public static final String SETTING = "notify-keyspace-events";
    /** The names of all channels with notifications begin with this. */
    public static final ByteString CHANNEL_PREFIX = ReservedChannels.KEYSPACE;

    private static final String ALL_CLASSES = "g$lshzxetda";
    private static final String FLAGS = ALL_CLASSES + "nKEm";

    /** Parses a value of the setting, ignoring characters that are not flags. */
    public static KeyspaceEvents of(String setting) {
        return new KeyspaceEvents(
                CharMatcher.anyOf(setting.replace("A", ALL_CLASSES)).retainFrom(FLAGS));
    }

    /** The events that a table publishes. */
    public static KeyspaceEvents ofTable(RoutingTable routing, String table) {
        String holder = NumberedDatabases.settingsTableOf(routing::hasTable, table);
        return of(routing.hasTable(holder) ? routing.table(holder).keyspaceEvents() : "");
    }

    /** The names of the tables that publish the event {@code expired}. */
    public static Set<String> tablesAnnouncingExpired(Topology topology) {
        var settings = new HashMap<String, KeyspaceEvents>();
        for (TableInfo table : topology.tables()) {
            settings.put(table.name(), of(table.message().getOptions().getKeyspaceEvents()));
        }
        return settings.keySet().stream()
                .filter(table -> {
                    String holder = NumberedDatabases.settingsTableOf(settings::containsKey, table);
                    var events = requireNonNull(settings.get(holder));
                    return events.isEnabled() && events.has('x');
                })
                .collect(Collectors.toSet());
    }

    boolean isEnabled() {
        return (has('K') || has('E')) && CharMatcher.anyOf(ALL_CLASSES).matchesAnyOf(flags);
    }

    private boolean has(char flag) {
        return flags.indexOf(flag) >= 0;
    }

    void publish(String database, Change change, Consumer<Publication> to) {
        for (String event : eventsOf(change)) {
            if (!has(classOf(KeyspaceEvent.of(event), change))) {
                continue;
            }
            var name = ByteString.copyFromUtf8(event);
            if (has('K')) {
                to.accept(message(ReservedChannels.keyspacePrefix(database), change.getKey(), name));
            }
            if (has('E')) {
                to.accept(message(ReservedChannels.keyeventPrefix(database), name, change.getKey()));
            }
        }
    }

    private static Publication message(ByteString prefix, ByteString subject, ByteString payload) {
        return Publication.newBuilder()
                .setChannel(prefix.concat(subject))
                .setPayload(payload)
                .build();
    }

    private static Iterable<String> eventsOf(Change change) {
        return Iterables.concat(change.getReplacesExpired() ? List.of(EXPIRED.text()) : List.of(), ownEventsOf(change));
    }

    private static List<String> ownEventsOf(Change change) {
        var event = KeyspaceEvent.of(change);
        if (event == KeyspaceEvent.SILENT) {
            return List.of();
        }
        if (event != KeyspaceEvent.IMPLIED) {
            // Publish the text of the change, which is right even if this release does not know the event.
            boolean isGone = change.getKind() == Change.Kind.DELETE || change.getKind() == Change.Kind.EXPIRED;
            boolean isEmptied = isGone && change.getTypeValue() != 0;
            return isEmptied ? List.of(change.getEvent(), DEL.text()) : List.of(change.getEvent());
        }
        boolean expires = change.getExpiresAtMillis() != 0;
        return switch (change.getKind()) {
            case SET -> expires ? List.of(SET.text(), EXPIRE.text()) : List.of(SET.text());
            case DELETE -> List.of(DEL.text());
            case EXPIRED -> List.of(EXPIRED.text());
            case EXPIRY_CHANGED -> List.of(expires ? EXPIRE.text() : PERSIST.text());
            default -> List.of();
        };
    }

    private static char classOf(KeyspaceEvent event, Change change) {
        return switch (event) {
            case DEL, EXPIRE, PERSIST, RENAME_FROM, RENAME_TO, COPY_TO, RESTORE -> 'g';
            case EXPIRED -> 'x';
            case JSON_DEL -> 'd';
            default ->
                switch (change.getType()) {
                    case VALUE_TYPE_LIST -> 'l';
                    case VALUE_TYPE_SET -> 's';
                    case VALUE_TYPE_HASH -> 'h';
                    case VALUE_TYPE_SORTED_SET -> 'z';
                    case VALUE_TYPE_STREAM -> 't';
                    case VALUE_TYPE_ARRAY -> 'a';
                    case VALUE_TYPE_JSON -> 'd';
                    default -> '$';
                };
        };
    }

    /** The setting as CONFIG GET shows it. */
    @Override
    public String toString() {
        return flags.replace(ALL_CLASSES, "A");
    }
}
