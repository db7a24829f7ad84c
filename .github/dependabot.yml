# Before you merge an update of RocksDB, H2 or Pekko, read "Compatibility between releases" in docs/internals/extending.md.
version: 2
updates:
  - package-ecosystem: maven
    directories: [/, /client, /src/lint]
    schedule:
      interval: weekly
    # A dependency belongs to the first group that matches it.
    groups:
      # All modules of Pekko must be of one release.
      pekko:
        patterns: ['org.apache.pekko:*', 'org.scala-lang:*']
      # The server and the client must have the same versions of these.
      client:
        patterns: ['io.grpc:*', 'com.google.protobuf:*', 'org.jspecify:*']
      build:
        patterns: ['org.apache.maven.plugins:*', '*-maven-plugin']
      # RocksDB and H2 write the data directory, so each gets a pull request of its own.
      libraries:
        patterns: ['*']
        exclude-patterns: ['org.rocksdb:*', 'com.h2database:*']
        update-types: [minor, patch]
    ignore:
      # Pekko's artifacts are those for Scala 2.13.
      - dependency-name: 'org.scala-lang:*'
        update-types: ['version-update:semver-major']

  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
    groups:
      actions:
        patterns: ['*']

  - package-ecosystem: docker
    directory: /deploy/docker
    schedule:
      interval: monthly
    ignore:
      # The major version is that of Java.
      - dependency-name: eclipse-temurin
        update-types: ['version-update:semver-major']

  - package-ecosystem: docker-compose
    directory: /deploy/docker
    schedule:
      interval: monthly
    ignore:
      # This image is built from the source tree.
      - dependency-name: aitta

  - package-ecosystem: npm
    directories: [/client/node, /examples/bullmq, /src/lint, /src/site]
    schedule:
      interval: monthly
    groups:
      examples:
        patterns: ['*']
