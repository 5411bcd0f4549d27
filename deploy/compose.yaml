# A mesh and one worker (docs/running.md#containers). In the folder deploy/ of a clone:
#
#   docker compose up --build --wait mesh
#   docker compose exec mesh cotal agent add bob --direct
#   docker compose exec mesh cotal agent export bob --out /agents/bob.creds
#   docker compose up --detach worker
name: plane3

services:
  # Allow 768 MiB of memory, and 150 MiB more for each 100,000 pending posts of all members together.
  # The broker is told its share of a mem_limit.
  mesh:
    image: plane3
    build:
      context: ..
      dockerfile: deploy/Dockerfile
    # Options of "cotal up". For an agent on another machine, write "mesh,HOST" with this machine's name, add
    # ports: ["4222:4222"], and run "docker compose up --wait mesh". Then export the agent's file for that name:
    #   docker compose exec -T mesh cotal agent export bob --server HOST:4222 --out /data/bob.creds
    #   docker compose cp mesh:/data/bob.creds .
    command: [--advertise, "mesh"]
    volumes:
      - data:/data
      - agents:/agents
    stop_grace_period: 60s
    restart: unless-stopped

  worker:
    image: plane3
    pull_policy: never
    # Put your own command after the "--", and build an image that has it: FROM plane3
    command:
      [cotal, work, --as, /agents/bob.creds, --wait, --reply, --drain, 60s, --max-deliveries, "5", --, tr, a-z, A-Z]
    volumes:
      - agents:/agents:ro
    depends_on:
      mesh:
        condition: service_healthy
    # The image's check is that of a mesh.
    healthcheck:
      disable: true
    stop_grace_period: 90s
    restart: unless-stopped

volumes:
  data:
  agents:
