package io.aitta.client;

import static java.util.stream.Collectors.toSet;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.Descriptors.FileDescriptor;
import com.tngtech.archunit.ArchConfiguration;
import com.tngtech.archunit.core.domain.JavaClass;
import com.tngtech.archunit.core.domain.JavaClasses;
import com.tngtech.archunit.core.domain.JavaModifier;
import com.tngtech.archunit.core.importer.ClassFileImporter;
import io.aitta.proto.v1.BackupProto;
import io.aitta.proto.v1.LoadProto;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** The client's public API is for applications. What only the {@code aitta} command needs is in {@code ToolServices}. */
class PublicApiTest {
    @Test
    void noPublicMemberExposesTheTransportOrStoredRows() {
        var forTools = Stream.of(BackupProto.getDescriptor(), LoadProto.getDescriptor())
                .flatMap(PublicApiTest::classesOf)
                .collect(toSet());
        var members = clientClasses().stream()
                .filter(PublicApiTest::isPublic)
                .flatMap(type -> type.getMembers().stream())
                .filter(member -> member.getModifiers().contains(JavaModifier.PUBLIC));

        assertThat(members)
                .isNotEmpty()
                .filteredOn(member -> member.getAllInvolvedRawTypes().stream()
                        .map(type -> type.getName().split("[$]")[0])
                        .anyMatch(name -> forTools.contains(name) || name.startsWith("io.aitta.client.transport.")))
                .isEmpty();
    }

    /** The test needs only the names of the classes that the client uses, and reading those classes too would take seconds. */
    private static JavaClasses clientClasses() {
        return ArchConfiguration.withThreadLocalScope(configuration -> {
            configuration.setResolveMissingDependenciesFromClassPath(false);
            return new ClassFileImporter()
                    .withImportOption(
                            location -> !location.contains("test-classes") && !location.contains("/client/transport/"))
                    .importPackagesOf(AittaClient.class);
        });
    }

    private static boolean isPublic(JavaClass type) {
        return type.getModifiers().contains(JavaModifier.PUBLIC)
                && type.getEnclosingClass().map(PublicApiTest::isPublic).orElse(true);
    }

    private static Stream<String> classesOf(FileDescriptor file) {
        return Stream.concat(
                        file.getMessageTypes().stream().map(message -> message.getName()),
                        file.getServices().stream().map(service -> service.getName() + "Grpc"))
                .map(name -> file.getOptions().getJavaPackage() + "." + name);
    }
}
