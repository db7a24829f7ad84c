package io.aitta.redis.scripts;

import com.google.common.cache.Cache;
import com.google.common.cache.CacheBuilder;
import com.google.common.collect.Lists;
import com.google.common.util.concurrent.MoreExecutors;
import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.common.PartitionId;
import io.aitta.kv.Operations;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.GetReply;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.platform.security.Quota;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.RedisRequest;
import io.aitta.proto.record.v1.Script;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ListScriptsResponse;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.StoredScript;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.scripts.Scripts;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * The cluster's Lua scripts by {@link Owner} and SHA-1, for all tables. They are stored in Redis hashes of the table
 * {@code _meta}, and cached here. Scripts stay usable while {@code _meta} is unavailable: cached scripts and EVAL still
 * work, and EVALSHA of any other script gets NOSCRIPT, to which clients respond by sending the source. Thread-safe.
 */
public final class ScriptRegistry {
    /** The capacity of each hash of scripts in {@code _meta}. Beyond it, the oldest scripts are evicted. */
    private static final int STORED_BYTES = 16 << 20;

    private static final int CACHED_BYTES = 4 << 20;

    /** The bytes that are added to a script's size for the capacity limits and the rate limit. */
    private static final int OVERHEAD_BYTES = 2048;

    /**
     * The rate limit for storing each owner's scripts, so that a flood of new scripts cannot delay the orchestrator's
     * writes to {@code _meta}.
     */
    private static final int STORED_BYTES_PER_SECOND = 1 << 20;

    /**
     * How often a cached script that is in use is looked up in {@code _meta}, in the background, so that this node
     * notices a SCRIPT FLUSH on another node.
     */
    private static final long RECHECK_NANOS = TimeUnit.SECONDS.toNanos(1);

    private static final long TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(5);
    private static final long EVAL_WAIT_MILLIS = 2_000;
    private static final long RETRY_MILLIS = 100;
    private static final int SHA_LENGTH = 40;
    private static final int MAX_HASH_NAME_BYTES = 128;

    private static final TableSettings SETTINGS = TableSettings.newBuilder()
            .setMaxKeyBytes(MAX_HASH_NAME_BYTES)
            .setMaxNameBytes(SHA_LENGTH)
            .setMaxValueBytes(Scripts.MAX_SOURCE_BYTES)
            .build();

    /**
     * Stores a script in a hash, and evicts the oldest ones beyond the capacity. The hash maps each SHA-1 to its
     * source. It also has the total size in the field {@code bytes}, and a queue of the SHA-1s in the fields numbered
     * {@code head + 1} to {@code tail}.
     */
    private static final Script STORE = Scripts.of(ByteString.copyFromUtf8("""
            local hash, sha, source, capacity, overhead = KEYS[1], ARGV[1], ARGV[2], tonumber(ARGV[3]), ARGV[4]
            local function add(field, amount) return redis.call('hincrby', hash, field, amount) end
            if redis.call('hexists', hash, sha) == 1 then return end
            redis.call('hset', hash, sha, source, add('tail', 1), sha)
            local bytes = add('bytes', #source + overhead)
            while bytes > capacity do
              local head = add('head', 1)
              local oldest = redis.call('hget', hash, head)
              bytes = add('bytes', -redis.call('hstrlen', hash, oldest) - overhead)
              redis.call('hdel', hash, head, oldest)
            end
            """)).toBuilder()
            .setCallerMayWrite(true)
            .build();

    private static final String LOADED = "scripts/loaded/";
    private static final String EVALUATED = "scripts/evaluated/";

    /** The size at which a page of {@link #list} ends. The page's last script may exceed it. */
    private static final int PAGE_BYTES = 1 << 20;

    /** The format of a cursor of {@link #list}: a position in a hash's queue, a colon, and the name of the hash. */
    private static final Pattern CURSOR = Pattern.compile("(\\d{1,15}):(.{0," + MAX_HASH_NAME_BYTES + "})");

