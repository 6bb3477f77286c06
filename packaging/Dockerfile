# docker build -f packaging/Dockerfile -t headcount .

FROM rust:1.88-slim-bookworm AS build
RUN apt-get update && apt-get install --yes --no-install-recommends gcc libc6-dev make
WORKDIR /source
COPY . .
RUN cargo build --locked --profile dist --bin headcount

FROM debian:bookworm-slim
COPY --from=build /source/target/dist/headcount /usr/bin/headcount
RUN useradd --system --uid 10001 headcount && install -d -o headcount -g headcount /data
USER headcount
VOLUME /data
EXPOSE 6379 6380 7379
HEALTHCHECK --interval=10s --start-period=60s CMD ["headcount", "ping"]
# Clients of other containers are not on loopback, so they need a password: add `--requirepass …`.
ENTRYPOINT ["headcount", "--dir", "/data", "--bind", "*", "-::*", "--http-bind", "*", "-::*", "--http-port", "6380"]
