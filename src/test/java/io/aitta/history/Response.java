package io.aitta.history;

import java.util.List;
import java.util.Optional;

/** The response that a client received. */
public sealed interface Response {
    /**
     * A response that says nothing about the state, or that nobody looked at. It agrees with every expected response.
     */
    record Nothing() implements Response {}

    /** The value of the key; empty: there is none. */
    record Value(Optional<String> value) implements Response {}

    /** The length of a value, recorded instead of the value. */
    record Length(long length) implements Response {}

    /** Whether the operation succeeded: a delete found a value, or a compare-and-set found the expected one. */
    record Did(boolean did) implements Response {}

    /** Whether all compares of a transaction held, and the responses of the operations that it ran as a result. */
    record Steps(boolean held, List<Response> responses) implements Response {
        public Steps {
            responses = List.copyOf(responses);
        }
    }

    Response NOTHING = new Nothing();

    static Response value(String value) {
        return new Value(Optional.of(value));
    }

    static Response absent() {
        return new Value(Optional.empty());
    }

    static Response did(boolean did) {
        return new Did(did);
    }

    /** Whether a client can have received this response if the response of a correct store is {@code expected}. */
    default boolean agreesWith(Response expected) {
        if (this instanceof Length told && expected instanceof Value right) {
            return right.value()
                    .filter(value -> value.length() == told.length())
                    .isPresent();
        }
        if (this instanceof Steps told && expected instanceof Steps right) {
            return told.held() == right.held() && agree(told.responses(), right.responses());
        }
        return this instanceof Nothing || equals(expected);
    }

    private static boolean agree(List<Response> told, List<Response> expected) {
        boolean all = told.size() == expected.size();
        for (int i = 0; all && i < told.size(); i++) {
            all = told.get(i).agreesWith(expected.get(i));
        }
        return all;
    }
}
