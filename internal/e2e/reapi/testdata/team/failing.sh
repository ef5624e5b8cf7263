#!/bin/sh
echo "run $(cat /proc/sys/kernel/random/uuid)"
echo "wanted 42, got 41" >&2
exit 1
