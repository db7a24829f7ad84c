package io.aitta.arch;

import static org.assertj.core.api.Assertions.assertThat;

import com.sun.source.tree.BinaryTree;
import com.sun.source.tree.ExpressionTree;
import com.sun.source.tree.IfTree;
import com.sun.source.tree.InstanceOfTree;
import com.sun.source.tree.MemberSelectTree;
import com.sun.source.tree.MethodInvocationTree;
import com.sun.source.tree.MethodTree;
import com.sun.source.tree.ParenthesizedTree;
import com.sun.source.tree.Tree;
import com.sun.source.tree.TypeCastTree;
import com.sun.source.util.JavacTask;
import com.sun.source.util.TreePath;
import com.sun.source.util.TreePathScanner;
import com.sun.source.util.Trees;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import javax.lang.model.element.ElementKind;
import javax.lang.model.element.Modifier;
import javax.lang.model.element.TypeElement;
import javax.lang.model.type.DeclaredType;
import javax.lang.model.type.TypeMirror;
import javax.tools.Diagnostic;
import javax.tools.DiagnosticCollector;
import javax.tools.JavaFileObject;
import javax.tools.ToolProvider;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * The compiler checks that a switch over a sealed type is exhaustive, and this test checks the same for a chain of tests. A method <em>dispatches</em> if its
 * {@code if} statements choose between two or more kinds of one value. Such a method must fail on an unknown kind: by
 * {@code Invariant.unknownKind}, by {@code Invariant.checkKind}, or by a cast to the last kind.
 *
 * <p>Pekko drops a message for which a behavior has no handler, so each kind of a sealed protocol must also have a handler.
 */
@Tag("slow")
@Tag("simulation")
class SealedDispatchTest {
    @Test
    void noDispatchIgnoresAnUnknownKind() throws IOException {
        assertThat(violationsIn(Path.of("src/main/java"))).isEmpty();
    }

    @Test
    void aSilentDispatchAndAMessageWithoutAHandlerAreFound(@TempDir Path directory) throws IOException {
        Files.writeString(directory.resolve("Sample.java"), """
                class Sample {
                    sealed interface Kind {}
                    record A() implements Kind {}
                    record B() implements Kind {}
                    void silent(Kind kind) {
                        if (kind instanceof A) {} else if (kind instanceof B) {}
                    }
                    void loud(Kind kind) {
                        if (kind instanceof A) {} else if (kind instanceof B) {} else {
                            throw io.aitta.common.Invariant.unknownKind(kind);
                        }
                    }
                    Object actor() {
                        return org.apache.pekko.actor.typed.javadsl.Behaviors.receive(Kind.class).onMessage(A.class, a -> null);
                    }
                }
                """);
        assertThat(violationsIn(directory))
                .containsExactly("Sample.silent ignores unknown kinds of kind", "no actor handles Sample.B");
    }

    private static List<String> violationsIn(Path sources) throws IOException {
        var compiler = ToolProvider.getSystemJavaCompiler();
        var diagnostics = new DiagnosticCollector<JavaFileObject>();
        try (var files = compiler.getStandardFileManager(null, null, StandardCharsets.UTF_8);
                var paths = Files.walk(sources)) {
            var java = files.getJavaFileObjectsFromPaths(
                    paths.filter(path -> path.toString().endsWith(".java")).toList());
            var options = List.of("-proc:none", "-cp", System.getProperty("java.class.path"));
            var task = (JavacTask) compiler.getTask(null, files, diagnostics, options, null, java);
            var units = task.parse();
            task.analyze();
            assertThat(diagnostics.getDiagnostics()).noneMatch(found -> found.getKind() == Diagnostic.Kind.ERROR);
            var scanner = new Scanner(Trees.instance(task));
            units.forEach(unit -> scanner.scan(unit, new Dispatches()));
            scanner.messages.removeAll(scanner.handled);
            scanner.messages.forEach(kind -> scanner.violations.add("no actor handles " + kind));
            return scanner.violations;
        }
    }

