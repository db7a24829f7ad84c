# Three nodes on one machine, to try Aitta out: docker compose -f deploy/docker/compose.yaml up --build --wait
# Then, on this machine: redis-cli -p 7403, aitta get greeting, or http://127.0.0.1:7402. The nodes have the ports of
# 'aitta quickstart': n1 from 7400 on, n2 from 7410, n3 from 7420.
# In the network "aitta", use n1, n2 and n3 with the ports 7400 (gRPC), 7402 (HTTP), 7403 (Redis) and 7405 (Sentinel).
# Prometheus is at http://127.0.0.1:9090, Grafana at http://127.0.0.1:3000 with the dashboard "Aitta".
# The nodes run with --insecure: everyone who reaches a port may do everything. So publish them on 127.0.0.1 only.
# Do not use this for data that matters: all copies are on one machine and one disk.
name: aitta

x-node: &node
  image: aitta:0.8.0
  build:
    context: ../..
    dockerfile: deploy/docker/Dockerfile
  networks: [aitta]
  restart: unless-stopped
  # After SIGTERM, a node first transfers its primaries.
  stop_grace_period: 90s
  mem_limit: 1g
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  healthcheck:
    test: [CMD, /opt/aitta/bin/healthcheck, /ready]
    interval: 5s
    timeout: 3s
    start_period: 60s

# The published Redis and Sentinel ports lead to 7406 and 7407, which give the external addresses instead of n1, n2, n3.
services:
  n1:
    <<: *node
    hostname: n1
    environment: {AITTA_ENDPOINTS: "n1:7400,n2:7400,n3:7400"}
    command: >-
      serve --data-dir /var/lib/aitta --node-id n1 --host n1 --bind 0.0.0.0 --seeds n1:7401,n2:7401,n3:7401 --insecure
      --external-host 127.0.0.1 --external-grpc-port 7400 --external-http-port 7402 --external-redis-port 7403
      --sentinel-port 7405 --external-sentinel-port 7405
      -D aitta.redis.external-listener=7406 -D aitta.sentinel.external-listener=7407
    volumes: ["n1:/var/lib/aitta"]
    ports: ["127.0.0.1:7400:7400", "127.0.0.1:7402:7402", "127.0.0.1:7403:7406", "127.0.0.1:7405:7407"]
  n2:
    <<: *node
    hostname: n2
    environment: {AITTA_ENDPOINTS: "n2:7400,n3:7400,n1:7400"}
    command: >-
      serve --data-dir /var/lib/aitta --node-id n2 --host n2 --bind 0.0.0.0 --seeds n1:7401,n2:7401,n3:7401 --insecure
      --external-host 127.0.0.1 --external-grpc-port 7410 --external-http-port 7412 --external-redis-port 7413
      --sentinel-port 7405 --external-sentinel-port 7415
      -D aitta.redis.external-listener=7406 -D aitta.sentinel.external-listener=7407
    volumes: ["n2:/var/lib/aitta"]
    ports: ["127.0.0.1:7410:7400", "127.0.0.1:7412:7402", "127.0.0.1:7413:7406", "127.0.0.1:7415:7407"]
  n3:
    <<: *node
    hostname: n3
    environment: {AITTA_ENDPOINTS: "n3:7400,n1:7400,n2:7400"}
    command: >-
      serve --data-dir /var/lib/aitta --node-id n3 --host n3 --bind 0.0.0.0 --seeds n1:7401,n2:7401,n3:7401 --insecure
      --external-host 127.0.0.1 --external-grpc-port 7420 --external-http-port 7422 --external-redis-port 7423
      --sentinel-port 7405 --external-sentinel-port 7425
      -D aitta.redis.external-listener=7406 -D aitta.sentinel.external-listener=7407
    volumes: ["n3:/var/lib/aitta"]
    ports: ["127.0.0.1:7420:7400", "127.0.0.1:7422:7402", "127.0.0.1:7423:7406", "127.0.0.1:7425:7407"]

  prometheus:
    image: prom/prometheus:v2.53.4
    networks: [aitta]
    restart: unless-stopped
    command: [--config.file=/etc/prometheus/prometheus.yml, --storage.tsdb.path=/prometheus, --storage.tsdb.retention.time=15d]
    volumes: ["../prometheus:/etc/prometheus:ro", "prometheus:/prometheus"]
    ports: ["127.0.0.1:9090:9090"]
  grafana:
    image: grafana/grafana:11.2.9
    networks: [aitta]
    restart: unless-stopped
    # Everyone who can reach the port may view everything, but change nothing.
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Viewer
      GF_AUTH_DISABLE_LOGIN_FORM: "true"
      GF_ANALYTICS_REPORTING_ENABLED: "false"
    volumes: ["../grafana/provisioning:/etc/grafana/provisioning:ro", "../grafana/dashboards:/var/lib/grafana/dashboards:ro"]
    ports: ["127.0.0.1:3000:3000"]

networks:
  aitta: {}

volumes:
  n1: {}
  n2: {}
  n3: {}
  prometheus: {}
