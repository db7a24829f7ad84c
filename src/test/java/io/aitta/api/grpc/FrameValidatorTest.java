package io.aitta.api.grpc;

import static io.aitta.api.grpc.RawHttp2.CONTINUATION;
import static io.aitta.api.grpc.RawHttp2.DATA;
import static io.aitta.api.grpc.RawHttp2.END_HEADERS;
import static io.aitta.api.grpc.RawHttp2.END_STREAM;
import static io.aitta.api.grpc.RawHttp2.HEADERS;
import static io.aitta.api.grpc.RawHttp2.HEALTH_CHECK;
import static io.aitta.api.grpc.RawHttp2.NEWEST_ENTRY;
import static io.aitta.api.grpc.RawHttp2.PING;
import static io.aitta.api.grpc.RawHttp2.PREFACE;
import static io.aitta.api.grpc.RawHttp2.RST_STREAM;
import static io.aitta.api.grpc.RawHttp2.SETTINGS;
import static io.aitta.api.grpc.RawHttp2.emptyMessage;
import static io.aitta.api.grpc.RawHttp2.field;
import static io.aitta.api.grpc.RawHttp2.frame;
import static io.aitta.api.grpc.RawHttp2.frameHeader;
import static io.aitta.api.grpc.RawHttp2.indexedField;
import static io.aitta.api.grpc.RawHttp2.join;
import static io.aitta.api.grpc.RawHttp2.repeat;
import static io.aitta.api.grpc.RawHttp2.setting;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.Arrays;
import java.util.HashSet;
import java.util.Random;
import java.util.concurrent.TimeUnit;
import org.apache.pekko.util.ByteString;
import org.junit.jupiter.api.Test;

class FrameValidatorTest {
    private static final int PADDED_WITH_PRIORITY = 0x28;
    private static final byte[] CONVERSATION = join(
            PREFACE,
            frame(SETTINGS, 0, 0, setting(4, 1 << 20)),
            frame(HEADERS, PADDED_WITH_PRIORITY, 1, new byte[] {3, 0, 0, 0, 0, 16}, HEALTH_CHECK, new byte[3]),
            frame(CONTINUATION, END_HEADERS, 1, indexedField("x-request-id", "7"), NEWEST_ENTRY),
            frame(DATA, 0, 1, new byte[300]),
            emptyMessage(1));

    private long nowNanos;

    @Test
    void validBytesPassUnchangedHoweverTheyAreSplit() throws Http2Violation {
        for (int size = 1; size <= CONVERSATION.length; size++) {
            var validator = new FrameValidator(() -> nowNanos);
            byte[] released = {};
            for (int at = 0; at < CONVERSATION.length; at += size) {
                byte[] chunk = Arrays.copyOfRange(CONVERSATION, at, Math.min(at + size, CONVERSATION.length));
                released = join(released, add(validator, chunk));
            }
            assertThat(released).as("chunks of %d bytes", size).isEqualTo(CONVERSATION);
        }
    }

    @Test
    void keepalivePingsPassForDays() throws Http2Violation {
        var validator = started();
        var ping = ByteString.fromArray(frame(RawHttp2.PING, 0, 0, new byte[8]));

        for (; nowNanos < TimeUnit.DAYS.toNanos(3); nowNanos += TimeUnit.SECONDS.toNanos(5)) {
            assertThat(validator.add(ping).size()).isEqualTo(ping.size());
        }
    }

    @Test
    void dataIsNotCopied() throws Http2Violation {
        var validator = started();
        byte[] first = join(frameHeader(16_384, DATA, 0, 1), new byte[10_000]);
        byte[] second = new byte[6384];
        assertThat(validator.add(ByteString.fromArrayUnsafe(first)).size()).isZero();
        ByteString released = validator.add(ByteString.fromArrayUnsafe(second));
        first[100] = 1;
        second[0] = 2;
        assertThat(released.apply(100)).isEqualTo((byte) 1);
        assertThat(released.apply(first.length)).isEqualTo((byte) 2);
    }

    @Test
    void theLimitsOfFramesAndHeaderListsAreExact() throws Http2Violation {
        assertThat(add(started(), frame(DATA, 0, 1, new byte[16_384]))).isNotEmpty();
        assertRejected("16385 bytes", frameHeader(16_385, DATA, 0, 1));
        int largest = 8192 - 32 - 1;
        assertThat(add(started(), frame(HEADERS, END_HEADERS, 1, field("x", "v".repeat(largest)))))
                .isNotEmpty();
        assertRejected("8192 bytes", frame(HEADERS, END_HEADERS, 1, field("x", "v".repeat(largest + 1))));
    }

