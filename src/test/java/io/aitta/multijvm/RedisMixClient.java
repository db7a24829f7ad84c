package io.aitta.multijvm;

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
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.function.Supplier;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.Jedis;
import redis.clients.jedis.JedisClientConfig;
import redis.clients.jedis.Protocol;
import redis.clients.jedis.exceptions.JedisConnectionException;
import redis.clients.jedis.exceptions.JedisDataException;
import redis.clients.jedis.params.SetParams;

/**
 * Runs the operations of {@link MixClient} for which Redis has commands, on the same keys, and records them in the same
 * history. It is connected to one node at a time, and to the next one after a failure.
 */
final class RedisMixClient implements Load.Client {
    private static final int GROUPS = 4;
    private static final int LONGEST_TIME_TO_LIVE_MILLIS = 1_500;
    private static final String OUTCOME_UNKNOWN = "UNKNOWN ";

    private final String name;
    private final List<ClusterNode> nodes;
    private final JedisClientConfig config;
    private final Random random;
    private final History history;
    private final Consumer<String> failures;
    /** The last value that this client read of each key. */
    private final Map<String, String> seen = new HashMap<>();
    /** The node that {@link #moveTo} has named, until the next step connects to it. Null at other times. */
    private final AtomicReference<ClusterNode> requestedNode = new AtomicReference<>();

    private int node;
    /** Null while there is no connection. */
    private Jedis redis;
    /** Whether the outcome of the last write is unknown. If so, this client only reads until a read succeeds. */
    private boolean isUnsure;

    RedisMixClient(
            String name,
            List<ClusterNode> nodes,
            JedisClientConfig config,
            Random random,
            History history,
            Consumer<String> failures) {
        this.name = name;
        this.nodes = nodes;
        this.config = config;
        this.random = random;
        this.history = history;
        this.failures = failures;
    }

    /** Makes the client reconnect to this node before its next operation. Any thread may call this. */
    void moveTo(ClusterNode target) {
        requestedNode.set(target);
    }

    @Override
    public boolean step(int i) {
        if (!isConnected()) {
            return false;
        }
        String tag = "{mix-" + random.nextInt(GROUPS) + "}";
        String text = tag + "text";
        String other = tag + "other";
        String number = tag + "number";
        String any = random.nextBoolean() ? text : other;
        String value = name + "/" + i + ";";
        return switch (isUnsure ? 0 : random.nextInt(12)) {
            case 0, 1, 2 -> get(any);
            case 3 -> set(any, value);
            case 4 -> setForSomeTime(any, value);
            case 5 -> exchange(any, value);
            case 6 -> append(any, value);
            case 7 -> increment(number, 1 + random.nextInt(9));
            case 8 -> delete(any);
            case 9 -> expire(other);
            case 10 -> readAll(text, other, number);
            default -> writeAll(text, other, number, value);
        };
    }

    private boolean isConnected() {
        var requested = requestedNode.getAndSet(null);
        if (requested != null) {
            close();
        }
        if (redis == null) {
            node = requested != null ? nodes.indexOf(requested) : (node + 1) % nodes.size();
            var next = nodes.get(node);
            try {
                redis = new Jedis(new HostAndPort(next.host(), next.ports().redis()), config);
            } catch (JedisConnectionException | JedisDataException notThere) {
                return false;
            }
        }
        return true;
    }

    private boolean get(String key) {
        return record(new Operation.Get(key), () -> saw(key, redis.get(key)));
    }

    private boolean set(String key, String value) {
        return record(Operation.set(key, value), () -> {
            redis.set(key, value);
            return Response.NOTHING;
        });
    }

    private boolean setForSomeTime(String key, String value) {
        var time = someTime();
        return record(new Operation.Put(key, value, time.toNanos()), () -> {
            redis.set(key, value, SetParams.setParams().px(time.toMillis()));
            return Response.NOTHING;
        });
    }

    private Duration someTime() {
        return Duration.ofMillis(1 + random.nextInt(LONGEST_TIME_TO_LIVE_MILLIS));
    }

    private boolean exchange(String key, String value) {
        var expected = Optional.ofNullable(seen.get(key));
        return record(
                new Operation.Cas(key, expected, value),
                () -> Response.did((expected.isPresent()
                                ? redis.sendCommand(Protocol.Command.SET, key, value, "IFEQ", expected.get())
                                : redis.sendCommand(Protocol.Command.SET, key, value, "NX"))
                        != null));
    }

    private boolean append(String key, String suffix) {
        return record(new Operation.Append(key, suffix), () -> new Response.Length(redis.append(key, suffix)));
    }

    private boolean increment(String key, long amount) {
        return record(
                new Operation.Increment(key, amount), () -> Response.value(Long.toString(redis.incrBy(key, amount))));
    }

    private boolean delete(String key) {
        return record(new Operation.Delete(key), () -> Response.did(redis.del(key) == 1));
    }

    private boolean expire(String key) {
        var time = someTime();
        return record(
                new Operation.Expire(key, time.toNanos()),
                () -> Response.did(redis.pexpire(key, time.toMillis()) == 1));
    }

    private boolean readAll(String... keys) {
        var reads = List.of(keys).stream().<Operation>map(Operation.Get::new).toList();
        return record(new Operation.Transaction(List.of(), reads, List.of()), () -> {
            var transaction = redis.multi();
            for (String key : keys) {
                transaction.get(key);
            }
            var found = transaction.exec();
            var responses = new ArrayList<Response>();
            for (int i = 0; i < keys.length; i++) {
                responses.add(saw(keys[i], (String) found.get(i)));
            }
            return new Response.Steps(true, responses);
        });
    }

    private boolean writeAll(String text, String other, String number, String value) {
        var operation = new Operation.Transaction(
                List.of(),
                List.of(
                        Operation.set(text, value),
                        new Operation.Append(other, value),
                        new Operation.Increment(number, 1)),
                List.of());
        return record(operation, () -> {
            var transaction = redis.multi();
            transaction.set(text, value);
            transaction.append(other, value);
            transaction.incr(number);
            var results = transaction.exec();
            return new Response.Steps(
                    true,
                    List.of(
                            Response.NOTHING,
                            new Response.Length((long) results.get(1)),
                            Response.value(results.get(2).toString())));
        });
    }

    private Response saw(String key, String value) {
        if (value == null) {
            seen.remove(key);
            return Response.absent();
        }
        seen.put(key, value);
        return Response.value(value);
    }

    private boolean record(Operation operation, Supplier<Response> command) {
        int id = history.invoke(name, operation);
        try {
            history.ok(id, command.get());
            isUnsure = false;
            return true;
        } catch (JedisDataException error) {
            if (error.getMessage().startsWith(OUTCOME_UNKNOWN)) {
                history.unknown(id);
                isUnsure = true;
            } else {
                history.fail(id);
            }
            return failed(operation, error);
        } catch (JedisConnectionException broken) {
            history.unknown(id);
            isUnsure = true;
            return failed(operation, broken);
        }
    }

    /** An error within a transaction may leave replies unread, so the connection is not used again. */
    private boolean failed(Operation operation, RuntimeException failure) {
        failures.accept(operation + ": " + failure.getMessage());
        close();
        return false;
    }

    @Override
    public void close() {
        if (redis == null) {
            return;
        }
        try {
            redis.close();
        } catch (JedisConnectionException gone) {
            // The connection was already broken.
        }
        redis = null;
    }
}
