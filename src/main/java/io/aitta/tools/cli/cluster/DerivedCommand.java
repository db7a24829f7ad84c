package io.aitta.tools.cli.cluster;

import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Descriptors.MethodDescriptor;
import com.google.protobuf.Message;
import com.google.protobuf.TextFormat;
import io.aitta.proto.v1.AdminGrpc;
import io.aitta.proto.v1.AdminProto;
import io.aitta.proto.v1.OptionsProto;
import io.aitta.proto.v1.Subcommand;
import io.aitta.tools.cli.command.Numbers;
import io.grpc.MethodDescriptor.PrototypeMarshaller;
import io.grpc.stub.ClientCalls;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.PositionalParamSpec;

/**
 * A command that is generated from the option {@code subcommand} of a method in admin.proto. The command calls the
 * method, and prints one line. Commands that print tables, wait or ask for a confirmation are written by hand.
 */
@Command
public final class DerivedCommand extends AdminCliCommand {
    private static final Pattern PLACEHOLDER = Pattern.compile("\\{(\\w+)}");

    private final MethodDescriptor method;
    private final Subcommand definition;

    private DerivedCommand(MethodDescriptor method, Subcommand definition) {
        this.method = method;
        this.definition = definition;
    }

    /** Adds the derived subcommands of a command that has no parent yet. */
    public static void addTo(CommandLine parent) {
        String prefix = parent.getCommandName() + " ";
        for (var method : AdminProto.getDescriptor().getServices().get(0).getMethods()) {
            for (var definition : method.getOptions().getExtension(OptionsProto.subcommand)) {
                if (definition.getName().startsWith(prefix)) {
                    var name = definition.getName().substring(prefix.length());
                    insert(
                            parent.getCommandSpec(),
                            new DerivedCommand(method, definition).model(name),
                            definition.getAfter());
                }
            }
        }
    }

    /**
     * Inserts a subcommand after the one named {@code after}. Picocli can only append, so the subcommands that follow
     * are removed and added again.
     */
    private static void insert(CommandSpec parent, CommandSpec command, String after) {
        var later = parent.subcommands().keySet().stream()
                .dropWhile(name -> !name.equals(after))
                .skip(1)
                .toList();
        parent.addSubcommand(command.name(), command);
        later.forEach(name -> parent.addSubcommand(name, parent.removeSubcommand(name)));
    }

    private CommandSpec model(String name) {
        var model = CommandSpec.forAnnotatedObject(this).name(name);
        model.usageMessage()
                .description(definition.getDescriptionList().toArray(String[]::new))
                .footer(definition.getExampleList().stream()
                        .map(line -> "  " + line)
                        .toArray(String[]::new));
        for (var parameter : definition.getParameterList()) {
            model.addPositional(PositionalParamSpec.builder()
                    .index(String.valueOf(model.positionalParameters().size()))
                    .required(true)
                    .paramLabel(label(parameter))
                    .description(parameter.getHelp())
                    .type(type(field(parameter)))
                    .build());
        }
        return model;
    }

    private FieldDescriptor field(Subcommand.Parameter parameter) {
        return method.getInputType().findFieldByName(parameter.getField());
    }

    private static String label(Subcommand.Parameter parameter) {
        return parameter.getLabel().isEmpty() ? parameter.getField().toUpperCase(Locale.ROOT) : parameter.getLabel();
    }

    private static Class<?> type(FieldDescriptor field) {
        return switch (field.getJavaType()) {
            case STRING -> String.class;
            case INT -> int.class;
            case LONG -> long.class;
            default -> throw new IllegalStateException(field.getFullName() + " is neither a string nor an integer");
        };
    }

    /** The name of the message that the command prints as JSON. */
    public String responseType() {
        return method.getOutputType().getName();
    }

    @Override
    @SuppressWarnings("unchecked")
    int execute() {
        var rpc = (io.grpc.MethodDescriptor<Message, Message>) AdminGrpc.getServiceDescriptor().getMethods().stream()
                .filter(one -> method.getName().equals(one.getBareMethodName()))
                .findFirst()
                .orElseThrow();
        Message request = request(((PrototypeMarshaller<Message>) rpc.getRequestMarshaller()).getMessagePrototype());
        var admin = admin();
        Message response = ClientCalls.blockingUnaryCall(admin.getChannel(), rpc, admin.getCallOptions(), request);
        String line = PLACEHOLDER.matcher(definition.getPrints()).replaceAll(found -> {
            Message source = method.getInputType().findFieldByName(found.group(1)) != null ? request : response;
            Object value = source.getField(source.getDescriptorForType().findFieldByName(found.group(1)));
            return Matcher.quoteReplacement(value.toString());
        });
        return printResult(line, response);
    }

    private Message request(Message prototype) {
        var request = prototype.newBuilderForType();
        try {
            TextFormat.merge(definition.getPreset(), request);
        } catch (TextFormat.ParseException e) {
            throw new IllegalStateException("the preset of '" + definition.getName() + "' in admin.proto is wrong", e);
        }
        for (int i = 0; i < definition.getParameterCount(); i++) {
            var parameter = definition.getParameter(i);
            Object value = spec.positionalParameters().get(i).getValue();
            if (parameter.getMax() > 0) {
                Numbers.checkWithin(
                        label(parameter), ((Number) value).longValue(), parameter.getMin(), parameter.getMax());
            }
            request.setField(field(parameter), value);
        }
        return request.build();
    }
}
