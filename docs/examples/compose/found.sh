#!/bin/sh
# Founds and starts the farm of compose.yaml, and prints the key for GAVEL_KEY.
set -eu
cd "$(dirname "$0")"
compose="docker compose"
$compose version >/dev/null 2>&1 || compose=docker-compose
first() { $compose exec -T coordinator-1 gavel "$@"; }

# setup SERVICE ARGUMENT…: runs gavel with the service's volume, and then starts the service.
setup() {
	$compose run --rm -T --use-aliases "$@" --name "$1" >&2
	$compose up -d "$1" >&2
}

setup coordinator-1 cluster init --private --dir /data/farm --listen coordinator-1:7300
first cluster status --wait >&2
for node in coordinator-2 coordinator-3; do
	line=$(first cluster invite)
	setup $node ${line#gavel } --dir /data/farm --listen $node:7300
	first cluster status --wait >&2
done
for node in worker-1 worker-2 worker-3; do
	line=$(first cluster invite --worker --operator $node)
	setup $node ${line#gavel } --dir /data/worker
done
first keys export /data/farm/keys/requester
