# One static binary and its licence notices: no shell, no shared library, no package to keep up to date.
#
# deploy/build-image.sh builds this from a context that holds the binary `ftqueue`, `NOTICES` and an empty folder `data`.
# It pulls no base image, so it works without a registry. To build the binary in a container too, put this
# stage in front,
#
#   FROM rust:bookworm AS build
#   WORKDIR /src
#   COPY . .
#   RUN cp "$(deploy/build-binary.sh)" / && mkdir /data && python3 deploy/release/notices.py /ftqueue > /NOTICES
#
# add --from=build and a slash before each source to the COPY lines below, and build with the project's
# folder as the context: docker build --file deploy/Dockerfile .
FROM scratch

COPY ftqueue NOTICES /
# A new named volume gets its owner from here; there is no shell to change it later.
COPY --chown=65532:65532 data /data
COPY --chown=65532:65532 data /cluster

# A number, since there is no /etc/passwd to look a name up in.
USER 65532:65532

# `--id` and `--cluster` are left to whoever starts it: FTQUEUE_ID and FTQUEUE_CLUSTER.
ENV FTQUEUE_LISTEN=0.0.0.0:7000 FTQUEUE_DATA=/data
VOLUME /data
# gRPC for clients; the ring between the replicas, which needs no publishing.
EXPOSE 7000/tcp 7100/udp

# Whether it can answer calls, not whether it lives: one that catches up is to be left alone, not ended.
HEALTHCHECK --interval=2s --timeout=2s --start-period=10s --retries=3 \
    CMD ["/ftqueue", "health", "--endpoint", "127.0.0.1:7000"]

ENTRYPOINT ["/ftqueue"]
CMD ["serve"]
