package io.aitta.api.watch;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import com.google.common.hash.Hashing;
import com.google.common.primitives.Ints;
import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.FakeTopology;
import io.aitta.api.RoutingTable;
import io.aitta.api.WatchPosition;
import io.aitta.api.WatchToken;
import io.aitta.common.SlotRange;
import io.aitta.decoders.Hostile;
import io.aitta.decoders.Meter;
import java.util.List;

/** The decoder of watch tokens, for {@code DecodersTest}. */
public final class WatchDecoders {
    private WatchDecoders() {}

    public static void token(Hostile hostile, Meter meter) {
        var table = new RoutingTable(FakeTopology.of(3, "default", 16)).table("default");
        var valid = new WatchToken(table, List.of(new WatchPosition(0, SlotRange.ALL, 7))).encode();
        String body = hostile.binary(valid.substring(5).toString(ISO_8859_1));
        int checksum =
                Hashing.crc32c().hashString("default\0" + body, ISO_8859_1).asInt();
        var forged = valid.substring(0, 1)
                .concat(ByteString.copyFrom(Ints.toByteArray(checksum)))
                .concat(Hostile.bytes(body));
        meter.check("a watch token", forged.size(), ApiException.class, () -> WatchToken.decode(forged, table));
    }
}
