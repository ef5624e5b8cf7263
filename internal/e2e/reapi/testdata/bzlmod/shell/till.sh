#!/bin/sh
. shell/price.sh
echo "shell: $(price $#)"
