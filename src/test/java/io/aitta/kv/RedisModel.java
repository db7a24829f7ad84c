package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.kv.ReferenceModel.RejectedByModel;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.RedisRequest;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Replies;
import java.math.BigDecimal;
import java.math.RoundingMode;
import java.util.List;
import java.util.Optional;
import java.util.TreeMap;

/**
 * The part of {@link ReferenceModel} that defines what Redis commands mean. It takes only well-formed commands, and its
 * errors have a reason but no text. Used for one request.
 */
final class RedisModel {
    private final ReferenceModel state;
    private final RedisRequest request;
    private final long version;

    RedisModel(ReferenceModel state, RedisRequest request) {
        this.state = state;
        this.request = request;
        version = state.revision + 1;
    }

    /** @throws RejectedByModel for a limit. The caller must undo the writes */
    RedisReply run() throws RejectedByModel {
        if (!request.getTransaction()) {
            return reply(request.getCommands(0));
        }
        for (var watched : request.getWatchedList()) {
            if (state.current(watched.getKey()).map(StoredValue::getVersion).orElse(0L) != watched.getVersion()) {
                return Replies.NIL_ARRAY;
            }
        }
        var replies = Replies.array();
        for (var command : request.getCommandsList()) {
            replies.addElements(reply(command));
        }
        return replies.build();
    }

    private RedisReply reply(RedisCommand command) throws RejectedByModel {
        var words = command.getArgumentsList().stream()
                .map(ByteString::toStringUtf8)
                .toList();
        try {
            return words.get(0).startsWith("h") ? ofHash(command, words) : ofKey(command.getArgumentsList(), words);
        } catch (RejectedByModel rejected) {
            if (rejected.getMessage().equals("VALUE_TOO_LARGE")) {
                throw new RejectedByModel("REQUEST_TOO_LARGE");
            }
            return Replies.error(new RedisException(ErrorReason.valueOf(rejected.getMessage()), ""));
        }
    }

    private RedisReply ofKey(List<ByteString> arguments, List<String> words) throws RejectedByModel {
        var key = arguments.get(1);
        var old = state.current(key);
        return switch (words.get(0)) {
            case "get" -> Replies.bulkOrNil(string(key));
            case "strlen" -> Replies.integer(string(key).map(ByteString::size).orElse(0));
            case "exists" -> Replies.flag(old.isPresent());
            case "pttl" -> {
                long expires = old.map(StoredValue::getExpiresAtMillis).orElse(0L);
                yield Replies.integer(old.isEmpty() ? -2 : expires % Long.MAX_VALUE == 0 ? -1 : expires - state.now);
            }
            case "set" -> set(key, arguments.get(2), words.subList(3, words.size()));
            case "msetnx" -> {
                boolean areMissing =
                        old.isEmpty() && state.current(arguments.get(3)).isEmpty();
                if (areMissing) {
                    put(key, arguments.get(2), defaultExpiry());
                    put(arguments.get(3), arguments.get(4), defaultExpiry());
                }
                yield Replies.flag(areMissing);
            }
            case "append" -> write(key, string(key).map(ByteString::size).orElse(0), words.get(2));
            case "setrange" -> write(key, Integer.parseInt(words.get(2)), words.get(3));
            case "incrby", "incrbyfloat" -> {
                var sum = sum(words.get(0), string(key), words.get(2));
                put(key, sum, keptExpiry(key));
                yield number(words.get(0), sum);
            }
            case "del" -> delete(key, Replies.flag(old.isPresent()));
            case "getdel" -> delete(key, Replies.bulkOrNil(string(key)));
            case "delifeq" ->
                string(key).equals(Optional.of(arguments.get(2)))
                        ? delete(key, Replies.flag(true))
                        : Replies.flag(false);
            case "getex" -> {
                var value = string(key);
                if (words.size() == 3) {
                    expire(key, 0);
                } else {
                    rewriteExpiry(key, Long.parseLong(words.get(3)));
                }
                yield Replies.bulkOrNil(value);
            }
            case "persist" -> Replies.flag(expire(key, 0));
            case "pexpireat" -> expireIf(key, Long.parseLong(words.get(2)), words.subList(3, words.size()));
            case "rename", "renamenx", "copy" -> move(words, key, arguments.get(2));
            default -> throw new AssertionError(words);
        };
    }

