# Build from the repository's root:  docker build -f deploy/image/Dockerfile -t odradek .
ARG BASE=docker.io/library/node:26-bookworm-slim

FROM ${BASE} AS build
WORKDIR /build
COPY package.json package-lock.json .npmrc ./
RUN npm ci --ignore-scripts
COPY . .
# Checking types takes half of the build's time, and does not change the program. The bundler reads only the entry points' declarations.
RUN node --eval "const settings = require('./tsconfig.json'); \
    Object.assign(settings.compilerOptions, { noCheck: true, noResolve: true }); \
    settings.include = ['src/**/index.ts', 'src/**/types.ts']; \
    fs.writeFileSync('tsconfig.json', JSON.stringify(settings))"
# The image holds the files of the npm package, and the locked versions of its dependencies.
# --engine-strict refuses a base whose Node is too old, such as a cached copy of an earlier Node 26.
RUN npm pack \
    && mkdir /opt/odradek \
    && tar -xzf odradek-*.tgz -C /opt/odradek --strip-components=1 \
    && cp package-lock.json .npmrc /opt/odradek \
    && cd /opt/odradek \
    && npm ci --omit=dev --ignore-scripts --engine-strict

FROM ${BASE}
LABEL org.opencontainers.image.title="Odradek" \
      org.opencontainers.image.description="A message broker that implements the Apache Kafka protocol" \
      org.opencontainers.image.licenses="Apache-2.0"

# Health checks of many compose files call nc. /bin/sh must be bash, because dash drops variables with a hyphen in their name, such as
# KAFKA_LISTENER_NAME_SECURE_SCRAM-SHA-512_SASL_JAAS_CONFIG of Testcontainers. The user has the name and ids of apache/kafka's user.
RUN apt-get update \
    && apt-get install -y --no-install-recommends netcat-openbsd tini \
    && rm -rf /var/lib/apt/lists/* \
    && ln -sf bash /bin/sh \
    && groupmod --new-name appuser node \
    && usermod --login appuser --home /home/appuser --move-home node

COPY --from=build /opt/odradek /opt/odradek
COPY deploy/image /tmp/image
# Group 0 can write too, for platforms that assign a random user id. A new volume gets the owner of its mount point.
# Testcontainers for Rust writes its start script to /opt/kafka.
RUN bash /tmp/image/install.sh / \
    && rm -r /tmp/image \
    && chmod +x /opt/odradek/dist/app/odradek.cjs /opt/odradek/dist/app/main.js \
    && ln -s /opt/odradek/dist/app/odradek.cjs /usr/local/bin/odradek \
    && writable="/etc/kafka /etc/confluent /opt/kafka /mnt/shared/config /var/lib/kafka /tmp/kafka-logs /tmp/kraft-combined-logs /bitnami" \
    && mkdir -p $writable /var/lib/kafka/data /bitnami/kafka/data \
    && chown -R appuser:root $writable \
    && chmod -R g=u $writable

ENV PATH=/opt/kafka/bin:$PATH
ENV ODRADEK_IMAGE_ROOT=/
USER 1000:1000
VOLUME ["/etc/kafka/secrets", "/mnt/shared/config", "/var/lib/kafka/data"]
EXPOSE 9092 9644
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=5s --timeout=30s --start-period=5m --retries=6 CMD ["/etc/kafka/docker/health"]
# Testcontainers replaces the command with a shell, so the image has no entry point. The start scripts call tini themselves.
ENTRYPOINT []
CMD ["/etc/kafka/docker/run"]
