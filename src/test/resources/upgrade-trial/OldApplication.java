import io.aitta.client.AittaClient;
import io.aitta.client.Operation;
import io.aitta.proto.v1.GetTopologyRequest;
import io.aitta.proto.v1.Table;
import java.time.Duration;

/**
 * An application that the upgrade trial compiles and runs with the Java client of the previous release. It holds a lock, and
 * uses the table TABLE until it reads a line. It prints a line for each pass, and exits with 1 after any failure.
 */
public class OldApplication {
    public static void main(String[] arguments) throws Exception {
        try (var client = AittaClient.builder()
                .endpoints(System.getenv("AITTA_ENDPOINTS"))
                .token(System.getenv("TOKEN"))
                .deadline(Duration.ofSeconds(15))
                .build()) {
            var table = client.table(System.getenv("TABLE"));
            var tables = client.admin().getTopology(GetTopologyRequest.getDefaultInstance()).getTablesList();
            System.out.println("sees " + tables.stream().map(Table::getName).toList());
            try (var lease = table.mutex(System.getenv("LOCK")).withLease(Duration.ofSeconds(30)).acquire()) {
                System.out.println("token " + lease.token());
                long count = table.increment("count", 0).await().value();
                while (System.in.available() == 0) {
                    check(table.increment("count", 1).await().value() == ++count, "an increment counts once");
                    // The keys lie in all partitions.
                    String key = "key-" + count % 64;
                    String value = Long.toString(count);
                    var fenced = lease.ifHeld().then(Operation.set(key, value)).build();
                    check(table.transaction(fenced).await().succeeded() && lease.isHeld(), "the lock is held");
                    check(table.get(key).await().orElseThrow().utf8().equals(value), "a write is read");
                    System.out.println("pass " + count);
                    Thread.sleep(200);
                }
            }
        } catch (Exception | AssertionError failure) {
            failure.printStackTrace();
            System.exit(1);
        }
        System.exit(0);
    }

    private static void check(boolean holds, String what) {
        if (!holds) {
            throw new AssertionError("it is not true that " + what);
        }
    }
}
