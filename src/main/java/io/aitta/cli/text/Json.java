package io.aitta.cli.text;

import static java.util.Map.entry;

import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.PropertyNamingStrategies;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.google.protobuf.Descriptors.EnumValueDescriptor;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.MapEntry;
import com.google.protobuf.Message;
import io.aitta.common.ApiEnums;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.Replica;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Builds JSON. The cluster's responses have the field names of aitta.v1, which never change. The value of an enum is a
 * word in lower case.
 */
public final class Json {
    /** Created when it is first used, because this takes time and most commands print text. */
    private static final class Mapper {
        private static final ObjectMapper SNAKE_CASE =
                new ObjectMapper().setPropertyNamingStrategy(PropertyNamingStrategies.SNAKE_CASE);
    }

    private static final String NODE = "id,state,zone,weight,grpc_endpoint,cluster_endpoint,http_endpoint,primaries,"
            + "secondaries,learners,draining,lost,replaced_by,fault,fault_message";

    /**
     * The printed fields of a message, or of the messages in one field. Without an entry here, all fields are printed
     * in the order of the .proto file.
     */
    private static final Map<String, String> FIELDS = Map.ofEntries(
            entry("Topology", "epoch,cluster_id,orchestrator_node,balancing_paused,nodes,tables,partitions"),
            entry("Node", NODE),
            entry("DescribeNodeResponse.node", NODE + ",load"),
            entry("NodeLoad", "store_bytes,journal_bytes,writes_per_second,reads_per_second,uptime_millis"),
            entry("NodeStatus.tables", "table,store_bytes,traffic"),
            entry("Partition", "table,partition,term,replicas,replicas_wanted,migration"),
            entry("Replica", "node,role"),
            entry(
                    "Migration",
                    "id,table,partition,from,to,learner,cause,phase,percent,lag,received_bytes,snapshot_bytes,message,"
                            + "started_millis,ended_millis"),
            entry("PlannedMove", "table,partition,from,to,learner,cause"),
            entry("GetSlowLogResponse", "threshold_millis,requests,silent_nodes"));

    /** These fields are printed as null if a message does not have them. Others are printed with their default. */
    private static final Set<String> NULLABLE = Set.of("load", "migration", "partition", "planned", "stages");

    private static final Pattern UNKNOWN = Pattern.compile(".*_UNSPECIFIED|UNRECOGNIZED|UNKNOWN_ENUM_VALUE_.*");

    private Json() {}

    public static ObjectNode object() {
        return JsonNodeFactory.instance.objectNode();
    }

    public static <T> ArrayNode array(List<T> items, Function<T, ObjectNode> json) {
        return object().arrayNode().addAll(items.stream().map(json).toList());
    }

    public static ObjectNode of(Message message) {
        return of(message, "");
    }

    /** @param fields names with commas between them */
    public static ObjectNode of(Message message, String fields) {
        return Mapper.SNAKE_CASE.valueToTree(map(message, fields));
    }

    private static Map<String, Object> map(Message message, String fields) {
        var type = message.getDescriptorForType();
        String names = fields.isEmpty() ? FIELDS.getOrDefault(type.getName(), "") : fields;
        List<FieldDescriptor> printed = names.isEmpty()
                ? type.getFields()
                : Stream.of(names.split(",")).map(type::findFieldByName).toList();
        var map = new LinkedHashMap<String, Object>();
        printed.forEach(field -> map.put(field.getName(), value(message, field)));
        // Only some responses have the current state of replicas.
        if (message instanceof Partition partition
                && partition.getReplicasList().stream().anyMatch(Replica::hasState)) {
            map.put(
                    "replicas",
                    partition.getReplicasList().stream().map(Json::withState).toList());
            map.put("state", word(partition.getState()));
        }
        return map;
    }

    /** Returns a replica with its state. If its node did not respond, the state has the default values. */
    private static Map<String, Object> withState(Replica replica) {
        var map = map(replica, "");
        map.putAll(map(replica.getState(), ""));
        return map;
    }

    private static Object value(Message message, FieldDescriptor field) {
        if (NULLABLE.contains(field.getName()) && field.hasPresence() && !message.hasField(field)) {
            return null;
        }
        Object value = message.getField(field);
        return value instanceof List<?> values
                ? field.isMapField()
                        ? sorted(values)
                        : values.stream().map(one -> plain(one, field)).toList()
                : plain(value, field);
    }

    private static Map<Object, Object> sorted(List<?> entries) {
        var sorted = new TreeMap<Object, Object>();
        entries.forEach(one -> sorted.put(((MapEntry<?, ?>) one).getKey(), ((MapEntry<?, ?>) one).getValue()));
        return sorted;
    }

    private static Object plain(Object value, FieldDescriptor field) {
        if (value instanceof Message message) {
            return map(message, FIELDS.getOrDefault(field.getContainingType().getName() + "." + field.getName(), ""));
        }
        return value instanceof EnumValueDescriptor constant
                ? word(constant.getType().getName(), constant.getName())
                : value;
    }

    /** Converts a record. Its fields get names in snake case, such as {@code first_row}, as in aitta.v1. */
    public static ObjectNode of(Record report) {
        return Mapper.SNAKE_CASE.valueToTree(report);
    }

    /** Returns the word for a constant of an enum in aitta.v1: its short name in lower case. */
    public static String word(Enum<?> constant) {
        return word(constant.getDeclaringClass().getSimpleName(), constant.name());
    }

    private static String word(String type, String constant) {
        if (constant.equals("READ_CONSISTENCY_UNSPECIFIED")) {
            return "strong";
        }
        return UNKNOWN.matcher(constant).matches()
                ? "unknown"
                : ApiEnums.shortName(type, constant).toLowerCase(Locale.ROOT);
    }
}
