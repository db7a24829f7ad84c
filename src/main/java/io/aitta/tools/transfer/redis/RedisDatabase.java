package io.aitta.tools.transfer.redis;

import static java.util.Objects.requireNonNull;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.google.common.io.Resources;
import com.google.protobuf.ByteString;
import io.aitta.kv.types.Element;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.codec.RedisEdit;
import io.aitta.tools.transfer.RowFormat;
import java.io.BufferedInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.Socket;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import redis.clients.jedis.exceptions.JedisConnectionException;
import redis.clients.jedis.exceptions.JedisException;

/**
 * The database of a Redis server that an export writes to. The database itself stores the {@link ExportState}, and one
 * script changes the state together with the keys. So each change takes effect once, even if Redis restarts from an older
 * file or fails over to a replica that lags. The script also checks the previous state, which stops a second exporter.
 *
 * <p>Methods throw {@link IOException} if a new connection may help, and otherwise {@link TransferFailure}. Not thread-safe.
 */
final class RedisDatabase implements AutoCloseable {
    static final ByteString STATE_KEY = ByteString.copyFromUtf8("aitta:export");

    /**
     * The name of a Redis set that lists the outdated keys: those that differ from the table until they are copied
     * again.
     */
    static final ByteString OUTDATED_KEY = ByteString.copyFromUtf8("aitta:export:outdated");

    /** The name under which a large key is built, before it replaces the old value. */
    static final ByteString STAGING_KEY = ByteString.copyFromUtf8("aitta:export:staging");

    static final String START_AGAIN = "; flush the database in Redis and start again without --resume";

    /** The advice for ending an export without {@code --finish}. */
    static final String ACCEPT =
            "To accept Redis as it is, run 'DEL aitta:export aitta:export:outdated" + " aitta:export:staging' there";

    /** The advice for a database without an export's state, which may belong to the application by now. */
    static final String VERIFY_OR_START_AGAIN = ". If the export has ended, --verify shows whether Redis equals the"
            + " table. Otherwise flush the database in Redis and start again without --resume";

    /**
     * The size at which a batch of edits is sent. Redis serves no other client while it applies a batch, which takes
     * some tens of milliseconds at this size.
     */
    static final int BATCH_BYTES = 1 << 20;

    private static final int SCAN_KEYS = 1_000;
    private static final long MAX_CLOCK_DIFFERENCE_MILLIS = 30_000;
    private static final Pattern TEMPORARY_ERROR = Pattern.compile("(LOADING|BUSY|READONLY|MASTERDOWN|NOREPLICAS) ");

    private final RedisAddress address;
    private final ByteString script;
    private final IdleTimer idleTimer;
    private Socket socket;
    private InputStream in;

    /** The arguments of the script for the edits that are not sent yet. */
    private final List<ByteString> batch = new ArrayList<>();

    private long batchBytes;

    private final String session = UUID.randomUUID().toString();
    private long batches;

    /** The export's state as it is stored in Redis, in JSON; empty if Redis has none. */
    private ByteString stored = ByteString.EMPTY;

    /** The state of the last {@link #commit}; null before the first. */
    private @Nullable ExportState committed;

    RedisDatabase(RedisAddress address, LongSupplier nanos) throws IOException {
        idleTimer = new IdleTimer(nanos);
        this.address = address;
        script = ByteString.copyFrom(
                Resources.toByteArray(Resources.getResource(RedisDatabase.class, "/aitta/lua/export.lua")));
        socket = connect(address);
        in = new BufferedInputStream(socket.getInputStream());
    }

    private static Socket connect(RedisAddress address) throws IOException {
        try {
            return address.openSocket(null);
        } catch (JedisConnectionException e) {
            throw RedisRows.failure(e);
        } catch (JedisException e) {
            throw new TransferFailure(address + ": " + e.getMessage());
        }
    }

    static boolean isReserved(ByteString key) {
        return key.equals(STATE_KEY) || key.equals(OUTDATED_KEY) || key.equals(STAGING_KEY);
    }

