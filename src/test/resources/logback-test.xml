<?xml version="1.0" encoding="UTF-8"?>
<!-- Tests break things on purpose; one line each is enough. -->
<configuration>
  <appender name="out" class="ch.qos.logback.core.ConsoleAppender">
    <encoder>
      <pattern>%d{HH:mm:ss.SSS} %-5level %logger{0} - %msg %nopex%n</pattern>
    </encoder>
  </appender>
  <logger name="io.aitta.storage.journal.SegmentWriter" level="OFF"/>
  <logger name="io.aitta.storage.journal.SqlSource" level="OFF"/>
  <root level="WARN">
    <appender-ref ref="out"/>
  </root>
</configuration>
