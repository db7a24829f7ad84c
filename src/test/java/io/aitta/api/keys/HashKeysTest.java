package io.aitta.api.keys;

import static io.aitta.api.Rejections.rejected;
import static io.aitta.api.Requests.append;
import static io.aitta.api.Requests.delete;
import static io.aitta.api.Requests.exists;
import static io.aitta.api.Requests.get;
import static io.aitta.api.Requests.increment;
import static io.aitta.api.Requests.set;
import static io.aitta.api.Requests.timeToLive;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.api.OpenServer;
import io.aitta.kv.types.Value;
import io.aitta.proto.v1.HashField;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.MultiGetRequest;
import io.aitta.proto.v1.ScanRequest;
import io.aitta.proto.v1.SetFieldsRequest;
import io.aitta.proto.v1.ValueType;
import io.grpc.Status.Code;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Tests API requests for keys that hold hashes. */
class HashKeysTest {
    private final OpenServer open = new OpenServer();
    private final KvGrpc.KvBlockingStub kv = KvGrpc.newBlockingStub(open.channel);

    @BeforeEach
    void makeHash() {
        kv.setFields(fields("h", "name", "Ada").setTimeToLiveMillis(60_000).build());
    }

    @AfterEach
    void close() throws Exception {
        open.close();
    }

    @Test
    void aHashExistsExpiresAndIsDeletedLikeAnyOtherKey() {
        assertThat(kv.exists(exists("h").build()).getFound()).isTrue();
        assertThat(kv.timeToLive(timeToLive("h").build()).getRemainingMillis()).isBetween(1L, 60_000L);
        assertThat(kv.delete(delete("h").build()).getExisted()).isTrue();
        assertThat(kv.exists(exists("h").build()).getFound()).isFalse();
    }

    @Test
    void stringOperationsOnAHashAreRejectedWithWrongType() {
        rejected(() -> kv.get(get("h").build())).with(Code.FAILED_PRECONDITION, "WRONG_TYPE");
        rejected(() -> kv.append(append("h", "x").build())).with(Code.FAILED_PRECONDITION, "WRONG_TYPE");
        rejected(() -> kv.increment(increment("h", 1).build())).with(Code.FAILED_PRECONDITION, "WRONG_TYPE");
        var many = kv.multiGet(MultiGetRequest.newBuilder()
                .setTable("default")
                .addKeys(ByteString.copyFromUtf8("h"))
                .addKeys(ByteString.copyFromUtf8("missing"))
                .build());
        assertThat(many.getReads(0).getError().getReason()).isEqualTo("WRONG_TYPE");
        assertThat(many.getReads(1).hasError()).isFalse();
        kv.set(set("h", "a value").build());
        assertThat(kv.get(get("h").build()).getValue().toStringUtf8()).isEqualTo("a value");
        rejected(() -> kv.setFields(fields("h", "name", "Ada").build())).with(Code.FAILED_PRECONDITION, "WRONG_TYPE");
    }

    @Test
    void aScanReturnsTheFieldCountOfAHash() {
        open.partitions.scans.put("h", new Value(new byte[0], 3, 0, 17, ValueType.VALUE_TYPE_HASH));
        var entry = kv.scanPage(ScanRequest.newBuilder().setTable("default").build())
                .getEntries(0);
        assertThat(entry.getFields()).isEqualTo(17);
        assertThat(entry.getValue()).isEmpty();
    }

    @Test
    void fieldsHaveTheLimitsOfValues() {
        rejected(() -> kv.setFields(fields("h", "name", "x".repeat(600 << 10)).build()))
                .with(Code.INVALID_ARGUMENT, "VALUE_TOO_LARGE")
                .blaming("fields");
        rejected(() -> kv.setFields(fields("h", "name", "x").clearFields().build()))
                .with(Code.INVALID_ARGUMENT, "MALFORMED_REQUEST")
                .blaming("fields");
    }

    private static SetFieldsRequest.Builder fields(String key, String name, String value) {
        return SetFieldsRequest.newBuilder()
                .setTable("default")
                .setKey(ByteString.copyFromUtf8(key))
                .addFields(HashField.newBuilder()
                        .setName(ByteString.copyFromUtf8(name))
                        .setValue(ByteString.copyFromUtf8(value)));
    }
}
