package io.aitta.multijvm;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.IOException;
import java.lang.classfile.ClassFile;
import java.lang.classfile.ClassHierarchyResolver;
import java.lang.classfile.ClassTransform;
import java.lang.classfile.CodeElement;
import java.lang.classfile.MethodModel;
import java.lang.classfile.Opcode;
import java.lang.classfile.instruction.InvokeDynamicInstruction;
import java.lang.classfile.instruction.InvokeInstruction;
import java.lang.constant.ClassDesc;
import java.lang.constant.ConstantDesc;
import java.lang.constant.DirectMethodHandleDesc;
import java.lang.constant.DynamicCallSiteDesc;
import java.lang.constant.MethodHandleDesc;
import java.lang.instrument.ClassFileTransformer;
import java.lang.instrument.Instrumentation;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.ProtectionDomain;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Set;
import java.util.jar.Attributes;
import java.util.jar.JarEntry;
import java.util.jar.JarOutputStream;
import java.util.jar.Manifest;
import org.jspecify.annotations.Nullable;

/**
 * A Java agent that gives a forked node a wall clock that is wrong, and steps. It redirects {@link System#currentTimeMillis} and
 * {@link Instant#now} in Aitta and its libraries. The JDK, native code and the times in the log keep the machine's clock.
 *
 * <p>The agent's jar has only this class, so it must have no nested classes, and use only the JDK.
 */
public final class WrongClock implements ClassFileTransformer {
    /** The errors that the clock has in turn. They depend only on the true time, so a node also starts with them. */
    private static final List<Duration> ERRORS = List.of(
            Duration.ofHours(1),
            Duration.ofDays(-3),
            Duration.ofSeconds(5),
            Duration.ofDays(30),
            Duration.ZERO,
            Duration.ofSeconds(-20));

    /** Each error lasts for longer than the minute after which nodes follow a step of most clocks. */
    private static final long STEP_MILLIS = 70_000;

    private static final Set<String> CLOCKS =
            Set.of("Ljava/lang/System;currentTimeMillis()J", "Ljava/time/Instant;now()Ljava/time/Instant;");

    private static final ClassDesc SELF = ClassDesc.of(WrongClock.class.getName());

    private WrongClock() {}

    /** Writes the agent's jar, and returns the JVM option that loads it. */
    static String option(Path jar) throws IOException {
        var manifest = new Manifest();
        manifest.getMainAttributes().put(Attributes.Name.MANIFEST_VERSION, "1.0");
        manifest.getMainAttributes().putValue("Premain-Class", WrongClock.class.getName());
        String file = WrongClock.class.getName().replace('.', '/') + ".class";
        try (var out = new JarOutputStream(Files.newOutputStream(jar), manifest);
                var in = WrongClock.class.getResourceAsStream("/" + file)) {
            out.putNextEntry(new JarEntry(file));
            in.transferTo(out);
        }
        return "-javaagent:" + jar;
    }

    public static void premain(String arguments, Instrumentation instrumentation) {
        instrumentation.addTransformer(new WrongClock());
    }

    public static long currentTimeMillis() {
        long millis = System.currentTimeMillis();
        return millis + errorAt(millis).toMillis();
    }

    public static Instant now() {
        var now = Instant.now();
        return now.plus(errorAt(now.toEpochMilli()));
    }

    private static Duration errorAt(long millis) {
        return ERRORS.get(Math.floorMod(millis / STEP_MILLIS, ERRORS.size()));
    }

    @Override
    public byte @Nullable [] transform(
            ClassLoader loader, String name, Class<?> redefined, ProtectionDomain domain, byte[] bytes) {
        if (loader != WrongClock.class.getClassLoader() || name.startsWith("ch/qos/logback/")) {
            return null;
        }
        // Parsing every class would delay the node's start.
        String text = new String(bytes, ISO_8859_1);
        if (!text.contains("currentTimeMillis") && !text.contains("()Ljava/time/Instant;")) {
            return null;
        }
        // The default resolver loads classes, which a transformer must not do.
        var files = ClassFile.of(
                ClassFile.ClassHierarchyResolverOption.of(ClassHierarchyResolver.ofResourceParsing(loader)));
        return files.transformClass(
                files.parse(bytes), ClassTransform.transformingMethodBodies(WrongClock::readsClock, (code, element) -> {
                    switch (element) {
                        case InvokeInstruction call
                        when readsClock(call) ->
                            code.invokestatic(SELF, call.name().stringValue(), call.typeSymbol());
                        case InvokeDynamicInstruction reference
                        when readsClock(reference) ->
                            code.invokedynamic(DynamicCallSiteDesc.of(
                                    reference.bootstrapMethod(),
                                    reference.name().stringValue(),
                                    reference.typeSymbol(),
                                    reference.bootstrapArgs().stream()
                                            .map(WrongClock::redirected)
                                            .toArray(ConstantDesc[]::new)));
                        default -> code.with(element);
                    }
                }));
    }

    private static boolean readsClock(MethodModel method) {
        return method.code().stream().flatMap(code -> code.elementStream()).anyMatch(WrongClock::readsClock);
    }

    private static boolean readsClock(CodeElement element) {
        return element instanceof InvokeInstruction call
                        && call.opcode() == Opcode.INVOKESTATIC
                        && CLOCKS.contains(call.owner().asSymbol().descriptorString()
                                + call.name().stringValue()
                                + call.type().stringValue())
                || element instanceof InvokeDynamicInstruction reference
                        && reference.bootstrapArgs().stream().anyMatch(one -> !one.equals(redirected(one)));
    }

    /** Redirects the target of a method reference. */
    private static ConstantDesc redirected(ConstantDesc argument) {
        return argument instanceof DirectMethodHandleDesc target
                        && CLOCKS.contains(
                                target.owner().descriptorString() + target.methodName() + target.lookupDescriptor())
                ? MethodHandleDesc.of(target.kind(), SELF, target.methodName(), target.lookupDescriptor())
                : argument;
    }
}
