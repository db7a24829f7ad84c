package io.aitta.api.grpc;

import com.google.common.collect.Lists;
import io.aitta.api.Call;
import io.aitta.api.MemoryBudget.Reservation;
import io.aitta.api.Routing;
import io.aitta.api.keys.PartitionRequest;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.PartitionAccess;
import io.aitta.partition.replica.PartitionAccess.GetReply;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * Collects the reads of a streaming session that arrived together, so that those of one partition are one lookup in the
 * store. Used by one thread.
 */
final class ReadBatch {
    /** The values of a group are in memory together before any of them is charged. */
    private static final int MAX_READS = 32;

    private record Member(PartitionRequest.Read<?> request, Call call, PendingCall pending) {}

    private final PartitionAccess partitions;
    private final Reservation memory;
    private final Map<PartitionId, List<Member>> groups = new LinkedHashMap<>();

    /** @param memory once its account is closed, no more reads start */
    ReadBatch(PartitionAccess partitions, Reservation memory) {
        this.memory = memory;
        this.partitions = partitions;
    }

    void add(PartitionRequest.Read<?> request, Call call, PendingCall pending) {
        request.describe(call.context());
        var member = new Member(request, call, pending);
        PartitionId partition = request.target().partition();
        var group = groups.get(partition);
        if (group == null || !mayJoin(member, group)) {
            if (group != null) {
                send(group);
            }
            group = new ArrayList<>();
            groups.put(partition, group);
        }
        group.add(member);
    }

    /** Sends the collected reads to their partitions. */
    void flush() {
        groups.values().forEach(this::send);
        groups.clear();
    }

    /** A group has the deadline of its first read, which may be up to 1 % earlier than those of the others. */
    private static boolean mayJoin(Member member, List<Member> group) {
        var first = group.get(0);
        long later = member.call.deadlineNanos() - first.call.deadlineNanos();
        return group.size() < MAX_READS
                && (later == 0 || later > 0 && later <= member.call.remainingNanos() / 100)
                && member.request.level().equals(first.request.level());
    }

    private void send(List<Member> group) {
        var first = group.get(0);
        var keys = Lists.transform(group, member -> member.request.content());
        try {
            memory.requireOpen();
            partitions
                    .read(first.request.target().partition(), keys, first.request.level(), first.call.deadlineNanos())
                    .whenComplete((reply, failure) -> complete(group, reply, failure));
        } catch (RuntimeException failure) {
            complete(group, null, failure);
        }
    }

    private void complete(List<Member> group, GetReply reply, Throwable failure) {
        for (int i = 0; i < group.size(); i++) {
            int position = i;
            var member = group.get(i);
            if (Routing.isMisrouted(reply)) {
                member.request.redirect(partitions, member.call).whenComplete(member.pending::complete);
            } else if (failure == null) {
                member.pending.respondWith(() -> member.request.response(reply, position));
            } else {
                member.pending.fail(failure);
            }
        }
    }
}