    @Test
    void malformedHeaderBlocksAreRejected() {
        assertRejected("not contiguous", frame(CONTINUATION, END_HEADERS, 1));
        assertRejected("not contiguous", frame(HEADERS, 0, 1), frame(CONTINUATION, END_HEADERS, 3));
        assertRejected("not contiguous", frame(HEADERS, 0, 1), frame(HEADERS, 0, 1));
        assertRejected("too short", frame(HEADERS, PADDED_WITH_PRIORITY, 1));
        assertRejected("HPACK", frame(HEADERS, END_HEADERS, 1, NEWEST_ENTRY));
        byte[] emptyHuffmanName = {0, (byte) 0x81, (byte) 0xff, 0};
        assertRejected("HPACK", frame(HEADERS, END_HEADERS, 1, emptyHuffmanName));
    }

    @Test
    void aStreamIdWithTheReservedBitIsRejected() {
        assertRejected("reserved bit", frame(RST_STREAM, 0, Integer.MIN_VALUE | 1, new byte[4]));
    }

    @Test
    void settingsThatWouldEnlargeTheBuffersOfTheEngineAreClamped() throws Http2Violation {
        byte[] sent = frame(SETTINGS, 0, 0, setting(1, -1), setting(4, 1 << 30), setting(5, 1 << 22), setting(1, 0));
        byte[] seen = frame(SETTINGS, 0, 0, setting(1, 4096), setting(4, 1 << 30), setting(5, 16_384), setting(1, 0));
        assertThat(add(started(), emptyMessage(1), sent, emptyMessage(3)))
                .isEqualTo(join(emptyMessage(1), seen, emptyMessage(3)));
    }

    @Test
    void resetsMayComeInABurstAndThenAtASteadyRate() throws Http2Violation {
        var validator = started();
        byte[] reset = frame(RST_STREAM, 0, 1, new byte[4]);
        nowNanos += TimeUnit.HOURS.toNanos(1);
        add(validator, repeat(10_000, reset));
        nowNanos += TimeUnit.SECONDS.toNanos(1);
        add(validator, repeat(5000, reset));
        assertThatThrownBy(() -> add(validator, reset)).hasMessageContaining("too many");
    }

    @Test
    void emptyAndUnknownFramesAreLimitedButPingsAndTheEndsOfStreamsAreNot() throws Http2Violation {
        assertRejected("too many", repeat(10_001, frame(DATA, 0, 1)));
        assertRejected("too many", repeat(10_001, frame(SETTINGS, 0, 0)));
        assertRejected("too many", repeat(10_001, frame(99, 0, 0)));
        byte[] harmless = repeat(10_001, join(frame(PING, 0, 0, new byte[8]), frame(DATA, END_STREAM, 1)));
        assertThat(add(started(), harmless)).hasSameSizeAs(harmless);
    }

    @Test
    void corruptInputIsPassedOrRejectedAndCausesNoOtherException() {
        var random = new Random(23);
        var errorCodes = new HashSet<Integer>();
        for (int i = 0; i < 20_000; i++) {
            byte[] corrupt = CONVERSATION.clone();
            for (int flips = 1 + random.nextInt(4); flips > 0; flips--) {
                corrupt[PREFACE.length + random.nextInt(180)] = (byte) random.nextInt();
            }
            try {
                add(new FrameValidator(() -> nowNanos), corrupt);
            } catch (Http2Violation rejected) {
                errorCodes.add(rejected.errorCode);
            }
        }
        assertThat(errorCodes)
                .contains(Http2Frames.PROTOCOL_ERROR, Http2Frames.FRAME_SIZE_ERROR, Http2Frames.COMPRESSION_ERROR);
    }

    private void assertRejected(String reason, byte[]... frames) {
        assertThatThrownBy(() -> add(started(), frames))
                .isInstanceOf(Http2Violation.class)
                .hasMessageContaining(reason);
    }

    private FrameValidator started() throws Http2Violation {
        var validator = new FrameValidator(() -> nowNanos);
        add(validator, PREFACE);
        return validator;
    }

    private static byte[] add(FrameValidator validator, byte[]... parts) throws Http2Violation {
        return validator.add(ByteString.fromArray(join(parts))).toArray();
    }
}
