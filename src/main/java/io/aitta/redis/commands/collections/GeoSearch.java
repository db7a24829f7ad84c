package io.aitta.redis.commands.collections;

import static io.aitta.redis.commands.DataCommand.Access.GROW;
import static io.aitta.redis.commands.DataCommand.Access.READ;
import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.Rejected;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.ValueType;
import io.aitta.redis.commands.Aggregate;
import io.aitta.redis.commands.DataCommand.Action;
import io.aitta.redis.commands.Invocation;
import io.aitta.redis.commands.Keys;
import io.aitta.redis.commands.Numbers;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Registry;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.types.SortedSetValue;
import io.aitta.redis.types.SortedSetValue.Entry;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/** GEOSEARCH, GEORADIUS and their variants. They read the nine cells around the center, and sort in memory. */
final class GeoSearch implements Action {
    private record Match(Entry entry, double meters) {}

    private static final Comparator<Match> NEAREST = Comparator.comparingDouble(Match::meters);

    private final Invocation call;
    private final boolean isSearch;
    private final Set<String> with = new HashSet<>();

    /**
     * The positions of the source key and the destination key among the arguments. {@code destination} is 0 if the
     * result is not stored.
     */
    private int source = 1;

    private int destination;

    /** The center of the search is given either as a point or as a member of the set. The other field is null. */
    private @Nullable GeoPoint point;

    private @Nullable ByteString member;

    /**
     * The radius of a circle, or the width and height of a box, in units of {@link #unitMeters}. Null until the shape
     * has been parsed, and for a polygon.
     */
    private double @Nullable [] sizes;

    /**
     * The shape of BYPOLYGON; null for other shapes. A polygon defines its own center, and its distances are in meters.
     */
    private @Nullable GeoPolygon polygon;

    private double unitMeters = 1;
    private @Nullable Comparator<Match> order;
    private long count;
    private boolean takesAny;
    private boolean storesDistance;

    static void register(Registry registry) {
        registry.add("georadius", -6, GROW, storingFrom(6), call -> radius(call, false, true));
        registry.add("georadius_ro", -6, READ, Keys.ONE, call -> radius(call, false, false));
        registry.add("georadiusbymember", -5, GROW, storingFrom(5), call -> radius(call, true, true));
        registry.add("georadiusbymember_ro", -5, READ, Keys.ONE, call -> radius(call, true, false));
        registry.add("geosearch", -7, READ, Keys.ONE, call -> search(call, false));
        registry.add("geosearchstore", -8, GROW, Keys.TWO, call -> search(call, true));
    }

    private static Keys storingFrom(int firstOption) {
        return Keys.ONE.and(Keys.found(call -> {
            List<Integer> found = List.of();
            for (int i = firstOption; call.hasAfter(i); i++) {
                found = call.word(i).equals("STORE") || call.word(i).equals("STOREDIST") ? List.of(++i) : found;
            }
            return found;
        }));
    }

    private GeoSearch(Invocation call, boolean isSearch) {
        this.call = call;
        this.isSearch = isSearch;
    }

    private static Action radius(Invocation call, boolean byMember, boolean mayStore) {
        var search = new GeoSearch(call, false);
        search.member = byMember ? call.bytes(2) : null;
        search.point = byMember ? null : GeoCommands.point(call, 2);
        return search.readOptions(search.readShape(byMember ? 3 : 4, "radius") + 1, mayStore);
    }

    private static Action search(Invocation call, boolean stores) {
        var search = new GeoSearch(call, true);
        search.destination = stores ? 1 : 0;
        search.source = search.destination + 1;
        return search.readOptions(search.source + 1, false);
    }

    /** Reads one size for each of the names, and then the unit. Returns the position of the unit. */
    private int readShape(int position, String... names) {
        sizes = new double[names.length];
        for (int i = 0; i < names.length; i++) {
            sizes[i] = Numbers.score(call.bytes(position + i), "ERR need numeric " + names[i]);
            if (sizes[i] < 0) {
                throw new RedisException("ERR " + (isBox() ? "height or width" : "radius") + " cannot be negative");
            }
        }
        unitMeters = GeoCommands.unitMeters(call, position + names.length);
        return position + names.length;
    }

    private boolean isBox() {
        return sizes != null && sizes.length == 2;
    }

    private Action readOptions(int from, boolean mayStore) {
        for (int i = from; i < call.size(); i++) {
            String option = call.word(i);
            int left = call.size() - i - 1;
            if (Set.of("WITHDIST", "WITHHASH", "WITHCOORD").contains(option)) {
                with.add(option);
            } else if (option.equals("ANY")) {
                takesAny = true;
            } else if (option.equals("ASC") || option.equals("DESC")) {
                order = option.equals("ASC") ? NEAREST : NEAREST.reversed();
            } else if (option.equals("COUNT") && left > 0) {
                count = call.integer(++i);
                require(count > 0, "COUNT must be > 0");
            } else if (mayStore && left > 0 && (option.equals("STORE") || option.equals("STOREDIST"))) {
                storesDistance = option.equals("STOREDIST");
                destination = ++i;
            } else {
                require(isSearch, "syntax error");
                i = readSearchOption(option, i, left);
            }
        }
        require(
                destination == 0 || with.isEmpty(),
                (isSearch ? "GEOSEARCHSTORE" : "STORE option in GEORADIUS")
                        + " is not compatible with WITHDIST, WITHHASH and WITHCOORD options");
        if (polygon != null) {
            require(point == null && member == null && sizes == null, "syntax error");
            point = polygon.center();
        }
        require(
                point != null || member != null,
                "exactly one of FROMMEMBER or FROMLONLAT can be specified for " + call.text(0));
        require(
                sizes != null || polygon != null,
                "exactly one of BYRADIUS and BYBOX can be specified for " + call.text(0));
        require(count > 0 || !takesAny, "the ANY argument requires COUNT argument");
        order = order == null && count > 0 && !takesAny ? NEAREST : order;
        count = count == 0 ? Long.MAX_VALUE : count;
        return this;
    }

