package io.aitta.deploy;

import io.aitta.Await;
import io.aitta.Prerequisites;
import io.aitta.Programs;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyPairGenerator;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.UUID;

/** A real kube-apiserver with its etcd, on loopback. It validates and admits objects, but nothing runs them. */
final class KubernetesApi implements AutoCloseable {
    private final Path dir;
    private final List<Process> servers = new ArrayList<>();
    private final String token = UUID.randomUUID().toString();

    /** @param dir exists */
    KubernetesApi(Path dir) {
        for (String program : List.of("etcd", "kube-apiserver", "kubectl")) {
            Prerequisites.require(
                    Programs.find(program).isPresent(),
                    program + " (conda-forge: etcd, kubernetes-server, kubernetes-client)");
        }
        this.dir = dir;
    }

    /** Returns when the server is ready. */
    void start() throws IOException, GeneralSecurityException {
        var keys = KeyPairGenerator.getInstance("RSA");
        keys.initialize(2048);
        String key = Base64.getMimeEncoder()
                .encodeToString(keys.generateKeyPair().getPrivate().getEncoded());
        Files.writeString(dir.resolve("key"), "-----BEGIN PRIVATE KEY-----\n" + key + "\n-----END PRIVATE KEY-----\n");
        Files.writeString(dir.resolve("tokens"), token + ",admin,admin,system:masters\n");
        // Unix sockets in the working directory, whose names must look like HOST:PORT.
        String etcd = "unix://clients:1";
        serve(
                "etcd",
                "--data-dir=data",
                "--listen-client-urls=" + etcd,
                "--advertise-client-urls=" + etcd,
                "--listen-peer-urls=unix://peers:1");
        await("etcd listens", () -> Files.exists(dir.resolve("clients:1")));
        int port;
        try (var free = new ServerSocket(0, 1, InetAddress.getByName("127.0.0.1"))) {
            port = free.getLocalPort();
        }
        Files.writeString(kubeconfig(), """
                clusters: [{name: test, cluster: {server: "https://127.0.0.1:%d", insecure-skip-tls-verify: true}}]
                users: [{name: test, user: {token: "%s"}}]
                contexts: [{name: test, context: {cluster: test, user: test}}]
                current-context: test
                """.formatted(port, token));
        serve(
                "kube-apiserver",
                "--etcd-servers=" + etcd,
                "--bind-address=127.0.0.1",
                "--advertise-address=127.0.0.1",
                "--endpoint-reconciler-type=none",
                "--secure-port=" + port,
                "--cert-dir=certificates",
                "--token-auth-file=tokens",
                "--service-account-key-file=key",
                "--service-account-signing-key-file=key",
                "--service-account-issuer=test",
                "--service-cluster-ip-range=10.96.0.0/24",
                // No controller creates the default account.
                "--disable-admission-plugins=ServiceAccount",
                // The cache needs a newer etcd than conda-forge has.
                "--watch-cache=false");
        await("the API server is ready", () -> kubectl("get", "--raw=/readyz").code() == 0);
    }

    /** The file with which clients connect. It exists after {@link #start}. */
    Path kubeconfig() {
        return dir.resolve("kubeconfig");
    }

    Outcome kubectl(String... arguments) throws IOException, InterruptedException {
        var command = new ArrayList<>(List.of("kubectl", "--kubeconfig=kubeconfig", "--cache-dir=cache"));
        command.addAll(List.of(arguments));
        return Outcome.of(new ProcessBuilder(command).directory(dir.toFile()), dir);
    }

    private void serve(String... command) throws IOException {
        servers.add(new ProcessBuilder(command)
                .directory(dir.toFile())
                .redirectErrorStream(true)
                .redirectOutput(
                        ProcessBuilder.Redirect.appendTo(dir.resolve("log").toFile()))
                .start());
    }

    private interface Condition {
        boolean holds() throws IOException, InterruptedException;
    }

    private void await(String what, Condition condition) {
        Await.until(what, Duration.ofMinutes(4), () -> {
            try {
                if (!servers.stream().allMatch(Process::isAlive)) {
                    throw new AssertionError("a server has exited:\n" + Files.readString(dir.resolve("log")));
                }
                // Each kubectl takes CPU time from the server that starts.
                Await.pass(Duration.ofMillis(500));
                return condition.holds();
            } catch (IOException | InterruptedException e) {
                throw new AssertionError(e);
            }
        });
    }

    @Override
    public void close() {
        servers.forEach(server -> server.destroyForcibly().onExit().join());
    }
}
