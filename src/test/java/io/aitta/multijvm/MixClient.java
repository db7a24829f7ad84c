package io.aitta.multijvm;

import static io.aitta.multijvm.Load.bytes;

import io.aitta.client.AittaException;
import io.aitta.client.AittaTable;
import io.aitta.client.Condition;
import io.aitta.client.Consistency;
import io.aitta.client.SetOptions;
import io.aitta.client.Transaction;
import io.aitta.client.TransactionResult;
import io.aitta.client.VersionedValue;
import io.aitta.history.History;
import io.aitta.history.Operation;
import io.aitta.history.Response;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * Runs all kinds of operations on a few groups of three keys, and records them: strong reads, sets with and without a time
 * to live, compare-and-set by value and by version, appends, increments, deletes, and transactions on all keys of a group.
 * Every value is written only once, so a value identifies its write.
 */
final class MixClient implements Load.Client {
    private static final int GROUPS = 4;
    private static final int LONGEST_TIME_TO_LIVE_MILLIS = 1_500;

    private final String name;
    private final AittaTable keys;
    private final Random random;
    private final History history;
    private final Told told;
    private final Consumer<String> failures;
    /** The last value that this client has seen of each key. If there is none, it expects the key to be absent. */
    private final Map<String, VersionedValue> seen = new HashMap<>();

    /**
     * Whether the outcome of the last write is unknown. If so, this client writes nothing until a read succeeds, because a
     * history with many unknown writes takes too long to check.
     */
    private boolean isUnsure;

    MixClient(String name, AittaTable table, Random random, History history, Told told, Consumer<String> failures) {
        this.name = name;
        this.keys = table.withConsistency(Consistency.STRONG);
        this.random = random;
        this.history = history;
        this.told = told;
        this.failures = failures;
    }

    @Override
    public boolean step(int i) {
        String tag = "{mix-" + random.nextInt(GROUPS) + "}";
        String text = tag + "text";
        String other = tag + "other";
        String number = tag + "number";
        String any = random.nextBoolean() ? text : other;
        String value = name + "/" + i + ";";
        if (isUnsure) {
            return get(any);
        }
        int dice = random.nextInt(30);
        if (dice < 9) {
            return get(dice < 3 ? number : any);
        } else if (dice < 12) {
            return set(any, value);
        } else if (dice < 14) {
            return setForSomeTime(any, value);
        } else if (dice < 16) {
            return exchange(other, value);
        } else if (dice < 18) {
            return exchangeVersion(text, value);
        } else if (dice < 20) {
            return append(any, value);
        } else if (dice < 22) {
            return increment(number, 1 + random.nextInt(9));
        } else if (dice < 23) {
            return delete(random.nextInt(4) == 0 ? number : any);
        } else if (dice < 25) {
            return expire(other, dice == 23 ? Duration.ZERO : someTime());
        } else if (dice < 27) {
            return readAll(text, other, number);
        }
        return writeAll(text, other, number, value);
    }

    private Duration someTime() {
        return Duration.ofMillis(1 + random.nextInt(LONGEST_TIME_TO_LIVE_MILLIS));
    }

    // ---- one key ------------------------------------------------------------------------------------------------

    private boolean get(String key) {
        return record(
                new Operation.Get(key), () -> saw(key, keys.get(bytes(key)).await()));
    }

    private boolean set(String key, String value) {
        return record(Operation.set(key, value), () -> {
            told.holds(key, keys.set(bytes(key), bytes(value)).await(), value);
            return Response.NOTHING;
        });
    }

    private boolean setForSomeTime(String key, String value) {
        var time = someTime();
        return record(new Operation.Put(key, value, time.toNanos()), () -> {
            var result = keys.set(bytes(key), bytes(value), SetOptions.DEFAULT.expiringAfter(time))
                    .await();
            told.holds(key, result.version(), value);
            return Response.NOTHING;
        });
    }

    private boolean exchange(String key, String value) {
        var expected = seenValue(key);
        return record(new Operation.Cas(key, expected, value), () -> exchange(key, value, condition(expected)));
    }

    /**
     * Equivalent to comparing the value: every value is written only once, and no operation changes only the time to live of
     * this key.
     */
    private boolean exchangeVersion(String key, String value) {
        var version = Condition.hasVersion(seen.containsKey(key) ? seen.get(key).version() : 0);
        return record(new Operation.Cas(key, seenValue(key), value), () -> exchange(key, value, version));
    }

    private Response exchange(String key, String value, Condition condition) {
        var result = keys.set(bytes(key), bytes(value), SetOptions.DEFAULT.onlyIf(condition))
                .await();
        if (result.applied()) {
            told.holds(key, result.version(), value);
        }
        return Response.did(result.applied());
    }

