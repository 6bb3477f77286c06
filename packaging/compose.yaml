# Three nodes that count together: docker compose -f packaging/compose.yaml up
# Clients of this machine reach them at the ports 6379, 6389 and 6399, the dashboard at 6380.

x-node: &node
  image: headcount
  build: { context: .., dockerfile: packaging/Dockerfile }
  restart: unless-stopped
  command: &flags
    - --requirepass-file
    - /run/secrets/password
    - --cluster-port
    - "7379"
    - --cluster-secret-file
    - /run/secrets/cluster-secret
    - --cluster-peer
    - nodes:7379
  secrets: [password, cluster-secret]
  # The name has the addresses of all nodes.
  networks: { default: { aliases: [nodes] } }

services:
  one:
    <<: *node
    ports: ["127.0.0.1:6379:6379", "127.0.0.1:6380:6380"]
    volumes: ["one:/data"]
  two:
    <<: *node
    ports: ["127.0.0.1:6389:6379"]
    volumes: ["two:/data"]
  three:
    <<: *node
    ports: ["127.0.0.1:6399:6379"]
    volumes: ["three:/data"]

volumes: { one: {}, two: {}, three: {} }

# Compose writes these variables to files in the containers. `openssl rand -hex 16` prints a good secret.
secrets:
  password: { environment: HEADCOUNT_PASSWORD }
  cluster-secret: { environment: HEADCOUNT_SECRET }
