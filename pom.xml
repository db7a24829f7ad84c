<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0"
         xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>

  <groupId>io.aitta</groupId>
  <artifactId>aitta</artifactId>
  <version>0.8.0</version>
  <packaging>jar</packaging>
  <name>Aitta</name>
  <description>A distributed, replicated, durable key-value store on Apache Pekko</description>
  <licenses>
    <license>
      <name>Apache-2.0</name>
      <url>https://www.apache.org/licenses/LICENSE-2.0.txt</url>
    </license>
  </licenses>

  <properties>
    <maven.compiler.release>25</maven.compiler.release>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
    <project.build.outputTimestamp>2026-01-01T00:00:00Z</project.build.outputTimestamp>

    <!--
      A small common pool would start a thread for every asynchronous stage of a CompletableFuture.
      Only a JVM on Linux knows the option for huge pages.
      Each load of a TLS key puts it into a key store in memory, whose default of 10,000 rounds of hashing is slow without C2.
    -->
    <aitta.test.jvm>--enable-native-access=ALL-UNNAMED --sun-misc-unsafe-memory-access=allow -Xms1g -Xmx1g -XX:+UseSerialGC -XX:MetaspaceSize=256m -XX:TieredStopAtLevel=1 -XX:ReservedCodeCacheSize=240m -XX:+IgnoreUnrecognizedVMOptions -XX:+UseTransparentHugePages -Djava.util.concurrent.ForkJoinPool.common.parallelism=4 -Dkeystore.pkcs12.keyPbeIterationCount=1</aitta.test.jvm>
    <!-- The nodes of *IT classes have the threads of this many cores, as on a real server. With -1, those of this machine. -->
    <aitta.cores>16</aitta.cores>
    <!-- The JVMs for *Test classes, many of which wait more than they compute. -->
    <aitta.forks>3</aitta.forks>
    <!-- The JUnit tags of the fast tier; the profiles 'slow' and 'packaging' have the rest. -->
    <aitta.slow>false</aitta.slow>
    <aitta.tests>!(slow | packaging)</aitta.tests>
    <aitta.its>fast</aitta.its>
    <!-- The profile 'nightly' raises the numbers of seeds, and replaces this tag by one that no test has. -->
    <aitta.nightly>false</aitta.nightly>
    <aitta.excluded>nightly</aitta.excluded>
    <aitta.timing>false</aitta.timing>
    <!-- Only the profiles 'dist' and 'packaging' build the distribution. -->
    <aitta.dist.phase>none</aitta.dist.phase>
    <!-- The console gets the failures and the totals. The rest is in target/surefire-reports and target/failsafe-reports. -->
    <aitta.quiet>true</aitta.quiet>

    <scala.binary.version>2.13</scala.binary.version>
    <scala.version>2.13.18</scala.version>
    <!-- The test kits of 1.7.1, 2.0.0 and 2.1.0 could not be resolved. -->
    <pekko.version>1.7.0</pekko.version>
    <!-- Its BOM could not be resolved, nor could the spray-json module of any later release, which Pekko Management needs. -->
    <pekko.http.version>1.4.2</pekko.http.version>
    <pekko.grpc.version>1.1.1</pekko.grpc.version>
    <pekko.jdbc.version>1.1.1</pekko.jdbc.version>
    <pekko.management.version>1.2.1</pekko.management.version>
    <grpc.version>1.86.0</grpc.version>
    <netty.version>4.2.22.Final</netty.version>
    <!-- The line of releases that gRPC and Pekko gRPC are built for. -->
    <protobuf.version>3.25.9</protobuf.version>
    <h2.version>2.6.260</h2.version>
    <postgresql.version>42.7.15</postgresql.version>
    <rocksdb.version>11.14.0</rocksdb.version>
    <luajava.version>4.0.2</luajava.version>
    <lucene.version>10.6.1</lucene.version>
    <jackson.version>2.23.1</jackson.version>
    <aws.version>2.61.10</aws.version>
    <jspecify.version>1.0.1</jspecify.version>
    <picocli.version>4.7.7</picocli.version>
    <jline.version>4.7.1</jline.version>
    <hdrhistogram.version>2.2.2</hdrhistogram.version>
    <logback.version>1.6.10</logback.version>
    <slf4j.version>2.0.20</slf4j.version>
    <micrometer.version>1.18.1</micrometer.version>
    <opentelemetry.version>1.69.1</opentelemetry.version>
    <!-- The test kit is for JUnit 5. -->
    <junit.version>5.14.5</junit.version>
    <!-- Releases from 1.10 restrict who may use them. -->
    <jqwik.version>1.9.3</jqwik.version>
    <archunit.version>1.5.1</archunit.version>
    <lincheck.version>3.7</lincheck.version>
    <asm.version>9.11.1</asm.version>
    <assertj.version>3.27.7</assertj.version>
    <bouncycastle.version>1.87</bouncycastle.version>
    <jmh.version>1.37</jmh.version>
    <ycsb.version>0.17.0</ycsb.version>
    <jedis.version>8.0.2</jedis.version>
    <lettuce.version>7.9.0.RELEASE</lettuce.version>
    <jetcd.version>0.8.8</jetcd.version>
  </properties>

  <dependencyManagement>
    <dependencies>
      <dependency>
        <groupId>org.apache.pekko</groupId>
        <artifactId>pekko-bom_${scala.binary.version}</artifactId>
        <version>${pekko.version}</version>
        <type>pom</type>
        <scope>import</scope>
      </dependency>
      <dependency>
        <groupId>io.netty</groupId>
        <artifactId>netty-bom</artifactId>
        <version>${netty.version}</version>
        <type>pom</type>
        <scope>import</scope>
      </dependency>
      <dependency>
        <groupId>io.grpc</groupId>
        <artifactId>grpc-bom</artifactId>
        <version>${grpc.version}</version>
        <type>pom</type>
        <scope>import</scope>
      </dependency>
      <dependency>
        <groupId>com.fasterxml.jackson</groupId>
        <artifactId>jackson-bom</artifactId>
        <version>${jackson.version}</version>
        <type>pom</type>
        <scope>import</scope>
      </dependency>
      <dependency>
        <groupId>io.opentelemetry</groupId>
        <artifactId>opentelemetry-bom</artifactId>
        <version>${opentelemetry.version}</version>
        <type>pom</type>
        <scope>import</scope>
      </dependency>
      <dependency>
        <groupId>org.junit</groupId>
        <artifactId>junit-bom</artifactId>
        <version>${junit.version}</version>
        <type>pom</type>
        <scope>import</scope>
      </dependency>
      <!-- Several libraries pull older releases of these. -->
      <dependency><groupId>org.ow2.asm</groupId><artifactId>asm</artifactId><version>${asm.version}</version></dependency>
      <dependency><groupId>org.ow2.asm</groupId><artifactId>asm-analysis</artifactId><version>${asm.version}</version></dependency>
      <dependency><groupId>org.ow2.asm</groupId><artifactId>asm-commons</artifactId><version>${asm.version}</version></dependency>
      <dependency><groupId>org.ow2.asm</groupId><artifactId>asm-tree</artifactId><version>${asm.version}</version></dependency>
      <dependency><groupId>org.ow2.asm</groupId><artifactId>asm-util</artifactId><version>${asm.version}</version></dependency>
      <dependency><groupId>org.apache.pekko</groupId><artifactId>pekko-http_${scala.binary.version}</artifactId><version>${pekko.http.version}</version></dependency>
      <dependency><groupId>org.apache.pekko</groupId><artifactId>pekko-http-core_${scala.binary.version}</artifactId><version>${pekko.http.version}</version></dependency>
      <dependency><groupId>org.apache.pekko</groupId><artifactId>pekko-http-spray-json_${scala.binary.version}</artifactId><version>${pekko.http.version}</version></dependency>
      <dependency><groupId>org.apache.pekko</groupId><artifactId>pekko-parsing_${scala.binary.version}</artifactId><version>${pekko.http.version}</version></dependency>
      <dependency><groupId>org.scala-lang</groupId><artifactId>scala-library</artifactId><version>${scala.version}</version></dependency>
      <dependency><groupId>org.scala-lang</groupId><artifactId>scala-reflect</artifactId><version>${scala.version}</version></dependency>
      <dependency><groupId>com.google.protobuf</groupId><artifactId>protobuf-java</artifactId><version>${protobuf.version}</version></dependency>
      <dependency><groupId>com.google.guava</groupId><artifactId>guava</artifactId><version>33.8.0-jre</version></dependency>
      <dependency><groupId>com.google.code.gson</groupId><artifactId>gson</artifactId><version>2.15.0</version></dependency>
      <dependency><groupId>com.google.j2objc</groupId><artifactId>j2objc-annotations</artifactId><version>3.1</version></dependency>
      <dependency><groupId>com.google.errorprone</groupId><artifactId>error_prone_annotations</artifactId><version>2.54.0</version></dependency>
      <dependency><groupId>com.typesafe</groupId><artifactId>config</artifactId><version>1.4.10</version></dependency>
      <dependency><groupId>at.yawk.lz4</groupId><artifactId>lz4-java</artifactId><version>1.17.1</version></dependency>
      <dependency><groupId>org.checkerframework</groupId><artifactId>checker-qual</artifactId><version>4.5.0</version></dependency>
      <dependency><groupId>org.jspecify</groupId><artifactId>jspecify</artifactId><version>${jspecify.version}</version></dependency>
      <dependency><groupId>org.slf4j</groupId><artifactId>slf4j-api</artifactId><version>${slf4j.version}</version></dependency>
    </dependencies>
  </dependencyManagement>

  <dependencies>
    <!-- Named here so that the build of an application, which ignores dependencyManagement, gets the tested versions. -->
    <dependency><groupId>org.scala-lang</groupId><artifactId>scala-library</artifactId></dependency>
    <dependency><groupId>org.scala-lang</groupId><artifactId>scala-reflect</artifactId></dependency>
    <dependency><groupId>com.google.code.gson</groupId><artifactId>gson</artifactId></dependency>
    <dependency><groupId>com.google.protobuf</groupId><artifactId>protobuf-java</artifactId></dependency>
    <dependency><groupId>com.typesafe</groupId><artifactId>config</artifactId></dependency>
    <dependency><groupId>org.slf4j</groupId><artifactId>slf4j-api</artifactId></dependency>
    <dependency><groupId>io.grpc</groupId><artifactId>grpc-api</artifactId></dependency>
    <dependency><groupId>io.grpc</groupId><artifactId>grpc-core</artifactId></dependency>
    <dependency><groupId>com.fasterxml.jackson.core</groupId><artifactId>jackson-annotations</artifactId></dependency>
    <dependency><groupId>com.fasterxml.jackson.core</groupId><artifactId>jackson-core</artifactId></dependency>
    <dependency><groupId>com.fasterxml.jackson.dataformat</groupId><artifactId>jackson-dataformat-cbor</artifactId></dependency>
    <dependency><groupId>com.fasterxml.jackson.datatype</groupId><artifactId>jackson-datatype-jdk8</artifactId></dependency>
    <dependency><groupId>com.fasterxml.jackson.datatype</groupId><artifactId>jackson-datatype-jsr310</artifactId></dependency>
    <dependency><groupId>com.fasterxml.jackson.module</groupId><artifactId>jackson-module-parameter-names</artifactId></dependency>
    <dependency><groupId>com.fasterxml.jackson.module</groupId><artifactId>jackson-module-scala_${scala.binary.version}</artifactId></dependency>

    <dependency><groupId>org.apache.pekko</groupId><artifactId>pekko-actor-typed_${scala.binary.version}</artifactId></dependency>
    <dependency><groupId>org.apache.pekko</groupId><artifactId>pekko-stream_${scala.binary.version}</artifactId></dependency>
    <dependency><groupId>org.apache.pekko</groupId><artifactId>pekko-cluster-typed_${scala.binary.version}</artifactId></dependency>
    <dependency>
      <groupId>org.apache.pekko</groupId><artifactId>pekko-distributed-data_${scala.binary.version}</artifactId>
      <!-- Only durable keys use LMDB, and a node has none. -->
      <exclusions><exclusion><groupId>org.lmdbjava</groupId><artifactId>lmdbjava</artifactId></exclusion></exclusions>
    </dependency>
    <dependency><groupId>org.apache.pekko</groupId><artifactId>pekko-cluster-sharding_${scala.binary.version}</artifactId></dependency>
    <dependency><groupId>org.apache.pekko</groupId><artifactId>pekko-persistence_${scala.binary.version}</artifactId></dependency>
    <dependency><groupId>org.apache.pekko</groupId><artifactId>pekko-persistence-query_${scala.binary.version}</artifactId></dependency>
    <dependency><groupId>org.apache.pekko</groupId><artifactId>pekko-serialization-jackson_${scala.binary.version}</artifactId></dependency>
    <dependency><groupId>org.apache.pekko</groupId><artifactId>pekko-slf4j_${scala.binary.version}</artifactId></dependency>
    <dependency><groupId>org.apache.pekko</groupId><artifactId>pekko-http_${scala.binary.version}</artifactId></dependency>
    <dependency><groupId>org.apache.pekko</groupId><artifactId>pekko-http-spray-json_${scala.binary.version}</artifactId></dependency>
    <dependency>
      <groupId>org.apache.pekko</groupId><artifactId>pekko-grpc-runtime_${scala.binary.version}</artifactId><version>${pekko.grpc.version}</version>
      <!-- Only Pekko's gRPC client uses service discovery, and only gRPC-Web uses CORS. -->
      <exclusions>
        <exclusion><groupId>org.apache.pekko</groupId><artifactId>pekko-discovery_${scala.binary.version}</artifactId></exclusion>
        <exclusion><groupId>org.apache.pekko</groupId><artifactId>pekko-http-cors_${scala.binary.version}</artifactId></exclusion>
      </exclusions>
    </dependency>
    <dependency><groupId>org.apache.pekko</groupId><artifactId>pekko-persistence-jdbc_${scala.binary.version}</artifactId><version>${pekko.jdbc.version}</version></dependency>
    <dependency><groupId>org.apache.pekko</groupId><artifactId>pekko-management_${scala.binary.version}</artifactId><version>${pekko.management.version}</version></dependency>
    <dependency><groupId>org.apache.pekko</groupId><artifactId>pekko-management-cluster-http_${scala.binary.version}</artifactId><version>${pekko.management.version}</version></dependency>
    <!-- The Redis and replication ports run on Netty itself. The client keeps gRPC's shaded copy, which cannot conflict with an application's Netty. -->
    <dependency><groupId>io.netty</groupId><artifactId>netty-handler</artifactId></dependency>
    <dependency><groupId>io.grpc</groupId><artifactId>grpc-netty-shaded</artifactId></dependency>
    <dependency><groupId>io.grpc</groupId><artifactId>grpc-protobuf</artifactId></dependency>
    <dependency><groupId>io.grpc</groupId><artifactId>grpc-stub</artifactId></dependency>
    <dependency><groupId>com.google.protobuf</groupId><artifactId>protobuf-java-util</artifactId><version>${protobuf.version}</version></dependency>
    <dependency><groupId>com.google.guava</groupId><artifactId>guava</artifactId></dependency>
    <dependency><groupId>org.jspecify</groupId><artifactId>jspecify</artifactId></dependency>
    <dependency><groupId>com.google.errorprone</groupId><artifactId>error_prone_annotations</artifactId></dependency>
    <dependency><groupId>com.github.ben-manes.caffeine</groupId><artifactId>caffeine</artifactId><version>3.3.1</version></dependency>
    <dependency><groupId>com.dynatrace.hash4j</groupId><artifactId>hash4j</artifactId><version>0.32.0</version></dependency>
    <dependency><groupId>at.yawk.lz4</groupId><artifactId>lz4-java</artifactId></dependency>
    <dependency><groupId>com.fasterxml.jackson.core</groupId><artifactId>jackson-databind</artifactId></dependency>
    <dependency><groupId>com.fasterxml.jackson.dataformat</groupId><artifactId>jackson-dataformat-csv</artifactId></dependency>
    <dependency><groupId>org.apache.lucene</groupId><artifactId>lucene-core</artifactId><version>${lucene.version}</version></dependency>
    <dependency><groupId>org.apache.lucene</groupId><artifactId>lucene-analysis-common</artifactId><version>${lucene.version}</version></dependency>
    <!-- Regular expressions in JSON paths, which must match in linear time. -->
    <dependency><groupId>com.google.re2j</groupId><artifactId>re2j</artifactId><version>1.9</version></dependency>
    <dependency><groupId>com.h2database</groupId><artifactId>h2</artifactId><version>${h2.version}</version></dependency>
    <dependency><groupId>org.postgresql</groupId><artifactId>postgresql</artifactId><version>${postgresql.version}</version></dependency>
    <dependency><groupId>org.rocksdb</groupId><artifactId>rocksdbjni</artifactId><version>${rocksdb.version}</version></dependency>
    <!-- Lua 5.1 for scripts: only LuaJava's native libraries. -->
    <dependency><groupId>party.iroiro.luajava</groupId><artifactId>lua51-platform</artifactId><version>${luajava.version}</version><classifier>natives-desktop</classifier><scope>runtime</scope></dependency>
    <dependency><groupId>info.picocli</groupId><artifactId>picocli</artifactId><version>${picocli.version}</version></dependency>
    <dependency><groupId>org.jline</groupId><artifactId>jline</artifactId><version>${jline.version}</version></dependency>
    <dependency><groupId>org.hdrhistogram</groupId><artifactId>HdrHistogram</artifactId><version>${hdrhistogram.version}</version></dependency>
    <dependency><groupId>io.micrometer</groupId><artifactId>micrometer-registry-prometheus</artifactId><version>${micrometer.version}</version></dependency>
    <dependency><groupId>io.opentelemetry</groupId><artifactId>opentelemetry-sdk</artifactId></dependency>
    <!-- Sends by Java's own HTTP client; the senders by gRPC need a newer one than Pekko's, or another HTTP client. -->
    <dependency>
      <groupId>io.opentelemetry</groupId>
      <artifactId>opentelemetry-exporter-otlp</artifactId>
      <exclusions>
        <exclusion><groupId>io.opentelemetry</groupId><artifactId>opentelemetry-exporter-sender-okhttp</artifactId></exclusion>
      </exclusions>
    </dependency>
    <dependency><groupId>io.opentelemetry</groupId><artifactId>opentelemetry-exporter-sender-jdk</artifactId></dependency>
    <!-- For the aitta command. An application that embeds a node has its own logging backend. -->
    <dependency><groupId>ch.qos.logback</groupId><artifactId>logback-classic</artifactId><version>${logback.version}</version><optional>true</optional></dependency>
    <!-- Encrypts backups. Only its streaming AEAD is used, which needs no other library. Its keysets would need protobuf 4. -->
    <dependency>
      <groupId>com.google.crypto.tink</groupId><artifactId>tink</artifactId><version>1.24.0</version><optional>true</optional>
      <exclusions>
        <exclusion><groupId>*</groupId><artifactId>*</artifactId></exclusion>
      </exclusions>
    </dependency>
    <!-- For backups to S3, which only the aitta command makes. Of the SDK's HTTP clients, the JDK's needs no further library. -->
    <dependency>
      <groupId>software.amazon.awssdk</groupId><artifactId>s3</artifactId><version>${aws.version}</version><optional>true</optional>
      <exclusions>
        <exclusion><groupId>software.amazon.awssdk</groupId><artifactId>apache-client</artifactId></exclusion>
        <exclusion><groupId>software.amazon.awssdk</groupId><artifactId>apache5-client</artifactId></exclusion>
        <exclusion><groupId>software.amazon.awssdk</groupId><artifactId>netty-nio-client</artifactId></exclusion>
      </exclusions>
    </dependency>
    <!-- Exchanges a web identity token for credentials, as on EKS. -->
    <dependency>
      <groupId>software.amazon.awssdk</groupId><artifactId>sts</artifactId><version>${aws.version}</version><optional>true</optional>
      <exclusions>
        <exclusion><groupId>software.amazon.awssdk</groupId><artifactId>apache-client</artifactId></exclusion>
        <exclusion><groupId>software.amazon.awssdk</groupId><artifactId>apache5-client</artifactId></exclusion>
        <exclusion><groupId>software.amazon.awssdk</groupId><artifactId>netty-nio-client</artifactId></exclusion>
      </exclusions>
    </dependency>
    <dependency><groupId>software.amazon.awssdk</groupId><artifactId>url-connection-client</artifactId><version>${aws.version}</version><optional>true</optional></dependency>
    <!-- For the test kit. -->
    <dependency><groupId>org.junit.jupiter</groupId><artifactId>junit-jupiter-api</artifactId><scope>provided</scope></dependency>

    <dependency><groupId>org.junit.jupiter</groupId><artifactId>junit-jupiter</artifactId><scope>test</scope></dependency>
    <!-- tools/seed-search runs the simulators without Maven. -->
    <dependency><groupId>org.junit.platform</groupId><artifactId>junit-platform-launcher</artifactId><scope>test</scope></dependency>
    <dependency><groupId>org.apache.pekko</groupId><artifactId>pekko-actor-testkit-typed_${scala.binary.version}</artifactId><scope>test</scope></dependency>
    <dependency><groupId>org.apache.pekko</groupId><artifactId>pekko-persistence-typed_${scala.binary.version}</artifactId><scope>test</scope></dependency>
    <dependency><groupId>net.jqwik</groupId><artifactId>jqwik</artifactId><version>${jqwik.version}</version><scope>test</scope></dependency>
    <dependency><groupId>com.tngtech.archunit</groupId><artifactId>archunit</artifactId><version>${archunit.version}</version><scope>test</scope></dependency>
    <dependency><groupId>org.assertj</groupId><artifactId>assertj-core</artifactId><version>${assertj.version}</version><scope>test</scope></dependency>
    <dependency><groupId>org.jetbrains.lincheck</groupId><artifactId>lincheck</artifactId><version>${lincheck.version}</version><scope>test</scope></dependency>
    <dependency><groupId>org.bouncycastle</groupId><artifactId>bcpkix-jdk18on</artifactId><version>${bouncycastle.version}</version><scope>test</scope></dependency>
    <!-- Clients of Redis, for the tests of its port. -->
    <dependency>
      <groupId>redis.clients</groupId>
      <artifactId>jedis</artifactId>
      <version>${jedis.version}</version>
      <exclusions>
        <exclusion><groupId>redis.clients.authentication</groupId><artifactId>redis-authx-core</artifactId></exclusion>
      </exclusions>
    </dependency>
    <dependency><groupId>io.lettuce</groupId><artifactId>lettuce-core</artifactId><version>${lettuce.version}</version><scope>test</scope></dependency>
    <!-- For the tests of deploy/. -->
    <dependency><groupId>com.fasterxml.jackson.dataformat</groupId><artifactId>jackson-dataformat-yaml</artifactId><scope>test</scope></dependency>
  </dependencies>

  <build>
    <resources>
      <!-- At the root of the jar, application.conf would reconfigure the Pekko of an application that embeds a node. -->
      <resource>
        <directory>src/main/resources</directory>
        <excludes><exclude>application.conf</exclude></excludes>
      </resource>
      <resource>
        <directory>src/main/resources</directory>
        <includes><include>application.conf</include></includes>
        <targetPath>aitta</targetPath>
      </resource>
      <resource>
        <directory>src/main/resources-filtered</directory>
        <filtering>true</filtering>
      </resource>
      <resource>
        <directory>.</directory>
        <includes><include>LICENSE</include><include>NOTICE</include></includes>
        <targetPath>META-INF</targetPath>
      </resource>
      <resource><directory>src/main/proto</directory><excludes><exclude>buf.yaml</exclude></excludes></resource>
    </resources>
    <plugins>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-enforcer-plugin</artifactId>
        <version>3.8.0</version>
        <executions>
          <execution>
            <id>enforce</id>
            <goals><goal>enforce</goal></goals>
            <configuration>
              <rules>
                <requireJavaVersion><version>[25,)</version></requireJavaVersion>
                <requireMavenVersion><version>[3.10,)</version></requireMavenVersion>
                <dependencyConvergence/>
                <bannedDependencies>
                  <message>Tests use JUnit. Remove or exclude the dependency on ScalaTest.</message>
                  <excludes><exclude>org.scalatest</exclude><exclude>org.scalatestplus</exclude><exclude>org.scalactic</exclude></excludes>
                </bannedDependencies>
              </rules>
            </configuration>
          </execution>
        </executions>
      </plugin>
      <plugin>
        <groupId>io.github.ascopes</groupId>
        <artifactId>protobuf-maven-plugin</artifactId>
        <version>5.1.14</version>
        <configuration>
          <protoc>${protobuf.version}</protoc>
          <outputDirectory>${project.build.directory}/generated-sources/proto</outputDirectory>
          <sourceDirectories><directory>${project.basedir}/src/main/proto</directory></sourceDirectories>
          <!-- Pekko's generator takes its java from the PATH. -->
          <environmentVariables><PATH>${java.home}/bin${path.separator}${env.PATH}</PATH></environmentVariables>
          <!-- Otherwise every build would search all libraries for .proto files. -->
          <ignoreProjectDependencies>true</ignoreProjectDependencies>
          <importDependencies>
            <dependency><groupId>io.grpc</groupId><artifactId>grpc-protobuf</artifactId><version>${grpc.version}</version></dependency>
          </importDependencies>
          <plugins>
            <plugin kind="binary-maven">
              <groupId>io.grpc</groupId>
              <artifactId>protoc-gen-grpc-java</artifactId>
              <version>${grpc.version}</version>
              <options>@generated=omit</options>
            </plugin>
            <!--
              The service interfaces. pekko-grpc-maven-plugin runs the same generator, but it rewrites all files in
              every build, and cannot import google/api/annotations.proto from a dependency. This jar is executable.
              A jvmMavenPlugin fails, because Scala's jar names are no valid module names.
            -->
            <plugin kind="binary-maven">
              <groupId>org.apache.pekko</groupId>
              <artifactId>pekko-grpc-codegen_2.12</artifactId>
              <version>${pekko.grpc.version}</version>
              <classifier>assembly</classifier>
              <type>jar</type>
              <options>language=Java,generate_client=false</options>
            </plugin>
          </plugins>
        </configuration>
        <executions>
          <execution><goals><goal>generate</goal></goals></execution>
          <execution>
            <!--
              The comments of the API, for ApiReferenceTest, and the types of the Python messages, for tools/lint. This is a separate
              execution because the plugin is not incremental if it writes descriptors, and all Java code would be generated and compiled again.
            -->
            <id>api-comments</id>
            <phase>generate-test-resources</phase>
            <goals><goal>generate</goal></goals>
            <configuration>
              <incrementalCompilation>false</incrementalCompilation>
              <javaEnabled>false</javaEnabled>
              <pythonStubsEnabled>true</pythonStubsEnabled>
              <outputDirectory>${project.build.directory}/python-messages</outputDirectory>
              <plugins combine.self="override"/>
              <registerAsCompilationRoot>false</registerAsCompilationRoot>
              <outputDescriptorFile>${project.build.directory}/api-comments.binpb</outputDescriptorFile>
              <outputDescriptorIncludeSourceInfo>true</outputDescriptorIncludeSourceInfo>
            </configuration>
          </execution>
        </executions>
      </plugin>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-resources-plugin</artifactId>
        <version>3.5.0</version>
        <configuration><propertiesEncoding>UTF-8</propertiesEncoding></configuration>
      </plugin>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-compiler-plugin</artifactId>
        <version>3.16.0</version>
        <configuration>
          <parameters>true</parameters>
          <proc>none</proc>
          <!-- Through javax.tools, javac would keep all comments and the end of every expression in memory. -->
          <forceLegacyJavacApi>true</forceLegacyJavacApi>
          <!-- A method whose resource only has to stay open, such as a lock, gets @SuppressWarnings("try"). -->
          <compilerArgs><arg>-Xlint:unchecked,rawtypes,fallthrough,try,static</arg></compilerArgs>
        </configuration>
      </plugin>
      <plugin>
        <groupId>com.diffplug.spotless</groupId>
        <artifactId>spotless-maven-plugin</artifactId>
        <version>3.12.0</version>
        <configuration>
          <java>
            <includes><include>src/*/java/**/*.java</include></includes>
            <palantirJavaFormat><version>2.103.0</version></palantirJavaFormat>
            <removeUnusedImports/>
          </java>
        </configuration>
      </plugin>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-surefire-plugin</artifactId>
        <version>3.7.0</version>
        <configuration>
          <redirectTestOutputToFile>${aitta.quiet}</redirectTestOutputToFile>
          <statelessTestsetInfoReporter><disable>${aitta.quiet}</disable></statelessTestsetInfoReporter>
          <argLine>${aitta.test.jvm}</argLine>
          <includes><include>**/*Test.java</include></includes>
          <groups>${aitta.tests}</groups>
          <excludedGroups>${aitta.excluded}</excludedGroups>
          <forkCount>${aitta.forks}</forkCount>
          <systemPropertyVariables>
            <aitta.slow>${aitta.slow}</aitta.slow>
            <aitta.timing>${aitta.timing}</aitta.timing>
            <aitta.nightly>${aitta.nightly}</aitta.nightly>
            <jqwik.database>${project.build.directory}/jqwik-${surefire.forkNumber}.database</jqwik.database>
          </systemPropertyVariables>
        </configuration>
      </plugin>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-jar-plugin</artifactId>
        <version>3.5.1</version>
        <executions>
          <execution>
            <id>default-jar</id>
            <configuration>
              <archive>
                <!-- 'java -jar' works wherever lib/ lies beside the jar: in target/ and in the distribution. -->
                <manifest>
                  <mainClass>io.aitta.tools.cli.Aitta</mainClass>
                  <addClasspath>true</addClasspath>
                  <addDefaultImplementationEntries>true</addDefaultImplementationEntries>
                  <classpathPrefix>lib/</classpathPrefix>
                </manifest>
                <manifestEntries>
                  <!-- RocksDB and Netty load native libraries, about which the JVM would warn. -->
                  <Enable-Native-Access>ALL-UNNAMED</Enable-Native-Access>
                </manifestEntries>
              </archive>
            </configuration>
          </execution>
          <execution>
            <!-- For the test kit's forked nodes: see NodeClassPath. After 'package', which fills target/lib and is all that the launcher needs. -->
            <id>node</id>
            <phase>pre-integration-test</phase>
            <goals><goal>jar</goal></goals>
            <configuration>
              <classifier>node</classifier>
              <classesDirectory>${project.build.directory}</classesDirectory>
              <includes>
                <include>aitta-${project.version}.jar</include>
                <include>lib/*.jar</include>
                <include>distribution/NOTICE</include>
              </includes>
              <outputDirectory>${project.build.directory}/testkit</outputDirectory>
              <archive><compress>false</compress><addMavenDescriptor>false</addMavenDescriptor></archive>
            </configuration>
          </execution>
        </executions>
      </plugin>
      <plugin>
        <!-- target/lib is what the launcher puts on the class path. -->
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-dependency-plugin</artifactId>
        <version>3.11.0</version>
        <executions>
          <execution>
            <id>lib</id>
            <phase>package</phase>
            <goals><goal>copy-dependencies</goal></goals>
            <configuration>
              <includeScope>runtime</includeScope>
              <outputDirectory>${project.build.directory}/lib</outputDirectory>
            </configuration>
          </execution>
        </executions>
      </plugin>
      <plugin>
        <!-- The distribution's NOTICE. RELEASING.md says what to do when this rejects a dependency. -->
        <groupId>org.codehaus.mojo</groupId>
        <artifactId>license-maven-plugin</artifactId>
        <version>2.11.1</version>
        <executions>
          <execution>
            <id>notice</id>
            <phase>${aitta.dist.phase}</phase>
            <goals><goal>add-third-party</goal></goals>
            <configuration>
              <includedScopes>compile,runtime</includedScopes>
              <fileTemplate>${project.basedir}/src/license/NOTICE.ftl</fileTemplate>
              <outputDirectory>${project.build.directory}/distribution</outputDirectory>
              <thirdPartyFilename>NOTICE</thirdPartyFilename>
              <force>true</force>
              <failOnMissing>true</failOnMissing>
              <failOnBlacklist>true</failOnBlacklist>
              <includedLicenses>Apache-2.0|BSD-2-Clause|BSD-3-Clause|CC0-1.0|EPL-2.0|MIT|MIT-0|MPL-2.0|Public Domain</includedLicenses>
              <!-- The SPDX identifier, and the names that poms use for it. -->
              <licenseMerges>
                <licenseMerge>Apache-2.0|Apache 2|Apache 2.0|Apache License 2.0|Apache License, Version 2.0|The Apache License, Version 2.0|The Apache Software License, Version 2.0|The Apache Software License, version 2.0</licenseMerge>
                <licenseMerge>BSD-2-Clause|Two-clause BSD-style license</licenseMerge>
                <licenseMerge>BSD-3-Clause|BSD|The BSD License|Go License</licenseMerge>
                <licenseMerge>CC0-1.0|Public Domain, per Creative Commons CC0</licenseMerge>
                <licenseMerge>EPL-1.0|EPL 1.0</licenseMerge>
                <licenseMerge>GPL-2.0|GNU General Public License, version 2</licenseMerge>
                <licenseMerge>LGPL-3.0|GNU Lesser General Public License version 3</licenseMerge>
                <licenseMerge>MIT|MIT License|MIT license|The MIT License</licenseMerge>
                <licenseMerge>MPL-2.0|MPL 2.0</licenseMerge>
              </licenseMerges>
            </configuration>
          </execution>
        </executions>
      </plugin>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-assembly-plugin</artifactId>
        <version>3.8.0</version>
        <configuration>
          <appendAssemblyId>false</appendAssemblyId>
          <attach>false</attach>
          <tarLongFileMode>posix</tarLongFileMode>
        </configuration>
        <executions>
          <execution>
            <id>rocksdb</id>
            <phase>${aitta.dist.phase}</phase>
            <goals><goal>single</goal></goals>
            <configuration>
              <descriptors><descriptor>src/main/assembly/rocksdb.xml</descriptor></descriptors>
              <outputDirectory>${project.build.directory}/distribution</outputDirectory>
            </configuration>
          </execution>
          <execution>
            <id>distribution</id>
            <phase>${aitta.dist.phase}</phase>
            <goals><goal>single</goal></goals>
            <configuration>
              <descriptors><descriptor>src/main/assembly/distribution.xml</descriptor></descriptors>
            </configuration>
          </execution>
        </executions>
      </plugin>
      <plugin>
        <!-- Tests that start real node processes (multijvm/): they need the packaged classes. -->
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-failsafe-plugin</artifactId>
        <version>3.7.0</version>
        <configuration>
          <redirectTestOutputToFile>${aitta.quiet}</redirectTestOutputToFile>
          <statelessTestsetInfoReporter><disable>${aitta.quiet}</disable></statelessTestsetInfoReporter>
          <!-- Up to six nodes share this heap. -->
          <argLine>${aitta.test.jvm} -Xmx2g -XX:ActiveProcessorCount=${aitta.cores} -XX:CICompilerCount=2</argLine>
          <includes><include>**/*IT.java</include></includes>
          <groups>${aitta.its}</groups>
          <excludedGroups>${aitta.excluded}</excludedGroups>
          <classesDirectory>${project.build.outputDirectory}</classesDirectory>
          <systemPropertyVariables>
            <aitta.multijvm.packaged>true</aitta.multijvm.packaged>
            <aitta.timing>${aitta.timing}</aitta.timing>
            <aitta.slow>${aitta.slow}</aitta.slow>
            <aitta.nightly>${aitta.nightly}</aitta.nightly>
          </systemPropertyVariables>
        </configuration>
        <executions>
          <execution><id>default</id><goals><goal>integration-test</goal><goal>verify</goal></goals></execution>
        </executions>
      </plugin>
    </plugins>
  </build>

  <profiles>
    <profile>
      <!-- mvn -DskipTests -Pdist package: target/aitta-VERSION.tar.gz -->
      <id>dist</id>
      <properties><aitta.dist.phase>package</aitta.dist.phase></properties>
    </profile>
    <profile>
      <!-- Sources, Javadoc and the SBOM, for tools/release. -->
      <id>release</id>
      <build>
        <plugins>
          <plugin>
            <groupId>org.apache.maven.plugins</groupId>
            <artifactId>maven-source-plugin</artifactId>
            <version>3.5.0</version>
            <executions><execution><goals><goal>jar-no-fork</goal></goals></execution></executions>
          </plugin>
          <plugin>
            <groupId>org.apache.maven.plugins</groupId>
            <artifactId>maven-javadoc-plugin</artifactId>
            <version>3.12.0</version>
            <configuration>
              <!-- What applications use. The Javadoc of aitta-client also has the generated messages. -->
              <sourceFileIncludes>
                <include>io/aitta/client/*.java</include>
                <include>io/aitta/node/AittaNode.java</include>
                <include>io/aitta/testkit/*.java</include>
              </sourceFileIncludes>
              <doclint>none</doclint>
              <notimestamp>true</notimestamp>
            </configuration>
            <executions><execution><goals><goal>jar</goal></goals></execution></executions>
          </plugin>
          <plugin>
            <groupId>org.cyclonedx</groupId>
            <artifactId>cyclonedx-maven-plugin</artifactId>
            <version>2.9.3</version>
            <configuration>
              <projectType>application</projectType>
              <includeProvidedScope>false</includeProvidedScope>
              <outputFormat>json</outputFormat>
              <skipAttach>true</skipAttach>
            </configuration>
            <executions><execution><phase>package</phase><goals><goal>makeBom</goal></goals></execution></executions>
          </plugin>
        </plugins>
      </build>
    </profile>
    <profile>
      <!-- mvn verify -Pslow: faults, planted bugs, PostgreSQL. -->
      <id>slow</id>
      <properties>
        <aitta.slow>true</aitta.slow>
        <aitta.tests>slow</aitta.tests>
        <aitta.its>!(fast | packaging)</aitta.its>
      </properties>
      <build>
        <plugins>
          <plugin>
            <groupId>org.apache.maven.plugins</groupId>
            <artifactId>maven-failsafe-plugin</artifactId>
            <executions>
              <execution>
                <!-- Clusters in one warm JVM, one class at a time: on two slow cores, clusters starve each other. -->
                <id>default</id>
                <configuration><excludedGroups>forked | ${aitta.excluded}</excludedGroups></configuration>
              </execution>
              <execution>
                <!-- Nodes in JVMs of their own. The goal 'verify' above reports their failures too. -->
                <id>forked</id>
                <goals><goal>integration-test</goal></goals>
                <configuration><groups>forked &amp; !shared</groups></configuration>
              </execution>
              <execution>
                <!-- These tests share a forked cluster, which would take CPU time from all later tests of their JVM. -->
                <id>shared</id>
                <goals><goal>integration-test</goal></goals>
                <configuration><groups>forked &amp; shared</groups><reportNameSuffix>shared</reportNameSuffix></configuration>
              </execution>
            </executions>
          </plugin>
        </plugins>
      </build>
    </profile>
    <profile>
      <!-- mvn verify -Pslow,nightly: the slow tier with all seeds, and with second variants of its scenarios. -->
      <id>nightly</id>
      <properties>
        <aitta.nightly>true</aitta.nightly>
        <aitta.excluded>unused</aitta.excluded>
      </properties>
      <build>
        <plugins>
          <plugin>
            <artifactId>maven-surefire-plugin</artifactId>
            <!-- The two tables of SizeDifferentialTest's largest requests take almost 1 GiB. -->
            <configuration><argLine>${aitta.test.jvm} -Xmx2g</argLine></configuration>
          </plugin>
        </plugins>
      </build>
    </profile>
    <profile>
      <!-- mvn verify -Ptiming: a benchmark for an idle machine. It enforces the time limits that the documentation states. -->
      <id>timing</id>
      <properties>
        <aitta.slow>true</aitta.slow>
        <aitta.tests>timing</aitta.tests>
        <aitta.its>timing</aitta.its>
        <aitta.timing>true</aitta.timing>
        <aitta.cores>-1</aitta.cores>
        <aitta.excluded>unused</aitta.excluded>
      </properties>
    </profile>
    <profile>
      <!-- mvn verify -Ppackaging: the distribution, the launcher, the Maven artifacts, Kubernetes, the browser, other languages. -->
      <id>packaging</id>
      <properties>
        <aitta.slow>true</aitta.slow>
        <aitta.tests>packaging</aitta.tests>
        <aitta.its>packaging</aitta.its>
        <aitta.dist.phase>package</aitta.dist.phase>
      </properties>
    </profile>
    <profile>
      <!-- Whoever repeats a seed wants to see the simulator's log and the stack trace. -->
      <id>one-seed</id>
      <activation><property><name>aitta.seed</name></property></activation>
      <properties><aitta.quiet>false</aitta.quiet></properties>
    </profile>
    <profile>
      <!-- mvn test -Pbench: compiles the benchmarks in src/bench, and runs their tests and no others. -->
      <id>bench</id>
      <properties><aitta.tests>any() | none()</aitta.tests></properties>
      <dependencies>
        <!-- etcd's gRPC stubs, for tools/compare. The rest of jetcd needs Vert.x, and an older Netty than Lettuce does. -->
        <dependency>
          <groupId>io.etcd</groupId><artifactId>jetcd-grpc</artifactId><version>${jetcd.version}</version><scope>test</scope>
          <exclusions><exclusion><groupId>*</groupId><artifactId>*</artifactId></exclusion></exclusions>
        </dependency>
        <!-- For tools/serial-cost, which runs this annotation processor itself. -->
        <dependency><groupId>org.openjdk.jmh</groupId><artifactId>jmh-generator-annprocess</artifactId><version>${jmh.version}</version><scope>test</scope></dependency>
        <dependency>
          <!-- For the binding of the standard benchmark; what it brings along is older than ours. -->
          <groupId>site.ycsb</groupId>
          <artifactId>core</artifactId>
          <version>${ycsb.version}</version>
          <scope>test</scope>
          <exclusions>
            <exclusion><groupId>org.hdrhistogram</groupId><artifactId>HdrHistogram</artifactId></exclusion>
          </exclusions>
        </dependency>
      </dependencies>
      <build>
        <plugins>
          <plugin>
            <groupId>org.apache.maven.plugins</groupId>
            <artifactId>maven-compiler-plugin</artifactId>
            <executions>
              <execution>
                <!-- Not into test-classes, where a build without this profile would find classes without their libraries. -->
                <id>bench</id>
                <goals><goal>testCompile</goal></goals>
                <configuration>
                  <compileSourceRoots><root>${project.basedir}/src/bench/java</root></compileSourceRoots>
                  <outputDirectory>${project.build.directory}/bench-classes</outputDirectory>
                </configuration>
              </execution>
            </executions>
          </plugin>
          <plugin>
            <groupId>org.apache.maven.plugins</groupId>
            <artifactId>maven-surefire-plugin</artifactId>
            <configuration>
              <testClassesDirectory>${project.build.directory}/bench-classes</testClassesDirectory>
              <additionalClasspathElements><element>${project.build.testOutputDirectory}</element></additionalClasspathElements>
              <forkCount>1</forkCount>
            </configuration>
          </plugin>
        </plugins>
      </build>
    </profile>
    <profile>
      <!-- mvn verify -Pcoverage, also with the profile of a tier: target/site/jacoco. Runs add up until 'mvn clean'. -->
      <id>coverage</id>
      <build>
        <plugins>
          <plugin>
            <groupId>org.apache.maven.plugins</groupId>
            <artifactId>maven-surefire-plugin</artifactId>
            <configuration><argLine>${aitta.test.jvm} @{aitta.coverage.agent}</argLine></configuration>
          </plugin>
          <plugin>
            <groupId>org.apache.maven.plugins</groupId>
            <artifactId>maven-failsafe-plugin</artifactId>
            <configuration><argLine>${aitta.test.jvm} @{aitta.coverage.agent}</argLine></configuration>
          </plugin>
          <plugin>
            <groupId>org.jacoco</groupId>
            <artifactId>jacoco-maven-plugin</artifactId>
            <version>0.8.16</version>
            <configuration>
              <includes><include>io/aitta/**</include></includes>
              <excludes><exclude>io/aitta/proto/**</exclude></excludes>
            </configuration>
            <executions>
              <execution>
                <!-- The test helper Coverage passes the agent on to the nodes that tests start. -->
                <id>agent</id>
                <goals><goal>prepare-agent</goal></goals>
                <configuration><propertyName>aitta.coverage.agent</propertyName></configuration>
              </execution>
              <execution>
                <id>report</id>
                <phase>post-integration-test</phase>
                <goals><goal>report</goal></goals>
              </execution>
            </executions>
          </plugin>
        </plugins>
      </build>
    </profile>
    <profile>
      <!-- mvn verify -Pslow -Dit.test=NAME runs this class and no unit tests. -->
      <id>one-it</id>
      <activation><property><name>it.test</name></property></activation>
      <build>
        <plugins>
          <plugin>
            <groupId>org.apache.maven.plugins</groupId>
            <artifactId>maven-surefire-plugin</artifactId>
            <configuration><skipTests>true</skipTests></configuration>
          </plugin>
        </plugins>
      </build>
    </profile>
  </profiles>
</project>