    /**
     * Reads the page after a cursor. It returns the name of the first hash that has further scripts, the queue position
     * of the last script in the page, and the scripts' sources.
     */
    private static final Script LIST = Scripts.of(ByteString.copyFromUtf8("""
            local position, from, capacity, overhead = tonumber(ARGV[1]), ARGV[2], tonumber(ARGV[3]), ARGV[4]
            local hashes = redis.call('keys', 'scripts/*')
            table.sort(hashes)
            for _, hash in ipairs(hashes) do
              local function get(field) return redis.call('hget', hash, field) end
              local at, tail = math.max(hash == from and position or 0, tonumber(get('head') or 0)), tonumber(get('tail'))
              if hash >= from and at < tail then
                local sources, bytes = {}, 0
                while at < tail and bytes < capacity do
                  at = at + 1
                  sources[#sources + 1] = get(get(at))
                  bytes = bytes + #sources[#sources] + overhead
                end
                return {hash, at, sources}
              end
            end
            return {}
            """));

    private record Key(Owner owner, String sha) {}

    private record Cached(Script script, long checkedNanos) {}

    private final PartitionAccess partitions;
    private final Map<String, Owner> owners = new ConcurrentHashMap<>();
    private final Cache<Key, Cached> cache = CacheBuilder.newBuilder()
            .maximumWeight(CACHED_BYTES)
            .<Key, Cached>weigher((key, cached) -> cached.script().getSerializedSize() + OVERHEAD_BYTES)
            .build();

    public ScriptRegistry(PartitionAccess partitions) {
        this.partitions = partitions;
    }

    /** Whether a command, named in lower case, is EVAL or one of its variants. */
    public static boolean isEval(String name) {
        return switch (name) {
            case "eval", "eval_ro", "evalsha", "evalsha_ro" -> true;
            default -> false;
        };
    }

    /** @param token the name of a token */
    public Owner of(String token) {
        return owners.computeIfAbsent(token, Owner::new);
    }

    /** The number of scripts in this node's cache. */
    public long cachedCount() {
        return cache.size();
    }

    /**
     * Returns a page of the scripts of all owners, for a backup. Throws, or fails with, {@link ApiException}.
     *
     * @param cursor the cursor in the response for the previous page; empty for the first page
     */
    public CompletableFuture<ListScriptsResponse> list(String cursor) {
        var after = CURSOR.matcher(cursor.isEmpty() ? "0:" : cursor);
        if (!after.matches()) {
            throw ApiException.inField(
                    ErrorReason.BAD_CURSOR, "cursor", "the cursor is not that of an earlier response");
        }
        var command =
                command("evalsha_ro", LIST.getSha(), 0, after.group(1), after.group(2), PAGE_BYTES, OVERHEAD_BYTES);
        return execute(command.setScript(LIST)).thenApply(ScriptRegistry::page);
    }

    private static ListScriptsResponse page(RedisReply reply) {
        var page = ListScriptsResponse.newBuilder();
        if (reply.getElementsCount() == 0) {
            return page.setDone(true).build();
        }
        String hash = reply.getElements(0).getText().toStringUtf8();
        boolean isLoaded = hash.startsWith(LOADED);
        for (RedisReply source : reply.getElements(2).getElementsList()) {
            page.addScriptsBuilder()
                    .setOwner(hash.substring((isLoaded ? LOADED : EVALUATED).length()))
                    .setLoaded(isLoaded)
                    .setSource(source.getText());
        }
        return page.setCursor(reply.getElements(1).getInteger() + ":" + hash).build();
    }

    /** Stores a script that {@link #list} has returned, and returns its SHA-1. Throws as {@link Owner#load} does. */
    public CompletableFuture<String> restore(StoredScript stored) {
        if (stored.getOwnerBytes().size() > MAX_HASH_NAME_BYTES - EVALUATED.length()) {
            throw new RedisException("ERR the owner's name is too long");
        }
        var owner = of(stored.getOwner());
        var script = Scripts.of(stored.getSource());
        return owner.store(stored.getLoaded() ? owner.loaded : owner.evaluated, script, stored.getSource())
                .thenApply(done -> script.getSha());
    }

    /** The scripts that belong to one token name. Tokens with other names cannot see, evict or flush them. */
    public final class Owner {
        /**
         * The name of the hash for SCRIPT LOAD. Scripts sent by EVAL go to the hash {@link #evaluated} instead, so that
         * an application that generates scripts does not evict the loaded ones.
         */
        private final String loaded;

        private final String evaluated;
        private final Quota stores = new Quota(STORED_BYTES_PER_SECOND, System::nanoTime);

        /**
         * Compiles this owner's scripts, one at a time, before they are stored. Compiling can take seconds, so it must
         * not delay {@code _meta} or other owners, and must use at most one core.
         */
        private final Executor compiler = MoreExecutors.newSequentialExecutor(work -> {
            var thread = new Thread(work, "aitta-script-compiler");
            thread.setDaemon(true);
            thread.start();
        });