    /** What one method does with sealed values, each of which is identified by its source text. */
    private static final class Dispatches {
        final Map<String, Set<String>> branches = new HashMap<>();
        final Set<String> checked = new HashSet<>();
    }

    private static final class Scanner extends TreePathScanner<Void, Dispatches> {
        final List<String> violations = new ArrayList<>();
        final Set<String> messages = new HashSet<>();
        final Set<String> handled = new HashSet<>();
        private final Trees trees;

        Scanner(Trees trees) {
            this.trees = trees;
        }

        @Override
        public Void visitMethod(MethodTree method, Dispatches outer) {
            var own = new Dispatches();
            super.visitMethod(method, own);
            own.branches.forEach((value, kinds) -> {
                if (kinds.size() > 1 && !own.checked.contains(value)) {
                    var type = trees.getElement(getCurrentPath()).getEnclosingElement();
                    violations.add(type + "." + method.getName() + " ignores unknown kinds of " + value);
                }
            });
            return null;
        }

        @Override
        public Void visitIf(IfTree branch, Dispatches method) {
            var condition = ((ParenthesizedTree) branch.getCondition()).getExpression();
            while (condition.getKind() == Tree.Kind.CONDITIONAL_OR) {
                condition = ((BinaryTree) condition).getLeftOperand();
            }
            if (condition instanceof InstanceOfTree test && isSealed(typeOf(test.getExpression()))) {
                method.branches
                        .computeIfAbsent(test.getExpression().toString(), value -> new HashSet<>())
                        .add(test.getType().toString());
            }
            return super.visitIf(branch, method);
        }

        @Override
        public Void visitTypeCast(TypeCastTree cast, Dispatches method) {
            method.checked.add(cast.getExpression().toString());
            return super.visitTypeCast(cast, method);
        }

        @Override
        public Void visitMethodInvocation(MethodInvocationTree call, Dispatches method) {
            if (call.getMethodSelect() instanceof MemberSelectTree callee
                    && !call.getArguments().isEmpty()) {
                var first = call.getArguments().get(0);
                switch (callee.getIdentifier().toString()) {
                    case "unknownKind", "checkKind" -> method.checked.add(first.toString());
                    case "onMessage", "onMessageEquals" -> addHandler(callee.getExpression(), first);
                    default -> {}
                }
            } else if (call.getMethodSelect().toString().equals("on")
                    && call.getArguments().size() == 3) {
                // The orchestrator's shorthand for onMessage.
                addHandler(call.getArguments().get(0), call.getArguments().get(1));
            }
            return super.visitMethodInvocation(call, method);
        }

        /** @param match a class literal, or an enum constant */
        private void addHandler(ExpressionTree builder, ExpressionTree match) {
            if (!(typeOf(builder) instanceof DeclaredType type
                    && type.toString().startsWith("org.apache.pekko."))) {
                return;
            }
            type.getTypeArguments().stream()
                    .filter(Scanner::isSealed)
                    .flatMap(Scanner::kindsOf)
                    .forEach(messages::add);
            if (match instanceof MemberSelectTree literal
                    && literal.getIdentifier().contentEquals("class")) {
                kindsOf(typeOf(literal.getExpression())).forEach(handled::add);
            } else {
                handled.add(typeOf(match) + "." + trees.getElement(new TreePath(getCurrentPath(), match)));
            }
        }

        private TypeMirror typeOf(Tree tree) {
            return trees.getTypeMirror(new TreePath(getCurrentPath(), tree));
        }

        private static boolean isSealed(TypeMirror type) {
            return type instanceof DeclaredType declared
                    && declared.asElement().getModifiers().contains(Modifier.SEALED);
        }

        private static Stream<String> kindsOf(TypeMirror type) {
            var element = (TypeElement) ((DeclaredType) type).asElement();
            if (element.getKind() == ElementKind.ENUM) {
                return element.getEnclosedElements().stream()
                        .filter(member -> member.getKind() == ElementKind.ENUM_CONSTANT)
                        .map(constant -> element + "." + constant);
            }
            return isSealed(type)
                    ? element.getPermittedSubclasses().stream().flatMap(Scanner::kindsOf)
                    : Stream.of(element.toString());
        }
    }
}
