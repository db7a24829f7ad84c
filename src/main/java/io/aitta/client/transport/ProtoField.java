package io.aitta.client.transport;

import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Message;
import java.lang.invoke.MethodHandle;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.MethodType;
import org.jspecify.annotations.Nullable;

/**
 * An accessor for a singular, non-enum field of a generated message. Equivalent to protobuf's {@code getField} and
 * {@code setField}, but avoids their reflection, which took a sixth of the client's CPU time per read. Immutable.
 */
public final class ProtoField {
    private final int number;
    private final MethodHandle getter;
    private final MethodHandle setter;

    private ProtoField(Message message, FieldDescriptor field) throws ReflectiveOperationException {
        String name = Character.toUpperCase(field.getJsonName().charAt(0))
                + field.getJsonName().substring(1);
        var get = message.getClass().getMethod("get" + name);
        var set = message.newBuilderForType().getClass().getMethod("set" + name, get.getReturnType());
        var lookup = MethodHandles.publicLookup();
        number = field.getNumber();
        getter = lookup.unreflect(get).asType(MethodType.methodType(Object.class, Message.class));
        setter = lookup.unreflect(set).asType(MethodType.methodType(void.class, Message.Builder.class, Object.class));
    }

    /** Returns null if messages of this type have no field with this name. */
    static @Nullable ProtoField of(Message message, String name) {
        var field = message.getDescriptorForType().findFieldByName(name);
        try {
            return field == null ? null : new ProtoField(message, field);
        } catch (ReflectiveOperationException unfit) {
            throw new IllegalArgumentException(field + " has no generated getter and setter", unfit);
        }
    }

    int number() {
        return number;
    }

    /** @throws IllegalArgumentException if the message is of another type */
    public Object get(Message message) {
        try {
            return (Object) getter.invokeExact(message);
        } catch (Error error) {
            throw error;
        } catch (Throwable unfit) {
            throw new IllegalArgumentException(unfit);
        }
    }

    /** @throws IllegalArgumentException if the builder or the value is of another type */
    public void set(Message.Builder builder, Object value) {
        try {
            setter.invokeExact(builder, value);
        } catch (Error error) {
            throw error;
        } catch (Throwable unfit) {
            throw new IllegalArgumentException(unfit);
        }
    }
}
