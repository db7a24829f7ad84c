<?xml version="1.0" encoding="UTF-8"?>
<!-- What an operator needs of Aitta, in one directory: the jar runs by 'java -jar', bin/aitta is the command. -->
<assembly xmlns="http://maven.apache.org/ASSEMBLY/2.2.0"
          xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
          xsi:schemaLocation="http://maven.apache.org/ASSEMBLY/2.2.0 http://maven.apache.org/xsd/assembly-2.2.0.xsd">
  <id>distribution</id>
  <formats><format>tar.gz</format></formats>
  <baseDirectory>aitta-${project.version}</baseDirectory>
  <files>
    <file><source>target/aitta-${project.version}.jar</source></file>
    <file><source>target/distribution/NOTICE</source></file>
    <file>
      <!-- From rocksdb.xml, under the name that the manifest of Aitta's jar lists. -->
      <source>target/distribution/aitta-${project.version}.jar</source>
      <outputDirectory>lib</outputDirectory>
      <destName>rocksdbjni-${rocksdb.version}.jar</destName>
    </file>
    <file><source>aitta</source><outputDirectory>bin</outputDirectory><fileMode>0755</fileMode></file>
    <file><source>src/main/resources/reference.conf</source><outputDirectory>docs</outputDirectory></file>
  </files>
  <dependencySets>
    <!-- Not target/lib: after an upgrade the old jar lies there beside the new one until the next clean build. -->
    <dependencySet>
      <outputDirectory>lib</outputDirectory>
      <scope>runtime</scope>
      <useProjectArtifact>false</useProjectArtifact>
      <excludes><exclude>org.rocksdb:rocksdbjni</exclude></excludes>
    </dependencySet>
    <!-- The license and NOTICE files that the libraries carry, where people can read them. -->
    <dependencySet>
      <outputDirectory>licenses/${artifact.groupId}/${artifact.artifactId}</outputDirectory>
      <scope>runtime</scope>
      <useProjectArtifact>false</useProjectArtifact>
      <unpack>true</unpack>
      <unpackOptions>
        <includes><include>%regex[(?i).*(license|licence|notice|copying).*]</include></includes>
        <excludes><exclude>**/*.class</exclude></excludes>
      </unpackOptions>
      <fileMode>0644</fileMode>
      <directoryMode>0755</directoryMode>
    </dependencySet>
    <!-- What the API's .proto files import, and the details of its errors. -->
    <dependencySet>
      <outputDirectory>proto</outputDirectory>
      <scope>runtime</scope>
      <useProjectArtifact>false</useProjectArtifact>
      <includes>
        <include>com.google.api.grpc:proto-google-common-protos</include>
        <include>com.google.protobuf:protobuf-java</include>
      </includes>
      <unpack>true</unpack>
      <unpackOptions>
        <includes>
          <include>google/api/annotations.proto</include>
          <include>google/api/http.proto</include>
          <include>google/rpc/*.proto</include>
          <include>google/protobuf/any.proto</include>
          <include>google/protobuf/descriptor.proto</include>
          <include>google/protobuf/duration.proto</include>
        </includes>
      </unpackOptions>
      <fileMode>0644</fileMode>
      <directoryMode>0755</directoryMode>
    </dependencySet>
  </dependencySets>
  <fileSets>
    <fileSet><directory>docs</directory></fileSet>
    <fileSet><directory>deploy</directory></fileSet>
    <fileSet>
      <!-- tools/release builds the clients first. Without them, the archive needs nothing but Maven. -->
      <directory>target/clients</directory>
      <outputDirectory>clients</outputDirectory>
      <includes><include>aitta_client-*.whl</include><include>aitta-client-${project.version}*</include></includes>
      <fileMode>0644</fileMode>
    </fileSet>
    <fileSet>
      <directory>src/main/proto</directory>
      <outputDirectory>proto</outputDirectory>
      <includes><include>buf.yaml</include><include>aitta/v1/*</include></includes>
    </fileSet>
    <fileSet>
      <directory>.</directory>
      <outputDirectory>/</outputDirectory>
      <includes>
        <include>README.md</include>
        <include>ARCHITECTURE.md</include>
        <include>CHANGELOG.md</include>
        <include>SECURITY.md</include>
        <include>LICENSE*</include>
        <!-- What the documentation links to, so that it needs no hosted repository. DistributionIT follows every link. -->
        <include>CONTRIBUTING.md</include>
        <include>RELEASING.md</include>
        <include>client/README.md</include>
        <include>client/*/README.md</include>
        <include>client/pom.xml</include>
        <include>examples/**</include>
        <include>src/main/**</include>
        <include>src/license/NOTICE.ftl</include>
        <include>src/test/resources/conformance/routing.json</include>
      </includes>
      <excludes><exclude>examples/*/node_modules/**</exclude><exclude>examples/*/target/**</exclude></excludes>
    </fileSet>
  </fileSets>
</assembly>
