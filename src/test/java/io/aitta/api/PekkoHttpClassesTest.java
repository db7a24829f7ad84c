package io.aitta.api;

import static org.assertj.core.api.Assertions.assertThat;

import com.tngtech.archunit.core.domain.JavaClass;
import com.tngtech.archunit.core.importer.ClassFileImporter;
import java.lang.reflect.Modifier;
import java.util.Arrays;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("slow")
class PekkoHttpClassesTest {
    /** Another version of Pekko HTTP may have more of them. */
    @Test
    void everyAbstractClassWithAConstantOfItsOwnTypeIsInitializedEarly() {
        var cyclic = new ClassFileImporter()
                .importPackages("org.apache.pekko.http.javadsl.model").stream()
                        .<Class<?>>map(JavaClass::reflect)
                        .filter(type -> Modifier.isAbstract(type.getModifiers()))
                        .filter(type -> Arrays.stream(type.getDeclaredFields())
                                .anyMatch(field -> Modifier.isStatic(field.getModifiers())
                                        && type.isAssignableFrom(field.getType())));

        assertThat(cyclic).containsExactlyInAnyOrderElementsOf(PekkoHttpClasses.CYCLIC);
    }
}
