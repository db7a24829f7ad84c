package io.aitta.api.grpc;

import static io.aitta.api.grpc.Http2Frames.DATA;
import static io.aitta.api.grpc.Http2Frames.END_STREAM;
import static io.aitta.api.grpc.Http2Frames.HEADERS;
import static io.aitta.api.grpc.Http2Frames.HEADER_BYTES;
import static io.aitta.api.grpc.Http2Frames.PADDED;
import static io.aitta.api.grpc.Http2Frames.RST_STREAM;
import static io.aitta.api.grpc.Http2Frames.readInt;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.api.ClientConnection;
import io.aitta.api.MemoryBudget.Account;
import io.aitta.api.MemoryBudget.Reservation;
import java.util.ArrayDeque;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.pekko.http.javadsl.model.HttpRequest;
import org.apache.pekko.http.javadsl.model.HttpResponse;
import org.apache.pekko.http.javadsl.model.StatusCodes;
import org.apache.pekko.util.ByteString;

/**
 * Charges the memory budget for what Pekko's HTTP/2 engine holds for the streams of one connection: their headers,
 * request data that no handler has consumed, and responses that the client's flow-control windows hold back. The engine
 * does not report any of this, so it is inferred from the frames that {@link Http2Guard} passes in both directions.
 * Handlers may call from any thread.
 */
final class Http2Streams {
    /** The approximate heap size of the engine's state for one stream, without the headers. */
    private static final int STREAM_BYTES = 2 << 10;
    /** The heap overhead of a buffered DATA frame, whose payload may be a single byte. */
    private static final int FRAME_OVERHEAD_BYTES = 96;

    /** The placeholder response for a stream that was reset. The engine drops it, so no client sees it. */
    private static final HttpResponse DISCARDED = HttpResponse.create().withStatus(StatusCodes.INTERNAL_SERVER_ERROR);

    private final ClientConnection connection;
    private final Account account;
    private final Map<Integer, Stream> open = new ConcurrentHashMap<>();
    /** The highest stream id that the client has opened. Accessed only by the {@link Http2Guard} stage. */
    private int lastId;

    Http2Streams(ClientConnection connection) {
        this.connection = connection;
        this.account = connection.account();
    }

    ClientConnection connection() {
        return connection;
    }

    Account account() {
        return account;
    }

    /**
     * Passes a request to the handler, unless its stream was reset. A later reset completes the result early. This
     * matters because the engine limits the number of pending results, but queues further requests without bound. A
     * client could otherwise occupy all slots with slow calls, reset them, and fill the queue with reset requests that
     * are no longer charged.
     */
    CompletionStage<HttpResponse> handle(int id, HttpRequest request, Http2Listener.Handler handler) throws Exception {
        Stream stream = open.get(id);
        return stream == null
                ? CompletableFuture.completedFuture(DISCARDED)
                : stream.reset.applyToEither(handler.handle(request, stream), response -> response);
    }

    /**
     * Records a complete inbound frame.
     *
     * @param headerBytes an upper bound of the heap that the headers of a request take
     */
    void received(ByteString frame, int headerBytes) {
        int type = frame.apply(3);
        int id = streamId(frame);
        if (type == HEADERS && id > lastId) {
            lastId = id;
            var opened = new Stream();
            opened.memory.add(STREAM_BYTES + headerBytes);
            open.put(id, opened);
        }
        Stream stream = open.get(id);
        if (stream != null) {
            if (type == DATA) {
                stream.dataReceived(frame);
            }
            stream.isRequestComplete |= endsStream(frame);
            closeIfDone(id, stream, type);
        }
    }

    /** Records a complete outbound frame. */
    void sent(ByteString frame) {
        int type = frame.apply(3);
        int id = streamId(frame);
        Stream stream = open.get(id);
        if (stream != null) {
            if (type == DATA) {
                stream.dataSent(frame.size() - HEADER_BYTES);
            }
            if (endsStream(frame)) {
                stream.responseCompleted();
            }
            closeIfDone(id, stream, type);
        }
    }

