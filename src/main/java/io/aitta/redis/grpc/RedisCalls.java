package io.aitta.redis.grpc;

import static java.util.Objects.requireNonNull;

import com.google.common.base.Ascii;
import com.google.protobuf.ByteString;
import com.google.protobuf.UnknownFieldSet;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.CommandService;
import io.aitta.api.Routing;
import io.aitta.api.Routing.Target;
import io.aitta.api.TableRoutes;
import io.aitta.api.TableSnapshot;
import io.aitta.api.keys.IdempotencyKey;
import io.aitta.api.keys.PartitionRequest;
import io.aitta.api.keys.ReadFreshness;
import io.aitta.api.keys.RequestValidator;
import io.aitta.common.OutsideText;
import io.aitta.common.SlotRange;
import io.aitta.common.keys.KeyPrefixes;
import io.aitta.kv.Operations;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.kv.rows.ValueTypes;
import io.aitta.kv.types.Element;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.Query;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.SearchReply;
import io.aitta.partition.replica.requests.Write;
import io.aitta.platform.security.Principal;
import io.aitta.platform.security.Role;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.PackedElements;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.RedisRequest;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ExecuteRequest;
import io.aitta.proto.v1.ExecuteResponse;
import io.aitta.proto.v1.KeyValue;
import io.aitta.proto.v1.ListScriptsResponse;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.ResponseHeader;
import io.aitta.proto.v1.StoreScriptRequest;
import io.aitta.proto.v1.StoreScriptResponse;
import io.aitta.redis.DataCommands;
import io.aitta.redis.DividedCommands;
import io.aitta.redis.commands.Arguments;
import io.aitta.redis.commands.DataCommand;
import io.aitta.redis.commands.Keys;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.scripts.KeyAccess;
import io.aitta.redis.commands.scripts.ScriptCall;
import io.aitta.redis.pubsub.Publisher;
import io.aitta.redis.scripts.ScriptRegistry;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;

/**
 * Runs Redis data commands for gRPC clients. Unlike the Redis port, it never divides a command into steps. A command is
 * always one operation, so that the client's write session can deduplicate a retry.
 */