    private RedisReply set(ByteString key, ByteString value, List<String> options) throws RejectedByModel {
        var previous = options.contains("GET") ? Replies.bulkOrNil(string(key)) : Replies.NIL;
        if (options.contains(state.current(key).isPresent() ? "NX" : "XX")
                || options.contains("IFEQ")
                        && !string(key).map(ByteString::toStringUtf8).equals(after(options, "IFEQ"))) {
            return previous;
        }
        long expires = options.contains("KEEPTTL")
                ? state.current(key).map(StoredValue::getExpiresAtMillis).orElse(0L)
                : after(options, "PXAT")
                        .map(Long::valueOf)
                        .or(() -> after(options, "PX").map(millis -> state.now + Long.parseLong(millis)))
                        .orElse(defaultExpiry());
        put(key, value, expires);
        return options.contains("GET") ? previous : Replies.OK;
    }

    private static Optional<String> after(List<String> options, String option) {
        return options.contains(option) ? Optional.of(options.get(options.indexOf(option) + 1)) : Optional.empty();
    }

    private RedisReply write(ByteString key, int offset, String part) throws RejectedByModel {
        var text = new StringBuilder(string(key).orElse(ByteString.EMPTY).toStringUtf8());
        int end = offset + part.length();
        if (end > request.getTable().getMaxValueBytes()) {
            throw new RejectedByModel("VALUE_TOO_LARGE");
        }
        text.setLength(Math.max(text.length(), end));
        put(key, ByteString.copyFromUtf8(text.replace(offset, end, part).toString()), keptExpiry(key));
        return Replies.integer(text.length());
    }

    private static ByteString sum(String command, Optional<ByteString> old, String amount) throws RejectedByModel {
        if (!command.endsWith("float")) {
            return ByteString.copyFromUtf8(ReferenceModel.sum(old, Long.parseLong(amount)));
        }
        var text = old.map(ByteString::toStringUtf8).orElse("0");
        if (!text.matches("[-+]?[0-9]+([.][0-9]+)?")) {
            throw new RejectedByModel("NOT_A_NUMBER");
        }
        var sum = new BigDecimal(text).setScale(17, RoundingMode.HALF_EVEN).add(new BigDecimal(amount));
        return ByteString.copyFromUtf8(
                sum.signum() == 0 ? "0" : sum.stripTrailingZeros().toPlainString());
    }

    private static RedisReply number(String command, ByteString sum) {
        return command.endsWith("float") ? Replies.bulk(sum) : Replies.integer(Long.parseLong(sum.toStringUtf8()));
    }

    private RedisReply expireIf(ByteString key, long after, List<String> options) {
        var old = state.current(key);
        long before = old.map(StoredValue::getExpiresAtMillis).orElse(0L);
        boolean holds = old.isPresent()
                && (!options.contains("NX") || before == 0)
                && (!options.contains("XX") || before != 0)
                && (!options.contains("GT") || before != 0 && after > before)
                && (!options.contains("LT") || before == 0 || after < before);
        if (holds) {
            rewriteExpiry(key, after);
        }
        return Replies.flag(holds);
    }

    /** Counts as a write even if the key has this expiry time already. */
    private void rewriteExpiry(ByteString key, long expires) {
        if (!expire(key, expires)) {
            state.current(key).ifPresent(cell -> {
                state.putCell(key, cell.toBuilder().setVersion(version).build());
                state.revision = version;
            });
        }
    }

    private boolean expire(ByteString key, long expires) {
        if (expires != 0 && expires <= state.now && state.current(key).isPresent()) {
            delete(key, Replies.OK);
            return true;
        }
        boolean changes = state.expire(key, expires, version);
        state.revision = changes ? version : state.revision;
        return changes;
    }

