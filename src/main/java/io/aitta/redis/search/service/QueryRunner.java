package io.aitta.redis.search.service;

import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.Queries;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.space.MeteredRows;
import io.aitta.kv.space.TimeLimit;
import io.aitta.kv.space.WorkMemory;
import io.aitta.platform.metrics.ProcessResources;
import io.aitta.proto.record.v1.RejectionCause;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.search.fields.IndexView;
import io.aitta.redis.search.fields.QueryBudget;
import io.aitta.redis.search.indexer.Definition;
import io.aitta.redis.search.indexer.Index;
import io.aitta.redis.search.lucene.LuceneDocuments;
import io.aitta.redis.search.query.Searches;
import java.io.IOException;
import java.util.concurrent.RejectedExecutionException;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;
import org.apache.lucene.index.IndexReader;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Runs searches on the query threads, each with its budget. Whatever a search throws fails only that search. */
final class QueryRunner {

    private static final Logger LOG = LoggerFactory.getLogger(QueryRunner.class);

    /** What a search reads. It holds a reference to the reader and to the snapshot. */
    private record Input(
            PartitionId partition, Definition definition, IndexInfo info, IndexReader reader, SharedSnapshot snapshot) {

        /** Takes further references for a cursor, and returns the action that releases them. */
        Runnable retain() {
            reader.incRef();
            snapshot.retain();
            return this::release;
        }

        void release() {
            snapshot.close();
            try {
                reader.decRef();
            } catch (IOException | RuntimeException failure) {
                LOG.warn("A reader of a search index of {} was not closed cleanly", partition, failure);
            }
        }
    }

    private interface Work {
        RedisReply run(QueryBudget budget) throws IOException;
    }

    private final SearchResources node;
    private final LongSupplier clock;
    private final Searches searches;

    QueryRunner(SearchResources node, LongSupplier clock) {
        this.node = node;
        this.clock = clock;
        searches = new Searches(node.cursorBytes(), clock);
    }

    /** Runs FT.CURSOR, which needs no indexer. A cursor that fails is closed, so a rerouted request finds no cursor. */
    void continueCursor(PendingSearch search, PartitionId partition) {
        Work page =
                budget -> searches.cursor(search.call, search.query.isResp3(), budget, search.cursorScope(partition));
        try {
            node.queryThreads().execute(() -> run(search, partition, page, () -> false, () -> {}));
        } catch (RejectedExecutionException stopped) {
            search.reject(ErrorReason.STOPPING, "the node is stopping");
        }
    }

    void closeCursors() {
        searches.closeCursors();
    }

    void removeIdleCursors() {
        searches.removeIdleCursors();
    }

    /**
     * Called by the indexer while the index agrees with the snapshot. Does not block.
     *
     * @param onSuspicion called if the search fails in a way that a corrupt file could explain
     */
    void start(
            PendingSearch search,
            PartitionId partition,
            Index<LuceneDocuments> index,
            SharedSnapshot snapshot,
            Runnable onSuspicion) {
        var reader = index.documents().acquireReader();
        var input = new Input(partition, index.definition(), IndexInfo.of(index, 0), reader, snapshot.retain());
        try {
            node.queryThreads().execute(() -> {
                try {
                    run(search, partition, budget -> reply(search, input, budget), snapshot::isIntact, onSuspicion);
                } finally {
                    input.release();
                }
            });
        } catch (RejectedExecutionException stopped) {
            input.release();
            search.reject(ErrorReason.STOPPING, "the node is stopping");
        }
    }

    private void run(
            PendingSearch search, PartitionId partition, Work work, BooleanSupplier isIntact, Runnable onSuspicion) {
        long beginNanos = ProcessResources.threadCpuNanos();
        try (var memory =
                node.queryMemory().claim(() -> search.isDone() || clock.getAsLong() - search.deadlineNanos >= 0)) {
            if (!search.isDone()) {
                search.delayedBy("the query took too long");
                int replyBytes = search.query.maxReplyBytes();
                search.answer(work.run(new QueryBudget(
                        clock, search.deadlineNanos, memory::add, node.queryBytes(replyBytes), replyBytes)));
            }
        } catch (RedisException error) {
            search.fail(error);
        } catch (MeteredRows.LimitExceeded exceeded) {
            search.fail(new RedisException(exceeded.reason, "ERR " + exceeded.getMessage()));
        } catch (WorkMemory.Exhausted busy) {
            search.reject(ErrorReason.OVERLOADED, "other searches are using the node's memory; try again later");
        } catch (RowReader.Failure failure) {
            if (isIntact.getAsBoolean()) {
                search.reject(RejectionCause.STORE_UNREADABLE, "the store could not be read: " + failure.getMessage());
            } else {
                search.reroute();
            }
        } catch (IOException | RuntimeException | InternalError | StackOverflowError failure) {
            LOG.warn("A search in {} failed", partition, failure);
            onSuspicion.run();
            search.reject(ErrorReason.INTERNAL, "the search failed: " + failure);
        }
        search.cost.accept(ProcessResources.threadCpuNanos() - beginNanos);
    }

    private RedisReply reply(PendingSearch search, Input input, QueryBudget budget) throws IOException {
        var snapshot = input.snapshot();
        // The budget has the deadline, and fails the query with Redis's error.
        var time = new TimeLimit(Long.MAX_VALUE, () -> {
            budget.checkTime();
            return 0;
        });
        // The budget counts each document while it is in memory. This claim would add up all that were ever read.
        var rows = MeteredRows.ofRead(snapshot.rows(), SlotRange.ALL, time, new WorkMemory(Long.MAX_VALUE).claim());
        var view = new IndexView(
                input.definition().name().toStringUtf8(),
                input.definition().schema(),
                input.reader(),
                Queries.keys(rows, snapshot.applied().getRevision(), snapshot.nowMillis()),
                input.info().state().getMayExpire());
        if (search.isInfo()) {
            return input.info().countedIn(view).reply(search.query.isResp3());
        }
        return searches.run(
                search.call,
                view,
                search.query.isResp3(),
                budget,
                search.cursorScope(input.partition()),
                input::retain);
    }
}
