package io.aitta.redis.rdb;

import com.google.protobuf.ByteString;
import io.aitta.kv.types.Element;
import io.aitta.proto.v1.ValueType;
import io.aitta.redis.types.ArrayValue;
import io.aitta.redis.types.StringParts;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Encodes one value for DUMP or for an RDB file, in the oldest encoding that holds it. The encoding is known after the
 * last element has been added. Not thread-safe.
 */
public abstract class RdbEncoder {
    /** Whose encoding is used where servers differ. What only Redis 8.8 has is always in its encoding. */
    public enum Dialect {
        REDIS,
        REDIS_7,
        VALKEY
    }

    RdbEncoder() {}

    /** @param sections creates the empty sections that hold the elements until they are written */
    public static RdbEncoder of(ValueType type, Dialect dialect, Supplier<Section> sections) {
        return switch (type) {
            case VALUE_TYPE_STREAM -> new StreamEncoder(dialect, sections);
            case VALUE_TYPE_ARRAY -> new OfArray(sections.get());
            case VALUE_TYPE_HASH -> new OfHash(dialect, sections.get());
            case VALUE_TYPE_LIST -> new Plain(Rdb.LIST, sections.get());
            case VALUE_TYPE_SET -> new Plain(Rdb.SET, sections.get());
            case VALUE_TYPE_SORTED_SET -> new Plain(Rdb.ZSET, sections.get());
            case VALUE_TYPE_JSON -> new Plain(RdbJson.MODULE_VALUE, Section.inMemory());
            case VALUE_TYPE_STRING -> new OfString(sections);
            case VALUE_TYPE_UNSPECIFIED, UNRECOGNIZED -> throw new IllegalArgumentException("unknown type of value");
        };
    }

    public abstract void add(Element element);

    /** The lowest version that has the encoding. */
    public abstract RdbVersion version();

    /** The byte that names the encoding. */
    public abstract int encoding();

    /** Writes the value, without its encoding byte. */
    public abstract void writeTo(RdbOutput out);

    /** An estimate of the memory that the value takes besides its sections. */
    public long heapBytes() {
        return 0;
    }

    /** A type that has only one encoding. */
    private static final class Plain extends RdbEncoder {
        private final int encoding;
        private final Section elements;

        Plain(int encoding, Section elements) {
            this.encoding = encoding;
            this.elements = elements;
        }

        @Override
        public void add(Element element) {
            elements.add(element);
        }

        @Override
        public RdbVersion version() {
            return RdbVersion.REDIS_5;
        }

        @Override
        public int encoding() {
            return encoding;
        }

        @Override
        public void writeTo(RdbOutput out) {
            switch (encoding) {
                case RdbJson.MODULE_VALUE -> elements.forEach(text -> RdbJson.write(out, text.get(0)));
                case Rdb.ZSET ->
                    out.each(
                            elements,
                            member -> out.string(member.get(0))
                                    .littleEndian(Double.doubleToLongBits(member.score()), Long.BYTES));
                default -> out.each(elements, item -> out.string(item.get(0)));
            }
        }
    }

    private static final class OfString extends RdbEncoder {
        private static final ByteString ZEROS = ByteString.copyFrom(new byte[64 << 10]);

        private final Supplier<Section> sections;
        private ByteString whole = ByteString.EMPTY;

        /** Null unless the string comes in {@link StringParts}. */
        private @Nullable Section parts;

        private long length;

        OfString(Supplier<Section> sections) {
            this.sections = sections;
        }

        @Override
        public void add(Element element) {
            if (element.items().size() == 1) {
                whole = element.get(0);
                return;
            } else if (parts == null) {
                parts = sections.get();
            }
            parts.add(element);
            length = StringParts.endOf(element);
        }

        @Override
        public RdbVersion version() {
            return RdbVersion.REDIS_5;
        }

        @Override
        public int encoding() {
            return Rdb.STRING;
        }

        @Override
        public void writeTo(RdbOutput out) {
            if (parts == null) {
                out.string(whole);
                return;
            }
            out.length(length);
            long[] written = {0};
            parts.forEach(part -> {
                for (long gap = part.number(0) - written[0]; gap > 0; gap -= ZEROS.size()) {
                    out.raw(ZEROS.substring(0, (int) Math.min(gap, ZEROS.size())));
                }
                out.raw(part.get(1));
                written[0] = StringParts.endOf(part);
            });
        }
    }

    private static final class OfHash extends RdbEncoder {
        private final Dialect dialect;
        private final Section fields;

        /** The earliest expiry time of a field; 0 if none expires. */
        private long firstMillis;

        OfHash(Dialect dialect, Section fields) {
            this.dialect = dialect;
            this.fields = fields;
        }

        @Override
        public void add(Element field) {
            long millis = field.expiresAtMillis();
            if (millis != 0 && (firstMillis == 0 || millis < firstMillis)) {
                firstMillis = millis;
            }
            fields.add(field);
        }

        @Override
        public RdbVersion version() {
            if (firstMillis == 0) {
                return RdbVersion.REDIS_5;
            }
            return dialect == Dialect.VALKEY ? RdbVersion.VALKEY_9 : RdbVersion.REDIS_7_4;
        }

        @Override
        public int encoding() {
            if (firstMillis == 0) {
                return Rdb.HASH;
            }
            return dialect == Dialect.VALKEY ? Rdb.EXPIRING_HASH_OF_VALKEY : Rdb.EXPIRING_HASH;
        }

        @Override
        public void writeTo(RdbOutput out) {
            int encoding = encoding();
            if (encoding == Rdb.EXPIRING_HASH) {
                out.littleEndian(firstMillis, Long.BYTES);
            }
            out.each(fields, field -> {
                long millis = field.expiresAtMillis();
                if (encoding == Rdb.EXPIRING_HASH) {
                    out.length(millis == 0 ? 0 : millis - firstMillis + 1);
                }
                out.string(field.get(0)).string(field.get(1));
                if (encoding == Rdb.EXPIRING_HASH_OF_VALKEY) {
                    out.littleEndian(millis == 0 ? -1 : millis, Long.BYTES);
                }
            });
        }
    }

    private static final class OfArray extends RdbEncoder {
        private final Section values;
        private long nextIndex;

        OfArray(Section values) {
            this.values = values;
        }

        @Override
        public void add(Element element) {
            if (ArrayValue.isValue(element)) {
                values.add(element);
            } else {
                nextIndex = Long.parseUnsignedLong(element.text(1));
            }
        }

        @Override
        public RdbVersion version() {
            return RdbVersion.REDIS_8_8;
        }

        @Override
        public int encoding() {
            return RdbArrays.ENCODING;
        }

        @Override
        public void writeTo(RdbOutput out) {
            RdbArrays.write(out, values, nextIndex);
        }
    }
}
