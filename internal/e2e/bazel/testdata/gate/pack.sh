#!/bin/sh
find -L "$@" -type f | sort | xargs cksum