        private Owner(String name) {
            loaded = LOADED + name;
            evaluated = EVALUATED + name;
        }

        /**
         * Converts EVAL or one of its variants ({@link #isEval}) to the command that the primary runs: EVALSHA or
         * EVALSHA_RO with the script attached. Throws, or fails with, {@link RedisException}.
         *
         * @param arguments the arguments after the command's name; at least one
         */
        public CompletableFuture<RedisCommand> resolve(String name, List<ByteString> arguments) {
            var found = name.startsWith("evalsha") ? find(shaIn(arguments.get(0))) : register(arguments.get(0));
            return found.thenApply(script -> RedisCommand.newBuilder()
                    .addArguments(ByteString.copyFromUtf8(name.endsWith("_ro") ? "evalsha_ro" : "evalsha"))
                    .addArguments(script.getShaBytes())
                    .addAllArguments(arguments.subList(1, arguments.size()))
                    .setScript(script)
                    .build());
        }

        private CompletableFuture<Script> find(String sha) {
            return cached(sha, () -> {})
                    .orElseGet(() -> read("hget", List.of(sha)).handle((replies, unavailable) -> {
                        if (unavailable != null || replies.get(0).getKind() != RedisReply.Kind.BULK) {
                            throw Scripts.notFound();
                        }
                        return remember(Scripts.of(replies.get(0).getText()));
                    }));
        }

        /**
         * Caches the script of an EVAL, and tries to store it. The result is the script even if storing fails. If the
         * script does not compile, the primary that runs it reports the error.
         */
        private CompletableFuture<Script> register(ByteString source) {
            return cached(Scripts.sha(source), () -> register(source)).orElseGet(() -> {
                var script = remember(Scripts.of(source));
                return stores.waitMillis() > 0
                        ? CompletableFuture.completedFuture(script)
                        : store(evaluated, script, source)
                                .handle((stored, failure) -> script)
                                .completeOnTimeout(script, EVAL_WAIT_MILLIS, TimeUnit.MILLISECONDS);
            });
        }

        /** Stores a script durably, and returns its SHA-1. Throws, or fails with, {@link RedisException}. */
        public CompletableFuture<String> load(ByteString source) {
            var script = Scripts.of(source);
            return store(loaded, script, source)
                    .thenApply(stored -> remember(script).getSha());
        }

        /** Serves SCRIPT EXISTS: returns, for each SHA-1, the integer 1 if the script is stored and 0 if not. */
        public CompletableFuture<List<RedisReply>> exist(List<ByteString> shas) {
            return read("hexists", shas.stream().map(ScriptRegistry::shaIn).toList());
        }

        public CompletableFuture<Void> flush() {
            return write(command("del", loaded, evaluated))
                    .thenRun(() -> cache.asMap().keySet().removeIf(key -> key.owner() == this));
        }

        private Script remember(Script script) {
            cache.put(new Key(this, script.getSha()), new Cached(script, System.nanoTime()));
            return script;
        }

        /**
         * Returns a script from the cache, and checks in the background that it is still stored if that is due.
         *
         * @param ifGone runs later if the cached script turns out not to be stored
         */
        private Optional<CompletableFuture<Script>> cached(String sha, Runnable ifGone) {
            var cached = cache.getIfPresent(new Key(this, sha));
            if (cached != null && System.nanoTime() - cached.checkedNanos() > RECHECK_NANOS) {
                remember(cached.script());
                read("hexists", List.of(sha)).thenAccept(replies -> {
                    if (replies.get(0).getInteger() == 0) {
                        cache.invalidate(new Key(this, sha));
                        ifGone.run();
                    }
                });
            }
            return Optional.ofNullable(cached).map(Cached::script).map(CompletableFuture::completedFuture);
        }

        private CompletableFuture<Void> store(String hash, Script script, ByteString source) {
            long waitMillis = stores.waitMillis();
            if (waitMillis > EVAL_WAIT_MILLIS) {
                throw tooManyLoads();
            }
            stores.take(source.size() + OVERHEAD_BYTES);
            var command =
                    command("evalsha", STORE.getSha(), 1, hash, script.getSha(), source, STORED_BYTES, OVERHEAD_BYTES);
            long deadline = System.nanoTime() + TIMEOUT_NANOS;
            return delay(waitMillis)
                    .thenRunAsync(() -> compile(script, deadline), compiler)
                    .thenCompose(compiled -> write(command.setScript(STORE)));
        }

