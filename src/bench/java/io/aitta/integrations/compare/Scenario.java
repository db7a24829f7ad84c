package io.aitta.integrations.compare;

import io.aitta.tools.bench.Workload;
import java.util.List;
import java.util.stream.Stream;

/** A row of the comparison. Each client sends a batch of operations, and the next when all of them have completed. */
enum Scenario {
    SET("SET, 64 connections", Api.REDIS, Workload.WRITE, 64, 1),
    SERIAL_SET("SET, one connection", Api.REDIS, Workload.WRITE, 1, 1),
    PIPELINED_SET("SET, 16 pipelines of 32", Api.REDIS, Workload.WRITE, 16, 32),
    GET("GET, 64 connections", Api.REDIS, Workload.READ, 64, 1),
    PIPELINED_GET("GET, 16 pipelines of 32", Api.REDIS, Workload.READ, 16, 32),
    LPUSH("LPUSH to one list", Workload.WRITE, "LPUSH", "list", RedisStore.VALUE),
    LRANGE("LRANGE of 100 items", Workload.READ, "LRANGE", "list", "0", "99"),
    ZADD("ZADD to one sorted set", Workload.WRITE, "ZADD", "scores", RedisStore.NUMBER, RedisStore.KEY),
    EVAL(
            "EVAL of one SET",
            Workload.WRITE,
            "EVAL",
            "return redis.call('SET', KEYS[1], ARGV[1])",
            "1",
            RedisStore.KEY,
            RedisStore.VALUE),
    WRITES("writes, 64 in flight", Api.STREAMING, Workload.WRITE, 64, 1),
    SERIAL_WRITES("writes, one at a time", Api.STREAMING, Workload.WRITE, 1, 1),
    BATCHED_WRITES("writes, 8 batches of 64", Api.STREAMING, Workload.WRITE, 8, 64),
    UNARY_WRITES("writes, 64 unary calls", Api.UNARY, Workload.WRITE, 64, 1),
    READS("reads, 64 in flight", Api.STREAMING, Workload.READ, 64, 1),
    BATCHED_READS("reads, 8 batches of 64", Api.STREAMING, Workload.READ, 8, 64),
    UNARY_READS("reads, 64 unary calls", Api.UNARY, Workload.READ, 64, 1);

    /** How the load reaches Aitta. */
    enum Api {
        STREAMING,
        UNARY,
        REDIS
    }

    final String label;
    final Api api;
    final Workload workload;
    final int clients;
    final int batch;

    /** What is sent instead of GET or SET, as {@link RedisStore#sending} takes it; may be empty. */
    final List<String> command;

    Scenario(String label, Workload workload, String... command) {
        this(label, Api.REDIS, workload, 64, 1, command);
    }

    Scenario(String label, Api api, Workload workload, int clients, int batch, String... command) {
        this.label = label;
        this.api = api;
        this.workload = workload;
        this.clients = clients;
        this.batch = batch;
        this.command = List.of(command);
    }

    static List<Scenario> of(Api... apis) {
        return Stream.of(values())
                .filter(one -> List.of(apis).contains(one.api))
                .toList();
    }

    /** All calls to etcd are unary, so etcd has no counterpart of many requests on one stream. */
    static List<Scenario> ofEtcd() {
        return List.of(SERIAL_WRITES, BATCHED_WRITES, UNARY_WRITES, BATCHED_READS, UNARY_READS);
    }
}
