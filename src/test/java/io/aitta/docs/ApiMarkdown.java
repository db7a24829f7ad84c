package io.aitta.docs;

import com.google.protobuf.DescriptorProtos.MethodOptions.IdempotencyLevel;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.EnumDescriptor;
import com.google.protobuf.Descriptors.EnumValueDescriptor;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Descriptors.FileDescriptor;
import com.google.protobuf.Descriptors.GenericDescriptor;
import com.google.protobuf.Descriptors.MethodDescriptor;
import com.google.protobuf.Descriptors.ServiceDescriptor;
import io.aitta.api.ProtoOptions;
import io.aitta.api.http.ApiRoute;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ErrorsProto;
import io.aitta.proto.v1.OptionsProto;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** Renders one page of the API reference from the descriptors and comments of its .proto files. */
final class ApiMarkdown {
    /** For routes that are only described. */
    static final ApiRoute.Calls NO_CALLS = (method, request, call) -> {
        throw new UnsupportedOperationException();
    };

    /** A code span, which stays as it is, or else a character that Markdown would interpret. */
    private static final Pattern SPECIAL = Pattern.compile("(`[^`]*`)|([<*\\[\\\\]|(?<!\\w)_)");

    private static final Pattern PAGE = Pattern.compile("(?<!`)docs/([\\w/-]+\\.md)");
    private static final Pattern INDENTED_LINES = Pattern.compile("(?m)(^  .*\n?)+");

    private final String page;
    private final Map<String, List<FileDescriptor>> pages;
    private final ProtoComments comments;
    private final StringBuilder text = new StringBuilder();

    /** @param pages the files of each page of the reference, by the page's file name */
    ApiMarkdown(String page, Map<String, List<FileDescriptor>> pages, ProtoComments comments) {
        this.page = page;
        this.pages = pages;
        this.comments = comments;
    }

    /** The services of this page's files, and then their types. */
    String api() {
        List<FileDescriptor> files = pages.get(page);
        files.forEach(file -> file.getServices().forEach(this::service));
        for (FileDescriptor file : files) {
            String path = file.getName();
            line("\n## Types of %s\n", path.substring(path.lastIndexOf('/') + 1));
            line("Package `%s`, in [%s](../../src/main/proto/%2$s).", file.getPackage(), path);
            file.getMessageTypes().forEach(this::message);
            file.getEnumTypes().forEach(this::enumeration);
        }
        return text.toString();
    }

    /** A table of HTTP routes, with links to their methods. */
    String routes(List<ApiRoute> routes) {
        line("| route | operation |\n| --- | --- |");
        for (ApiRoute route : routes) {
            line("| `%s %s` | %s |", route.method(), route.path(), link(route.name(), route.rpc()));
        }
        return text.toString();
    }

    private void service(ServiceDescriptor service) {
        line("\n## The %s service\n\n%s\n", service.getName(), prose(comments.of(service)));
        line("Unless a method names another role, it needs %s.\n", usualRole(service));
        text.append("Methods:");
        String separator = " ";
        for (MethodDescriptor method : service.getMethods()) {
            var group = comments.groupAt(method);
            if (group.isPresent()) {
                separator = (method.getIndex() == 0 ? "\n" : "") + "\n- " + cell(group.get()) + "<br>";
            } else if (method.getIndex() == 0) {
                separator = "\n\n- ";
            }
            text.append(separator).append(link(method.getName(), method));
            separator = ", ";
        }
        line("");
        service.getMethods().forEach(this::method);
    }

    private void method(MethodDescriptor method) {
        String comment = comments.of(method);
        heading(method, comment.isEmpty() ? ProtoOptions.get(method, OptionsProto.summary) : comment);
        line("- Request: %s%s", method.isClientStreaming() ? "a stream of " : "", link(method.getInputType()));
        line("- Response: %s%s", method.isServerStreaming() ? "a stream of " : "", link(method.getOutputType()));
        if (!role(method).equals(usualRole(method.getService()))) {
            line("- Role: %s", role(method));
        }
        if (method.getOptions().getIdempotencyLevel() != IdempotencyLevel.IDEMPOTENCY_UNKNOWN) {
            line("- Safe to retry");
        }
        if (method.getOptions().getDeprecated()) {
            line("- **Deprecated**");
        }
    }

    /** The role that most methods of the service need. */
    private static String usualRole(ServiceDescriptor service) {
        var roles = service.getMethods().stream().map(ApiMarkdown::role).toList();
        return Collections.max(roles, Comparator.comparingInt(role -> Collections.frequency(roles, role)));
    }

    private static String role(MethodDescriptor method) {
        var access = ProtoOptions.get(method, OptionsProto.access);
        String table = "the request's table";
        String scope = " for " + (access.getTable().isEmpty() ? "all tables" : table);
        scope = access.getByKey() ? " for the request's keys" : scope;
        scope += !access.getFlush()
                ? ""
                : ", and the right to flush"
                        + (access.getByKey() ? " unless the keys share a prefix or a hash tag" : "");
        String orAll = access.getTable().isEmpty() ? "" : ", or for all tables if it names none";
        return switch (access.getRole()) {
            case ROLE_ANY_TOKEN -> access.getTable().isEmpty() ? "any token" : "any grant for " + table + orAll;
            case ROLE_MONITOR -> "`monitor`" + scope + orAll;
            case ROLE_READ_ONLY -> "`read-only`" + scope;
            case ROLE_READ_WRITE -> "`read-write`" + scope;
            default -> "`admin`" + scope;
        };
    }

