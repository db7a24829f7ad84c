package io.aitta.tools.transfer;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.client.AittaClient;
import io.aitta.client.AittaException;
import io.aitta.client.AittaException.Unavailable;
import io.aitta.proto.v1.BackupGrpc;
import io.aitta.proto.v1.BackupRecord;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ReadPartitionRequest;
import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.KnownLength;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.io.DataInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * The content of one partition as of one log index, in records of about 256 KiB: see
 * {@code aitta.v1.Backup.ReadPartition}. All records come from one node. If the stream breaks before its end, read the
 * partition again; the client then avoids a node that did not respond. Not thread-safe.
 */
public final class PartitionStream implements AutoCloseable {
    /** The maximum number of records that are read ahead. */
    private static final int WINDOW = 8;

    /** Either a record or the end of the stream; exactly one field is non-null. */
    private record Arrival(
            @Nullable Received record, @Nullable AittaException end) {}

    private record Received(BackupRecord message, ByteString encoded) {}

    private static final MethodDescriptor<ReadPartitionRequest, Received> METHOD =
            BackupGrpc.getReadPartitionMethod().toBuilder(
                            BackupGrpc.getReadPartitionMethod().getRequestMarshaller(), new KeepingMarshaller())
                    .build();

    /** Decodes a record, and keeps its encoding. */
    private static final class KeepingMarshaller implements MethodDescriptor.Marshaller<Received> {
        @Override
        public InputStream stream(Received record) {
            return record.encoded().newInput();
        }

        @Override
        public Received parse(InputStream in) {
            try {
                byte[] encoded = in instanceof KnownLength ? new byte[in.available()] : in.readAllBytes();
                if (in instanceof KnownLength) {
                    new DataInputStream(in).readFully(encoded);
                }
                return new Received(BackupRecord.parseFrom(encoded), UnsafeByteOperations.unsafeWrap(encoded));
            } catch (IOException e) {
                throw Status.INTERNAL
                        .withDescription("a record of a partition cannot be decoded")
                        .withCause(e)
                        .asRuntimeException();
            }
        }
    }

    private final BlockingQueue<Arrival> arrivals = new LinkedBlockingQueue<>();
    private final ClientCall<ReadPartitionRequest, Received> stream;
    private boolean ended;
    private ByteString lastEncoded = ByteString.EMPTY;

    /** Sends the request. Close the stream after use. */
    public PartitionStream(AittaClient client, ReadPartitionRequest request) {
        var listener = new ClientCall.Listener<Received>() {
            @Override
            public void onMessage(Received record) {
                arrivals.add(new Arrival(record, null));
            }

            @Override
            public void onClose(Status status, Metadata trailers) {
                arrivals.add(new Arrival(null, AittaException.of(requireNonNull(status.getCause()))));
            }
        };
        stream = ToolServices.channel(client).newCall(METHOD, CallOptions.DEFAULT);
        stream.start(listener, new Metadata());
        stream.sendMessage(request);
        stream.halfClose();
        stream.request(WINDOW);
    }

    /**
     * Waits for the next record. The last one has {@code end} set.
     *
     * @param timeout the maximum time to wait for the node
     * @return empty after the end
     * @throws AittaException if the stream broke before its end; {@link Unavailable} after an interrupt
     */
    public Optional<BackupRecord> next(Duration timeout) {
        if (ended) {
            return Optional.empty();
        }
        Arrival arrival;
        try {
            arrival = arrivals.poll(timeout.toMillis(), TimeUnit.MILLISECONDS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new Unavailable(ErrorReason.INTERRUPTED, "interrupted while waiting for a partition");
        }
        if (arrival == null) {
            var silence = new Unavailable(
                    ErrorReason.DEADLINE_EXCEEDED, stream + " sent nothing for " + timeout.toMillis() + " ms");
            arrival = new Arrival(null, silence);
        }
        if (arrival.end() != null) {
            // With the cause, so that the client avoids a node that has failed.
            stream.cancel("the stream has failed", arrival.end());
            // Put the error back, so that later calls of this method throw it too.
            arrivals.add(arrival);
            throw arrival.end();
        }
        Received received = requireNonNull(arrival.record());
        BackupRecord record = received.message();
        lastEncoded = received.encoded();
        ended = record.hasEnd();
        if (!ended) {
            stream.request(1);
        }
        return Optional.of(record);
    }

    /** The last record as the node has sent it. For a caller that stores records, this is cheaper than encoding them again. */
    public byte[] lastEncoded() {
        return lastEncoded.toByteArray();
    }

    /** Cancels the stream. Idempotent. */
    @Override
    public void close() {
        stream.cancel("the stream was closed", null);
    }
}
