# One broker. Clients on this machine use localhost:9092, and other containers use broker:29092.
# The console is at http://localhost:9644/. Nothing asks for a login.
name: strandline

services:
  broker:
    image: ${STRANDLINE_IMAGE:-strandline:0.9.0}
    build: {context: ../.., target: strandline}
    environment:
      STRANDLINE_LISTENERS: HOST://:9092,CONTAINERS://:29092
      STRANDLINE_ADVERTISED_LISTENERS: HOST://localhost:9092,CONTAINERS://broker:29092
      STRANDLINE_LISTENER_SECURITY_PROTOCOL_MAP: HOST:PLAINTEXT,CONTAINERS:PLAINTEXT
      STRANDLINE_CONSOLE_HOSTS: localhost,127.0.0.1
      STRANDLINE_JOURNAL_PREALLOC: 256MiB
      STRANDLINE_METADATA_RESERVE: 64MiB
    ports:
      - 127.0.0.1:9092:9092
      - 127.0.0.1:9644:9644
    volumes:
      - data:/var/lib/strandline
    healthcheck:
      test: [CMD, strandline, topic, list]
      interval: 5s

volumes:
  data:
