# Jaeger, which receives traces over OTLP and keeps the newest in memory. `ctl up` deploys it with the project.
# To see them, run `ctl port-forward jaeger 16686` and open http://localhost:16686.

services:
  jaeger:
    image: jaegertracing/jaeger:2.23.0
    environment:
      JAEGER_LISTEN_HOST: 0.0.0.0
    # Each load balancer reaches the collector on its own host: otlp_endpoint = "http://127.0.0.1:4318".
    ports: ["127.0.0.1:4318:4318"]
    networks: [jaeger, jaeger-ingress]
    mem_reservation: 256m
    mem_limit: 2g
    restart: always
    x-roadstead:
      provides:
        OTEL_EXPORTER_OTLP_ENDPOINT: http://jaeger:4318
        OTEL_EXPORTER_OTLP_PROTOCOL: http/protobuf

networks:
  jaeger: {internal: true}
  jaeger-ingress:
