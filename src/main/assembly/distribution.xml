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
    <file><source>aitta</source><outputDirectory>bin</outputDirectory><fileMode>0755</fileMode></file>
    <file><source>src/main/resources/reference.conf</source><outputDirectory>docs</outputDirectory></file>
  </files>
  <!-- Not target/lib: after an upgrade the old jar lies there beside the new one until the next clean build. -->
  <dependencySets>
    <dependencySet>
      <outputDirectory>lib</outputDirectory>
      <scope>runtime</scope>
      <useProjectArtifact>false</useProjectArtifact>
    </dependencySet>
  </dependencySets>
  <fileSets>
    <fileSet><directory>docs</directory></fileSet>
    <fileSet>
      <directory>deploy</directory>
      <!-- compare needs the source tree. -->
      <excludes><exclude>compare</exclude><exclude>rolling-restart</exclude><exclude>docker/healthcheck</exclude></excludes>
    </fileSet>
    <fileSet>
      <directory>deploy</directory>
      <includes><include>rolling-restart</include><include>docker/healthcheck</include></includes>
      <fileMode>0755</fileMode>
    </fileSet>
    <fileSet>
      <directory>.</directory>
      <outputDirectory>/</outputDirectory>
      <includes><include>README.md</include><include>ARCHITECTURE.md</include><include>CHANGELOG.md</include><include>LICENSE*</include></includes>
    </fileSet>
  </fileSets>
</assembly>