        /**
         * Runs the command {@code name} (HGET or HEXISTS) for each SHA-1 on both hashes, and returns the reply from the
         * hash that has the script.
         */
        private CompletableFuture<List<RedisReply>> read(String name, List<String> shas) {
            var gets = shas.stream()
                    .flatMap(sha -> Stream.of(command(name, loaded, sha), command(name, evaluated, sha)))
                    .map(command ->
                            GetOperation.newBuilder().setRedis(request(command)).build())
                    .toList();
            long deadline = System.nanoTime() + TIMEOUT_NANOS;
            return retry(
                            () -> partitions.get(PartitionId.META, gets, ReadLevel.STRONG, deadline),
                            GetReply.Found.class,
                            deadline)
                    .thenApply(found -> Lists.transform(Lists.partition(found.outcomes(), 2), both -> {
                        var first = both.get(0).getRedis();
                        return first.getKind() == RedisReply.Kind.BULK || first.getInteger() == 1
                                ? first
                                : both.get(1).getRedis();
                    }));
        }
    }

    /** The SHA-1 in lower case. If the argument has the wrong length, the empty string, which matches no script. */
    private static String shaIn(ByteString argument) {
        return argument.size() == SHA_LENGTH ? argument.toStringUtf8().toLowerCase(Locale.ROOT) : "";
    }

    private static void compile(Script script, long deadline) {
        long nanosLeft = deadline - System.nanoTime();
        if (nanosLeft <= 0) {
            throw tooManyLoads();
        }
        Scripts.compile(script, nanosLeft);
    }

    private static RedisException tooManyLoads() {
        return new RedisException(ErrorReason.OVERLOADED, "TRYAGAIN too many scripts are being loaded");
    }

    // ---- requests to _meta, which are all idempotent

    private CompletableFuture<Void> write(RedisCommand.Builder command) {
        return execute(command).thenAccept(reply -> {});
    }

    private CompletableFuture<RedisReply> execute(RedisCommand.Builder command) {
        byte[] operation = Operations.encode(Operation.newBuilder().setRedis(request(command)), null);
        long deadline = System.nanoTime() + TIMEOUT_NANOS;
        return retry(
                        () -> partitions.write(PartitionId.META, operation, Acknowledgement.QUORUM, deadline),
                        WriteReply.Done.class,
                        deadline)
                .thenApply(ScriptRegistry::requireSuccess);
    }

    private static RedisReply requireSuccess(WriteReply.Done done) {
        var outcome = done.decode();
        if (outcome.hasRejected()) {
            throw ApiException.rejectedByReplica(outcome.getRejected());
        } else if (outcome.getRedis().getKind() == RedisReply.Kind.ERROR) {
            throw new RedisException(outcome.getRedis().getText().toStringUtf8());
        }
        return outcome.getRedis();
    }

    private static <T> CompletableFuture<T> retry(
            Supplier<CompletionStage<?>> attempt, Class<T> success, long deadline) {
        return attempt.get().toCompletableFuture().thenCompose(response -> {
            if (success.isInstance(response)) {
                return CompletableFuture.completedFuture(success.cast(response));
            } else if (TimeUnit.NANOSECONDS.toMillis(deadline - System.nanoTime()) > RETRY_MILLIS) {
                return delay(RETRY_MILLIS).thenCompose(due -> retry(attempt, success, deadline));
            }
            throw response instanceof Rejection rejection
                    ? ApiException.of(rejection)
                    : ApiException.outcomeUnknown("_meta did not respond", true);
        });
    }

    private static CompletableFuture<Void> delay(long millis) {
        return new CompletableFuture<Void>().completeOnTimeout(null, millis, TimeUnit.MILLISECONDS);
    }

    private static RedisRequest request(RedisCommand.Builder command) {
        return RedisRequest.newBuilder().addCommands(command).setTable(SETTINGS).build();
    }

    private static RedisCommand.Builder command(Object... words) {
        var command = RedisCommand.newBuilder();
        for (Object word : words) {
            command.addArguments(word instanceof ByteString bytes ? bytes : ByteString.copyFromUtf8(word.toString()));
        }
        return command;
    }
}
