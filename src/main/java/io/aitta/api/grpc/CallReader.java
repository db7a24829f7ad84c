package io.aitta.api.grpc;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.WireFormat;
import io.aitta.api.ApiException;
import io.aitta.api.MemoryBudget.Reservation;
import io.aitta.proto.v1.PipelineCall;
import io.aitta.proto.v1.PipelineRequest;
import java.io.IOException;

/**
 * Decodes the calls of a PipelineRequest lazily, whenever the streaming session has capacity for another call. A
 * message of a few megabytes can hold so many tiny calls that decoding them all would take a hundred times as much
 * memory.
 */
final class CallReader {
    private static final int CALLS_TAG = PipelineRequest.CALLS_FIELD_NUMBER << 3 | WireFormat.WIRETYPE_LENGTH_DELIMITED;
    /** The heap overhead of a pending call. */
    private static final int CALL_OVERHEAD_BYTES = 512;

    private final byte[] message;
    private final CodedInputStream input;
    private long callBytes;
    private int tag;

    /** @throws ApiException if the message cannot be decoded */
    CallReader(byte[] message) {
        this.message = message;
        this.input = CodedInputStream.newInstance(message);
        findNext();
    }

    boolean hasNext() {
        return tag != 0;
    }

    /**
     * Decodes the next call.
     *
     * @param memory is charged with {@link #callBytes} before the call is decoded
     * @throws ApiException if the message cannot be decoded, or the call does not fit into the memory budget
     */
    PipelineCall next(Reservation memory) {
        try {
            int length = input.readRawVarint32();
            int start = input.getTotalBytesRead();
            // Skipping first validates the length: it throws if the call extends beyond the message.
            input.skipRawBytes(length);
            callBytes = CALL_OVERHEAD_BYTES + DecodedSize.of(PipelineCall.getDescriptor(), message, start, length);
            memory.require(callBytes);
            var call = PipelineCall.parser().parseFrom(message, start, length);
            findNext();
            return call;
        } catch (InvalidProtocolBufferException garbage) {
            throw MessageFrame.malformed(garbage);
        } catch (IOException impossible) {
            throw new IllegalStateException("reading from memory failed", impossible);
        }
    }

    /** The size in bytes of the whole encoded PipelineRequest. */
    int messageBytes() {
        return message.length;
    }

    /** The approximate heap size of the most recently read call. */
    long callBytes() {
        return callBytes;
    }

    private void findNext() {
        try {
            do {
                tag = input.readTag();
            } while (tag != 0 && tag != CALLS_TAG && input.skipField(tag));
            if (tag != 0 && tag != CALLS_TAG) {
                throw MessageFrame.malformed(new InvalidProtocolBufferException("the end of a group that never began"));
            }
        } catch (InvalidProtocolBufferException garbage) {
            throw MessageFrame.malformed(garbage);
        } catch (IOException impossible) {
            throw new IllegalStateException("reading from memory failed", impossible);
        }
    }
}