    /**
     * Checks that the server can hold a copy, and returns its <em>stamp</em>: its run id and its number of evicted
     * keys. No key was evicted while the stamp stayed the same. The number alone would not show that, because it begins
     * at 0 again after a restart or a failover.
     */
    String checkServer() throws IOException {
        var info = call("INFO").getText().toStringUtf8().lines().toList();
        if (info.contains("cluster_enabled:1")) {
            throw new TransferFailure(address + " is a node of a Redis Cluster; export to a single Redis server");
        }
        if (!info.contains("maxmemory:0") && !info.contains("maxmemory_policy:noeviction")) {
            throw new TransferFailure(address + " may evict keys, which would make it differ from the table; run"
                    + " 'CONFIG SET maxmemory-policy noeviction' there for the time of the export, and continue with"
                    + " --resume");
        }
        return info.stream()
                .filter(line -> line.startsWith("run_id:") || line.startsWith("evicted_keys:"))
                .collect(Collectors.joining(" "));
    }

    /**
     * Keys keep their expiry times, so a server whose clock is ahead would delete them at once.
     *
     * @param clock the cluster's time
     */
    void checkClock(LongSupplier clock) throws IOException {
        long before = clock.getAsLong();
        long millis =
                1_000 * Long.parseLong(call("TIME").getElements(0).getText().toStringUtf8());
        if (millis < before - MAX_CLOCK_DIFFERENCE_MILLIS || millis > clock.getAsLong() + MAX_CLOCK_DIFFERENCE_MILLIS) {
            throw new TransferFailure(address + " has the time " + Instant.ofEpochMilli(millis)
                    + ", and the cluster has " + Instant.ofEpochMilli(before)
                    + ", so keys would expire at wrong times; correct the wrong clock");
        }
    }

    /** Must be called before any method that reads or writes keys. Returns the state of an earlier export. */
    Optional<ExportState> open() throws IOException {
        call("SELECT", address.database().orElse(0));
        stored = call("GET", STATE_KEY).getText();
        if (stored.isEmpty()) {
            return Optional.empty();
        }
        try {
            return Optional.of(Optional.ofNullable(RowFormat.JSON.readValue(stored.toStringUtf8(), ExportState.class))
                    .filter(state -> state.table() != null && state.clusterId() != null && state.positions() != null)
                    .orElseThrow(this::noState));
        } catch (JsonProcessingException e) {
            throw noState();
        }
    }

    private TransferFailure noState() {
        return new TransferFailure("the key '" + STATE_KEY.toStringUtf8() + "' of " + address
                + " holds no state of an export, or Redis has aborted the export's script" + START_AGAIN);
    }

    boolean isEmpty() throws IOException {
        return call("DBSIZE").getInteger() == 0;
    }

    /**
     * Adds an edit to the batch. If the edit's key is one that the export uses for its own state, the key is not
     * written, but marked as outdated.
     */
    void add(RedisEdit edit) {
        append(isReserved(edit.key()) ? RedisEdit.copyAgain(edit.key()) : edit);
    }

    /** Adds the deletion of {@link #STAGING_KEY} to the batch. */
    void deleteStagingKey() {
        append(RedisEdit.delete(STAGING_KEY));
    }

    private void append(RedisEdit edit) {
        append(Element.of(
                edit.key(),
                edit.expiresAtMillis(),
                edit.commands().map(List::size).orElse(-1)));
        for (Element command : edit.commands().orElse(List.of())) {
            append(Element.of(command.items().size()));
            append(command);
        }
    }

    private void append(Element arguments) {
        batch.addAll(arguments.items());
        batchBytes += arguments.bytes();
    }

    boolean isBatchFull() {
        return batchBytes >= BATCH_BYTES;
    }

    /**
     * Applies the batch without advancing the export. Returns the keys whose edits have failed, as {@link #commit} does.
     */
    Map<ByteString, String> flush() throws IOException {
        return batch.isEmpty() ? Map.of() : commit(requireNonNull(committed, "the export has not begun"));
    }

    /**
     * Applies the batch and stores a state, atomically.
     *
     * @return the keys whose edits have failed, with the reasons. They are among the {@link #outdatedKeys} now
     */
    Map<ByteString, String> commit(ExportState next) throws IOException {
        committed = next;
        return apply(ByteString.copyFrom(RowFormat.JSON.writeValueAsBytes(next.inSession(session + "/" + ++batches))));
    }

