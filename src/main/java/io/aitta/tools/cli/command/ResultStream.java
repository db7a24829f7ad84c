package io.aitta.tools.cli.command;

import java.io.IOException;
import java.io.OutputStream;
import org.jspecify.annotations.Nullable;

/**
 * A stream for results that aborts the command when it cannot write them. A PrintStream alone would hide the error: the
 * command would continue, and its exit status would be 0.
 */
public final class ResultStream extends OutputStream {
    /**
     * Thrown by every use of the stream after a write has failed. The user gets one message, at the end of the command.
     * This is an Error because libraries would catch an Exception and print its stack trace.
     */
    public static final class Failure extends Error {
        private static final long serialVersionUID = 1L;

        private Failure(IOException cause) {
            super(cause.getMessage(), cause);
        }
    }

    private final OutputStream stream;
    private @Nullable IOException failure;

    ResultStream(OutputStream stream) {
        this.stream = stream;
    }

    @Override
    public void write(int b) {
        write(new byte[] {(byte) b}, 0, 1);
    }

    @Override
    public void write(byte[] bytes, int from, int length) {
        // Fails if an earlier write has failed, because output with a gap would be misleading.
        flush();
        try {
            stream.write(bytes, from, length);
        } catch (IOException e) {
            failure = e;
            flush();
        }
    }

    @Override
    public void flush() {
        if (failure != null) {
            throw new Failure(failure);
        }
    }
}
