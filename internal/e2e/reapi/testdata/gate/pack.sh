#!/bin/sh
find -L "$@" -type f 2>/dev/null | sort | xargs cksum