    /**
     * Reads an option that only GEOSEARCH and GEOSEARCHSTORE have. Returns the position of the option's last argument.
     */
    private int readSearchOption(String option, int at, int left) {
        if (option.equals("STOREDIST") && destination > 0) {
            storesDistance = true;
            return at;
        } else if (option.equals("FROMMEMBER") && left >= 1 && point == null) {
            member = call.bytes(at + 1);
            return at + 1;
        } else if (option.equals("FROMLONLAT") && left >= 2 && member == null) {
            point = GeoCommands.point(call, at + 1);
            return at + 2;
        } else if (option.equals("BYRADIUS") && left >= 2 && !isBox()) {
            return readShape(at + 1, "radius");
        } else if (option.equals("BYBOX") && left >= 3 && (sizes == null || isBox())) {
            return readShape(at + 1, "width", "height");
        } else if (option.equals("BYPOLYGON") && left >= 2 && polygon == null) {
            return readPolygon(at + 1, left - 1);
        }
        throw RedisException.syntax();
    }

    /** Reads the number of vertices and their coordinates. Returns the position of the last latitude. */
    private int readPolygon(int countAt, int left) {
        long vertices = call.integer(countAt, "invalid number of vertices");
        require(vertices >= 3 && vertices <= left / 2, "GEOSEARCH BYPOLYGON must have at least 3 vertices");
        polygon = new GeoPolygon(IntStream.range(0, (int) vertices)
                .mapToObj(vertex -> GeoCommands.point(call, countAt + 1 + 2 * vertex))
                .toList());
        return countAt + 2 * (int) vertices;
    }

    private static void require(boolean condition, String error) {
        if (!condition) {
            throw new RedisException("ERR " + error);
        }
    }

    @Override
    public RedisReply run(KeySpace keys) throws Rejected {
        var set = SortedSetCommands.open(call, keys, source);
        var matches = set.size() == 0 ? List.<Match>of() : find(set);
        if (destination == 0) {
            var reply = new Aggregate(call, Replies.array());
            matches.forEach(match -> reply.add(describe(match)));
            return reply.build();
        }
        var stored = new SortedSetValue(call.replace(keys, destination, ValueType.VALUE_TYPE_SORTED_SET));
        matches.forEach(match -> stored.insert(
                storesDistance ? new Entry(match.entry.member(), match.meters / unitMeters) : match.entry));
        stored.save(isSearch ? KeyspaceEvent.GEOSEARCHSTORE : KeyspaceEvent.GEORADIUSSTORE);
        return Replies.integer(matches.size());
    }

    private List<Match> find(SortedSetValue set) {
        var center = point != null
                ? point
                : GeoPoint.ofScore(set.score(requireNonNull(member))
                        .orElseThrow(() -> new RedisException("ERR could not decode requested zset member")));
        var matches = new ArrayList<Match>();
        for (var cell : cells(center)) {
            var scores = SortedSetValue.byScore((double) cell.firstScore(), false, (double) cell.endScore(), true);
            set.visit(scores, entry -> {
                var at = GeoPoint.ofScore(entry.score());
                if (isInShape(center, at)) {
                    call.hold(entry.member());
                    matches.add(new Match(entry, center.metersTo(at)));
                }
                // Prune as the search goes, so that finding the nearest few of very many members takes little memory.
                if (matches.size() / 2 > count) {
                    keepBest(matches);
                }
                return !takesAny || matches.size() < count;
            });
            if (takesAny && matches.size() >= count) {
                break;
            }
        }
        keepBest(matches);
        return matches;
    }

    private Set<GeoPoint.Cell> cells(GeoPoint center) {
        return polygon != null
                ? polygon.cells()
                : center.cellsAround(
                        halfWidth(), halfHeight(), isBox() ? Math.hypot(halfWidth(), halfHeight()) : halfWidth());
    }

    private boolean isInShape(GeoPoint center, GeoPoint at) {
        if (polygon != null) {
            return polygon.contains(at);
        }
        var bend = new GeoPoint(center.longitude(), at.latitude());
        return isBox()
                ? center.metersTo(bend) <= halfHeight() && at.metersTo(bend) <= halfWidth()
                : center.metersTo(at) <= halfWidth();
    }

    /** Half the width of the box, or the radius of the circle, in meters. */
    private double halfWidth() {
        return sizes()[0] * unitMeters / sizes().length;
    }

    private double halfHeight() {
        return sizes()[sizes().length - 1] * unitMeters / sizes().length;
    }

    private double[] sizes() {
        return requireNonNull(sizes, "a polygon has no sizes");
    }

    private void keepBest(List<Match> matches) {
        if (order != null) {
            matches.sort(order);
        }
        if (matches.size() > count) {
            matches.subList((int) count, matches.size()).clear();
            call.releaseHeld();
            matches.forEach(match -> call.hold(match.entry.member()));
        }
    }

    private RedisReply describe(Match match) {
        var parts = Replies.array().addElements(Replies.bulk(match.entry.member()));
        if (with.contains("WITHDIST")) {
            parts.addElements(GeoCommands.distance(match.meters / unitMeters));
        }
        if (with.contains("WITHHASH")) {
            parts.addElements(Replies.integer((long) match.entry.score()));
        }
        if (with.contains("WITHCOORD")) {
            parts.addElements(GeoCommands.coordinates(GeoPoint.ofScore(match.entry.score())));
        }
        return with.isEmpty() ? parts.getElements(0) : parts.build();
    }
}
