package io.aitta.api.http;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import io.aitta.api.ApiException;
import io.aitta.decoders.Hostile;
import io.aitta.decoders.Meter;
import java.util.List;
import org.apache.pekko.util.ByteString;

/** The decoders of the HTTP port, for {@code DecodersTest}. */
public final class HttpDecoders {
    private static final ApiRoute TRANSACTION = ApiRoute.all((method, request, call) -> null).stream()
            .filter(route -> route.name().equals("Transaction"))
            .findAny()
            .orElseThrow();

    private HttpDecoders() {}

    public static void json(String body, Meter meter) {
        var codec = new JsonCodec(TRANSACTION, List.of("default"), List.of());
        var bytes = Hostile.bytes(body);
        meter.check(
                "HTTP body " + Hostile.shown(body),
                body.length(),
                ApiException.class,
                () -> codec.request(bytes, Meter.reservation()));
    }

    public static void framing(String requests, Meter meter) {
        var bytes = ByteString.fromArray(requests.getBytes(ISO_8859_1));
        meter.check("HTTP " + Hostile.shown(requests), bytes.size(), RequestFramer.Violation.class, () -> {
            var framer = new RequestFramer();
            framer.add(bytes);
            // A part is dropped before the next one is read.
            while (framer.next().nonEmpty()) {
                meter.allow(256);
            }
        });
    }
}