    private RedisReply move(List<String> words, ByteString from, ByteString to) throws RejectedByModel {
        boolean isCopy = words.get(0).equals("copy");
        boolean replaces = words.get(0).equals("rename") || words.contains("REPLACE");
        var old = state.current(from);
        if (isCopy ? from.equals(to) : old.isEmpty()) {
            throw new RejectedByModel("MALFORMED_REQUEST");
        }
        if (old.isEmpty() || !replaces && state.current(to).isPresent()) {
            return Replies.flag(false);
        }
        if (!from.equals(to)) {
            state.hashes.remove(to);
            if (old.get().getFields() > 0) {
                state.unindex(to);
                state.hashes.put(to, new TreeMap<>(state.hashes.get(from)));
            }
            state.putCell(to, old.get().toBuilder().setVersion(version).build());
            state.revision = version;
            if (!isCopy) {
                state.delete(from);
            }
        }
        return words.get(0).equals("rename") ? Replies.OK : Replies.flag(true);
    }

    private RedisReply ofHash(RedisCommand command, List<String> words) throws RejectedByModel {
        var key = command.getArguments(1);
        var rest = command.getArgumentsList().subList(2, words.size());
        var hash = state.hash(state.current(key), key);
        int before = hash.size();
        return switch (words.get(0)) {
            case "hset" -> {
                for (int i = 0; i < rest.size(); i += 2) {
                    hash.put(rest.get(i), rest.get(i + 1));
                }
                yield put(key, hash, Replies.integer(hash.size() - before));
            }
            case "hsetnx" ->
                hash.putIfAbsent(rest.get(0), rest.get(1)) == null
                        ? put(key, hash, Replies.flag(true))
                        : Replies.flag(false);
            case "hdel" -> {
                rest.forEach(hash::remove);
                var removed = Replies.integer(before - hash.size());
                yield hash.size() == before ? removed : hash.isEmpty() ? delete(key, removed) : put(key, hash, removed);
            }
            case "hincrby", "hincrbyfloat" -> {
                var sum = sum(words.get(0), Optional.ofNullable(hash.get(rest.get(0))), words.get(3));
                hash.put(rest.get(0), sum);
                yield put(key, hash, number(words.get(0), sum));
            }
            case "hmget" ->
                Replies.array()
                        .addAllElements(rest.stream()
                                .map(name -> Replies.bulkOrNil(Optional.ofNullable(hash.get(name))))
                                .toList())
                        .build();
            case "hgetall", "hkeys" -> part(command, hash, words.get(0).equals("hgetall"));
            default -> throw new AssertionError(words);
        };
    }

    private static RedisReply part(RedisCommand command, TreeMap<ByteString, ByteString> hash, boolean withValues) {
        var names = List.copyOf((command.hasCursor() ? hash.tailMap(command.getCursor(), false) : hash).keySet());
        // The model's hashes are small, so a scan from the beginning has only one page.
        boolean isWhole = command.getMaxItems() == 0 || !command.hasCursor();
        int count = isWhole ? names.size() : Math.min(names.size(), command.getMaxItems());
        var reply = withValues ? Replies.map() : Replies.array();
        for (var name : names.subList(0, count)) {
            reply.addElements(Replies.bulk(name));
            if (withValues) {
                reply.addElements(Replies.bulk(hash.get(name)));
            }
        }
        return (count < names.size() ? reply.setNext(names.get(count - 1)) : reply).build();
    }

    private Optional<ByteString> string(ByteString key) throws RejectedByModel {
        ReferenceModel.requireValue(state.current(key));
        return state.current(key).map(StoredValue::getValue);
    }

    private void put(ByteString key, ByteString value, long expires) {
        state.store(key, value, version, expires);
        state.revision = version;
    }

    private RedisReply put(ByteString key, TreeMap<ByteString, ByteString> hash, RedisReply reply) {
        state.store(key, hash, version, keptExpiry(key));
        state.revision = version;
        return reply;
    }

    private RedisReply delete(ByteString key, RedisReply reply) {
        state.delete(key);
        state.revision = version;
        return reply;
    }

    private long defaultExpiry() {
        return state.expiry(request.getTable().getDefaultTimeToLiveMillis());
    }

    private long keptExpiry(ByteString key) {
        return state.current(key).map(StoredValue::getExpiresAtMillis).orElse(defaultExpiry());
    }
}
