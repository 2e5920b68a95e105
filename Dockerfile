# The node image: a static binary, CA certificates, licences, and the two writable directories.
#
# `docker build .` needs only this repository. `make image` builds the binary on the host and uses only the last stage.
FROM rust:1-alpine AS build
RUN apk add --no-cache build-base ca-certificates python3
WORKDIR /hearth
COPY . .
# The context has no .git directory. For the commit in `hearth --version`, pass --build-arg HEARTH_COMMIT=$(git rev-parse --short HEAD).
ARG HEARTH_COMMIT
RUN cargo build --profile dist --locked --bin hearth
RUN mkdir -p /image/data /image/secret && strip --strip-debug -o /image/hearth target/dist/hearth
RUN mkdir -p /image/usr/local/bin && ln -s ../../../hearth /image/usr/local/bin/hearth
RUN install -D -m 644 /etc/ssl/certs/ca-certificates.crt /image/etc/ssl/certs/ca-certificates.crt
RUN install -D -m 644 LICENSE /image/usr/share/doc/hearth/LICENSE && deploy/notices.py >/image/usr/share/doc/hearth/THIRD-PARTY-NOTICES

FROM scratch
COPY --from=build --chown=10001:10001 /image/ /
USER 10001:10001
VOLUME /data
EXPOSE 5222 5223 5443 9090 5275
# Checks only for a deadlock. The full liveness check can fail on all nodes at once, for example when a property change needs a
# restart, and they must not all be replaced together.
HEALTHCHECK --interval=5s --timeout=6s --start-period=60s CMD ["/hearth", "health", "--part", "deadlock"]
ENTRYPOINT ["/hearth"]
CMD ["serve", "--data-dir", "/data", "--rest-listen", "0.0.0.0:9090", \
     "--xmpp-listen", "0.0.0.0:5222", "--xmpps-listen", "0.0.0.0:5223", \
     "--files-listen", "0.0.0.0:5443"]
