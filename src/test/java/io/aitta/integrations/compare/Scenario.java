package io.aitta.integrations.compare;

import io.aitta.cli.tools.bench.Workload;
import java.util.List;
import java.util.stream.Stream;

/** A row of the comparison. Each client sends a batch of operations, and the next when all of them have completed. */
enum Scenario {
    WRITES("writes, 64 in flight", Api.STREAMING, Workload.WRITE, 64, 1),
    SERIAL_WRITES("writes, one at a time", Api.STREAMING, Workload.WRITE, 1, 1),
    BATCHED_WRITES("writes, 8 batches of 64", Api.STREAMING, Workload.WRITE, 8, 64),
    UNARY_WRITES("writes, 64 unary calls", Api.UNARY, Workload.WRITE, 64, 1),
    READS("reads, 64 in flight", Api.STREAMING, Workload.READ, 64, 1),
    BATCHED_READS("reads, 8 batches of 64", Api.STREAMING, Workload.READ, 8, 64),
    UNARY_READS("reads, 64 unary calls", Api.UNARY, Workload.READ, 64, 1),
    SET("SET, 64 connections", Api.REDIS, Workload.WRITE, 64, 1),
    PIPELINED_SET("SET, 64 pipelines of 64", Api.REDIS, Workload.WRITE, 64, 64),
    GET("GET, 64 connections", Api.REDIS, Workload.READ, 64, 1),
    PIPELINED_GET("GET, 64 pipelines of 64", Api.REDIS, Workload.READ, 64, 64);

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

    Scenario(String label, Api api, Workload workload, int clients, int batch) {
        this.label = label;
        this.api = api;
        this.workload = workload;
        this.clients = clients;
        this.batch = batch;
    }

    static List<Scenario> of(Api... apis) {
        return Stream.of(values())
                .filter(one -> List.of(apis).contains(one.api))
                .toList();
    }

    /** The scenario of the other system with which this one is compared. All calls to etcd are unary. */
    Scenario baseline() {
        return switch (this) {
            case UNARY_WRITES -> WRITES;
            case UNARY_READS -> READS;
            default -> this;
        };
    }
}
