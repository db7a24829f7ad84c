package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.Release;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import javax.tools.ToolProvider;

/**
 * A second build, made from the sources of this one by the recipe in docs/internals/extending.md.
 * It supports one more cluster version,
 * whose feature has a Redis command, a case of a gRPC write and a case of an admin command.
 */
final class NextRelease {
    static final String NAME = "next";
    static final int VERSION = Release.CURRENT.maxVersion() + 1;

    /** Like INCR. */
    static final String COMMAND = "nextincr";
    /** Writing this key through gRPC, and a zone of this name, need the feature. */
    static final String GATED_NAME = "next";

    private record Edit(String file, String anchor, String replacement) {}

    private static final List<Edit> EDITS = List.of(
            new Edit("common/Release", '"' + Release.CURRENT.name() + "\", ", '"' + NAME + "\", "),
            new Edit("common/Feature", "public enum Feature {", "$0 NEXT(" + VERSION + "),"),
            new Edit("redis/DataCommands", "ScriptCall.register(REGISTRY);", """
                    $0
                    REGISTRY.since(Feature.NEXT).add("%s", 2, GROW, Keys.ONE,
                            call -> keys -> named("incr").runNested(named("incr").with(call.from(1)), call.table(), keys));
                    """.formatted(COMMAND)),
            new Edit("kv/KeyWrites", "checks.key(request.getKey(), \"key\");", """
                    $0
                    if (request.getKey().toStringUtf8().equals("%s")) checks.feature(io.aitta.common.Feature.NEXT, "key");
                    """.formatted(GATED_NAME)),
            new Edit("topology/rules/NodeRules", "Validation.checkZone(set.getZone());", """
                    $0
                    if (set.getZone().equals("%s")) Validation.requireFeature(topology, io.aitta.common.Feature.NEXT, "zone");
                    """.formatted(GATED_NAME)));

    private NextRelease() {}

    /** Compiles the changed classes, and returns their directory, which goes first on the class path. */
    static Path build(Path dir) throws IOException {
        Path classes = Files.createDirectories(dir.resolve("classes"));
        var arguments = new ArrayList<>(List.of(
                "-proc:none",
                "-parameters",
                "-encoding",
                "UTF-8",
                "-d",
                classes.toString(),
                "-cp",
                System.getProperty("surefire.test.class.path", System.getProperty("java.class.path"))));
        for (Edit edit : EDITS) {
            Path original = Path.of("src/main/java/io/aitta", edit.file() + ".java");
            String source = Files.readString(original);
            assertThat(source).as("the place to edit in %s", original).containsOnlyOnce(edit.anchor());
            String edited = source.replace(edit.anchor(), edit.replacement().replace("$0", edit.anchor()));
            arguments.add(Files.writeString(dir.resolve(original.getFileName()), edited)
                    .toString());
        }
        var messages = new ByteArrayOutputStream();
        int status =
                ToolProvider.getSystemJavaCompiler().run(null, messages, messages, arguments.toArray(String[]::new));
        assertThat(status).as(messages.toString()).isZero();
        return classes;
    }
}
