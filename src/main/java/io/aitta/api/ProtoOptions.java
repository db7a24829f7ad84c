package io.aitta.api;

import com.google.protobuf.DescriptorProtos.EnumValueOptions;
import com.google.protobuf.DescriptorProtos.MethodOptions;
import com.google.protobuf.Descriptors.EnumValueDescriptor;
import com.google.protobuf.Descriptors.MethodDescriptor;
import com.google.protobuf.ExtensionLite;

/**
 * Reads the custom options of .proto files with Protobuf 3 or 4, since an application that embeds a node may have either.
 * A direct call with a generated extension compiles to an overload that some releases of Protobuf 4 lack.
 */
public final class ProtoOptions {
    private ProtoOptions() {}

    public static boolean has(MethodDescriptor method, ExtensionLite<MethodOptions, ?> option) {
        return method.getOptions().hasExtension(option);
    }

    public static <T> T get(MethodDescriptor method, ExtensionLite<MethodOptions, T> option) {
        return method.getOptions().getExtension(option);
    }

    static <T> T get(EnumValueDescriptor value, ExtensionLite<EnumValueOptions, T> option) {
        return value.getOptions().getExtension(option);
    }
}
