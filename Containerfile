# The operator's image, as `cargo lab image FILE` writes it without a container engine: podman build --tag quorate:dev .
FROM docker.io/library/rust:1.100.1-bookworm AS build
WORKDIR /quorate
COPY . .
RUN cargo rustc --release --locked --package quorate --bin quorate -- -Ctarget-feature=+crt-static \
  && cp target/release/quorate /usr/local/bin/

FROM scratch
COPY --from=build /usr/local/bin/quorate /usr/local/bin/quorate
USER 10001:10001
ENTRYPOINT ["/usr/local/bin/quorate"]
