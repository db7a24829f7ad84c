package io.aitta.tools.transfer.redis;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.kv.types.Element;
import io.aitta.proto.v1.ValueType;
import io.aitta.redis.rdb.Rdb;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.function.LongConsumer;
import java.util.stream.Stream;

/**
 * A Redis server or a Redis Cluster as an import sees it: INFO, CLUSTER NODES and PSYNC. It has counters and lists, so
 * that a change that is lost, repeated or reordered shows in the result.
 */
final class SimulatedSource {
    /** An expiry time that has passed for the tables, while Redis still has the key. */
    static final long PAST_MILLIS = 5;

    /** A table rejects a RENAME to a key with this ending, as it does for a large collection. */
    static final String LARGE = "large";

    static final List<String> TAGS = List.of("{a}", "{b}", "{c}", "{d}", "{e}", "{f}", "{g}", "{h}");
    static final List<String> NAMES = List.of("counter", "timer", "list", "copy", LARGE);

    static final String TWIN = "twin";

    /** Two counters in different halves of the slots, which only change together. */
    static final List<String> TWINS = List.of("{a}" + TWIN, "{b}" + TWIN);

    /** Whether transactions also increment the {@link #TWINS}. Not in a cluster. */
    boolean hasTwins;

    /** A planted bug: the import gets the increments of the twins as separate writes. */
    boolean dividesTwins;

    /** @param items the one value of a string, or the items of a list */
    record Value(boolean isList, List<String> items, boolean expires) {}

    /** A shard, with its current primary. */
    final class Shard {
        final BitSet slots = new BitSet();
        final List<Feed> connections = new ArrayList<>();

        /** The connections that have sent PSYNC. */
        final List<Feed> feeds = new ArrayList<>();

        final StringBuilder stream = new StringBuilder();
        Map<String, Value> data = new TreeMap<>();
        int port = ++lastId;
        String replicationId = "history" + ++lastId;
        String previousId = "none";
        long secondOffset = -1;
        long backlogStart;
        long downUntilNanos;

        /** Until then, no link delivers changes, not even a new one. */
        long stalledUntilNanos;

        /** The offset after which the stream has only PINGs, and has had no snapshot. */
        int changedOffset;

        // What a replica or a file has, to which the shard can fall back.
        Map<String, Value> savedData = Map.of();
        int savedOffset;

        void emit(String... words) {
            var command = new StringBuilder("*" + words.length + "\r\n");
            Stream.of(words).forEach(word -> command.append("$" + word.length() + "\r\n" + word + "\r\n"));
            stream.append(command);
            feeds.forEach(feed -> feed.bytes.append(command));
            changedOffset = words[0].equals("PING") ? changedOffset : stream.length();
        }

        void save() {
            savedData = new TreeMap<>(data);
            savedOffset = stream.length();
        }

        void breakLinks() {
            List.copyOf(connections).forEach(Feed::cut);
        }

        List<String> keysIn(int slot) {
            return data.keySet().stream().filter(key -> slotOf(key) == slot).toList();
        }
    }

    /** A slot on its way. After an atomic migration, only the deletion on the old owner remains. */
    private record Migration(int slot, Shard from, Shard to, boolean isAtomic) {}

    final boolean isCluster;
    final List<Shard> shards = new ArrayList<>();
    long nanos;

    private final Random random;
    private int lastId;
    private Migration migration;

    SimulatedSource(Random random, int shardCount, boolean isCluster) {
        this.random = random;
        this.isCluster = isCluster;
        for (int i = 0; i < shardCount; i++) {
            shards.add(new Shard());
            shards.get(i).slots.set(i * KeyHash.SLOTS / shardCount, (i + 1) * KeyHash.SLOTS / shardCount);
        }
    }

    static int slotOf(String key) {
        return KeyHash.slotOf(key.getBytes(ISO_8859_1));
    }

    private <T> T any(List<T> choices) {
        return choices.get(random.nextInt(choices.size()));
    }

    Shard anyShard() {
        return any(shards);
    }

    private Shard ownerOf(int slot) {
        return shards.stream().filter(shard -> shard.slots.get(slot)).findAny().orElseThrow();
    }

