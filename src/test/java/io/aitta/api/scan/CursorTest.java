package io.aitta.api.scan;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.FakeTopology;
import io.aitta.api.OpenServer;
import io.aitta.api.RoutingTable;
import io.aitta.api.TableRoutes;
import io.aitta.common.SlotRange;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.KeyRange;
import net.jqwik.api.Assume;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.IntRange;
import net.jqwik.api.constraints.Size;

class CursorTest {
    private static final TableRoutes TABLE = new RoutingTable(FakeTopology.of(3, "default", 16)).table("default");
    private static final ResolvedRange PART = part("");
    private static final SlotRange SLOTS = SlotRange.ofBuckets(3, 200);

    @Property
    void aCursorSurvivesEncoding(@ForAll @IntRange(max = 15) int partition, @ForAll byte[] after) {
        var cursor = new Cursor(SLOTS, ByteString.copyFrom(after), partition, "n1/12345");
        assertThat(Cursor.decode(cursor.encode(TABLE, PART), TABLE, PART)).isEqualTo(cursor);
        var beginning = new Cursor(SLOTS, null, partition, "");
        assertThat(Cursor.decode(beginning.encode(TABLE, PART), TABLE, PART)).isEqualTo(beginning);
    }

    @Property
    void bytesThatAreNotACursorAreRejected(@ForAll byte[] bytes) {
        rejects(bytes, PART);
    }

    @Property
    void aCursorThatWasChangedIsRejected(
            @ForAll @Size(max = 40) byte[] after, @ForAll int position, @ForAll byte other) {
        byte[] bytes = new Cursor(SLOTS, ByteString.copyFrom(after), 3, "n1/12345")
                .encode(TABLE, PART)
                .toByteArray();
        int at = Math.floorMod(position, bytes.length);
        Assume.that(bytes[at] != other);
        bytes[at] = other;
        rejects(bytes, PART);
    }

    @Property
    void aTruncatedCursorIsRejected(@ForAll @Size(max = 40) byte[] after, @ForAll int length) {
        byte[] bytes = new Cursor(SLOTS, ByteString.copyFrom(after), 3, "n1/12345")
                .encode(TABLE, PART)
                .toByteArray();
        rejects(java.util.Arrays.copyOf(bytes, Math.floorMod(length, bytes.length)), PART);
    }

    @Property(tries = 50)
    void aCursorOfAnotherRangeTableOrPartitionIsRejected(@ForAll @IntRange(min = 256) int beyond) {
        var cursor = new Cursor(SLOTS, ByteString.copyFromUtf8("k"), 3, "n1/1");
        rejects(cursor.encode(TABLE, PART).toByteArray(), part("k"));
        rejects(cursor.encode(TABLE, PART).toByteArray(), PART.inKeyOrder(false, false));
        byte[] ascending = cursor.encode(TABLE, PART.inKeyOrder(false, false)).toByteArray();
        rejects(ascending, PART.inKeyOrder(true, false));
        rejects(ascending, PART.inKeyOrder(false, true));
        rejects(Cursor.at(SLOTS, null).encode(TABLE, part("{t}")).toByteArray(), part("{t}"));
        rejects(cursor.encode(table("test", 2), PART).toByteArray(), PART);
        rejects(cursor.encode(table("another cluster", 1), PART).toByteArray(), PART);
        rejects(new Cursor(SLOTS, null, beyond, "").encode(TABLE, PART).toByteArray(), PART);
        rejects(new Cursor(SLOTS, null, -beyond, "").encode(TABLE, PART).toByteArray(), PART);
        rejects(
                new Cursor(SLOTS, ByteString.copyFromUtf8("a"), 3, "")
                        .encode(TABLE, part("k"))
                        .toByteArray(),
                part("k"));
    }

    private static TableRoutes table(String cluster, long epoch) {
        var topology = FakeTopology.of(3, "default", 16).toBuilder().setClusterId(cluster);
        topology.getTablesBuilder(0).setCreatedEpoch(epoch);
        return new RoutingTable(topology.build()).table("default");
    }

    private static void rejects(byte[] bytes, ResolvedRange part) {
        assertThatThrownBy(() -> Cursor.decode(ByteString.copyFrom(bytes), TABLE, part))
                .isInstanceOfSatisfying(
                        ApiException.class,
                        rejected -> assertThat(rejected.reason()).isEqualTo(ErrorReason.BAD_CURSOR));
    }

    private static ResolvedRange part(String prefix) {
        return ResolvedRange.of(
                KeyRange.newBuilder().setPrefix(ByteString.copyFromUtf8(prefix)).build(), TABLE, OpenServer.LIMITS);
    }
}
