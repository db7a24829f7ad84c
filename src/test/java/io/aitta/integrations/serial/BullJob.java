package io.aitta.integrations.serial;

import com.google.common.base.Suppliers;
import com.google.protobuf.ByteString;
import io.aitta.kv.Commands;
import io.aitta.redis.commands.scripts.Scripts;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Base64;
import java.util.List;
import java.util.function.Supplier;
import java.util.stream.Stream;

/** The EVAL commands of one BullMQ job, as {@code tools/serial-cost} has recorded them with {@code bullmq-record.cjs}. */
final class BullJob {
    private static final Supplier<List<byte[]>> RECORDED = Suppliers.memoize(BullJob::read);

    private BullJob() {}

    /** The serialized operations. The job has a fixed id and is removed when it completes, so they can be repeated. */
    static List<byte[]> recorded() {
        return RECORDED.get();
    }

    private static List<byte[]> read() {
        try (var lines = Files.lines(Path.of(System.getProperty("aitta.bullmq.job")))) {
            return lines.map(BullJob::operationOf).toList();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** @param line the arguments of EVAL in Base64, separated by commas */
    private static byte[] operationOf(String line) {
        var arguments = Stream.of(line.split(",", -1))
                .map(word -> ByteString.copyFrom(Base64.getDecoder().decode(word)))
                .toList();
        var script = Scripts.of(arguments.get(0));
        var command = Commands.command("evalsha", script.getSha()).toBuilder()
                .addAllArguments(arguments.subList(1, arguments.size()))
                .setScript(script.toBuilder().setCallerMayWrite(true));
        return Commands.write(Commands.request(command.build()));
    }
}
