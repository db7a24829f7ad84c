package io.aitta.redis.commands.collections;

import static io.aitta.redis.commands.DataCommand.Access.GROW;
import static io.aitta.redis.commands.DataCommand.Access.READ;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.kv.rows.ValueTypes;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.Rejected;
import io.aitta.kv.types.Elements;
import io.aitta.kv.types.HashValue;
import io.aitta.kv.types.Strings;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.ValueType;
import io.aitta.redis.commands.Arguments;
import io.aitta.redis.commands.DataCommand.Action;
import io.aitta.redis.commands.Invocation;
import io.aitta.redis.commands.Keys;
import io.aitta.redis.commands.Numbers;
import io.aitta.redis.commands.Registry;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.types.ListValue;
import io.aitta.redis.types.SortedSetValue;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/** SORT and SORT_RO. They sort in memory. */
public final class SortCommand implements Action {
    /**
     * An element with its sort key.
     *
     * @param weight the value to sort by; null if the key or field that BY names is missing
     * @param score the weight as a number; 0 with ALPHA
     */
    private record Item(ByteString element, @Nullable ByteString weight, double score) {}

    private final Invocation call;

    /**
     * The patterns of the GET options. Like the BY pattern, they are decoded as ISO-8859-1, so each character is one
     * byte.
     */
    private final List<String> gets = new ArrayList<>();

    private String by = "#";
    private boolean sorts = true;
    private boolean isDescending;
    private boolean isAlphabetic;
    private long offset;
    private long limit = -1;

    /** The position of the key after STORE; 0 if there is none. */
    private int destination;

    public static void register(Registry registry) {
        registry.add(
                "sort",
                -2,
                GROW,
                Keys.ONE.and(Keys.found(SortCommand::destination)),
                call -> new SortCommand(call, true));
        registry.add("sort_ro", -2, READ, Keys.ONE, call -> new SortCommand(call, false));
    }

    private static List<Integer> destination(Arguments call) {
        List<Integer> found = List.of();
        for (int i = 2; call.hasAfter(i); i++) {
            switch (call.word(i)) {
                case "STORE" -> found = List.of(++i);
                case "BY", "GET" -> i++;
                default -> {}
            }
        }
        return found;
    }

    private SortCommand(Invocation call, boolean mayStore) {
        this.call = call;
        for (int i = 2; i < call.size(); i++) {
            String option = call.word(i);
            if (option.equals("ALPHA")) {
                isAlphabetic = true;
            } else if (option.equals("LIMIT") && call.hasAfter(i + 1)) {
                offset = Math.max(0, call.integer(++i));
                limit = call.integer(++i);
            } else if (option.equals("STORE") && call.hasAfter(i) && mayStore) {
                destination = ++i;
            } else if (option.equals("BY") && call.hasAfter(i)) {
                by = pattern(++i);
                sorts &= by.contains("*");
            } else if (option.equals("GET") && call.hasAfter(i)) {
                gets.add(pattern(++i));
            } else {
                isDescending = call.choice(i, "ASC", "DESC") == 1;
            }
        }
    }

    /** Reads the pattern of BY or GET. */
    private String pattern(int position) {
        return call.bytes(position).toString(StandardCharsets.ISO_8859_1);
    }

    /** Whether a call of SORT or SORT_RO may read keys outside the slot of the sorted key. */
    public static boolean readsOtherSlots(Arguments call) {
        return IntStream.range(3, call.size())
                .anyMatch(
                        i -> (call.word(i - 1).equals("BY") || call.word(i - 1).equals("GET"))
                                && formsKeysInOtherSlots(call, i));
    }

    /** The text before the star of each BY and GET pattern, with which all keys begin that the pattern forms. */
    public static List<ByteString> prefixesOfPatterns(Arguments call) {
        var prefixes = new ArrayList<ByteString>();
        for (int i = 2; call.hasAfter(i); i++) {
            switch (call.word(i)) {
                case "STORE" -> i++;
                case "BY", "GET" -> {
                    int star = call.bytes(++i)
                            .toString(StandardCharsets.ISO_8859_1)
                            .indexOf('*');
                    if (star >= 0) {
                        prefixes.add(call.bytes(i).substring(0, star));
                    }
                }
                default -> {}
            }
        }
        return prefixes;
    }

