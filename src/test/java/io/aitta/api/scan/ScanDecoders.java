package io.aitta.api.scan;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.FakeTopology;
import io.aitta.api.OpenServer;
import io.aitta.api.RoutingTable;
import io.aitta.common.SlotRange;
import io.aitta.decoders.Hostile;
import io.aitta.decoders.Meter;
import io.aitta.proto.v1.KeyRange;
import java.nio.ByteBuffer;
import java.util.zip.CRC32C;

/** The decoder of scan cursors, for {@code DecodersTest}. */
public final class ScanDecoders {
    private ScanDecoders() {}

    public static void cursor(Hostile hostile, Meter meter) {
        var table = new RoutingTable(FakeTopology.of(3, "default", 16)).table("default");
        var range = ResolvedRange.of(KeyRange.getDefaultInstance(), table, OpenServer.LIMITS);
        var valid = new Cursor(SlotRange.ALL, Hostile.bytes("k"), 3, "n1/1").encode(table, range);
        byte[] body = hostile.binary(valid.substring(5).toString(ISO_8859_1)).getBytes(ISO_8859_1);
        var crc = new CRC32C();
        crc.update(valid.byteAt(0));
        crc.update(body);
        var forged = ByteString.copyFrom(ByteBuffer.allocate(5 + body.length)
                .put(valid.byteAt(0))
                .putInt((int) crc.getValue())
                .put(body)
                .flip());
        meter.check("a scan cursor", forged.size(), ApiException.class, () -> Cursor.decode(forged, table, range));
    }
}
