package io.aitta.api.grpc;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.google.protobuf.DescriptorProtos.FieldDescriptorProto;
import com.google.protobuf.Descriptors.FileDescriptor;
import io.aitta.api.ProtoOptions;
import io.aitta.kv.rows.KeySpan;
import io.aitta.proto.v1.Access;
import io.aitta.proto.v1.KvProto;
import io.aitta.proto.v1.OptionsProto;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class RequestKeysTest {
    /** If this fails, give the method the option by_key, and name its new fields in RequestKeys. */
    @Test
    void everyMethodForKeysHasADecisionForEachOfItsFields() {
        var forWholeTables = new ArrayList<String>();
        for (var method : AnyPort.METHODS) {
            var access = ProtoOptions.get(method, OptionsProto.access);
            if (access.getByKey()) {
                assertThat(new RequestKeys(method.getInputType()).isComplete())
                        .as(method.getName())
                        .isTrue();
            } else if (List.of(Access.Role.ROLE_READ_ONLY, Access.Role.ROLE_READ_WRITE)
                    .contains(access.getRole())) {
                forWholeTables.add(method.getName());
            }
        }
        // The table of Redis commands decides on Execute. Only a backup of a whole table makes a drop wait.
        // A list shows what all users of the table hold.
        assertThat(forWholeTables)
                .containsExactlyInAnyOrder(
                        "Flush", "Execute", "AnnounceBackup", "ListLeases", "ListSnapshots", "ListWatches");
    }

    @Test
    void aNewFieldThatCouldBeAKeyMakesItsMethodsNeedTheWholeTable() throws Exception {
        var file = KvProto.getDescriptor().toProto().toBuilder();
        file.getMessageTypeBuilderList().stream()
                .filter(type -> type.getName().equals("Compare"))
                .forEach(type -> type.addFieldBuilder()
                        .setName("other_key")
                        .setNumber(99)
                        .setType(FieldDescriptorProto.Type.TYPE_BYTES));
        var changed = FileDescriptor.buildFrom(
                file.build(), KvProto.getDescriptor().getDependencies().toArray(FileDescriptor[]::new));

        assertThat(new RequestKeys(changed.findMessageTypeByName("TransactionRequest")).isComplete())
                .isFalse();
        assertThat(new RequestKeys(changed.findMessageTypeByName("SetRequest")).isComplete())
                .isTrue();
    }

    @Test
    void theCommonPrefixOfARangeIsTheLongestWhoseKeysIncludeTheRange() {
        var texts = new ArrayList<>(List.of(ByteString.EMPTY));
        for (int i = 0; texts.get(i).size() < 3; i++) {
            for (int last : new int[] {0, 1, 2, 0xfe, 0xff}) {
                texts.add(texts.get(i).concat(ByteString.copyFrom(new byte[] {(byte) last})));
            }
        }
        for (ByteString from : texts) {
            for (ByteString to : texts) {
                var span = new KeySpan(from, to);
                int length = from.size();
                while (!span.intersection(KeySpan.ofPrefix(from.substring(0, length)))
                        .equals(span)) {
                    length--;
                }
                if (!span.isEmpty()) {
                    assertThat(span.commonPrefix()).isEqualTo(from.substring(0, length));
                }
            }
        }
    }
}