public record RedisCalls(
        PartitionAccess partitions,
        Routing routing,
        RequestValidator checks,
        Publisher publisher,
        ScriptRegistry scripts)
        implements CommandService {
    /** The maximum length of an error message, which may quote an argument and must fit into an HTTP header. */
    private static final int MAX_ERROR_LENGTH = 200;

    /** The one command on search indexes that is no data command. A restore and an import wait for a build with it. */
    private static final String INDEX_INFO = "ft.info";

    private static final DataCommand RESTORE_PART =
            DataCommands.find("restorepart").orElseThrow();

    @Override
    public void require(Principal caller, ExecuteRequest request) {
        String table = request.getTable();
        var command = find(request).orElse(null);
        if (command != null && command.access() == DataCommand.Access.ADMIN) {
            caller.require(Role.ADMIN, table);
        }
        boolean isScript = ScriptRegistry.isEval(name(request));
        var granted = caller.requireKeys(mayWrite(request) ? Role.READ_WRITE : Role.READ_ONLY, table);
        var arguments = new Arguments(name(request), request.getArgumentsList());
        if (command == null) {
            caller.require(Role.READ_ONLY, table);
        } else if (!granted.isAll() && arguments.hasArity(command.arity())) {
            KeyAccess.require(
                    command.name(),
                    !command.isRead() && !isScript,
                    command.keys(),
                    arguments,
                    (writes, key) -> caller.require(writes ? Role.READ_WRITE : Role.READ_ONLY, table, key));
        }
        if (isScript) {
            caller.requireScripts();
        }
    }

    @Override
    public boolean mayWrite(ExecuteRequest request) {
        return find(request)
                .map(command -> !command.isRead() && !command.name().equals("evalsha_ro"))
                .orElseGet(() -> !isIndexInfo(request));
    }

    @Override
    public int keyCount(ExecuteRequest request) {
        return find(request)
                .map(command ->
                        command.keyPositions(command.with(arguments(request))).size())
                .orElse(0);
    }

    private static Optional<DataCommand> find(ExecuteRequest request) {
        String name = name(request);
        // EVAL reaches the primary as EVALSHA, with its script attached.
        var known = ByteString.copyFromUtf8(
                ScriptRegistry.isEval(name) ? name.replaceFirst("eval(sha)?", "evalsha") : name);
        return Optional.ofNullable(DataCommands.find(
                        RedisCommand.newBuilder().addArguments(known).build()))
                .filter(command -> command.keys() != Keys.TABLE
                        && !command.name().equals("watch")
                        && !command.name().equals("time"));
    }

    private static String name(ExecuteRequest request) {
        return request.getArgumentsCount() == 0
                ? ""
                : Ascii.toLowerCase(request.getArguments(0).toStringUtf8());
    }

    private static List<ByteString> arguments(ExecuteRequest request) {
        return request.getArgumentsList().subList(1, request.getArgumentsCount());
    }

    @Override
    public CompletionStage<ExecuteResponse> execute(ExecuteRequest request, Call call) {
        if (isIndexInfo(request)) {
            return indexInfo(request, call);
        }
        var command = find(request)
                .orElseThrow(() -> invalid("'" + OutsideText.name(name(request)) + "' is not a Redis command on keys"));
        var table = checks.writable(request.getTable(), request.getHeader(), routing.now());
        return CompletableFuture.completedFuture(request)
                .thenCompose(valid -> resolve(command, valid, call))
                .thenCompose(resolved -> send(resolved, table, request, call))
                .exceptionally(failure -> {
                    throw failure.getCause() instanceof RedisException error
                            ? rejected(error)
                            : ApiException.of(failure);
                });
    }

    @Override
    public RedisCommand commandToStore(KeyValue entry, long timeToLiveMillis, TableSettings table) {
        var collection = entry.getCollection();
        var arguments = new ArrayList<>(
                Element.of(entry.getKey(), timeToLiveMillis, ValueTypes.name(collection.getType()), 0, "REPLACE")
                        .items());
        for (var element : collection.getElementsList()) {
            arguments.add(ByteString.copyFromUtf8(Integer.toString(element.getItemsCount())));
            arguments.addAll(element.getItemsList());
        }
        var command = RESTORE_PART.with(arguments);
        try {
            // The validity of the arguments does not depend on the current time, so pass 0 for it.
            RESTORE_PART.check(command, table, 0);
        } catch (RedisException e) {
            throw new IllegalArgumentException(e.getMessage(), e);
        }
        return command;
    }

    @Override
    public RedisCommand commandForRevision(ByteString key) {
        return DataCommands.find("watch").orElseThrow().with(List.of(key));
    }

    @Override
    public CompletionStage<ListScriptsResponse> listScripts(String cursor) {
        return scripts.list(cursor);
    }

    @Override
    public CompletionStage<StoreScriptResponse> storeScript(StoreScriptRequest request) {
        if (!request.hasScript()) {
            throw ApiException.inField(ErrorReason.MALFORMED_REQUEST, "script", "there is no script");
        }
        return CompletableFuture.completedFuture(request.getScript())
                .thenCompose(scripts::restore)
                .thenApply(sha -> StoreScriptResponse.newBuilder().setSha(sha).build())
                .exceptionally(failure -> {
                    throw failure.getCause() instanceof RedisException error
                            ? ApiException.inField(
                                    error.reason(),
                                    "script",
                                    Ascii.truncate(error.getMessage(), MAX_ERROR_LENGTH, "..."))
                            : ApiException.of(failure);
                });
    }

    private static boolean isIndexInfo(ExecuteRequest request) {
        return request.getArgumentsCount() == 2 && name(request).equals(INDEX_INFO);
    }

    private CompletionStage<ExecuteResponse> indexInfo(ExecuteRequest request, Call call) {
        var table = checks.writable(request.getTable(), request.getHeader(), routing.now());
        var query = new Query.Search(
                List.of(ByteString.copyFromUtf8(INDEX_INFO), request.getArguments(1)),
                true,
                checks.limits().requestBytes(),
                KeyPrefixes.ALL);
        return partitions.search(table.id(0), query, call.deadlineNanos()).thenApply(response -> {
            if (response instanceof Rejection rejection) {
                throw ApiException.of(rejection);
            }
            return response(routing.now().header(List.of()), ((SearchReply.Answered) response).reply());
        });
    }

    private static ApiException rejected(RedisException error) {
        return error.reason() == ErrorReason.UPGRADE_NOT_FINALIZED
                ? ApiException.of(error.reason(), error.withoutCode())
                : invalid(Ascii.truncate(error.getMessage(), MAX_ERROR_LENGTH, "..."));
    }

    private CompletionStage<RedisCommand> resolve(DataCommand command, ExecuteRequest request, Call call) {
        if (ScriptRegistry.isEval(command.name()) && request.getArgumentsCount() > 1) {
            var readable = call.caller().keys(Role.READ_ONLY, request.getTable());
            var writable =
                    mayWrite(request) ? call.caller().keys(Role.READ_WRITE, request.getTable()) : KeyPrefixes.NONE;
            return scripts.of(call.caller().name())
                    .resolve(name(request), arguments(request))
                    .thenApply(eval -> eval.toBuilder()
                            .setScript(ScriptCall.withGrants(eval.getScript(), readable, writable))
                            .build());
        }
        return CompletableFuture.completedFuture(command.with(arguments(request)));
    }

    private CompletionStage<ExecuteResponse> send(
            RedisCommand invocation, TableRoutes table, ExecuteRequest request, Call call) {
        var command = requireNonNull(DataCommands.find(invocation));
        var header = request.getHeader();
        if (!header.getSnapshot().isEmpty()) {
            throw TableSnapshot.notReadable();
        }
        var freshness = ReadFreshness.of(request.getConsistency(), request.getMaxStalenessMillis(), header, table);
        var redis = DataCommands.withSeed(
                        RedisRequest.newBuilder(), ThreadLocalRandom.current().nextLong())
                .addCommands(invocation)
                .setTable(table.redisSettings(checks.limits()))
                .build();
        var message = Operation.newBuilder().setRedis(redis);
        if (DataCommands.usesAnySlot(invocation)) {
            // The coordinator then locks all partitions before it runs the command.
            message.setSlots(SlotRanges.encode(SlotRange.ALL));
        }
        var stamp = RequestValidator.stamp(header, 0);
        // A write session would store the reply, which the coordinator is not to log.
        message.setIsRepeatable(table.partitions() > 1 && DataCommands.readsByScript(redis));
        command.check(invocation, redis.getTable(), partitions.nowMillis());
        var keys = DataCommands.keysOf(invocation);
        if (!command.isRead() && !DataCommands.mayBeStale(redis)) {
            IdempotencyKey.of(request, header, call).addTo(message, keys.isEmpty() ? ByteString.EMPTY : keys.get(0));
        }
        byte[] operation = checks.requireFits(Operations.encode(message, message.getIsRepeatable() ? null : stamp));
        var slots = DataCommands.slotsOf(keys, List.of(invocation));
        var target = new Target(routing, table, slots, header.getEpoch());
        call.context().setKey(target.partition(), null);
        call.context().setSlots(slots);
        call.context().setCommands(redis);
        if (command.isRead()) {
            return read(target, redis, freshness, call);
        }
        Supplier<CompletionStage<ExecuteResponse>> asWrite =
                () -> write(target, target.write(operation).withScriptsOf(redis), call);
        if (target.partition().isCoordinator() || !DataCommands.mayBeRead(redis) || !DataCommands.mayBeStale(redis)) {
            return asWrite.get();
        }
        return new PartitionRequest.Attempt<>(
                        target,
                        message.clearSession().build(),
                        freshness.of(target),
                        (responseHeader, outcome) -> response(responseHeader, outcome.getRedis()),
                        asWrite)
                .send(partitions, call);
    }

    private CompletionStage<ExecuteResponse> write(Target target, Write write, Call call) {
        var delivered = new AtomicReference<CompletableFuture<?>>();
        return new PartitionRequest.Write<>(
                        target, write, Acknowledgement.QUORUM, Outcome.getDefaultInstance(), (header, outcome) -> {
                            var first = target.table().id(0);
                            var evaluatedIn = outcome.getLockedAtCount() > 0 || header.getPositionsCount() == 0
                                    ? first.coordinator()
                                    : first.sibling(header.getPositions(0).getPartition());
                            delivered.set(publisher.delivered(evaluatedIn, outcome.getPublishedIn()));
                            return response(header, outcome.getPacked(), outcome.getRedis());
                        })
                .send(partitions, call)
                .thenCompose(response -> requireNonNull(delivered.get()).thenApply(sent -> response));
    }

    /** A read of several partitions is always strong. */
    private CompletionStage<ExecuteResponse> read(
            Target target, RedisRequest redis, ReadFreshness freshness, Call call) {
        var get = GetOperation.newBuilder()
                .setRedis(redis)
                .setMaxReplyBytes(checks.limits().requestBytes())
                .build();
        return target.read(
                at -> partitions.get(at.partition(), List.of(get), freshness.of(at), call.deadlineNanos()),
                (header, found) -> {
                    var outcome = found.outcomes().get(0);
                    call.context().addReadExecution(outcome.getExecutionNanos());
                    return response(header, outcome.getPacked(), outcome.getRedis());
                },
                at -> new PartitionRequest.SpanningRead<>(
                                at,
                                slots -> DividedCommands.of(get, slots),
                                Operation.newBuilder()
                                        .setRedis(redis)
                                        .setPacksReply(true)
                                        .build(),
                                (header, outcome) -> response(header, outcome.getPacked(), outcome.getRedis()))
                        .send(partitions, call),
                call.deadlineNanos());
    }

    /**
     * Builds the response. The chunks of a large read stay serialized, because decoding could take twenty
     * times their size. Each chunk is sent as another occurrence of the {@code reply} field, and every protobuf decoder
     * merges such occurrences into one message.
     */
    private static ExecuteResponse response(ResponseHeader header, PackedElements packed, RedisReply rest) {
        if (packed.getChunksCount() == 0) {
            return response(header, rest);
        }
        var chunks = UnknownFieldSet.Field.newBuilder();
        packed.getChunksList().forEach(chunks::addLengthDelimited);
        chunks.addLengthDelimited(rest.toByteString());
        return ExecuteResponse.newBuilder()
                .setHeader(header)
                .setUnknownFields(UnknownFieldSet.newBuilder()
                        .addField(ExecuteResponse.REPLY_FIELD_NUMBER, chunks.build())
                        .build())
                .build();
    }

    private static ExecuteResponse response(ResponseHeader header, RedisReply reply) {
        return ExecuteResponse.newBuilder().setHeader(header).setReply(reply).build();
    }

    private static ApiException invalid(String message) {
        return ApiException.inField(ErrorReason.MALFORMED_REQUEST, "arguments", message);
    }
}
