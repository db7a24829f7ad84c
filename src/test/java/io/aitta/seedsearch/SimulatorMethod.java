package io.aitta.seedsearch;

import io.aitta.Simulator;
import java.lang.reflect.AnnotatedElement;
import java.lang.reflect.Method;
import java.net.URI;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;
import net.jqwik.api.Property;
import org.junit.jupiter.api.Tag;
import org.junit.platform.commons.support.ReflectionSupport;

/**
 * A test method that is marked {@link Simulator}.
 *
 * @param share its part of the CPU time, relative to the other simulators
 * @param minSeeds the seeds that a search runs even if they exceed its budget
 */
public record SimulatorMethod(Method method, double share, int minSeeds) {
    /** Finds the simulators of all test classes, and sorts them by name. */
    public static List<SimulatorMethod> discover() {
        var root = URI.create(Simulator.class
                .getProtectionDomain()
                .getCodeSource()
                .getLocation()
                .toString());
        return ReflectionSupport.streamAllClassesInClasspathRoot(root, type -> true, name -> name.endsWith("Test"))
                .flatMap(type -> of(type).stream())
                .sorted(Comparator.comparing(SimulatorMethod::name))
                .toList();
    }

    static List<SimulatorMethod> of(Class<?> type) {
        var methods = Stream.of(type.getDeclaredMethods())
                .filter(method -> method.isAnnotationPresent(Simulator.class))
                .toList();
        return methods.stream()
                .map(method -> new SimulatorMethod(
                        method,
                        (double) method.getAnnotation(Simulator.class).weight() / methods.size(),
                        method.getAnnotation(Simulator.class).minSeeds()))
                .toList();
    }

    /** As Maven's {@code -Dtest} takes it. */
    String name() {
        return method.getDeclaringClass().getSimpleName() + "#" + method.getName();
    }

    SimulatorMethod withAtLeast(int seeds) {
        return new SimulatorMethod(method, share, Math.max(minSeeds, seeds));
    }

    /** A run of a jqwik property has one seed, from which all of its tries follow. */
    boolean isProperty() {
        return method.isAnnotationPresent(Property.class);
    }

    /** The command that runs this simulator with the given system properties. */
    String command(String properties) {
        boolean isSlow = isSlow(method) || isSlow(method.getDeclaringClass());
        return "mvn test%s -Dtest='%s' %s".formatted(isSlow ? " -Pslow" : "", name(), properties);
    }

    private static boolean isSlow(AnnotatedElement element) {
        return Stream.concat(
                        Stream.of(element.getAnnotationsByType(Tag.class)).map(Tag::value),
                        Stream.of(element.getAnnotationsByType(net.jqwik.api.Tag.class))
                                .map(net.jqwik.api.Tag::value))
                .anyMatch("slow"::equals);
    }
}
