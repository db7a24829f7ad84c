package io.aitta.api.redis;

import io.aitta.api.redis.Client.Watched;
import io.aitta.common.PartitionId;
import io.aitta.node.security.Principal;
import io.aitta.partition.replica.PartitionAccess.ReadLevel;
import io.aitta.proto.record.v1.Compare;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.TransactionOperation;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;

/**
 * MULTI, EXEC and WATCH. The commands in between become one operation in the log of one partition. Each replica applies
 * it as a whole, so nobody sees a part of it.
 */
final class TransactionCommands {
    private TransactionCommands() {}

    static Plan begin(Request request) {
        request.client.beginTransaction();
        return Reply.OK;
    }

    static Plan discard(Request request) {
        if (!request.client.isInTransaction()) {
            throw new RedisException("ERR DISCARD without MULTI");
        }
        request.client.endTransaction();
        return Reply.OK;
    }

    static Plan unwatch(Request request) {
        request.client.unwatch();
        return Reply.OK;
    }

    /** Remembers the current versions of the keys. Later commands of the client wait until these are known. */
    static Plan watch(Request request) {
        var reads = request.steps(request::readAbout).stream()
                .collect(Collectors.groupingBy(step -> step.partition, LinkedHashMap::new, Collectors.toList()));
        return new Plan.Alone(() -> CompletableFuture.allOf(reads.values().stream()
                        .map(steps ->
                                request.services.runner().run(steps, ReadLevel.STRONG, request.services.deadline()))
                        .toArray(CompletableFuture[]::new))
                .thenApply(done -> {
                    reads.values().stream().flatMap(List::stream).forEach(step -> {
                        if (step.problem != null) {
                            throw RedisException.of(step.problem, step.operation);
                        }
                        request.client.watch(
                                new Watched(step.partition, step.read().getKey()),
                                step.outcome.getGet().getValue().getVersion());
                    });
                    return Reply.OK;
                }));
    }

    static Plan execute(Request request) {
        var client = request.client;
        if (!client.isInTransaction()) {
            throw new RedisException("ERR EXEC without MULTI");
        }
        var watched = client.watched();
        boolean hasFailed = client.hasTransactionFailed();
        var commands = client.endTransaction();
        if (hasFailed) {
            throw new RedisException("EXECABORT Transaction discarded because of previous errors.");
        }
        String table = client.table;
        Principal caller = client.caller;
        try {
            var transaction = new Transaction(commands, watched);
            String chosen = client.table;
            Principal known = client.caller;
            return transaction.plan(() -> {
                // Later commands wait for EXEC only if a SELECT or AUTH is queued. Otherwise they may have changed the
                // table or the caller since, and that change must stay.
                if (!chosen.equals(table) || known != caller) {
                    client.table = chosen;
                    client.caller = known;
                }
            });
        } finally {
            // A queued SELECT or AUTH counts for the commands after it, but for later ones only if EXEC succeeds.
            client.table = table;
            client.caller = caller;
        }
    }

    /** Turns the queued commands into one operation, and its outcomes into their replies. */
    private static final class Transaction {
        /** For each queued command its reply, or its steps. */
        private final List<Plan> parts = new ArrayList<>();

        private final TransactionOperation.Builder operation = TransactionOperation.newBuilder();
        /** The partition of all keys; null until the first key is known. */
        private PartitionId partition;

        Transaction(List<Request> commands, Map<Watched, Long> watched) {
            watched.forEach((key, version) -> {
                isIn(key.partition());
                operation.addCompares(Compare.newBuilder().setKey(key.key()).setVersion(version));
            });
            commands.forEach(command -> parts.add(part(command)));
        }

        private void isIn(PartitionId keyPartition) {
            if (partition != null && !partition.equals(keyPartition)) {
                throw Request.crossSlot();
            }
            partition = keyPartition;
        }

        private Plan part(Request command) {
            Plan plan;
            try {
                // A queued SELECT or AUTH before this command may have changed the client's permissions.
                command.services.permissions().admit(command);
                plan = command.command.handler().plan(command);
            } catch (RuntimeException rejected) {
                return error(rejected);
            }
            if (plan instanceof Reply) {
                return plan;
            }
            if (!(plan instanceof Plan.Keyed keyed) || !keyed.steps().stream().allMatch(Transaction::canBeIn)) {
                return Reply.error("ERR '" + command.command.name() + "' is not possible within a transaction");
            }
            for (Step step : keyed.steps()) {
                isIn(step.partition);
                if (step.operation.hasTransaction()) {
                    // MSET is a transaction itself. All of its keys in this step are in this partition.
                    operation.addAllOperations(step.operation.getTransaction().getOperationsList());
                } else {
                    operation.addOperations(step.operation);
                }
            }
            return keyed;
        }

        /** Returns false for FLUSHDB and MSETNX, whose operations cannot be part of a transaction. */
        private static boolean canBeIn(Step step) {
            return !step.operation.hasDeleteRange()
                    && step.operation.getTransaction().getComparesCount() == 0;
        }

        /** @param succeeded called before the reply, unless a watched key has changed or the transaction has failed */
        Plan plan(Runnable succeeded) {
            Request.requireFitting(operation);
            var steps = partition == null
                    ? List.<Step>of()
                    : List.of(new Step(partition, Operation.newBuilder().setTransaction(operation)));
            return new Plan.Keyed(steps, outcomes -> {
                if (!outcomes.isEmpty() && !outcomes.get(0).getTransaction().getSucceeded()) {
                    return Reply.NIL_ARRAY;
                }
                succeeded.run();
                return replies(
                        outcomes.isEmpty()
                                ? List.of()
                                : outcomes.get(0).getTransaction().getOutcomesList());
            });
        }

        private Reply replies(List<Outcome> outcomes) {
            var replies = new ArrayList<Reply>();
            int next = 0;
            for (Plan part : parts) {
                if (part instanceof Plan.Keyed keyed) {
                    int count = keyed.steps().stream()
                            .mapToInt(Transaction::operations)
                            .sum();
                    replies.add(reply(keyed, outcomes.subList(next, next + count)));
                    next += count;
                } else {
                    replies.add((Reply) part);
                }
            }
            return Reply.array(replies);
        }

        private static int operations(Step step) {
            return step.operation.hasTransaction()
                    ? step.operation.getTransaction().getOperationsCount()
                    : 1;
        }

        private static Reply reply(Plan.Keyed plan, List<Outcome> outcomes) {
            try {
                for (int i = 0; i < outcomes.size(); i++) {
                    Plan.Keyed.requireDone(
                            plan.steps().get(Math.min(i, plan.steps().size() - 1)), outcomes.get(i));
                }
                return plan.then().apply(outcomes) instanceof Reply reply
                        ? reply
                        : Reply.error("ERR the hash is too large to be read within a transaction");
            } catch (RuntimeException failure) {
                return error(failure);
            }
        }

        private static Reply error(RuntimeException failure) {
            return Reply.error(RedisException.of(failure).getMessage());
        }
    }
}
