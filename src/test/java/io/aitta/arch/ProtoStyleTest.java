package io.aitta.arch;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.DescriptorProtos.FileDescriptorSet;
import com.google.protobuf.Descriptors.FileDescriptor;
import io.aitta.Prerequisites;
import io.aitta.Programs;
import io.aitta.proto.v1.AdminProto;
import io.aitta.proto.v1.BackupProto;
import io.aitta.proto.v1.ErrorsProto;
import io.aitta.proto.v1.HttpProto;
import io.aitta.proto.v1.KvProto;
import io.aitta.proto.v1.LoadProto;
import io.aitta.proto.v1.OptionsProto;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The public API keeps to the style guide of Protocol Buffers, and stays compatible. buf checks both. */
@Tag("slow")
class ProtoStyleTest {
    private static final List<FileDescriptor> API = List.of(
            KvProto.getDescriptor(),
            AdminProto.getDescriptor(),
            BackupProto.getDescriptor(),
            ErrorsProto.getDescriptor(),
            LoadProto.getDescriptor(),
            HttpProto.getDescriptor(),
            OptionsProto.getDescriptor());

    /**
     * Services and responses keep the short names that the methods share. Error reasons are sent by name, and the kinds
     * of Redis replies have RESP's names.
     */
    private static final String RULES =
            """
            {"version": "v2", "breaking": {"use": ["FILE"]}, "lint": {"use": ["STANDARD"], "except": ["SERVICE_SUFFIX",
              "RPC_REQUEST_STANDARD_NAME", "RPC_RESPONSE_STANDARD_NAME", "RPC_REQUEST_RESPONSE_UNIQUE"],
              "ignore_only": {"ENUM_VALUE_PREFIX": ["aitta/v1/errors.proto", "aitta/v1/redis.proto"],
                              "ENUM_ZERO_VALUE_SUFFIX": ["aitta/v1/redis.proto"]}}}
            """;

    /**
     * The API that clients may rely on. To include additions: {@code mvn test -Pslow -Dtest=ProtoStyleTest
     * -Daitta.api.accept=true}. A deliberate break, allowed only before the first release, needs the file deleted first.
     */
    private static final Path PROMISED = Path.of("src", "test", "resources", "promised-api.binpb");

    private record Result(int status, String output) {}

    @TempDir
    Path dir;

    private Path current;

    @BeforeEach
    void writeCurrentApi() throws IOException {
        Prerequisites.require(Programs.find("buf").isPresent(), "buf (npm install --global @bufbuild/buf)");
        var files = new LinkedHashMap<String, FileDescriptor>();
        API.forEach(file -> addWithImports(file, files));
        var all = FileDescriptorSet.newBuilder();
        files.values().forEach(file -> all.addFile(file.toProto()));
        current = Files.write(dir.resolve("api.binpb"), all.build().toByteArray());
        if (Boolean.getBoolean("aitta.api.accept") && Files.notExists(PROMISED)) {
            Files.copy(current, PROMISED);
        }
    }

    @Test
    void theApiFollowsTheStyleGuide() throws Exception {
        var result = buf("lint", current.toString());
        assertThat(result.status()).as(result.output()).isZero();
    }

    @Test
    void noChangeBreaksClients() throws Exception {
        var result = buf("breaking", current.toString(), "--against", PROMISED.toString());
        assertThat(result.status()).as(result.output()).isZero();
        if (Boolean.getBoolean("aitta.api.accept")) {
            Files.copy(current, PROMISED, StandardCopyOption.REPLACE_EXISTING);
        }
    }

    @Test
    void aRemovedFieldWouldBeNoticed() throws Exception {
        var broken = FileDescriptorSet.parseFrom(Files.readAllBytes(PROMISED)).toBuilder();
        broken.getFileBuilderList().stream()
                .flatMap(file -> file.getMessageTypeBuilderList().stream())
                .filter(message -> message.getName().equals("GetRequest"))
                .forEach(message -> message.removeField(0));
        var image = Files.write(dir.resolve("broken.binpb"), broken.build().toByteArray());
        var result = buf("breaking", image.toString(), "--against", PROMISED.toString());
        assertThat(result.output()).contains("GetRequest", "was deleted");
        assertThat(result.status()).isNotZero();
    }

    private static Result buf(String... words) throws Exception {
        var command = new ArrayList<>(List.of("buf"));
        command.addAll(List.of(words));
        command.addAll(List.of("--path", "aitta/v1", "--config", RULES));
        var process = new ProcessBuilder(command).redirectErrorStream(true).start();
        var output = new String(process.getInputStream().readAllBytes());
        assertThat(process.waitFor(30, TimeUnit.SECONDS)).isTrue();
        return new Result(process.exitValue(), output);
    }

    private static void addWithImports(FileDescriptor file, Map<String, FileDescriptor> files) {
        file.getDependencies().forEach(imported -> addWithImports(imported, files));
        files.put(file.getName(), file);
    }
}