    private boolean isMovingKeysOf(int slot) {
        return migration != null && !migration.isAtomic && migration.slot == slot;
    }

    /** The shard that serves a key. */
    private Shard holderOf(String key) {
        var owner = ownerOf(slotOf(key));
        return isMovingKeysOf(slotOf(key)) && !owner.data.containsKey(key) ? migration.to : owner;
    }

    /** What a client would read. */
    Map<String, Value> content() {
        var content = new TreeMap<String, Value>();
        shards.forEach(shard -> shard.data.forEach((key, value) -> {
            if (holderOf(key) == shard) {
                content.put(key, value);
            }
        }));
        return content;
    }

    // ---- clients

    void write() {
        String tag = any(TAGS);
        switch (random.nextInt(10)) {
            case 0, 1 -> increment(tag + any(List.of("counter", "timer")));
            case 2, 3, 4 -> push(tag + any(List.of("list", "list", "copy", LARGE)));
            case 5 -> {
                var shard = holderOf(tag + "timer");
                shard.data.put(tag + "timer", new Value(false, List.of("1"), true));
                shard.emit("SET", tag + "timer", "1", "PXAT", "" + PAST_MILLIS);
            }
            case 6 -> {
                String key = tag + any(NAMES);
                var shard = holderOf(key);
                if (shard.data.remove(key) != null) {
                    shard.emit("DEL", key);
                }
            }
            case 7 -> {
                if (!isMovingKeysOf(slotOf(tag))) {
                    ownerOf(slotOf(tag)).emit("MULTI");
                    increment(tag + "counter");
                    push(tag + "list");
                    if (hasTwins && !dividesTwins) {
                        TWINS.forEach(this::increment);
                    }
                    ownerOf(slotOf(tag)).emit("EXEC");
                    if (dividesTwins) {
                        TWINS.forEach(this::increment);
                    }
                }
            }
            case 8 -> rename(tag + LARGE, (isCluster ? tag : any(TAGS)) + "copy");
            default -> rename(tag + "list", tag + (random.nextInt(4) == 0 ? LARGE : "copy"));
        }
    }

    private void increment(String key) {
        var shard = holderOf(key);
        var old = shard.data.getOrDefault(key, new Value(false, List.of("0"), false));
        shard.data.put(key, new Value(false, List.of("" + (Long.parseLong(old.items.get(0)) + 1)), old.expires));
        shard.emit("INCR", key);
    }

    private void push(String key) {
        var shard = holderOf(key);
        var items = new ArrayList<>(shard.data.containsKey(key) ? shard.data.get(key).items : List.of());
        items.add("" + random.nextInt(1000));
        shard.data.put(key, new Value(true, items, false));
        shard.emit("RPUSH", key, items.get(items.size() - 1));
    }

    private void rename(String from, String to) {
        var shard = holderOf(from);
        if (!isMovingKeysOf(slotOf(from)) && shard.data.containsKey(from)) {
            shard.data.put(to, shard.data.remove(from));
            shard.emit("RENAME", from, to);
        }
    }

    void flush(Shard shard) {
        shard.data.clear();
        shard.emit("FLUSHALL");
    }

    // ---- operators and faults

    /** Promotes a replica that has all changes but not the last PINGs, or restarts the server from such a file. */
    void changeHistory(Shard shard, boolean isOtherNode) {
        shard.stream.setLength(shard.changedOffset);
        shard.savedOffset = Math.min(shard.savedOffset, shard.changedOffset);
        shard.backlogStart = Math.min(shard.backlogStart, shard.changedOffset);
        shard.breakLinks();
        shard.previousId = shard.replicationId;
        shard.replicationId = "history" + ++lastId;
        shard.secondOffset = shard.stream.length() + 1L;
        shard.port = isCluster && isOtherNode ? ++lastId : shard.port;
    }

    /** As {@link #changeHistory}, but the changes since the last {@link Shard#save} are lost. */
    void rollBack(Shard shard, boolean isOtherNode) {
        shard.data = new TreeMap<>(shard.savedData);
        shard.changedOffset = shard.savedOffset;
        changeHistory(shard, isOtherNode);
    }

