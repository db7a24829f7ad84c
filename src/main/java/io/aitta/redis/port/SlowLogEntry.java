package io.aitta.redis.port;

import com.google.protobuf.ByteString;
import io.aitta.platform.metrics.SlowLog;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;

/** Describes a request for the {@link SlowLog}, with long arguments truncated and without secrets. */
public final class SlowLogEntry {
    // As in Redis.
    private static final int MAX_ARGUMENTS = 32;
    public static final int MAX_ARGUMENT_BYTES = 128;

    private static final byte[] REDACTED = "(redacted)".getBytes(StandardCharsets.US_ASCII);

    private SlowLogEntry() {}

    static SlowLog.Command of(Request request, String table) {
        int shown = request.size() > MAX_ARGUMENTS ? MAX_ARGUMENTS - 1 : request.size();
        var arguments = new ArrayList<ByteString>();
        for (int i = 0; i < shown; i++) {
            byte[] whole = request.command.mayBeSecret(i) ? REDACTED : request.raw(i);
            var start = ByteString.copyFrom(whole, 0, Math.min(whole.length, MAX_ARGUMENT_BYTES));
            arguments.add(start.concat(omitted(whole.length - start.size(), "bytes")));
        }
        if (shown < request.size()) {
            arguments.add(omitted(request.size() - shown, "arguments"));
        }
        String name = request.client.name();
        return new SlowLog.Command(
                table,
                arguments,
                request.client.address,
                name.substring(0, Math.min(name.length(), MAX_ARGUMENT_BYTES)));
    }

    private static ByteString omitted(int count, String unit) {
        return count == 0 ? ByteString.EMPTY : ByteString.copyFromUtf8("... (" + count + " more " + unit + ")");
    }
}
