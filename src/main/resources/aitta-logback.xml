<?xml version="1.0" encoding="UTF-8"?>
<!-- One line for each event, on standard output: plain, or with AITTA_LOG_FORMAT=json a JSON object. Values of keys and tokens
     are never logged, at no level. -->
<configuration>
  <statusListener class="ch.qos.logback.core.status.NopStatusListener"/>

  <turboFilter class="io.aitta.api.PekkoLogFilter"/>

  <appender name="plain" class="ch.qos.logback.core.ConsoleAppender">
    <encoder>
      <pattern>%d{"yyyy-MM-dd'T'HH:mm:ss.SSSXXX"} %-5level %logger{0} - %msg%n%ex</pattern>
    </encoder>
  </appender>

  <appender name="json" class="ch.qos.logback.core.ConsoleAppender">
    <encoder class="ch.qos.logback.classic.encoder.JsonEncoder">
      <withSequenceNumber>false</withSequenceNumber>
      <withNanoseconds>false</withNanoseconds>
      <withContext>false</withContext>
      <withMarkers>false</withMarkers>
      <withMDC>false</withMDC>
      <withMessage>false</withMessage>
      <withArguments>false</withArguments>
      <withFormattedMessage>true</withFormattedMessage>
    </encoder>
  </appender>

  <!-- If the program that reads the output hangs, as a log collector can, lines are dropped. Without this, every thread that logs would
       hang with it. The appender also escapes and cuts each message, so that text from a client cannot forge a line. -->
  <appender name="async" class="io.aitta.platform.config.EscapingAppender">
    <queueSize>4096</queueSize>
    <discardingThreshold>0</discardingThreshold>
    <neverBlock>true</neverBlock>
    <appender-ref ref="${AITTA_LOG_FORMAT:-plain}"/>
  </appender>

  <logger name="io.aitta" level="INFO"/>
  <!-- Who changed the cluster, and who was not let do what. -->
  <logger name="aitta.audit" level="INFO"/>

  <!-- Clients that go away in the middle of a request are no trouble of ours. -->
  <logger name="org.apache.pekko.http.impl.engine.http2" level="ERROR"/>
  <!-- A port that cannot be had is told in a sentence; this would put a stack trace before it. -->
  <logger name="org.apache.pekko.io.TcpListener" level="OFF"/>
  <!-- Only server reflection still returns errors through it: a stack trace for each piece of garbage sent there. -->
  <logger name="org.apache.pekko.grpc" level="OFF"/>
  <!-- It warns twice a second while a node starts, and as often while another one is away. -->
  <logger name="org.apache.pekko.cluster.sharding.ShardRegion" level="ERROR"/>
  <!-- A pool of connections says at INFO that it was opened. -->
  <logger name="com.zaxxer.hikari" level="WARN"/>
  <logger name="slick" level="WARN"/>
  <logger name="io.grpc" level="WARN"/>
  <!-- Netty warns on a machine without a hardware address, which it would only use for the ids of its channels. -->
  <logger name="io.grpc.netty.shaded.io.netty.util.internal.MacAddressUtil" level="ERROR"/>
  <logger name="io.netty.util.internal.MacAddressUtil" level="ERROR"/>

  <root level="WARN">
    <appender-ref ref="async"/>
  </root>
</configuration>
