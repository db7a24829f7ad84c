package io.aitta.partition.replica;

import org.apache.pekko.actor.typed.ActorRef;

/** The node that waits for the response to a request. Equal requesters may get their responses in one message. */
public interface Requester {
    /** Thread-safe; never blocks. */
    void tell(Replica.Response response);

    /** An actor of this node. */
    record Local(ActorRef<Replica.Response> actor) implements Requester {
        @Override
        public void tell(Replica.Response response) {
            actor.tell(response);
        }
    }
}