    private void message(Descriptor message) {
        if (message.getOptions().getMapEntry()) {
            return;
        }
        heading(message, comments.of(message));
        if (message.getFields().isEmpty()) {
            line("No fields.");
        }
        for (FieldDescriptor field : message.getFields()) {
            var oneof = field.getRealContainingOneof();
            if (oneof == null) {
                field("", field);
            } else if (oneof.getField(0).equals(field)) {
                item("", "`" + oneof.getName() + "` (one of the following)", cell(comments.of(oneof)));
                oneof.getFields().forEach(alternative -> field("  ", alternative));
            }
        }
        message.getNestedTypes().forEach(this::message);
        message.getEnumTypes().forEach(this::enumeration);
    }

    private void field(String indent, FieldDescriptor field) {
        String deprecated = field.getOptions().getDeprecated() ? "**Deprecated.** " : "";
        item(indent, "`%s` (%s)".formatted(field.getName(), type(field)), deprecated + cell(comments.of(field)));
    }

    private void item(String indent, String name, String description) {
        line("%s- %s%s", indent, name, description.isEmpty() ? "" : ": " + description.strip());
    }

    private String type(FieldDescriptor field) {
        if (field.isMapField()) {
            return field.getMessageType().getFields().stream()
                    .map(this::type)
                    .collect(Collectors.joining(" to ", "map of ", ""));
        }
        String label = field.isRepeated() ? "repeated " : field.toProto().getProto3Optional() ? "optional " : "";
        return label
                + switch (field.getJavaType()) {
                    case MESSAGE -> link(field.getMessageType());
                    case ENUM -> link(field.getEnumType());
                    default -> field.getType().name().toLowerCase(Locale.ROOT);
                };
    }

    private void enumeration(EnumDescriptor type) {
        heading(type, comments.of(type));
        boolean errors = type.equals(ErrorReason.getDescriptor());
        for (EnumValueDescriptor value : type.getValues()) {
            var group = comments.groupAt(value);
            group.ifPresent(title -> line("\n**%s**\n", cell(title)));
            if (!errors) {
                item("", "`%s` (%d)".formatted(value.getName(), value.getNumber()), cell(comments.of(value)));
                continue;
            }
            if (group.isPresent() || value.getIndex() == 0) {
                line("| reason | status | retry after | description |\n| --- | --- | --- | --- |");
            }
            line("| `%s` | %s | %s |", value.getName(), statusAndDelay(value), cell(comments.of(value)));
        }
    }

    private static String statusAndDelay(EnumValueDescriptor reason) {
        var options = reason.getOptions();
        int delay = options.getExtension(ErrorsProto.retryMillis);
        String status = options.hasExtension(ErrorsProto.statusCode)
                ? "`" + options.getExtension(ErrorsProto.statusCode) + "`"
                : "";
        return status + " | " + (delay == 0 ? "" : delay + " ms");
    }

    private void heading(GenericDescriptor element, String comment) {
        line("\n### %s\n", name(element));
        if (!comment.isEmpty()) {
            line("%s\n", prose(comment));
        }
    }

    private String link(GenericDescriptor type) {
        return link(name(type), type);
    }

    private String link(String label, GenericDescriptor element) {
        String anchor = name(element).replace(".", "").toLowerCase(Locale.ROOT);
        return pages.keySet().stream()
                .filter(other -> pages.get(other).contains(element.getFile()))
                .map(other -> "[%s](%s#%s)".formatted(label, other.equals(page) ? "" : other, anchor))
                .findFirst()
                .orElseThrow(() -> new AssertionError(element.getFile().getName() + " needs a page"));
    }

    private static String name(GenericDescriptor element) {
        return element.getFullName().substring(element.getFile().getPackage().length() + 1);
    }

    /** A comment as paragraphs. Its indented lines keep their layout. */
    private static String prose(String comment) {
        var prose = new StringBuilder();
        var indented = INDENTED_LINES.matcher(comment);
        int end = 0;
        while (indented.find()) {
            prose.append(inline(comment.substring(end, indented.start())));
            prose.append("\n```text\n")
                    .append(indented.group().stripTrailing().stripIndent())
                    .append("\n```\n\n");
            end = indented.end();
        }
        return prose.append(inline(comment.substring(end))).toString().strip();
    }

    private static String cell(String comment) {
        return inline(comment)
                .replace("|", "\\|")
                .replaceAll("\n\n|\n +", "<br>")
                .replaceAll(" {3,}", "; ")
                .replace('\n', ' ');
    }

    private static String inline(String comment) {
        String escaped = SPECIAL.matcher(comment).replaceAll(found -> found.group(1) != null ? "$1" : "\\\\$2");
        return PAGE.matcher(escaped).replaceAll("[$1](../$1)");
    }

    private void line(String format, Object... arguments) {
        text.append(format.formatted(arguments)).append('\n');
    }
}
