# Builds Aitta's image from the source tree: docker build -f deploy/docker/Dockerfile -t aitta:0.8.0 .
# With --build-context distribution=DIR it compiles nothing, and takes the unpacked distribution in DIR instead.

FROM maven:3.10-eclipse-temurin-25 AS build
WORKDIR /build
COPY pom.xml aitta LICENSE NOTICE ./
COPY src/license src/license
COPY src/main src/main
RUN mvn -B -q -DskipTests -Pdist package && mkdir unpacked && tar -xzf target/aitta-*.tar.gz -C unpacked --strip-components 1

FROM scratch AS distribution
COPY --from=build /build/unpacked /

FROM eclipse-temurin:25-jre-noble
ARG VERSION=0.8.0
ARG REVISION=unknown
LABEL org.opencontainers.image.title="aitta" \
      org.opencontainers.image.description="A distributed, replicated, durable key-value store on Apache Pekko" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="${VERSION}" \
      org.opencontainers.image.revision="${REVISION}"
# The health check needs curl if the port uses TLS.
RUN apt-get update && apt-get install -y --no-install-recommends curl && rm -rf /var/lib/apt/lists/*
COPY --from=distribution /lib /opt/aitta/lib
COPY --from=distribution /licenses /opt/aitta/licenses
COPY --from=distribution /bin /opt/aitta/bin
COPY --from=distribution /aitta-*.jar /LICENSE /NOTICE /opt/aitta/
COPY --chmod=0755 deploy/docker/healthcheck /opt/aitta/bin/
# A first run writes the CDS archives, which the image's user may read but not write.
RUN echo 'set key value' | /opt/aitta/bin/aitta quickstart --nodes 1
RUN groupadd --system --gid 10001 aitta \
    && useradd --system --uid 10001 --gid aitta --home-dir /var/lib/aitta --create-home --shell /usr/sbin/nologin aitta \
    && chmod 0700 /var/lib/aitta
# Java keeps DNS responses for 5 s instead of 30 s, so that a node with a new address is found soon.
ENV PATH="/opt/aitta/bin:${PATH}" \
    AITTA_JAVA_OPTS="-XX:+ExitOnOutOfMemoryError -Dsun.net.inetaddr.ttl=5"
# A number, because Kubernetes cannot tell from a name that the user is not root.
USER 10001:10001
WORKDIR /var/lib/aitta
VOLUME ["/var/lib/aitta"]
# gRPC, other nodes, HTTP, Redis, replicas on other nodes, and Sentinel if --sentinel-port 7405 is given.
EXPOSE 7400 7401 7402 7403 7404 7405
STOPSIGNAL SIGTERM
# The check connects to AITTA_HOST, by default 127.0.0.1. With TLS, that must be in the node's certificate, and AITTA_CA
# is the file of its authority.
HEALTHCHECK --interval=10s --timeout=3s --start-period=60s --retries=3 CMD ["/opt/aitta/bin/healthcheck"]
ENTRYPOINT ["/opt/aitta/bin/aitta"]
# By default the node listens on loopback only. For published ports, add --bind 0.0.0.0, and TLS or --insecure.
CMD ["serve", "--data-dir", "/var/lib/aitta"]
