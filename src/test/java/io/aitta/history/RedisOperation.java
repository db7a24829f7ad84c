package io.aitta.history;

import io.aitta.history.RedisHistory.Clocks;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * A request of {@link RedisWorkload}, and its effect on a single Redis. Values are numbers, and a member of the sorted set
 * is its own score. A blocking command takes effect at one instant: it pops, or finds nothing and times out.
 *
 * <p>Besides the keys, the state has what each connection watches, and the last time that was read from each clock.
 *
 * @param words one command; for a transaction {@code EXEC}
 * @param queued the commands of a transaction
 * @param reply what the client has received. The model takes from it only what Redis may choose: the time, and whether a
 *     transaction aborts although no watched key was written
 */
record RedisOperation(
        int connection,
        List<String> words,
        List<List<String>> queued,
        Object reply,
        long invokedNanos,
        long returnedNanos) {
    static final int CONNECTIONS = 5;
    static final List<String> KEYS = List.of("string1", "string2", "list1", "list2", "jobs");

    static final String MOVE_TO_JOBS = "local job = redis.call('lpop', KEYS[1])"
            + " if job then redis.call('zadd', KEYS[2], job, job) end return job";
    static final String SET_AND_DELETE = "redis.call('set', KEYS[1], 1) return redis.call('del', KEYS[1])";
    static final String TIME_AND_GET =
            "local now = redis.call('time') return {now[1] * 1000000 + now[2], redis.call('get', KEYS[1])}";

    private static final String DIRTY = "a watched key was written";

    private static final String FLUSHED = "the database was flushed";

    /** @param isNeedlessAbort whether a transaction has aborted although no write and no flush explains it */
    record Effect(Map<String, List<String>> state, boolean isNeedlessAbort) {}

    private static String watchesOf(int connection) {
        return "watches of " + connection;
    }

    /** The effect of the request on a state; empty if the reply is impossible in that state. */
    Optional<Effect> on(Map<String, List<String>> state, Clocks clocks) {
        var redis = new Model(new HashMap<>(state), clocks);
        return String.valueOf(redis.run(words)).equals(String.valueOf(reply))
                ? Optional.of(new Effect(redis.held, redis.isNeedlessAbort))
                : Optional.empty();
    }

    @Override
    public String toString() {
        return "connection " + connection + " " + String.join(" ", words) + (queued.isEmpty() ? "" : " of " + queued)
                + " at " + invokedNanos + " -> " + reply + " at " + returnedNanos;
    }

    /** A mutable copy of the state. */
    private final class Model {
        private final Map<String, List<String>> held;
        private final Clocks clocks;
        private boolean isNeedlessAbort;

        Model(Map<String, List<String>> held, Clocks clocks) {
            this.held = held;
            this.clocks = clocks;
        }

        Object run(List<String> command) {
            String key = command.size() > 1 ? command.get(1) : null;
            return switch (command.get(0)) {
                case "GET" -> first(key);
                case "LRANGE", "ZRANGE" -> elements(key);
                case "SET" -> ok(() -> write(key, List.of(command.get(2))));
                case "DEL", "PEXPIREAT" -> delete(key);
                case "RENAME" -> first(key) == null ? "-ERR no such key" : ok(() -> rename(key, command.get(2)));
                case "FLUSHDB" -> ok(this::flush);
                case "RPUSH" -> push(key, command.get(2));
                case "LPOP" -> pop(key);
                case "BLPOP" -> popFirstOf(command.subList(1, command.size() - 1));
                case "BLMOVE" -> move(key, command.get(2));
                case "ZADD" -> addMember(key, command.get(3));
                case "ZREM" -> remove(key, command.get(2));
                case "BZPOPMIN" -> first(key) == null ? null : List.of(key, first(key), pop(key));
                case "EVAL" -> script(command.get(1), command.subList(3, command.size()));
                case "WATCH" -> ok(() -> watch(command.subList(1, command.size())));
                case "UNWATCH" -> ok(() -> held.remove(watchesOf(connection)));
                case "EXEC" -> execute();
                default -> throw new IllegalArgumentException("the model has no " + command);
            };
        }

        private static String ok(Runnable effect) {
            effect.run();
            return "OK";
        }

        private void watch(List<String> keys) {
            var watched = elements(watchesOf(connection));
            if (!watched.contains(DIRTY)) {
                watched.addAll(keys);
                store(watchesOf(connection), watched);
            }
        }

        private Object execute() {
            var watched = elements(watchesOf(connection));
            held.remove(watchesOf(connection));
            if (watched.contains(DIRTY) || reply == null) {
                isNeedlessAbort = !watched.contains(DIRTY) && !watched.contains(FLUSHED);
                return null;
            }
            var replies = new ArrayList<>();
            queued.forEach(command -> replies.add(run(command)));
            return replies;
        }

        private Object script(String source, List<String> keys) {
            if (source.equals(MOVE_TO_JOBS)) {
                String job = pop(keys.get(0));
                if (job != null) {
                    addMember(keys.get(1), job);
                }
                return job;
            } else if (source.equals(SET_AND_DELETE)) {
                write(keys.get(0), List.of("1"));
                return delete(keys.get(0));
            }
            String clock = clocks == Clocks.ONE ? "time" : "time of " + keys.get(0);
            long micros = Math.max(number(clock) + 1, reply instanceof List<?> parts ? (Long) parts.get(0) : 0);
            store(clock, List.of(Long.toString(micros)));
            return Arrays.asList(micros, first(keys.get(0)));
        }

        private int delete(String key) {
            if (first(key) == null) {
                return 0;
            }
            write(key, List.of());
            return 1;
        }

        /** Aitta does not know which keys a flush has removed, so a watch of a missing key may abort. That is not counted. */
        private void flush() {
            KEYS.forEach(this::delete);
            for (int other = 0; other < CONNECTIONS; other++) {
                var watched = elements(watchesOf(other));
                if (!watched.isEmpty() && !watched.contains(DIRTY) && !watched.contains(FLUSHED)) {
                    watched.add(FLUSHED);
                    store(watchesOf(other), watched);
                }
            }
        }

        private void rename(String from, String to) {
            write(to, elements(from));
            delete(from);
        }

        private int push(String key, String element) {
            var list = elements(key);
            list.add(element);
            write(key, list);
            return list.size();
        }

        private String pop(String key) {
            String first = first(key);
            if (first != null) {
                remove(key, first);
            }
            return first;
        }

        private List<String> popFirstOf(List<String> keys) {
            return keys.stream()
                    .filter(key -> first(key) != null)
                    .findFirst()
                    .map(key -> List.of(key, pop(key)))
                    .orElse(null);
        }

        private String move(String from, String to) {
            String element = pop(from);
            if (element != null) {
                push(to, element);
            }
            return element;
        }

        /** Members are unique. */
        private int addMember(String key, String member) {
            var members = elements(key);
            members.add(member);
            members.sort(Comparator.comparingLong(Long::parseLong));
            write(key, members);
            return 1;
        }

        private int remove(String key, String element) {
            var elements = elements(key);
            if (!elements.remove(element)) {
                return 0;
            }
            write(key, elements);
            return 1;
        }

        private void write(String key, List<String> elements) {
            store(key, elements);
            for (int other = 0; other < CONNECTIONS; other++) {
                if (elements(watchesOf(other)).contains(key)) {
                    store(watchesOf(other), List.of(DIRTY));
                }
            }
        }

        private void store(String key, List<String> elements) {
            if (elements.isEmpty()) {
                held.remove(key);
            } else {
                held.put(key, List.copyOf(elements));
            }
        }

        private List<String> elements(String key) {
            return new ArrayList<>(held.getOrDefault(key, List.of()));
        }

        /** A string, or the first element of a collection; null if the key is missing. */
        private String first(String key) {
            return held.containsKey(key) ? held.get(key).get(0) : null;
        }

        private long number(String key) {
            return first(key) == null ? 0 : Long.parseLong(first(key));
        }
    }
}
