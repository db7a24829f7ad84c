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
import io.aitta.proto.v1.LockProto;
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
            LockProto.getDescriptor(),
            HttpProto.getDescriptor(),
            OptionsProto.getDescriptor());

    private static final Path RULES = Path.of("src", "main", "proto", "buf.yaml");

    /**
     * The API that clients may rely on. To include additions: {@code mvn test -Pslow -Dtest=ProtoStyleTest
     * -Daitta.api.accept=true}. A deliberate break needs the file deleted first, and an upgrade step in the changelog.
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
    void everyFileNamesItsPackageInGoAndCSharp() {
        var files = new LinkedHashMap<String, FileDescriptor>();
        API.forEach(file -> addWithImports(file, files));

        assertThat(files.values())
                .filteredOn(file -> file.getPackage().equals("aitta.v1"))
                .hasSameSizeAs(RULES.resolveSibling("aitta/v1").toFile().list((in, name) -> name.endsWith(".proto")))
                .allSatisfy(file -> {
                    assertThat(file.getOptions().getGoPackage()).isEqualTo("aitta.io/api/aitta/v1;aittav1");
                    assertThat(file.getOptions().getCsharpNamespace()).isEqualTo("Aitta.V1");
                });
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
        command.addAll(List.of("--path", "aitta/v1", "--config", RULES.toString()));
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
