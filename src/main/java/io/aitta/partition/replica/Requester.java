package io.aitta.partition.replica;

/** The node that waits for the response to a request. Equal requesters may get their responses in one message. */
public interface Requester {
    /** Thread-safe; never blocks. */
    void tell(Replica.Response response);
}