    private boolean append(String key, String suffix) {
        return record(new Operation.Append(key, suffix), () -> {
            var result = keys.append(bytes(key), bytes(suffix)).await();
            told.wrote(key, result.version());
            return new Response.Length(result.length());
        });
    }

    private boolean increment(String key, long amount) {
        return record(new Operation.Increment(key, amount), () -> {
            var result = keys.increment(bytes(key), amount).await();
            return incremented(key, result.version(), result.value());
        });
    }

    private Response incremented(String key, long version, long value) {
        told.holds(key, version, Long.toString(value));
        return Response.value(Long.toString(value));
    }

    private boolean delete(String key) {
        return record(
                new Operation.Delete(key),
                () -> Response.did(keys.delete(bytes(key)).await()));
    }

    private boolean expire(String key, Duration time) {
        return record(
                new Operation.Expire(key, time.toNanos()),
                () -> Response.did(
                        time.isZero()
                                ? keys.persist(bytes(key)).await()
                                : keys.expire(bytes(key), time).await()));
    }

    // ---- keys together ------------------------------------------------------------------------------------------

    private boolean readAll(String text, String other, String number) {
        var all = List.of(text, other, number);
        var reads = all.stream().<Operation>map(Operation.Get::new).toList();
        return record(new Operation.Transaction(List.of(), reads, List.of()), () -> {
            var result = keys.transaction(Transaction.of(all.stream()
                            .map(key -> io.aitta.client.Operation.get(bytes(key)))
                            .toArray(io.aitta.client.Operation[]::new)))
                    .await();
            var responses = new ArrayList<Response>();
            for (int i = 0; i < all.size(); i++) {
                responses.add(saw(all.get(i), result.got(i)));
            }
            return new Response.Steps(true, responses);
        });
    }

    private boolean writeAll(String text, String other, String number, String value) {
        var expected = seenValue(text);
        var operation = new Operation.Transaction(
                List.of(new Operation.Compare(text, expected)),
                List.of(
                        Operation.set(text, value),
                        new Operation.Append(other, value),
                        new Operation.Increment(number, 1),
                        new Operation.Get(other)),
                List.of(new Operation.Get(text), new Operation.Delete(other)));
        var transaction = Transaction.builder()
                .when(bytes(text), condition(expected))
                .then(
                        io.aitta.client.Operation.set(bytes(text), bytes(value)),
                        io.aitta.client.Operation.append(bytes(other), bytes(value)),
                        io.aitta.client.Operation.increment(bytes(number), 1),
                        io.aitta.client.Operation.get(bytes(other)))
                .otherwise(io.aitta.client.Operation.get(bytes(text)), io.aitta.client.Operation.delete(bytes(other)))
                .build();
        return record(operation, () -> {
            var result = keys.transaction(transaction).await();
            return result.succeeded() ? wroteAll(text, other, number, value, result) : didNot(text, result);
        });
    }

    private Response wroteAll(String text, String other, String number, String value, TransactionResult result) {
        told.holds(text, result.version(), value);
        var appended = result.appended(1);
        var incremented = result.incremented(2);
        return new Response.Steps(
                true,
                List.of(
                        Response.NOTHING,
                        new Response.Length(appended.length()),
                        incremented(number, incremented.version(), incremented.value()),
                        saw(other, result.got(3))));
    }

    private Response didNot(String text, TransactionResult result) {
        boolean existed = result.step(1, TransactionResult.Step.Deleted.class).existed();
        return new Response.Steps(false, List.of(saw(text, result.got(0)), Response.did(existed)));
    }

    // ---- the record ---------------------------------------------------------------------------------------------

    private Optional<String> seenValue(String key) {
        return Optional.ofNullable(seen.get(key)).map(VersionedValue::utf8);
    }

    private static Condition condition(Optional<String> expected) {
        return expected.map(value -> Condition.hasValue(bytes(value))).orElse(Condition.absent());
    }

    private Response saw(String key, Optional<VersionedValue> found) {
        if (found.isEmpty()) {
            seen.remove(key);
            return Response.absent();
        }
        var value = found.get();
        seen.put(key, value);
        told.holds(key, value.version(), value.utf8());
        return Response.value(value.utf8());
    }

    private boolean record(Operation operation, Supplier<Response> call) {
        int id = history.invoke(name, operation);
        try {
            history.ok(id, call.get());
            isUnsure = false;
            return true;
        } catch (AittaException.OutcomeUnknown unknown) {
            history.unknown(id);
            isUnsure = true;
            failures.accept(operation + ": " + unknown.getMessage());
            return false;
        } catch (AittaException rejected) {
            history.fail(id);
            failures.accept(operation + ": " + rejected.reason() + ": " + rejected.getMessage());
            return false;
        }
    }
}
