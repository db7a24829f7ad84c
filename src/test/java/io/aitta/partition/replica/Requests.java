package io.aitta.partition.replica;

import io.aitta.partition.replica.requests.Query;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.proto.record.v1.GetOperation;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.apache.pekko.actor.typed.ActorRef;

/** Requests that arrive now, with a deadline some milliseconds later. */
final class Requests {
    private Requests() {}

    static Replica.Write write(
            long group,
            boolean fast,
            long limitMillis,
            ActorRef<Replica.Response> replyTo,
            int hops,
            List<byte[]> operations) {
        long now = System.nanoTime();
        return new Replica.Write(
                group, null, fast, now, now + nanos(limitMillis), new ActorRequester(replyTo), hops, operations);
    }

    static Replica.Read read(
            ReadLevel level,
            long limitMillis,
            ActorRef<Replica.Response> replyTo,
            long correlation,
            int hops,
            List<GetOperation> gets) {
        long now = System.nanoTime();
        return new Replica.Read(
                level,
                now,
                now + nanos(limitMillis),
                new ActorRequester(replyTo),
                correlation,
                hops,
                new Query.Keys(gets));
    }

    private static long nanos(long millis) {
        return TimeUnit.MILLISECONDS.toNanos(millis);
    }

    /** A record, because replicas compare requesters. */
    private record ActorRequester(ActorRef<Replica.Response> actor) implements Requester {
        @Override
        public void tell(Replica.Response response) {
            actor.tell(response);
        }
    }
}
