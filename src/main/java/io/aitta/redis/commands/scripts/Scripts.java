package io.aitta.redis.commands.scripts;

import com.google.protobuf.ByteString;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.RedisRequest;
import io.aitta.proto.record.v1.Script;
import io.aitta.redis.commands.RedisException;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.HexFormat;
import java.util.List;
import java.util.Set;
import java.util.zip.DeflaterInputStream;
import java.util.zip.InflaterInputStream;

/**
 * Builds the {@link Script}s that commands carry. Each call carries the script's compressed source. So a primary needs
 * no script store of its own, and a pipeline or transaction cannot fail halfway because a primary lacks a script.
 */
public final class Scripts {
    public static final int MAX_SOURCE_BYTES = 512 << 10;

    private static final ByteString SHEBANG = ByteString.copyFromUtf8("#!");
    private static final Set<String> FLAGS =
            Set.of("", "no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys");

    private Scripts() {}

    /** @throws RedisException if the source is too large, or its shebang is invalid */
    public static Script of(ByteString source) {
        if (source.size() > MAX_SOURCE_BYTES) {
            throw RedisException.tooLarge("script", MAX_SOURCE_BYTES);
        }
        var script = Script.newBuilder().setSha(sha(source));
        int codeStart = source.startsWith(SHEBANG)
                ? source.toString(StandardCharsets.ISO_8859_1).indexOf('\n')
                : 0;
        if (codeStart < 0) {
            throw new RedisException("ERR Invalid script shebang");
        } else if (codeStart > 0) {
            var flags = flagsOf(source.substring(0, codeStart).toStringUtf8());
            script.setWrites(!flags.contains("no-writes"));
        }
        return script.setCode(readAll(
                        new DeflaterInputStream(source.substring(codeStart).newInput())))
                .build();
    }

    private static Set<String> flagsOf(String shebang) {
        var words = List.of(shebang.split("\\s+"));
        if (!words.get(0).equals("#!lua")) {
            throw new RedisException("ERR Unexpected engine in script shebang: " + words.get(0));
        }
        var flags = new HashSet<String>();
        for (String option : words.subList(1, words.size())) {
            if (!option.startsWith("flags=")) {
                throw new RedisException("ERR Unknown lua shebang option: " + option);
            }
            for (String flag : option.substring("flags=".length()).split(",")) {
                if (!FLAGS.contains(flag)) {
                    throw new RedisException("ERR Unexpected flag in script shebang: " + flag);
                }
                flags.add(flag);
            }
        }
        return flags;
    }

    /** @throws RedisException if the script does not compile, or if compiling it exceeds the sandbox's limits */
    public static void compile(Script script, long limitNanos) {
        ScriptEngine.compile(script, limitNanos);
    }

    static byte[] codeOf(Script script) {
        return readAll(new InflaterInputStream(script.getCode().newInput())).toByteArray();
    }

    private static ByteString readAll(InputStream stream) {
        try (stream) {
            return ByteString.readFrom(stream);
        } catch (IOException corrupt) {
            throw new UncheckedIOException(corrupt);
        }
    }

    public static String sha(ByteString bytes) {
        try {
            return HexFormat.of().formatHex(MessageDigest.getInstance("SHA-1").digest(bytes.toByteArray()));
        } catch (NoSuchAlgorithmException impossible) {
            throw new AssertionError(impossible);
        }
    }

    public static RedisException notFound() {
        return new RedisException("NOSCRIPT No matching script. Please use EVAL.");
    }

    /**
     * Removes the code from all calls of a script except the first, so that a transaction with many calls stays within
     * its size limit.
     */
    public static RedisRequest.Builder deduplicate(RedisRequest.Builder transaction) {
        var seen = new HashSet<String>();
        for (var command : transaction.getCommandsBuilderList()) {
            if (command.hasScript() && !seen.add(command.getScript().getSha())) {
                command.getScriptBuilder().clearCode();
            }
        }
        return transaction;
    }

    /** The commands of a transaction as they were before {@link #deduplicate}. */
    public static List<RedisCommand> commandsOf(RedisRequest transaction) {
        var codes = new HashMap<String, ByteString>();
        var commands = new ArrayList<RedisCommand>();
        for (var command : transaction.getCommandsList()) {
            var script = command.getScript();
            var code = command.hasScript() ? codes.putIfAbsent(script.getSha(), script.getCode()) : null;
            commands.add(
                    code == null
                            ? command
                            : command.toBuilder()
                                    .setScript(script.toBuilder().setCode(code))
                                    .build());
        }
        return commands;
    }
}
