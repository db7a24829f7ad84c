<?xml version="1.0" encoding="UTF-8"?>
<!-- Nodes under test say more than nodes in use: who joined, left, was suspected, and why. -->
<configuration>
  <statusListener class="ch.qos.logback.core.status.NopStatusListener"/>
  <appender name="STDOUT" class="ch.qos.logback.core.ConsoleAppender">
    <encoder>
      <pattern>%d{"HH:mm:ss.SSS"} %-5level %logger{0} - %msg%n%ex{20}</pattern>
    </encoder>
  </appender>
  <logger name="org.apache.pekko.cluster.sharding" level="WARN"/>
  <root level="INFO">
    <appender-ref ref="STDOUT"/>
  </root>
</configuration>