    boolean isMigrating() {
        return migration != null;
    }

    void beginMigration() {
        int slot = slotOf(any(TAGS));
        var to = anyShard();
        if (shards.size() < 4 && random.nextInt(4) == 0) {
            shards.add(to = new Shard());
        }
        var from = ownerOf(slot);
        if (from != to) {
            migration = new Migration(slot, from, to, random.nextInt(3) == 0);
            if (migration.isAtomic) {
                from.keysIn(slot).forEach(key -> restore(migration.to, key, from.data.get(key)));
                from.slots.clear(slot);
                to.slots.set(slot);
            } else {
                from.emit("CLUSTER", "SETSLOT", "" + slot, "MIGRATING", "node" + to.port);
            }
            shards.forEach(Shard::save);
        }
    }

    void continueMigration() {
        var from = migration.from;
        var keys = from.keysIn(migration.slot);
        if (migration.isAtomic) {
            keys.forEach(from.data::remove);
            from.emit("TRIMSLOTS", "RANGES", "1", "" + migration.slot, "" + migration.slot);
            migration = null;
        } else if (keys.isEmpty()) {
            from.slots.clear(migration.slot);
            migration.to.slots.set(migration.slot);
            migration = null;
        } else {
            restore(migration.to, keys.get(0), from.data.remove(keys.get(0)));
            from.emit("DEL", keys.get(0));
        }
        shards.forEach(Shard::save);
    }

    /** Moves all slots of a shard to another one, faster than the import can see it. */
    void removeShard() {
        var gone = shards.remove(random.nextInt(shards.size()));
        var heir = anyShard();
        gone.data.forEach((key, value) -> restore(heir, key, value));
        heir.slots.or(gone.slots);
        gone.breakLinks();
        shards.forEach(Shard::save);
    }

    private void restore(Shard shard, String key, Value value) {
        shard.data.put(key, value);
        shard.emit("RESTORE-ASKING", key, value.expires ? "" + PAST_MILLIS : "0", payload(value), "ABSTTL");
    }

    private static String payload(Value value) {
        var elements = value.items.stream().map(item -> Element.of(item)).toList();
        return new Rdb(value.isList ? ValueType.VALUE_TYPE_LIST : ValueType.VALUE_TYPE_STRING, elements)
                .encode()
                .toString(ISO_8859_1);
    }

    // ---- the protocol

    /** Port 0 is the URL's: it stands for a name that leads to some node. */
    private Shard at(RedisAddress address) throws IOException {
        return shards.stream()
                .filter(shard -> (address.port() == 0 || shard.port == address.port()) && shard.downUntilNanos <= nanos)
                .findFirst()
                .orElseThrow(() -> new IOException("Connection refused"));
    }

    /** @param hidesUnread whether INFO leaves out of the offset what a stalled link has not delivered */
    String query(RedisAddress address, String command, boolean hidesUnread) throws IOException {
        var asked = at(address);
        return command.equals("INFO") ? info(asked, hidesUnread) : nodes(asked);
    }

    private String info(Shard shard, boolean hidesUnread) {
        int unread = shard.feeds.stream()
                .filter(feed -> hidesUnread && feed.isPolled && shard.stalledUntilNanos > nanos)
                .mapToInt(feed -> feed.bytes.length() - feed.position)
                .max()
                .orElse(0);
        return String.join(
                "\r\n",
                "role:master",
                "cluster_enabled:" + (isCluster ? 1 : 0),
                "master_replid:" + shard.replicationId,
                "master_replid2:" + shard.previousId,
                "master_repl_offset:" + (shard.stream.length() - unread),
                "second_repl_offset:" + shard.secondOffset,
                "rdb_changes_since_last_save:" + shard.changedOffset,
                "repl_backlog_size:1000000000",
                shard.data.isEmpty() ? "" : "db0:keys=" + shard.data.size() + ",expires=0");
    }

