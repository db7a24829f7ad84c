package io.aitta.partition.replica;

import java.time.Duration;
import java.util.ArrayDeque;

/**
 * Runs the work of one log in order. Work waits here only while the log can take no input: until it has started, while a vote
 * or a similar event is being written, and while a snapshot is being installed. Only {@link #execute} is thread-safe.
 */
final class LogInbox {
    /** Beyond this, the log fails instead of dropping work. */
    private static final int CAPACITY = 16_384;

    final ActorTasks tasks;

    private final ArrayDeque<Runnable> waiting = new ArrayDeque<>(1);
    /** The number of reasons for which work must wait. The first is that the log has not started. */
    private int holds = 1;

    LogInbox(ActorTasks tasks) {
        this.tasks = tasks;
    }

    boolean isFree() {
        return holds == 0 && waiting.isEmpty();
    }

    void hold() {
        holds++;
    }

    /** The waiting work continues with the next {@link #drain}. */
    void release() {
        holds--;
    }

    void drain() {
        while (holds == 0 && !waiting.isEmpty()) {
            waiting.removeFirst().run();
        }
    }

    /** Runs work now if nothing waits. */
    void submit(Runnable work) {
        if (isFree()) {
            work.run();
        } else if (waiting.size() < CAPACITY) {
            waiting.add(work);
        } else {
            throw new IllegalStateException(CAPACITY + " messages wait for the disk");
        }
    }

    /** Submits work by a message to the actor. */
    void execute(Runnable work) {
        tasks.execute(() -> submit(work));
    }

    /** See {@link ActorTasks#schedule}. */
    void schedule(Object key, Duration delay, Runnable work) {
        tasks.schedule(key, delay, () -> submit(work));
    }
}
