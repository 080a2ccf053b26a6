# The images of Strandline, for amd64 and arm64: see docs/operations/containers.md.
ARG RUST_IMAGE=rust:1.100-bookworm
ARG BASE_IMAGE=debian:bookworm-slim
ARG CONDA_IMAGE=condaforge/miniforge3:latest

FROM ${RUST_IMAGE} AS build
# `dist` is faster at run time, and takes much longer to build.
ARG PROFILE=release
WORKDIR /source
COPY . .
RUN --mount=type=cache,target=/usr/local/cargo/registry --mount=type=cache,target=/source/target \
    cargo build --locked --profile "${PROFILE}" -p strandline -p strandline-table-writer \
    && install -D -t /programs "target/${PROFILE}/strandline" "target/${PROFILE}/strandline-table-writer"

# MinIO no longer publishes images, but conda-forge builds it from source.
FROM ${CONDA_IMAGE} AS minio-package
RUN conda create --yes --quiet --prefix /opt/minio minio-server=2025.01.20.14.49.07

FROM ${BASE_IMAGE} AS minio
COPY --from=minio-package /opt/minio/bin/minio /usr/bin/minio
ENV MINIO_UPDATE=off
ENTRYPOINT ["/usr/bin/minio"]

FROM ${BASE_IMAGE} AS broker
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /programs/ /usr/bin/
RUN echo 'strandline:x:10001:10001::/var/lib/strandline:/sbin/nologin' >>/etc/passwd \
    && echo 'strandline:x:10001:' >>/etc/group \
    && install -d -m 750 -o 10001 -g 10001 /var/lib/strandline /var/lib/kafka/data /bitnami/kafka
ENV STRANDLINE_DATA_DIR=/var/lib/strandline STRANDLINE_ADMIN_LISTENER=0.0.0.0:9644 \
    STRANDLINE_KAFKA_VARIABLES=true
EXPOSE 9092/tcp 9192/tcp 9192/udp 9193/udp 9644/tcp
VOLUME /var/lib/strandline

# With the paths that the scripts of Testcontainers' Kafka modules use, and in part edit.
FROM broker AS testcontainers
COPY packaging/testcontainers/ /tmp/scripts/
RUN for script in /etc/kafka/docker/run /etc/confluent/docker/run /etc/confluent/docker/launch; do \
        install -D /tmp/scripts/launch "$script"; \
    done \
    && for script in /etc/confluent/docker/bash-config /etc/confluent/docker/configure \
        /etc/confluent/docker/ensure /usr/bin/kafka-storage /usr/bin/zookeeper-server-start; do \
        install -D /tmp/scripts/skip "$script"; \
    done \
    && chmod a+w /etc/confluent/docker /etc/confluent/docker/configure /etc/confluent/docker/ensure \
    && ln -sf bash /bin/sh && rm -r /tmp/scripts
ENV STRANDLINE_JOURNAL_PREALLOC=64MiB STRANDLINE_METADATA_RESERVE=64MiB
USER 10001:10001
WORKDIR /tmp
CMD ["/etc/kafka/docker/run"]

FROM broker AS strandline
USER 10001:10001
ENTRYPOINT ["/usr/bin/strandline"]
CMD ["server"]
