#!/bin/sh
set -x
exec "$@"
