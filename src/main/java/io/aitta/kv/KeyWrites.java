package io.aitta.kv;

import io.aitta.proto.record.v1.AppendOperation;
import io.aitta.proto.record.v1.AppendOutcome;
import io.aitta.proto.record.v1.ExpireOperation;
import io.aitta.proto.record.v1.ExpireOutcome;
import io.aitta.proto.record.v1.HashSetOperation;
import io.aitta.proto.record.v1.HashSetOutcome;
import io.aitta.proto.record.v1.IncrementOperation;
import io.aitta.proto.record.v1.IncrementOutcome;
import io.aitta.proto.record.v1.SetOperation;
import java.util.OptionalLong;

/** Applies each kind of write to its key, alone or within a transaction. An expired key counts as missing. */
final class KeyWrites {
    private final KeySpace keys;

    KeyWrites(KeySpace keys) {
        this.keys = keys;
    }

    void set(SetOperation set) {
        keys.put(set.getKey(), set.getValue(), keys.expiresAt(set.getTimeToLiveMillis()));
    }

    AppendOutcome append(AppendOperation append) throws Rejected {
        int length = Strings.write(
                keys,
                append.getKey(),
                OptionalLong.empty(),
                append.getValue(),
                append.getMaxValueBytes(),
                append.getTimeToLiveMillis());
        return AppendOutcome.newBuilder().setVersion(keys.version()).setLength(length).build();
    }

    IncrementOutcome increment(IncrementOperation increment) throws Rejected {
        long sum = Strings.increment(keys, increment.getKey(), increment.getAmount(), increment.getTimeToLiveMillis());
        return IncrementOutcome.newBuilder().setVersion(keys.version()).setValue(sum).build();
    }

    ExpireOutcome expire(ExpireOperation expire) {
        boolean existed = keys.get(expire.getKey()).isPresent();
        keys.expire(expire.getKey(), keys.expiresAt(expire.getTimeToLiveMillis()));
        return ExpireOutcome.newBuilder()
                .setExisted(existed)
                .setVersion(keys.versionOf(expire.getKey()))
                .build();
    }

    HashSetOutcome setFields(HashSetOperation set) throws Rejected {
        Hashes.set(keys, set.getKey(), set.getFieldsList(), set.getTimeToLiveMillis());
        return HashSetOutcome.newBuilder().setVersion(keys.version()).build();
    }
}
