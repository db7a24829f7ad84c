package io.aitta.client;

import io.aitta.proto.v1.DeleteRequest;

/** Options for a delete. Immutable: each method returns new options. */
public final class DeleteOptions {
    /** No condition. */
    public static final DeleteOptions DEFAULT = new DeleteOptions(DeleteRequest.newBuilder());

    /** The request template, without the key. */
    private final DeleteRequest request;

    private DeleteOptions(DeleteRequest.Builder request) {
        this.request = request.build();
    }

    /** Removes the key only if this condition holds. */
    public DeleteOptions onlyIf(Condition condition) {
        return new DeleteOptions(request().setCondition(condition.message()));
    }

    /** Includes the previous value in the result. */
    public DeleteOptions returningPrevious() {
        return new DeleteOptions(request().setReturnPrevious(true));
    }

    /** Returns a request builder with these options. */
    DeleteRequest.Builder request() {
        return request.toBuilder();
    }
}
