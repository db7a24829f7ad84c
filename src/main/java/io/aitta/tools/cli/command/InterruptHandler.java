package io.aitta.tools.cli.command;

import org.jline.utils.Signals;

/**
 * Notifies a long-running command of the first Ctrl-C, so that it can stop gracefully and report what it has done. A
 * second Ctrl-C stops the process or, at a prompt, aborts the command.
 */
public final class InterruptHandler implements AutoCloseable {
    private static final String SIGNAL = "INT";

    private final Object before;

    private InterruptHandler(Object before) {
        this.before = before;
    }

    /** @param stop called at the first Ctrl-C, on the JVM's signal handler thread */
    public static InterruptHandler onCtrlC(Runnable stop) {
        var before = new Object[1];
        before[0] = Signals.register(SIGNAL, () -> {
            Signals.unregister(SIGNAL, before[0]);
            stop.run();
        });
        return new InterruptHandler(before[0]);
    }

    @Override
    public void close() {
        Signals.unregister(SIGNAL, before);
    }
}
