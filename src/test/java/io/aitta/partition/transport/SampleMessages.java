package io.aitta.partition.transport;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.aitta.common.NodeId;
import io.aitta.proto.v1.DropTableRequest;
import io.aitta.topology.NodeInfo;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.RecordComponent;
import java.lang.reflect.Type;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.Set;
import java.util.stream.Stream;
import org.apache.pekko.actor.typed.ActorRef;

/** Fills every component of a record, each with another value. A list of a sealed type gets one element of each kind. */
final class SampleMessages {
    private final ActorRef<?> actor;
    private int counter;

    SampleMessages(ActorRef<?> actor) {
        this.actor = actor;
    }

    /** One for each record of a sealed type, and otherwise one. */
    List<Object> allOf(Type type) {
        return type instanceof Class<?> sealed && sealed.isInterface() && sealed.isSealed()
                ? Stream.of(sealed.getPermittedSubclasses())
                        .flatMap(kind -> allOf(kind).stream())
                        .toList()
                : List.of(type instanceof ParameterizedType generic ? generic(generic) : plain((Class<?>) type));
    }

    Object of(Type type) {
        return allOf(type).get(0);
    }

    private Object generic(ParameterizedType type) {
        Type raw = type.getRawType();
        Type[] arguments = type.getActualTypeArguments();
        if (raw == ActorRef.class) {
            return actor;
        } else if (raw == Optional.class) {
            return Optional.of(of(arguments[0]));
        } else if (raw == Map.class) {
            return Map.of(of(arguments[0]), of(arguments[1]));
        }
        return raw == Set.class ? Set.copyOf(allOf(arguments[0])) : allOf(arguments[0]);
    }

    private Object plain(Class<?> type) {
        int number = ++counter;
        var simple = new HashMap<Class<?>, Object>();
        simple.put(boolean.class, true);
        simple.put(int.class, number);
        simple.put(long.class, (long) number);
        simple.put(double.class, number + 0.5);
        simple.put(String.class, "s" + number);
        simple.put(byte[].class, new byte[] {(byte) number});
        simple.put(OptionalInt.class, OptionalInt.of(number));
        simple.put(OptionalLong.class, OptionalLong.of(number));
        simple.put(ByteString.class, ByteString.copyFromUtf8("b" + number));
        simple.put(Message.class, DropTableRequest.newBuilder().setName("t").build());
        simple.put(NodeInfo.class, NodeInfo.unregistered(new NodeId("n1"), "i", "h", 1, 2, 3, "z", 1));
        try {
            if (simple.containsKey(type)) {
                return simple.get(type);
            } else if (type.isEnum()) {
                return type.getEnumConstants()[1];
            } else if (Message.class.isAssignableFrom(type)) {
                return type.getMethod("getDefaultInstance").invoke(null);
            } else if (!type.isRecord()) {
                throw new AssertionError("add a sample of " + type + " to SampleMessages");
            }
            var components = List.of(type.getRecordComponents());
            var constructor = type.getDeclaredConstructor(
                    components.stream().map(RecordComponent::getType).toArray(Class[]::new));
            constructor.setAccessible(true);
            return constructor.newInstance(components.stream()
                    .map(component -> of(component.getGenericType()))
                    .toArray());
        } catch (ReflectiveOperationException e) {
            throw new AssertionError("no sample of " + type, e);
        }
    }
}
