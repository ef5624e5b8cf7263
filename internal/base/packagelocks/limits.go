package packagelocks

// maxShells limits how many nested shells and wrappers, such as sh -c or env, are searched for the programs that a
// command starts.
const maxShells = 8
