# The image of a mesh and of its workers (docs/running.md#containers). In a clone:
#
#   docker build -f deploy/Dockerfile -t plane3 .
#
# BASE is a Debian image with Node.js 26 or later, and npm.
ARG BASE=node:26-bookworm-slim

FROM ${BASE} AS system
RUN apt-get update \
 && apt-get install -y --no-install-recommends ca-certificates tini \
 && rm -rf /var/lib/apt/lists/* \
 && useradd --uid 10001 --user-group --create-home cotal \
 && install -d -o cotal -g cotal /data /agents

FROM system AS build
WORKDIR /build
COPY package.json package-lock.json .npmrc ./
COPY tools/package.json tools/
# The script "prepare" needs files that are copied only in the next step.
RUN npm ci --ignore-scripts
COPY . .
RUN node scripts/build.mjs \
 && npm prune --omit=dev --ignore-scripts \
 && mkdir /opt/plane3 \
 && mv package.json node_modules dist bin deploy diagrams docs /opt/plane3/
# A clone may have been made with a strict umask, or with CRLF.
RUN cd /opt/plane3 \
 && sed -i 's/\r$//' bin/cotal deploy/*.sh \
 && chmod 755 bin/cotal deploy/*.sh \
 && chmod -R a+rX package.json dist bin deploy diagrams docs
# The same search and download as that of the first "cotal up".
RUN node --input-type=module -e " \
      import { copyFileSync } from 'node:fs'; \
      import { findNatsServer } from '/opt/plane3/dist/services/local/broker/nats-binary.js'; \
      copyFileSync((await findNatsServer({ progress: console.error })).path, '/build/nats-server');"

FROM system
COPY --from=build /build/nats-server /usr/local/bin/
COPY --from=build /opt/plane3 /opt/plane3
RUN ln -s /opt/plane3/bin/cotal /usr/local/bin/cotal
ENV COTAL_ROOT=/data COTAL_HOME=/data/.home COTAL_HTTP=9463
USER 10001:10001
WORKDIR /data
VOLUME /data
EXPOSE 4222
# After a crash, the mesh waits for the old lease, and for the broker to read its store.
HEALTHCHECK --interval=30s --timeout=20s --start-period=2m CMD /opt/plane3/deploy/healthcheck.sh
ENTRYPOINT ["tini", "-s", "--", "/opt/plane3/deploy/entrypoint.sh"]
