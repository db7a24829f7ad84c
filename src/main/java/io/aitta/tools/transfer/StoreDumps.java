package io.aitta.tools.transfer;

import io.aitta.tools.transfer.Field.Kind;
import java.io.IOException;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * The JSON dumps of etcd and Consul. Their records have the fields key and value, but do not say that these are in base64, and
 * would otherwise be stored as that text.
 */
final class StoreDumps {
    static final String ETCD_RECORDS = "kvs";

    /** Is true beside the records if there are more of them. */
    static final String ETCD_MORE = "more";

    static final List<String> ETCD_BASE64 = List.of(RowFormat.KEY, RowFormat.VALUE);

    /** The beginning of a RangeResponse. Only the whole response proves that no other program has decoded its records. */
    private static final Pattern ETCD_RESPONSE =
            Pattern.compile("\\{\\s*\"header\"\\s*:\\s*\\{[^{}]*\"revision\"[^{}]*}\\s*,\\s*\"kvs\"\\s*:");

    private static final int START_CHARACTERS = 400;

    private StoreDumps() {}

    /** @param text at its first character that is no space */
    static boolean isEtcdResponse(LineReader text) throws IOException {
        return ETCD_RESPONSE.matcher(text.peek(START_CHARACTERS)).lookingAt();
    }

    /**
     * Completes a record of etcd or Consul, and returns any other as it is.
     *
     * @param base64 see {@link ReadOptions#base64}
     * @throws IOException if the user must say what is base64
     */
    static Field complete(Field record, @Nullable List<String> base64, long line, Consumer<String> notices)
            throws IOException {
        var fields = record.members();
        boolean isEtcd = fields.containsKey("mod_revision");
        boolean isConsul = fields.containsKey("flags") || fields.containsKey("Flags");
        if (!isEtcd && !isConsul || fields.containsKey(RowFormat.ENCODING) || record.at(RowFormat.KEY) == null) {
            return record;
        }
        Field value = record.at(RowFormat.VALUE);
        boolean isEmpty = value == null || value.kind() == Kind.NULL;
        if (base64 == null) {
            if (value == null ? isEtcd : isEmpty || value.kind() == Kind.STRING && Row.mayBeBase64(value.text())) {
                throw new RecordReader.LineException(
                        line,
                        (isEtcd
                                        ? "etcd writes such keys and values in base64. Pass --base64 key,value"
                                        : "Consul writes such values in base64. Pass --base64 value")
                                + " to decode them, or --base64 none to store them as they are");
            }
            return record;
        }
        Field lease = record.at(isEtcd ? "lease" : "session");
        if (lease != null && lease.isScalar() && !lease.text().matches("0?")) {
            notices.accept("a key has a lease or a session, which the dump does not hold; such keys never expire");
        }
        if (!isEmpty) {
            return record;
        }
        // Go leaves out a value without bytes, or writes null.
        var all = new LinkedHashMap<>(record.with(RowFormat.VALUE, _ -> null).members());
        all.put(RowFormat.VALUE, new Field(Kind.STRING, ""));
        return new Field(Kind.OBJECT, all);
    }
}
