# The three coordinators of a private farm, from the image that `make dist` writes. found.sh founds the
# farm once; after that `docker compose up -d` and `docker compose down` start and stop it.
# Workers make sandboxes of their own, so they run on machines, or in privileged containers.
x-coordinator: &coordinator
  image: ${GAVEL_IMAGE:?name the image that docker load printed, such as gavel:1.2.3}
  command: coordinator --config /data/farm/coordinator.json --log-file -
  environment: [GAVEL_FARM=/data/farm, HOME=/data]
  network_mode: host # so that coordinators, workers and clients use the same addresses
  cap_drop: [ALL]
  restart: unless-stopped

services:
  coordinator-1: {<<: *coordinator, volumes: ["coordinator-1:/data"]}
  coordinator-2: {<<: *coordinator, volumes: ["coordinator-2:/data"]}
  coordinator-3: {<<: *coordinator, volumes: ["coordinator-3:/data"]}

volumes: {coordinator-1: {}, coordinator-2: {}, coordinator-3: {}}
