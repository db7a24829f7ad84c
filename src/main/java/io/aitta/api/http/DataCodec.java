package io.aitta.api.http;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.aitta.api.ApiException;
import io.aitta.api.MemoryBudget.Reservation;
import org.apache.pekko.http.javadsl.model.HttpResponse;

/** Translates one HTTP request into a call of the service {@code Kv} or {@code Locking}, and the result back. */
interface DataCodec {
    /** The maximum size of the request's body. */
    int maxBodyBytes();

    /** The error for a body that exceeds {@link #maxBodyBytes}. */
    ApiException bodyTooLarge();

    /**
     * Builds the request message.
     *
     * @param memory is charged for what the message needs beyond the size of the body
     * @throws ApiException if the request is invalid, or the memory budget is used up
     */
    Message request(ByteString body, Reservation memory);

    /**
     * Converts the response to the message that {@link #request} has built.
     *
     * @param memory is charged for the copies that the conversion needs
     * @throws ApiException if the memory budget is used up
     */
    HttpResponse response(Message result, Reservation memory);
}
