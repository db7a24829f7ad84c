/**
 * Every use of the internals of Pekko and H2, behind adapters whose signatures have only public types. These libraries
 * may change their internals in any release. {@code LayersTest} keeps such uses out of all other packages, and
 * {@code LibraryVersions} checks the libraries' versions when a node starts.
 *
 * <p>The list says why the public API does not suffice, and what to check when you upgrade the library.
 *
 * <h2>Pekko</h2>
 *
 * <ul>
 *   <li>{@code ArteryConnections}: no API reopens the connections to a node, and Artery leaks abandoned streams. It
 *       reads a private field by reflection, which the compiler does not check. Run {@code ArteryConnectionsTest}, also
 *       without the sweep, to learn whether the leak is fixed.
 *   <li>{@code ArteryListener}: no setting or hook limits the connections, handshakes and frames of the cluster port. It
 *       uses two private fields by reflection. Compare {@code ClusterPort} with the way in which the new release
 *       assembles an inbound connection, and run {@code ListenersTest} and {@code PortFuzzTest}.
 *   <li>{@code ClusterReachability}: the public events do not say which member cannot reach another. Check that
 *       subscribers to all cluster events still get the internal one, which Pekko's split brain resolver uses too.
 *   <li>{@code LenientFailureDetector}: the public interface does not tell a detector which member it monitors. Check
 *       that the registry still calls {@code setAddress}.
 *   <li>{@code QuarantineListener}: only remoting reports a quarantine. Run {@code QuarantineListenerTest}.
 *   <li>{@code RestartablePersistentActor}: a persistent actor recovers as soon as it starts, stashes its commands meanwhile,
 *       and is stopped if the journal fails. Compare it with the base trait of persistent actors in the new release, and run
 *       {@code ShellSimulationTest}.
 *   <li>{@code SilentShutdown}: no API stops a member without telling the others. Run {@code InProcessClusterIT}.
 * </ul>
 *
 * <h2>Pekko HTTP and Pekko gRPC</h2>
 *
 * <ul>
 *   <li>{@code Http1Engine}, {@code Http2Engine} and {@code HttpConnections}: the public {@code bind} has no place for
 *       a stage between TLS and the engine, and cannot close a single connection. Compare them with the way in which
 *       the new release's {@code bind} assembles a connection, and run the tests of the gRPC and HTTP ports.
 *   <li>{@code HpackDecoder}: the engine does not tell how much heap parsed headers take, so {@code HeaderBlockValidator}
 *       measures them with the same decoder. Check that the engine still uses this decoder.
 *   <li>{@code GrpcWriters}: the public API returns a writer only by negotiating with a request, and might choose
 *       compression. Any gRPC test covers it.
 * </ul>
 *
 * <h2>H2</h2>
 *
 * <ul>
 *   <li>{@code ChecksummedFilePath}, {@code ChecksummedFile} and {@code ChunkChecksum}: H2 can lose synced commits in a
 *       power failure. They depend on the format of H2's file header and chunk headers, and on how H2 reads them, which
 *       the compiler does not check. Run all tests of {@code storage.journal}, including those of the slow tier.
 *   <li>{@code H2File}: tests put the database into a file system of H2 that tears writes, which only H2 can access.
 *   <li>{@code H2Engine}: JDBC cannot compact an open database in small steps, tell its version, close it after the
 *       connection has failed, or keep it from writing within a large commit. The last sets a private final field by
 *       reflection, and can go with the release after 2.6.260, which recovers such commits. Run {@code JournalSizeTest} and
 *       {@code H2LargeCommitTest}.
 * </ul>
 */
package io.aitta.platform.internals;
