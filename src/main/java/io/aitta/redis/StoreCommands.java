package io.aitta.redis;

import com.google.protobuf.ByteString;
import io.aitta.kv.Blocking;
import io.aitta.kv.CommandTable;
import io.aitta.kv.Operations;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.Rejected;
import io.aitta.kv.types.Value;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.RedisRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.ValueType;
import io.aitta.redis.codec.ElementCodec;
import io.aitta.redis.commands.DataCommand;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.commands.ReplyPacker;
import io.aitta.redis.commands.collections.BlockingPops;
import io.aitta.redis.commands.streams.StreamRead;
import java.util.List;
import java.util.Optional;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/** Presents the {@link DataCommands} to the store. */
final class StoreCommands implements CommandTable {
    @Override
    public boolean isComplete(RedisRequest request) {
        return DataCommands.isComplete(request);
    }

    @Override
    public List<ByteString> keysOf(RedisCommand command) {
        return DataCommands.keysOf(command);
    }

    @Override
    public long lengthOf(Value header) {
        return ElementCodec.length(header);
    }

    @Override
    public boolean isRead(RedisCommand command) {
        return DataCommands.definitionOf(command).isRead();
    }

    @Override
    public boolean readsOnlyValues(RedisCommand command) {
        var definition = DataCommands.find(command);
        return definition != null && definition.access() == DataCommand.Access.READ_VALUE;
    }

    @Override
    public boolean adds(RedisRequest request) {
        return DataCommands.adds(request);
    }

    @Override
    public boolean isDivisible(RedisRequest request, boolean hasFoundNothing) {
        return DividedCommands.isAlwaysDivisible(request) || hasFoundNothing && DividedCommands.canFindNothing(request);
    }

    @Override
    public void run(Operation operation, KeySpace keys, Outcome.Builder outcome) throws Rejected {
        keys.lookups().clear();
        keys.undeclared().clear();
        var packer = operation.getPacksReply() ? new ReplyPacker(Operations.maxBytes(operation), keys::hold) : null;
        outcome.setRedis(DataCommands.run(operation.getRedis(), keys, packer))
                .setHits(keys.lookups().hits())
                .setMisses(keys.lookups().misses());
        keys.undeclared().toRecord().ifPresent(outcome::setUndeclared);
        if (packer != null) {
            packer.packedBefore(outcome.getRedis()).ifPresent(outcome::setPacked);
        }
    }

    @Override
    public void read(GetOperation get, KeySpace keys, @Nullable LongConsumer memory, GetOutcome.Builder outcome)
            throws Rejected {
        var packer =
                memory != null && get.getMaxReplyBytes() > 0 ? new ReplyPacker(get.getMaxReplyBytes(), memory) : null;
        outcome.setRedis(DataCommands.run(get.getRedis(), keys, packer));
        if (packer != null) {
            packer.packedBefore(outcome.getRedis()).ifPresent(outcome::setPacked);
        }
    }

    @Override
    public RedisReply error(ErrorReason reason, String message) {
        return Replies.error(reason, message);
    }

    @Override
    public Optional<Blocking> blocking(RedisCommand command) {
        return DataCommands.blocking(command);
    }

    @Override
    public RedisCommand standIn(RedisCommand command, Blocking blocking, int position) {
        return blocking.type() == ValueType.VALUE_TYPE_STREAM
                ? StreamRead.ofStream(command, blocking.keys().size(), position)
                : BlockingPops.ofKey(blocking.type(), blocking.keys().get(position));
    }

    @Override
    public Optional<RedisCommand> undo(RedisCommand command, RedisReply reply) {
        return BlockingPops.undo(command, reply);
    }
}
