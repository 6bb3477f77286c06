# docker build -f packaging/Dockerfile -t headcount .
# docs/operate/container.md says how to use the image.

FROM rust:1.100-slim-bookworm AS build
RUN apt-get update && apt-get install --yes --no-install-recommends gcc libc6-dev make
WORKDIR /source
COPY . .
RUN cargo build --locked --profile dist --bin headcount

FROM debian:bookworm-slim
# The authorities are for `headcount follow rediss://…` and `--tls`. The tools have redis-cli.
RUN apt-get update && apt-get install --yes --no-install-recommends ca-certificates redis-tools && rm -rf /var/lib/apt/lists/*
RUN groupadd --gid 10001 headcount && useradd --uid 10001 --gid 10001 --home-dir /data headcount && install -d -o 10001 -g 10001 /data
COPY --from=build /source/target/dist/headcount /usr/bin/headcount
# Kubernetes can verify `runAsNonRoot` only for a number.
USER 10001:10001
VOLUME /data
WORKDIR /data
EXPOSE 6379 6380 7379
HEALTHCHECK --interval=10s --start-period=60s CMD ["headcount", "healthcheck", "/data"]
ENTRYPOINT ["headcount", "container", "/data"]