    private Map<ByteString, String> apply(ByteString next) throws IOException {
        var command = Element.of("EVAL", script, 2, STATE_KEY, OUTDATED_KEY, stored, next)
                .and(batch);
        batch.clear();
        batchBytes = 0;
        var reply = call(command);
        if (reply.getKind() == RedisReply.Kind.NIL) {
            throw changedByOthers();
        }
        stored = next;
        var failed = new LinkedHashMap<ByteString, String>();
        for (int i = 0; i < reply.getElementsCount(); i += 2) {
            failed.putIfAbsent(
                    reply.getElements(i).getText(),
                    reply.getElements(i + 1).getText().toStringUtf8());
        }
        return failed;
    }

    /** Checks that Redis responds, and still has the state that this exporter stored last. */
    void checkState() throws IOException {
        if (!call("GET", STATE_KEY).getText().equals(stored)) {
            throw changedByOthers();
        }
    }

    private TransferFailure changedByOthers() throws IOException {
        if (call("GET", STATE_KEY).getText().isEmpty()) {
            return stateLost();
        }
        return new TransferFailure("the key '" + STATE_KEY.toStringUtf8() + "' of " + address + " has changed: another"
                + " export has taken over, or Redis has lost writes. Unless another export is running, continue with"
                + " --resume");
    }

    TransferFailure stateLost() {
        return new TransferFailure(address + " no longer has the export's state: the export has ended, the database"
                + " was flushed, or Redis has lost keys in a restart or a failover" + VERIFY_OR_START_AGAIN);
    }

    /** Deletes all keys that match, which takes a scan of the whole database. Also applies the pending batch. */
    void deleteAll(Predicate<ByteString> isDeleted) throws IOException {
        String cursor = RedisSource.START;
        do {
            var page = call("SCAN", cursor, "COUNT", SCAN_KEYS);
            texts(page.getElements(1))
                    .filter(key -> !isReserved(key) && isDeleted.test(key))
                    .forEach(key -> add(RedisEdit.delete(key)));
            flush();
            cursor = page.getElements(0).getText().toStringUtf8();
        } while (!cursor.equals(RedisSource.START));
    }

    /** Returns up to {@code limit} of the keys that must be copied again. */
    List<ByteString> outdatedKeys(int limit) throws IOException {
        return texts(call("SRANDMEMBER", OUTDATED_KEY, limit)).toList();
    }

    long outdatedCount() throws IOException {
        return call("SCARD", OUTDATED_KEY).getInteger();
    }

    /** Removes keys from the set of outdated keys. Also applies the pending batch. */
    void markUpToDate(Collection<ByteString> keys) throws IOException {
        for (ByteString key : keys) {
            append(new RedisEdit(key, 0, Optional.of(List.of(Element.of("SREM", OUTDATED_KEY, key)))));
        }
        flush();
    }

    /** Ends the export by deleting the keys that hold its state. */
    void release() throws IOException {
        apply(ByteString.EMPTY);
    }

    private static Stream<ByteString> texts(RedisReply array) {
        return array.getElementsList().stream().map(RedisReply::getText);
    }

    private RedisReply call(Object... command) throws IOException {
        return call(Element.of(command));
    }

    private RedisReply call(Element command) throws IOException {
        if (idleTimer.restart() && committed != null) {
            reconnectIfClosed();
        }
        return exchange(command);
    }

    /** Each batch stores a unique state, so a server that has the last state has all edits of this session. */
    private void reconnectIfClosed() throws IOException {
        // The export's user may lack the permission for PING.
        var select = Element.of("SELECT", address.database().orElse(0));
        try {
            exchange(select);
        } catch (IOException closed) {
            socket.close();
            socket = connect(address);
            in = new BufferedInputStream(socket.getInputStream());
            exchange(select);
            if (!exchange(Element.of("GET", STATE_KEY)).getText().equals(stored)) {
                throw closed;
            }
        }
    }

    private RedisReply exchange(Element command) throws IOException {
        Resp.write(socket.getOutputStream(), command.items());
        var reply = Resp.read(in);
        if (reply.getKind() != RedisReply.Kind.ERROR) {
            return reply;
        }
        String error = reply.getText().toStringUtf8();
        if (TEMPORARY_ERROR.matcher(error).find()) {
            throw new IOException(error);
        }
        throw new TransferFailure(address + " rejects " + command.text(0) + ": " + error
                + "; remove the cause, and continue with --resume");
    }

    @Override
    public void close() throws IOException {
        socket.close();
    }
}
