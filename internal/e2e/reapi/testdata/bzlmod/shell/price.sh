price() { echo $((7 * $1)); }
