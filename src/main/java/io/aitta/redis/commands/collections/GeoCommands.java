package io.aitta.redis.commands.collections;

import static io.aitta.redis.commands.DataCommand.Access.GROW;
import static io.aitta.redis.commands.DataCommand.Access.READ;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.Aggregate;
import io.aitta.redis.commands.Arguments;
import io.aitta.redis.commands.DataCommand.Action;
import io.aitta.redis.commands.Invocation;
import io.aitta.redis.commands.Keys;
import io.aitta.redis.commands.Numbers;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Registry;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.types.SortedSetValue.Entry;
import java.math.BigDecimal;
import java.math.RoundingMode;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.Locale;
import java.util.Set;
import java.util.function.Function;

/** Commands on sorted sets whose scores are {@link GeoPoint}s. See also {@link GeoSearch}. */
public final class GeoCommands {
    private GeoCommands() {}

    public static void register(Registry registry) {
        registry.add("geoadd", -5, GROW, Keys.ONE, GeoCommands::add);
        registry.add("geodist", -4, READ, Keys.ONE, GeoCommands::distance);
        registry.add("geohash", -2, READ, Keys.ONE, call -> each(call, at -> Replies.bulk(at.geohash()), Replies.NIL));
        registry.add("geopos", -2, READ, Keys.ONE, call -> each(call, GeoCommands::coordinates, Replies.NIL_ARRAY));
        GeoSearch.register(registry);
    }

    private static Action add(Invocation call) {
        var options = new HashSet<String>();
        int first = 2;
        while (first < call.size() && Set.of("NX", "XX", "CH").contains(call.word(first))) {
            options.add(call.word(first++));
        }
        if (first == call.size() || (call.size() - first) % 3 != 0 || options.containsAll(Set.of("NX", "XX"))) {
            throw RedisException.syntax();
        }
        var entries = new ArrayList<Entry>();
        for (int i = first; i < call.size(); i += 3) {
            entries.add(new Entry(call.newMember(i + 2), point(call, i).score()));
        }
        return SortedSetCommands.add(call, options, entries);
    }

    private static Action distance(Invocation call) {
        call.requireAtMost(5);
        double unit = call.size() == 5 ? unitMeters(call, 4) : 1;
        return keys -> {
            var set = SortedSetCommands.open(call, keys, 1);
            var to = set.score(call.bytes(3)).map(GeoPoint::ofScore);
            return set.score(call.bytes(2))
                    .flatMap(from -> to.map(GeoPoint.ofScore(from)::metersTo))
                    .map(meters -> distance(meters / unit))
                    .orElse(Replies.NIL);
        };
    }

    private static Action each(Invocation call, Function<GeoPoint, RedisReply> present, RedisReply missing) {
        return keys -> {
            var set = SortedSetCommands.open(call, keys, 1);
            var reply = new Aggregate(call, Replies.array());
            call.from(2)
                    .forEach(member -> reply.add(set.score(member)
                            .map(GeoPoint::ofScore)
                            .map(present)
                            .orElse(missing)));
            return reply.build();
        };
    }

    static GeoPoint point(Arguments call, int position) {
        double longitude = Numbers.score(call.bytes(position), "ERR value is not a valid float");
        double latitude = Numbers.score(call.bytes(position + 1), "ERR value is not a valid float");
        if (Math.abs(longitude) > GeoPoint.MAX_LONGITUDE || Math.abs(latitude) > GeoPoint.MAX_LATITUDE) {
            throw new RedisException(
                    String.format(Locale.ROOT, "ERR invalid longitude,latitude pair %f,%f", longitude, latitude));
        }
        return new GeoPoint(longitude, latitude);
    }

    static double unitMeters(Arguments call, int position) {
        return switch (call.word(position)) {
            case "M" -> 1;
            case "KM" -> 1000;
            case "FT" -> 0.3048;
            case "MI" -> 1609.34;
            default -> throw new RedisException("ERR unsupported unit provided. please use M, KM, FT, MI");
        };
    }

    static RedisReply distance(double distance) {
        return Replies.bulk(
                new BigDecimal(distance).setScale(4, RoundingMode.HALF_EVEN).toPlainString());
    }

    static RedisReply coordinates(GeoPoint point) {
        return Replies.array(degrees(point.longitude()), degrees(point.latitude()));
    }

    /** Formats a coordinate with up to 17 decimals, as Redis 7 does. */
    private static RedisReply degrees(double degrees) {
        var rounded =
                new BigDecimal(degrees).setScale(17, RoundingMode.HALF_EVEN).stripTrailingZeros();
        return Replies.of(RedisReply.Kind.DOUBLE)
                .setText(ByteString.copyFromUtf8(rounded.toPlainString()))
                .build();
    }
}