    private String nodes(Shard asked) {
        var lines = new StringBuilder();
        for (var shard : shards) {
            boolean isMoving = shard == asked
                    && migration != null
                    && !migration.isAtomic
                    && (migration.from == shard || migration.to == shard);
            lines.append(("node" + shard.port + " host:" + shard.port + "@0 " + (shard == asked ? "myself," : "")
                                    + "master - 0 0 1 connected " + Coverage.format(shard.slots))
                            .trim())
                    .append(isMoving ? " [" + migration.slot + "->-other]\n" : "\n");
        }
        return lines.toString();
    }

    /** @param waits lets this many milliseconds pass */
    Feed openFeed(RedisAddress address, LongConsumer waits) throws IOException {
        var feed = new Feed(at(address), waits);
        feed.shard.connections.add(feed);
        return feed;
    }

    /** A replica's connection. Each character is one byte. */
    final class Feed extends InputStream implements ImportHost.Feed {
        private final Shard shard;
        private final LongConsumer waits;
        private final StringBuilder bytes = new StringBuilder();
        private int position;
        private boolean isCut;
        private boolean isPolled;

        Feed(Shard shard, LongConsumer waits) {
            this.shard = shard;
            this.waits = waits;
        }

        /** Breaks the connection at any byte that has not been read. */
        void cut() {
            bytes.setLength(position + random.nextInt(bytes.length() - position + 1));
            close();
        }

        @Override
        public InputStream in() {
            return this;
        }

        @Override
        public int read() throws IOException {
            if (position == bytes.length()) {
                assertThat(isCut)
                        .as("the import waits for bytes that are not on their way")
                        .isTrue();
                throw new EOFException("Redis has closed the connection");
            }
            return bytes.charAt(position++);
        }

        @Override
        public int read(byte[] buffer, int from, int length) throws IOException {
            if (length > 0) {
                buffer[from] = (byte) read();
            }
            return Math.min(1, length);
        }

        @Override
        public boolean await(long millis) {
            isPolled = true;
            if (!isReadable() && millis > 0) {
                waits.accept(millis);
            }
            return isReadable();
        }

        private boolean isReadable() {
            return isCut || position < bytes.length() && shard.stalledUntilNanos <= nanos;
        }

        @Override
        public void send(List<ByteString> command) throws IOException {
            waits.accept(1);
            if (isCut) {
                throw new IOException("Broken pipe");
            } else if (!command.get(0).toStringUtf8().equals("PSYNC")) {
                bytes.append("+OK\r\n");
                return;
            }
            String id = command.get(1).toStringUtf8();
            long next = Long.parseLong(command.get(2).toStringUtf8());
            if ((id.equals(shard.replicationId) || id.equals(shard.previousId) && next <= shard.secondOffset)
                    && next > shard.backlogStart
                    && next <= shard.stream.length() + 1) {
                bytes.append("+CONTINUE " + shard.replicationId + "\r\n");
                bytes.append(shard.stream, (int) next - 1, shard.stream.length());
            } else {
                String file = snapshot();
                shard.changedOffset = shard.stream.length();
                bytes.append("+FULLRESYNC " + shard.replicationId + " " + shard.stream.length() + "\r\n");
                bytes.append("\n$" + file.length() + "\r\n" + file);
            }
            shard.feeds.add(this);
        }

        private String snapshot() {
            var file = new StringBuilder("REDIS0009");
            shard.data.forEach((key, value) -> {
                String payload = payload(value);
                file.append(value.expires ? "\u00fc" + (char) PAST_MILLIS + "\0".repeat(7) : "")
                        .append(payload.charAt(0))
                        .append((char) key.length())
                        .append(key)
                        .append(payload, 1, payload.length() - 10);
            });
            return file + "\u00ff" + "\0".repeat(8);
        }

        @Override
        public void repeat(List<ByteString> command) {
            assertThat(command.get(command.size() - 1).toStringUtf8())
                    .as("the offset that FAILOVER and WAIT would rely on")
                    .isEqualTo("0");
            waits.accept(1);
        }

        @Override
        public void close() {
            isCut = true;
            shard.feeds.remove(this);
            shard.connections.remove(this);
        }
    }
}
