import io.aitta.client.AittaClient;
import io.aitta.client.WatchTarget;
import java.time.Duration;

/** The program of docs/start/tutorial.md. It sells items until somebody sets the key "closed", and then checks its books. */
class Shop {
    private static final int ITEMS = 100;

    public static void main(String[] args) {
        // Aitta's own jars include Logback, which would otherwise print gRPC's debug messages.
        System.setProperty("logback.configurationFile", "aitta-logback.xml");
        var builder = AittaClient.builder().endpoints("127.0.0.1:7400,127.0.0.1:7410,127.0.0.1:7420");
        try (var client = builder.deadline(Duration.ofMinutes(1)).build()) {
            var table = client.table("shop");
            long sold = 0;
            try (var closed = table.watch(WatchTarget.key("closed"))) {
                closed.standing().toCompletableFuture().join();
                while (closed.poll(Duration.ofMillis(10)).isEmpty()) {
                    // No retries here: the client repeats a request whose node fails, and the cluster applies it once.
                    table.increment("sold:" + sold % ITEMS, 1).await();
                    sold++;
                }
            }
            long stored = 0;
            for (int item = 0; item < ITEMS; item++) {
                stored += table.get("sold:" + item).await().map(value -> Long.parseLong(value.utf8())).orElse(0L);
            }
            System.out.println("sold " + sold + " items, the counters differ by " + (stored - sold));
        }
    }
}
