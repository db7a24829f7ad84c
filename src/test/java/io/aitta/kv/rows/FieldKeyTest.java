package io.aitta.kv.rows;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import java.util.Comparator;
import net.jqwik.api.Arbitraries;
import net.jqwik.api.Arbitrary;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.Provide;
import org.junit.jupiter.api.Test;

class FieldKeyTest {
    private static final Comparator<ByteString> ORDER = ByteString.unsignedLexicographicalComparator();

    @Property
    void aRowKeyDecodesToItsKeyAndFieldName(@ForAll("bytes") ByteString key, @ForAll("bytes") ByteString name) {
        var field = new FieldKey(key, name);
        assertThat(FieldKey.of(field.row())).isEqualTo(field);
        assertThat(field.row().startsWith(FieldKey.prefixOf(key))).isTrue();
    }

    @Property
    void rowsAreOrderedByKeyAndThenByFieldName(
            @ForAll("bytes") ByteString key,
            @ForAll("bytes") ByteString name,
            @ForAll("bytes") ByteString otherKey,
            @ForAll("bytes") ByteString otherName) {
        int byKey = ORDER.compare(key, otherKey);
        int expected = byKey != 0 ? byKey : ORDER.compare(name, otherName);
        var row = new FieldKey(key, name).row();
        assertThat(Integer.signum(ORDER.compare(row, new FieldKey(otherKey, otherName).row())))
                .isEqualTo(Integer.signum(expected));
        assertThat(ORDER.compare(row, FieldKey.boundOf(otherKey)) >= 0)
                .as("from the other key on")
                .isEqualTo(byKey >= 0);
    }

    @Test
    void aRowWithoutAKeyTerminatorIsCorrupt() {
        assertThatThrownBy(() -> FieldKey.of(ByteString.copyFromUtf8("key")))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageContaining("corrupt");
    }

    @Provide
    Arbitrary<ByteString> bytes() {
        return Arbitraries.of((byte) 0, (byte) 1, (byte) 'a', (byte) 254, (byte) 255)
                .array(byte[].class)
                .ofMaxSize(5)
                .map(ByteString::copyFrom);
    }
}
