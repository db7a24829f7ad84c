package io.aitta.docs;

import com.google.protobuf.DescriptorProtos.FileDescriptorProto;
import com.google.protobuf.DescriptorProtos.FileDescriptorSet;
import com.google.protobuf.DescriptorProtos.SourceCodeInfo.Location;
import com.google.protobuf.Descriptors.GenericDescriptor;
import com.google.protobuf.Descriptors.MethodDescriptor;
import com.google.protobuf.Message;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** The comments of the .proto files. Generated classes lack them, so the build has protoc write them to a descriptor set. */
final class ProtoComments {
    private static final Path DESCRIPTORS = Path.of("target", "api-comments.binpb");
    private static final String RULE = "----";

    /** By the full name of the commented element. An enum value's name includes that of its enum. */
    private final Map<String, Location> locations = new HashMap<>();

    ProtoComments() throws IOException {
        for (var file :
                FileDescriptorSet.parseFrom(Files.readAllBytes(DESCRIPTORS)).getFileList()) {
            for (Location location : file.getSourceCodeInfo().getLocationList()) {
                nameAt(file, location.getPathList()).ifPresent(name -> locations.put(name, location));
            }
        }
    }

    /** The comment above an element, and that after it on its line. Empty if it has none. */
    String of(GenericDescriptor element) {
        Location location = locations.get(element.getFullName());
        String trailing = location.getTrailingComments();
        return (location.getLeadingComments() + (trailing.contains(RULE) ? "" : trailing))
                .replaceAll("(?m)^ ", "")
                .strip();
    }

    /** The title of the group that begins with this element, from a comment such as {@code // ---- ranges}. */
    Optional<String> groupAt(GenericDescriptor element) {
        var comments = new ArrayList<>(locations.get(element.getFullName()).getLeadingDetachedCommentsList());
        if (element instanceof MethodDescriptor method && method.getIndex() == 0) {
            // protoc attaches a comment after an opening brace to the service.
            comments.add(locations.get(method.getService().getFullName()).getTrailingComments());
        }
        return comments.stream()
                .filter(comment -> comment.contains(RULE))
                .map(comment -> comment.replaceAll("(?<=\\S) -{4,}\\s+(?=\\S)", ". ")
                        .replaceAll("-{4,}", "")
                        .replaceAll("\\s+", " ")
                        .strip())
                .map(title -> Character.toUpperCase(title.charAt(0)) + title.substring(1))
                .findFirst();
    }

    /** Follows a path of field numbers and indexes. Empty if it leads to something else than a declaration. */
    private static Optional<String> nameAt(FileDescriptorProto file, List<Integer> path) {
        if (path.size() % 2 != 0) {
            return Optional.empty();
        }
        Message element = file;
        var name = new StringBuilder(file.getPackage());
        for (int i = 0; i < path.size(); i += 2) {
            var field = element.getDescriptorForType().findFieldByNumber(path.get(i));
            if (!field.isRepeated()
                    || !(element.getRepeatedField(field, path.get(i + 1)) instanceof Message child)
                    || child.getDescriptorForType().findFieldByName("name") == null) {
                return Optional.empty();
            }
            element = child;
            name.append('.').append(child.getField(child.getDescriptorForType().findFieldByName("name")));
        }
        return Optional.of(name.toString());
    }
}
