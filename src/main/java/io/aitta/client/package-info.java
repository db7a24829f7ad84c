/**
 * The Java client of Aitta.
 *
 * <p>Create one {@link io.aitta.client.AittaClient} per application, share it between threads, and close it on
 * shutdown:
 *
 * <pre>{@code
 * AittaClient client = AittaClient.builder()
 *         .endpoints("127.0.0.1:7400,127.0.0.1:7410,127.0.0.1:7420")
 *         .deadline(Duration.ofSeconds(2))
 *         .build();
 * }</pre>
 *
 * <p>An {@link io.aitta.client.AittaTable} reads and writes keys. Each call returns an
 * {@link io.aitta.client.AittaFuture} immediately. Wait for it, or continue when it completes:
 *
 * <pre>{@code
 * AittaTable table = client.table("default");
 * table.set("greeting", "hello").await();
 * table.append("greeting", ", world").await();
 * table.expire("greeting", Duration.ofMinutes(10)).await();
 * long visits = table.increment("visits", 1).await().value();
 *
 * table.get("greeting")
 *         .thenAccept(found -> found.ifPresent(value -> System.out.println(value.utf8())))
 *         .join();
 * }</pre>
 *
 * <p>Callbacks run on an {@linkplain io.aitta.client.AittaClient.Builder#callbackExecutor executor}, and may block. A
 * {@link io.aitta.client.TypedTable} stores objects instead of bytes. A {@link io.aitta.client.Scan} and a {@link
 * io.aitta.client.ChangeFeed} are also publishers of reactive streams. {@link io.aitta.client.Mutex} and
 * {@link io.aitta.client.Election} use the lock service of the nodes.
 *
 * <p>A write can depend on a condition:
 *
 * <pre>{@code
 * SetOptions ifNew = SetOptions.DEFAULT.onlyIf(Condition.absent()).expiringAfter(Duration.ofDays(1));
 * if (!table.set("invitation:ann", "sent", ifNew).await().applied()) {
 *     System.out.println("already invited");
 * }
 * }</pre>
 *
 * <p>A transaction changes any keys together. It is fastest if they have the same hash tag, the text in braces:
 *
 * <pre>{@code
 * TransactionResult moved = table.transaction(Transaction.builder()
 *                 .when("{bank}:alice", Condition.hasValue("100"))
 *                 .then(Operation.increment("{bank}:alice", -30), Operation.increment("{bank}:bob", 30))
 *                 .otherwise(Operation.get("{bank}:alice"))
 *                 .build())
 *         .await();
 * if (moved.succeeded()) {
 *     System.out.println("bob has " + moved.incremented(1).value());
 * }
 * }</pre>
 *
 * <p>{@link io.aitta.client.AittaTable#transact} runs a function as a transaction, a {@link io.aitta.client.Snapshot}
 * reads one state of a whole table, and the keys of a {@link io.aitta.client.KeyLease} or a
 * {@link io.aitta.client.Registration} vanish with their process.
 *
 * <p>One call can read or write multiple keys across partitions. Each key has its own outcome:
 *
 * <pre>{@code
 * for (ReadOutcome outcome : table.multiGet("a", "b").await()) {
 *     if (outcome instanceof ReadOutcome.Found found) {
 *         System.out.println(found.value().utf8());
 *     }
 * }
 * }</pre>
 *
 * <p>A read sees every write that was acknowledged before it. Weaker reads can be served by any replica:
 *
 * <pre>{@code
 * table.withConsistency(Consistency.SESSION).get("greeting").await();
 * table.withConsistency(Consistency.eventual(Duration.ofSeconds(5))).exists("greeting").await();
 * }</pre>
 *
 * <p>The client retries where that is safe. A call that still fails throws one of three kinds of {@link
 * io.aitta.client.AittaException}:
 *
 * <pre>{@code
 * try {
 *     table.set("a", "1").await();
 * } catch (AittaException.Rejected rejected) {
 *     System.err.println("rejected: " + rejected.getMessage());
 * } catch (AittaException.Unavailable unavailable) {
 *     System.err.println("not now, nothing was written: " + unavailable.getMessage());
 * } catch (AittaException.OutcomeUnknown unknown) {
 *     System.err.println("it may have been written: " + unknown.getMessage());
 * }
 * }</pre>
 *
 * <p>Inside, {@code Router} chooses the node for a request, {@code RetryingInvoker} decides whether it may be retried,
 * {@code Transactor} whether a function runs again, {@code LockWait} how long to wait for a lock, and {@code Renewals}
 * when a lease is renewed or lost. Only {@code Callbacks} runs the application's listeners. Jackson and Micrometer are optional, so
 * only one class may use each.
 */
package io.aitta.client;
