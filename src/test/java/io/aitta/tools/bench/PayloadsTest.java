package io.aitta.tools.bench;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import java.util.Random;
import java.util.stream.IntStream;
import net.jpountz.lz4.LZ4Factory;
import net.jqwik.api.Example;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.IntRange;
import net.jqwik.api.constraints.LongRange;

class PayloadsTest {
    @Property(tries = 200)
    void aValueIsRecognizedAsBelongingOnlyToItsKey(
            @ForAll @LongRange(min = 0) long number,
            @ForAll long stamp,
            @ForAll @IntRange(min = Payloads.HEADER_BYTES, max = 3_000) int bytes) {
        ByteString value = new Payloads(bytes).value(number, stamp);
        assertThat(value.size()).isEqualTo(bytes);
        var reader = new Payloads(100);
        assertThat(reader.isOf(number, value)).isTrue();
        assertThat(reader.isOf(number + 1, value)).isFalse();
    }

    @Property(tries = 200)
    void anyChangeOfAValueIsDetected(
            @ForAll long stamp,
            @ForAll @IntRange(min = 0, max = 99) int at,
            @ForAll @IntRange(min = 1, max = 255) int by) {
        var payloads = new Payloads(100);
        byte[] bytes = payloads.value(5, stamp).toByteArray();
        bytes[at] ^= (byte) by;
        // The lowest 16 bits of the stamp choose one of 65,536 contents. A change of the higher bits is not detected.
        boolean onlyTheStamp = at >= Long.BYTES && at < Payloads.HEADER_BYTES - 2;
        assertThat(payloads.isOf(5, ByteString.copyFrom(bytes))).isEqualTo(onlyTheStamp);
    }

    @Example
    void consecutiveValuesDoNotCompress() {
        var payloads = new Payloads(4_000);
        var random = new Random(1);
        var values = IntStream.range(0, 64)
                .mapToObj(number -> payloads.value(number, random.nextLong()))
                .reduce(ByteString.EMPTY, ByteString::concat);
        byte[] compressed = LZ4Factory.safeInstance().fastCompressor().compress(values.toByteArray());
        assertThat(compressed.length).isGreaterThan(values.size() * 95 / 100);
    }

    @Property(tries = 20)
    void valuesTooShortToVerifyStillHaveTheRequestedLength(@ForAll @IntRange(min = 0, max = 15) int bytes) {
        var payloads = new Payloads(bytes);
        assertThat(payloads.value(1, 2).size()).isEqualTo(bytes);
        assertThat(payloads.isOf(1, payloads.value(1, 2))).isFalse();
    }
}