    /** Ends the streams that were open when the connection was closed. */
    void onClosed() {
        open.values().forEach(stream -> stream.reset.complete(DISCARDED));
    }

    private void closeIfDone(int id, Stream stream, int frameType) {
        if (frameType == RST_STREAM || stream.isRequestComplete && stream.isResponseComplete) {
            open.remove(id);
            stream.memory.close();
        }
        if (frameType == RST_STREAM) {
            stream.reset.complete(DISCARDED);
        }
    }

    private static int streamId(ByteString frame) {
        return readInt(frame, 5, 4);
    }

    private static boolean endsStream(ByteString frame) {
        return (frame.apply(3) == DATA || frame.apply(3) == HEADERS) && (frame.apply(4) & END_STREAM) != 0;
    }

    /** One stream. All its bytes are released when it is closed or reset. */
    final class Stream {
        private final Reservation memory = account.reserve();
        private final CompletableFuture<HttpResponse> reset = new CompletableFuture<>();
        // Accessed only by the Http2Guard stage.
        private boolean isRequestComplete;
        private boolean isResponseComplete;

        // The request bytes that the handler has not consumed, and their charge including overhead.
        @GuardedBy("this")
        private long unconsumedPayload;

        @GuardedBy("this")
        private long unconsumedCharge;
        /**
         * The sizes of the unsent messages. The engine keeps the whole array of a message until its last byte is sent.
         */
        @GuardedBy("this")
        private final ArrayDeque<Integer> unsent = new ArrayDeque<>(2);

        @GuardedBy("this")
        private long sentOfFirst;

        ClientConnection connection() {
            return connection;
        }

        /** Whether the stream was reset, or its connection is closed. */
        boolean isCancelled() {
            return reset.isDone() || account.isClosed();
        }

        /** Completes if the stream is reset, or its connection closed, before both sides have ended it. */
        CompletionStage<?> abandoned() {
            return reset;
        }

        /** The account of the stream's connection. */
        Account account() {
            return account;
        }

        /**
         * The stream's reservation, which is released when the stream closes. Several parties add to it, so none of
         * them may resize or close it.
         */
        Reservation memory() {
            return memory;
        }

        /**
         * Reports that the handler has consumed request bytes. This releases their charge, so a handler that keeps the
         * bytes must charge for them itself.
         */
        synchronized void consumed(long bytes) {
            if (unconsumedPayload > 0) {
                long payload = Math.min(bytes, unconsumedPayload);
                long charge = unconsumedCharge * payload / unconsumedPayload;
                unconsumedPayload -= payload;
                unconsumedCharge -= charge;
                memory.add(-charge);
            }
        }

        /**
         * Charges a response message until it is sent. Call this before the message is serialized.
         *
         * @return false if the connection is closed, so that the message must be dropped
         */
        synchronized boolean sending(int messageBytes) {
            int bytes = MessageFrame.HEADER_BYTES + messageBytes;
            unsent.add(bytes);
            memory.add(bytes);
            return !account.isClosed();
        }

        private synchronized void dataReceived(ByteString frame) {
            boolean isPadded = (frame.apply(4) & PADDED) != 0 && frame.size() > HEADER_BYTES;
            int payload = frame.size() - HEADER_BYTES - (isPadded ? 1 + readInt(frame, HEADER_BYTES, 1) : 0);
            if (payload > 0 && !isResponseComplete) {
                int charge = frame.size() + FRAME_OVERHEAD_BYTES;
                unconsumedPayload += payload;
                unconsumedCharge += charge;
                memory.add(charge);
            }
        }

        private synchronized void dataSent(int bytes) {
            sentOfFirst += bytes;
            while (!unsent.isEmpty() && unsent.peek() <= sentOfFirst) {
                int message = unsent.remove();
                sentOfFirst -= message;
                memory.add(-message);
            }
        }

        /**
         * Marks the response as complete and releases the charge for unconsumed request data. From now on, the handler
         * discards the rest of the request as it arrives.
         */
        private void responseCompleted() {
            isResponseComplete = true;
            consumed(Long.MAX_VALUE);
        }
    }
}
