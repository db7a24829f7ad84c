package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.proto.record.v1.Compare;
import io.aitta.proto.record.v1.Condition;
import io.aitta.proto.record.v1.StoredValue;
import java.util.Optional;

/**
 * Checks the condition of a write. A missing key has version 0 and equals no value. Comparing a hash with a value is
 * rejected.
 */
final class Conditions {
    private Conditions() {}

    static boolean holds(Condition condition, Optional<StoredValue> current) throws Rejected {
        return switch (condition.getKindCase()) {
            case EXISTS -> current.isPresent() == condition.getExists();
            case VERSION -> versionOf(current) == condition.getVersion();
            case VALUE -> isValue(current, condition.getValue());
            case KIND_NOT_SET -> throw new AssertionError("a condition without a kind is rejected earlier");
        };
    }

    static boolean holds(Compare compare, Optional<StoredValue> current) throws Rejected {
        return switch (compare.getExpectedCase()) {
            case EXISTS -> current.isPresent() == compare.getExists();
            case VERSION -> versionOf(current) == compare.getVersion();
            case VALUE -> isValue(current, compare.getValue());
            case EXPECTED_NOT_SET -> throw new AssertionError("a compare without expectation is rejected earlier");
        };
    }

    private static boolean isValue(Optional<StoredValue> current, ByteString expected) throws Rejected {
        return Strings.valueOf(current).filter(expected::equals).isPresent();
    }



    static long versionOf(Optional<StoredValue> current) {
        return current.map(StoredValue::getVersion).orElse(0L);
    }
}
