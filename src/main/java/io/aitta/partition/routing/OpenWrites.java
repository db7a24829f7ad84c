package io.aitta.partition.routing;

import io.aitta.common.PartitionId;
import io.aitta.partition.replica.requests.Response;
import io.aitta.partition.replica.requests.WriteReply;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * The writes of a {@link Lane} whose callers have no response yet, and the only place that gives a response. The list is
 * independent of the lane's queue and window, so it finds every caller even if a bug has lost a write or has interrupted
 * its move from one to the other. The writes are linked through their own fields, so the list allocates nothing.
 */
final class OpenWrites {
    /** A member of a circular list. A link that is in no list refers to itself. */
    static class Link {
        private Link previous = this;
        private Link next = this;
    }

    private final TableLanes table;
    final PartitionId partition;

    /** Invariant: the other links of its list are the lane's writes that are not {@link QueuedWrite#isComplete}. */
    private final Link head = new Link();

    OpenWrites(TableLanes table, PartitionId partition) {
        this.table = table;
        this.partition = partition;
    }

    boolean isEmpty() {
        return head.next == head;
    }

    /** Whether any lane still owes a response for the write. */
    static boolean isOpen(Link write) {
        return write.next != write;
    }

    void forEach(Consumer<QueuedWrite> action) {
        for (Link link = head.next; link instanceof QueuedWrite write; link = link.next) {
            action.accept(write);
        }
    }

    /** Takes over the duty to respond to a write, from another lane if the write has followed a split. */
    void add(QueuedWrite write) {
        if (!write.isComplete) {
            Link link = write;
            remove(link);
            link.previous = head.previous;
            link.next = head;
            head.previous.next = link;
            head.previous = link;
        }
    }

    /** Removes a write from the list that has it, if any, without a response. */
    static void remove(Link link) {
        if (link.next != link) {
            link.previous.next = link.next;
            link.next.previous = link.previous;
            link.previous = link;
            link.next = link;
        }
    }

    /** Gives the caller its response once the lock is released. Does nothing if the caller already has a response. */
    void complete(QueuedWrite write, WriteReply reply) {
        remove(write);
        if (!write.isComplete) {
            write.isComplete = true;
            table.onEnded(write);
            var response = new Response(write.position, write.write.weight(), partition, reply);
            table.later(() -> write.call.observer.accept(response));
        }
    }

    void completeAll(Function<QueuedWrite, WriteReply> reply) {
        while (head.next instanceof QueuedWrite write) {
            complete(write, reply.apply(write));
        }
    }
}
