package io.aitta.tools.cli;

import static java.util.Objects.requireNonNull;

import com.google.common.base.Strings;
import com.google.common.base.Throwables;
import com.google.protobuf.ByteString;
import io.aitta.common.KeyFiles;
import io.aitta.common.OutsideText;
import io.aitta.common.Plaintext;
import io.aitta.kv.ByteText;
import io.aitta.kv.types.Element;
import io.aitta.platform.config.ConfigException;
import io.aitta.proto.v1.GetTopologyRequest;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.Topology;
import io.aitta.redis.DataCommands;
import io.aitta.redis.commands.DataCommand;
import io.aitta.tools.cli.command.CliSettings;
import io.aitta.tools.cli.command.Clients;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.command.IoStreams;
import io.aitta.tools.transfer.redis.RedisAddress;
import io.aitta.tools.transfer.redis.Resp;
import java.io.BufferedInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.Socket;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import redis.clients.jedis.exceptions.JedisException;

/**
 * Runs the Redis commands that are typed at the prompt, and prints replies as redis-cli does. It uses a node's Redis port, since
 * gRPC has only the commands on keys. Not thread-safe.
 */
final class RedisPrompt implements AutoCloseable {
    /**
     * The Redis commands that the prompt accepts: all data commands, and the Redis port's own commands that have
     * exactly one reply.
     */
    static final Set<String> COMMANDS = Stream.concat(
                    DataCommands.all().stream().map(DataCommand::name),
                    Stream.of(
                            ("cluster command config dbsize discard echo eval eval_ro exec hscan info keys multi ping "
                                            + "ft.aggregate ft.cursor ft.info ft.search ft.tagvals module "
                                            + "pubsub randomkey role scan script slowlog unwatch wait")
                                    .split(" ")))
            .collect(Collectors.toUnmodifiableSet());

    private final IoStreams io;
    private final Clients clients;
    private @Nullable Socket socket;

    @SuppressWarnings("NullAway.Init") // set by connect, together with the socket
    private InputStream in;

    private @Nullable String table;

    RedisPrompt(IoStreams io, Clients clients) {
        this.io = io;
        this.clients = clients;
    }

    static boolean isCommand(String word) {
        return COMMANDS.contains(word.toLowerCase(Locale.ROOT));
    }

    /** Runs one Redis command, prints its reply, and returns the exit status. */
    int run(CliSettings settings, String... words) {
        if (socket == null) {
            connect(settings);
        }
        try {
            if (!settings.table().equals(table)) {
                var selected = call("SELECT", settings.table());
                if (selected.getKind() == RedisReply.Kind.ERROR) {
                    return print(selected);
                }
                table = settings.table();
            }
            return print(call((Object[]) words));
        } catch (IOException e) {
            close();
            throw new CommandException(ExitStatus.OUTCOME_UNKNOWN, "outcome unknown: " + e.getMessage());
        }
    }

    private void connect(CliSettings settings) {
        var security = settings.security();
        var admin = Clients.admin(clients.of(settings.parsedEndpoints(), security), settings.timeout());
        Path ca = security.ca().isBlank() ? null : Path.of(security.ca());
        String scheme = security.isEncrypted() ? "rediss://" : "redis://";
        String token = security.tokenFile().isBlank() ? null : security.token();
        var certificate = security.withCertificate(KeyFiles::new).orElse(null);
        String problem = "it is disabled";
        var topology = admin.getTopology(GetTopologyRequest.getDefaultInstance());
        for (String endpoint : redisEndpoints(topology)) {
            try {
                socket = RedisAddress.parse(scheme + endpoint, token, ca)
                        .allowingPlaintext(security.allowsPlaintext())
                        .openSocket(certificate);
                in = new BufferedInputStream(socket.getInputStream());
                // Check the cluster id. If the user reaches the cluster through a forwarded port, an advertised address
                // may lead to some other server on this machine.
                if (call("INFO", "server")
                        .getText()
                        .toStringUtf8()
                        .contains("aitta_cluster_id:" + topology.getClusterId())) {
                    table = CliSettings.DEFAULT_TABLE;
                    return;
                }
                problem = endpoint + " leads to another server";
            } catch (ConfigException plaintext) {
                problem = Plaintext.rejection("the token", endpoint, "add --ca or --tls");
            } catch (IOException | JedisException e) {
                problem = Throwables.getRootCause(e).getMessage();
            }
            close();
        }
        throw CommandException.rejected(
                "no node's Redis port can be used (" + problem + "); 'redis COMMAND' runs commands on keys over gRPC");
    }

    /** The external and the internal address of each node. */
    private static List<String> redisEndpoints(Topology topology) {
        return topology.getNodesList().stream()
                .flatMap(node -> Stream.of(node.getExternal().getRedisEndpoint(), node.getRedisEndpoint()))
                .filter(endpoint -> !endpoint.isEmpty())
                .toList();
    }

    private RedisReply call(Object... command) throws IOException {
        Resp.write(
                requireNonNull(socket, "not connected").getOutputStream(),
                Element.of(command).items());
        return Resp.read(in);
    }

    private int print(RedisReply reply) {
        io.out().println(OutsideText.lines(format(reply, "")));
        return switch (reply.getKind()) {
            case ERROR -> ExitStatus.BAD_INPUT;
            case NIL, NIL_ARRAY -> ExitStatus.NOT_FOUND;
            default -> ExitStatus.DONE;
        };
    }

    private static String format(RedisReply reply, String indent) {
        ByteString text = reply.getText();
        return switch (reply.getKind()) {
            case NIL, NIL_ARRAY -> "(nil)";
            case INTEGER -> "(integer) " + reply.getInteger();
            case ERROR -> "(error) " + text.toStringUtf8();
            case STATUS -> text.toStringUtf8();
            case ARRAY -> reply.getElementsCount() == 0 ? "(empty array)" : format(reply.getElementsList(), indent);
            default -> '"' + ByteText.QUOTED.write(text) + '"';
        };
    }

    private static String format(List<RedisReply> elements, String indent) {
        int width = (elements.size() + ") ").length();
        return IntStream.range(0, elements.size())
                .mapToObj(i -> Strings.padStart((i + 1) + ") ", width, ' ')
                        + format(elements.get(i), indent + " ".repeat(width)))
                .collect(Collectors.joining("\n" + indent));
    }

    @Override
    @SuppressWarnings("try")
    public void close() {
        try (var closing = socket) {
            socket = null;
        } catch (IOException e) {
            io.err().println("aitta: " + e.getMessage());
        }
    }
}
