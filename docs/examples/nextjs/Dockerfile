FROM node:26-slim AS dependencies
WORKDIR /app
COPY package*.json ./
RUN npm install

FROM dependencies AS build
COPY . .
ARG NEXT_PUBLIC_VERSION
RUN npm run build

FROM node:26-slim
WORKDIR /app
COPY --from=build --chown=node /app/.next/standalone ./
COPY --from=build --chown=node /app/.next/static .next/static
# Next.js listens on the address in HOSTNAME.
ENV HOSTNAME=0.0.0.0
USER node
EXPOSE 3000
CMD ["node", "server.js"]
