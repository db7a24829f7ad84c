package io.aitta.kv;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.function.IntFunction;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** Generates Redis requests whose number of keys or elements is a parameter, in the patterns of real applications. */
public final class SizedRequests {
    /** How the commands of a {@link Request} are sent. */
    public enum Form {
        PIPELINE,
        TRANSACTION
    }

    /** @param commands each as its words. A script is {@code eval} with its source, and declares no key */
    public record Request(String name, Form form, List<List<Object>> commands) {}

    private final int size;
    private final Random random;

    public SizedRequests(int size, Random random) {
        this.size = size;
        this.random = random;
    }

    /** Requests that create the data, then those that use it in a random order, and last those that remove some of it. */
    public List<Request> repeatable() {
        var uses = new ArrayList<>(commands());
        uses.addAll(scripts());
        Collections.shuffle(uses, random);
        return Stream.of(creations(), uses, removals()).flatMap(List::stream).toList();
    }

    /** Requests whose keys or rows depend on their seed. They need the data of {@link #repeatable}. */
    public List<Request> random() {
        return List.of(
                command("spop", "ids", 1 + size / 10),
                script(
                        "keys named by SPOP",
                        "for i = 1, N / 10 do redis.call('incr', 'taken:' .. redis.call('spop', 'ids')) end"),
                script("random keys", "for i = 1, N / 10 do redis.call('incr', 'hit:' .. math.random(N)) end"));
    }

    private List<Request> creations() {
        var chain = shuffled();
        return List.of(
                command("mset", each(i -> List.of("price:" + i, random.nextInt(1_000)))),
                command(
                        "mset",
                        "next:head",
                        chain.get(0),
                        each(i -> List.of("next:" + chain.get(i), i + 1 < size ? chain.get(i + 1) : "end"))),
                command("sadd", "ids", shuffled()),
                command("sadd", "others", each(i -> List.of(2 * i))),
                command("rpush", "wait", shuffled()),
                command("zadd", "delayed", each(i -> List.of(random.nextInt(size), i))),
                command("hset", "stock", each(i -> List.of(i, i))),
                many("a pipeline of HSETs", Form.PIPELINE, i -> List.of("hset", "job:" + i, "at", i)));
    }

    private List<Request> commands() {
        return List.of(
                command("mget", each(i -> List.of("price:" + random.nextInt(2 * size)))),
                command("sintercard", 2, "ids", "others"),
                command("zunionstore", "ranking", 2, "delayed", "others"),
                command("copy", "stock", "backup"),
                command("sort", "ids", "by", "job:*->at", "get", "price:*", "store", "sorted"),
                many(
                        "a transaction on two large collections",
                        Form.TRANSACTION,
                        i -> i % 2 == 0 ? List.of("hincrby", "stock", i, 1) : List.of("zincrby", "delayed", 7, i)),
                many("a transaction on many keys", Form.TRANSACTION, i -> List.of("incr", "price:" + i)));
    }

    private List<Request> scripts() {
        return List.of(
                script("a sum that fails on nil", """
                        local sum = 0
                        for _, id in ipairs(redis.call('smembers', 'ids')) do sum = sum + redis.call('get', 'price:' .. id) end
                        return sum"""), script("a chain of keys", """
                        local id, length = 'head', 0
                        while id ~= 'end' do id, length = redis.call('get', 'next:' .. id), length + 1 end
                        return length"""), script("a loop of pops", """
                        for i = 1, N / 2 do
                          redis.call('hincrby', 'job:' .. redis.call('rpoplpush', 'wait', 'active'), 'tries', 1)
                        end"""));
    }

    private List<Request> removals() {
        return List.of(script("a cleanup of old jobs", """
                        local removed = 0
                        for _, id in ipairs(redis.call('zrange', 'delayed', 0, -1)) do
                          if redis.call('hget', 'job:' .. id, 'at') % 2 == 0 then
                            removed = removed + redis.call('del', 'job:' .. id, 'job:' .. id .. ':logs')
                            redis.call('zrem', 'delayed', id)
                          end
                        end
                        return removed"""), command("del", each(i -> List.of("next:" + i))));
    }

    private List<Integer> shuffled() {
        var numbers = new ArrayList<>(IntStream.range(0, size).boxed().toList());
        Collections.shuffle(numbers, random);
        return numbers;
    }

    private List<Object> each(IntFunction<List<Object>> words) {
        return shuffled().stream().flatMap(i -> words.apply(i).stream()).toList();
    }

    private Request many(String name, Form form, IntFunction<List<Object>> command) {
        return new Request(name, form, shuffled().stream().map(command::apply).toList());
    }

    /** @param words single words, and lists of words */
    static Request command(Object... words) {
        var flat = Stream.of(words)
                .<Object>flatMap(word -> word instanceof List<?> list ? list.stream() : Stream.of(word));
        return new Request(words[0].toString(), Form.PIPELINE, List.of(flat.toList()));
    }

    private Request script(String name, String source) {
        return new Request(name, Form.PIPELINE, List.of(List.of("eval", "local N = " + size + " " + source, 0)));
    }
}
