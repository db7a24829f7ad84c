package io.aitta.docs;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.Descriptors.FileDescriptor;
import io.aitta.api.http.ApiRoute;
import io.aitta.proto.v1.AdminProto;
import io.aitta.proto.v1.BackupProto;
import io.aitta.proto.v1.ErrorsProto;
import io.aitta.proto.v1.HttpProto;
import io.aitta.proto.v1.KvProto;
import io.aitta.proto.v1.LoadProto;
import io.aitta.proto.v1.LockProto;
import io.aitta.proto.v1.RedisProto;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** The reference of the gRPC API, and the list of HTTP routes, say what the .proto files say. */
class ApiReferenceTest {
    private static final Path REFERENCE = Path.of("docs", "reference");
    private static final Map<String, List<FileDescriptor>> PAGES = Map.of(
            "grpc.md", List.of(KvProto.getDescriptor(), LockProto.getDescriptor(), RedisProto.getDescriptor()),
            "grpc-admin.md", List.of(AdminProto.getDescriptor(), HttpProto.getDescriptor()),
            "grpc-backup.md", List.of(BackupProto.getDescriptor(), LoadProto.getDescriptor()),
            "grpc-errors.md", List.of(ErrorsProto.getDescriptor()));

    @Test
    void theGrpcReferenceIsUpToDate() throws IOException {
        var comments = new ProtoComments();
        for (String page : PAGES.keySet()) {
            String api = new ApiMarkdown(page, PAGES, comments).api();
            assertThat(api.lines()
                            .filter(line -> line.startsWith("### "))
                            .map(heading -> heading.replace(".", "").toLowerCase(Locale.ROOT)))
                    .as("the anchors of %s", page)
                    .doesNotHaveDuplicates();
            GeneratedBlock.check(REFERENCE.resolve(page), "api", api);
        }
    }

    @Test
    void theHttpReferenceListsAllRoutes() throws IOException {
        var markdown = new ApiMarkdown("http.md", PAGES, new ProtoComments());
        GeneratedBlock.check(
                REFERENCE.resolve("http.md"), "routes", markdown.routes(ApiRoute.all(ApiMarkdown.NO_CALLS)));
    }

    @Test
    void everyFileOfTheApiHasAPage() {
        var documented = PAGES.values().stream()
                .flatMap(List::stream)
                .map(file -> Path.of(file.getName()).getFileName().toString());
        // The options of methods appear with each method.
        assertThat(Path.of("src/main/proto/aitta/v1").toFile().list())
                .filteredOn(file -> file.endsWith(".proto") && !file.equals("options.proto"))
                .containsExactlyInAnyOrderElementsOf(documented.toList());
    }
}
