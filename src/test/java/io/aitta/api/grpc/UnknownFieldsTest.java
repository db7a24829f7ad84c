package io.aitta.api.grpc;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnknownFieldSet;
import io.aitta.api.OpenServer;
import io.aitta.proto.v1.AdminGrpc;
import io.aitta.proto.v1.AlterTableRequest;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.MultiSetRequest;
import org.junit.jupiter.api.Test;

class UnknownFieldsTest {
    private static final UnknownFieldSet NEWER = UnknownFieldSet.newBuilder()
            .addField(999, UnknownFieldSet.Field.newBuilder().addVarint(1).build())
            .build();

    @Test
    void aFieldOfANewerReleaseIsRejectedAtAnyDepth() throws Exception {
        var set = MultiSetRequest.newBuilder().setTable("default");
        set.addEntriesBuilder().setKey(ByteString.copyFromUtf8("k")).setUnknownFields(NEWER);
        var alter = AlterTableRequest.newBuilder().setName("default");
        alter.getOptionsBuilder().setUnknownFields(NEWER);
        try (var open = new OpenServer()) {
            assertThatThrownBy(() -> KvGrpc.newBlockingStub(open.channel).multiSet(set.build()))
                    .hasMessageContainingAll("INVALID_ARGUMENT", "has no field 999");
            assertThatThrownBy(() -> AdminGrpc.newBlockingStub(open.channel).alterTable(alter.build()))
                    .hasMessageContainingAll("INVALID_ARGUMENT", "TableOptions has no field 999");
        }
    }
}
