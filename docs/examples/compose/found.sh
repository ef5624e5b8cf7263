#!/bin/sh
# found.sh [HOST]: founds and starts the farm of compose.yaml on this address of the machine, at the ports
# 7300 to 7302, and prints the key for GAVEL_KEY.
set -eu
host=${1:-127.0.0.1}
cd "$(dirname "$0")"
compose="docker compose"
$compose version >/dev/null 2>&1 || compose=docker-compose
first() { $compose exec -T coordinator-1 gavel "$@"; }

# setup SERVICE ARGUMENT…: runs gavel with the service's volume, and then starts the service.
setup() {
	$compose run --rm -T "$@" --name "$1" >&2
	$compose up -d "$1" >&2
	first cluster status --wait >&2
}

setup coordinator-1 cluster init --private --dir /data/farm --listen "$host:7300"
for n in 1 2; do
	line=$(first cluster invite)
	setup coordinator-$((n + 1)) ${line#gavel } --dir /data/farm --listen "$host:730$n"
done
first keys export /data/farm/keys/requester
