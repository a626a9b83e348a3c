# The image of a peer, and those of a hub's reverse proxy, a cluster's load balancer and the NAT gateways in compose.yaml.
# Build from the top of the repository:
#
#   docker build -t potluck -f docker/Dockerfile .
#   docker run -d --name potluck -v potluck:/data -p 4101:4101 potluck
#   docker exec potluck potluck status
#
# The process is not root, all that it keeps is in the volume /data, and it stops within five seconds when it is told to.
# The API answers inside of the container alone; `start --api-published` lets a port be published (README, Docker).

FROM node:26-bookworm-slim AS install
# If this is empty, npm uses its default registry.
ARG NPM_REGISTRY
ENV npm_config_registry=$NPM_REGISTRY npm_config_audit=false npm_config_fund=false npm_config_update_notifier=false \
    npm_config_ignore_scripts=true
WORKDIR /app
COPY package.json package-lock.json ./

# The program as it is published. Registries that do not carry the packages of other platforms make `npm ci` refuse a lock
# file that is right; `npm install` goes by it all the same.
FROM install AS build
RUN npm ci --silent || npm install
COPY tsconfig.json ./
COPY src src
COPY tools tools
RUN npm run build && find dist -name '*.d.ts' -delete

# What it needs at run time, without what only people and compilers read, and without the builds of the database for other
# versions of Node.js and for another C library. License texts stay; those of libvips are listed in its README.
FROM install AS packages
RUN (npm ci --silent --omit=dev || npm install --omit=dev) \
 && find node_modules -type f \( -name '*.ts' -o -name '*.map' -o -name '*.md' -o -name '*.markdown' -o -name '*.flow' \) \
      ! -iname 'licen[cs]e*' ! -iname 'notice*' ! -path '*/sharp-libvips-*' -delete \
 && find node_modules/@lmdb \( -name '*.abi*.node' -o -name '*.musl.node' \) -delete \
 && find node_modules -type d -empty -delete

FROM node:26-bookworm-slim AS gateway
RUN apt-get update \
 && apt-get install -y --no-install-recommends iproute2 nftables \
 && rm -rf /var/lib/apt/lists/* /var/cache/apt/*
COPY docker/gateway /usr/local/bin/
ENTRYPOINT ["gateway"]

FROM node:26-bookworm-slim AS proxy
RUN apt-get update \
 && apt-get install -y --no-install-recommends ca-certificates caddy \
 && rm -rf /var/lib/apt/lists/* /var/cache/apt/* \
 && install -d -o node -g node -m 700 /data
COPY docker/Caddyfile /etc/caddy/
RUN chmod a+r /etc/caddy/Caddyfile
ENV XDG_DATA_HOME=/data XDG_CONFIG_HOME=/data
USER node
ENTRYPOINT ["caddy", "run", "--config", "/etc/caddy/Caddyfile"]

FROM node:26-bookworm-slim AS balancer
RUN apt-get update \
 && apt-get install -y --no-install-recommends haproxy \
 && rm -rf /var/lib/apt/lists/* /var/cache/apt/*
COPY docker/cluster/haproxy.cfg /etc/haproxy/
RUN chmod a+r /etc/haproxy/haproxy.cfg
USER node
ENTRYPOINT ["/usr/sbin/haproxy", "-W", "-db", "-f", "/etc/haproxy/haproxy.cfg"]

FROM node:26-bookworm-slim AS peer
ENV NODE_ENV=production POTLUCK_HOME=/data POTLUCK_STDOUT_LOGGED=1
WORKDIR /app
COPY --from=packages /app/node_modules node_modules
COPY --from=build /app/dist dist
COPY package.json LICENSE ./
COPY src/cli/diagnosis.js src/cli/joined.js src/cli/launch.js src/cli/
COPY src/interfaces/page src/interfaces/page
COPY docker/health.js docker/hub docker/member docker/proxied-hub docker/
# The volumes belong to the user of the process, as the folders do in whose place they come. Copied files keep the modes of the
# clone, which may be closed to that user.
RUN chmod -R a+rX package.json LICENSE src docker \
 && chmod +x src/cli/launch.js \
 && ln -s /app/src/cli/launch.js /usr/local/bin/potluck \
 && install -d -o node -g node -m 700 /data /cluster
USER node
VOLUME /data
EXPOSE 4101
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=15s --timeout=5s --start-period=30s --retries=3 CMD ["node", "/app/docker/health.js"]
ENTRYPOINT ["potluck"]
CMD ["start"]