    /** Whether a pattern has a star, and lacks the hash tag of the sorted key before the star. */
    private static boolean formsKeysInOtherSlots(Arguments call, int position) {
        String pattern = call.bytes(position).toString(StandardCharsets.ISO_8859_1);
        int star = pattern.indexOf('*');
        int open = pattern.indexOf('{');
        int close = pattern.indexOf('}', open);
        boolean isInSlot = open >= 0 && close > open + 1 && close < star && slotAt(call, position) == slotAt(call, 1);
        return star >= 0 && !isInSlot;
    }

    private static int slotAt(Arguments call, int position) {
        return KeyHash.slotOf(call.bytes(position).toByteArray());
    }

    @Override
    public RedisReply run(KeySpace keys) throws Rejected {
        var elements = sorts ? sorted(keys, load(keys)) : load(keys);
        var page = (isDescending ? Lists.reverse(elements) : elements)
                .stream().skip(offset).limit(limit < 0 ? Long.MAX_VALUE : limit).toList();
        var reply = Replies.array();
        for (var element : page) {
            for (String pattern : gets.isEmpty() ? List.of("#") : gets) {
                var value = Replies.bulkOrNil(lookUp(keys, pattern, element));
                call.hold(value.getText());
                reply.addElements(value);
            }
        }
        if (destination == 0) {
            return reply.build();
        }
        var list = new ListValue(call.replace(keys, destination, ValueType.VALUE_TYPE_LIST));
        reply.getElementsList().forEach(value -> list.push(ListValue.End.RIGHT, value.getText()));
        list.save(KeyspaceEvent.SORTSTORE);
        return Replies.integer(list.size());
    }

    private List<ByteString> load(KeySpace keys) throws Rejected {
        var elements = new ArrayList<ByteString>();
        Predicate<ByteString> add = element -> elements.add(call.hold(element));
        switch (keys.get(call.bytes(1)).map(ValueTypes::of).orElse(ValueType.VALUE_TYPE_LIST)) {
            case VALUE_TYPE_SET -> SetCommands.open(call, keys, 1).visit(ByteString.EMPTY, add);
            case VALUE_TYPE_SORTED_SET ->
                SortedSetCommands.open(call, keys, 1).visit(SortedSetValue.ALL, entry -> add.test(entry.member()));
            default -> {
                var list = ListCommands.open(call, keys, 1);
                list.visit(list.from(ListValue.End.LEFT), add);
            }
        }
        return elements;
    }

    private List<ByteString> sorted(KeySpace keys, List<ByteString> elements) throws Rejected {
        var items = new ArrayList<Item>();
        for (var element : elements) {
            var weight = by.equals("#")
                    ? element
                    : lookUp(keys, by, element).map(call::hold).orElse(null);
            double score = isAlphabetic || weight == null || weight.isEmpty()
                    ? 0
                    : Numbers.score(weight, "ERR One or more scores can't be converted into double");
            items.add(new Item(element, weight, score));
        }
        Comparator<Item> order = isAlphabetic
                ? Comparator.comparing(Item::weight, Comparator.nullsFirst(Elements.ORDER))
                : Comparator.comparingDouble(Item::score);
        items.sort(order.thenComparing(Item::element, Elements.ORDER));
        return Lists.transform(items, Item::element);
    }

    /**
     * Resolves a pattern of BY or GET for one element. The element replaces the first star, and the result is the key
     * of a string. If the pattern ends with {@code ->name}, the key is that of a hash, whose field is read. The pattern
     * {@code #} yields the element itself.
     */
    private static Optional<ByteString> lookUp(KeySpace keys, String pattern, ByteString element) throws Rejected {
        keys.checkTime();
        int star = pattern.indexOf('*');
        if (star < 0) {
            return pattern.equals("#") ? Optional.of(element) : Optional.empty();
        }
        var bytes = ByteString.copyFrom(pattern, StandardCharsets.ISO_8859_1);
        int arrow = pattern.indexOf("->", star);
        boolean isField = arrow >= 0 && arrow + 2 < pattern.length();
        var key = bytes.substring(0, star)
                .concat(element)
                .concat(bytes.substring(star + 1, isField ? arrow : bytes.size()));
        if (!isField) {
            return Strings.getIfString(keys, key);
        }
        var hash = ValueType.VALUE_TYPE_HASH;
        return keys.get(key).filter(value -> ValueTypes.of(value) == hash).isPresent()
                ? new HashValue(Elements.open(keys, key, hash, 0)).get(bytes.substring(arrow + 2))
                : Optional.empty();
    }
}
