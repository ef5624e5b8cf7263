# A private farm of three coordinators and three workers, from the image that `make dist` writes.
# found.sh founds it once; after that `docker compose up -d` and `docker compose down` start and stop it.
x-coordinator: &coordinator
  image: ${GAVEL_IMAGE:?name the image that docker load printed, such as gavel:1.2.3}
  command: coordinator --config /data/farm/coordinator.json --log-file -
  environment: [GAVEL_FARM=/data/farm, HOME=/data]
  restart: unless-stopped

x-worker: &worker
  image: ${GAVEL_IMAGE}
  command: worker --config /data/worker/worker.json --log-file -
  privileged: true # a worker makes namespaces, mounts and cgroups for its sandboxes
  restart: unless-stopped

services:
  coordinator-1: {<<: *coordinator, volumes: ["coordinator-1:/data"]}
  coordinator-2: {<<: *coordinator, volumes: ["coordinator-2:/data"]}
  coordinator-3: {<<: *coordinator, volumes: ["coordinator-3:/data"]}
  worker-1: {<<: *worker, volumes: ["worker-1:/data"]}
  worker-2: {<<: *worker, volumes: ["worker-2:/data"]}
  worker-3: {<<: *worker, volumes: ["worker-3:/data"]}
  # docker compose run --rm -v "$PWD:/work" gavel submit --image debian --output app . -- make
  gavel:
    image: ${GAVEL_IMAGE}
    profiles: [client]
    working_dir: /work
    environment: ["GAVEL_FARM=coordinator-1:7300,coordinator-2:7300,coordinator-3:7300", GAVEL_KEY, HOME=/tmp]

volumes: {coordinator-1: {}, coordinator-2: {}, coordinator-3: {}, worker-1: {}, worker-2: {}, worker-3: {}}
