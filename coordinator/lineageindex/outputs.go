package lineageindex

import (
	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// The index finds a file by its digest. It finds an output of Bazel also by its path and digest together, because thousands of
// steps may make the same bytes, and a query lists only a few. Both kinds of name have 32 bytes, and share bucketMade.

// addDisputed indexes a result that a client got before the verdict, and that differs from the result that a
// non-reproducible build then delivered.
//
// The early result may be honest, so it is left out of proofs and of recalls (lists of what a suspect worker or file
// has affected). But a worker may also have sent a copy of an older verified file. So the result is indexed under its
// output paths, where the final check of gavel bazel finds it.
func (b *batch) addDisputed(r *indexedRun) {
	r.Refuted = true
	b.put(bucketRuns, wire.Encode(&r.run), r.key[:])
	b.put(bucketResults, r.result.Bytes(), r.key[:])
	upheld, newestFirst := namesOf(r.upheld), r.key.inverted()
	for _, o := range r.result.Outputs {
		path, generated := lineage.GeneratedPath(o.Path)
		if name := (lineage.Output{Path: path, Sum: o.Digest}).Name(); generated && upheld[name] == "" {
			b.put(bucketMade, []byte(o.Path), name[:], r.Account[:8], []byte{r.rank()}, newestFirst[:])
		}
	}
}

// addLogs indexes the outputs that a delivered run has declared as logs. No result has their digests, so they are found by
// their paths alone. A query by a log's digest finds nothing.
func (b *batch) addLogs(r *indexedRun) {
	if r.action == nil || r.Refuted {
		return
	}
	newestFirst := r.key.inverted()
	for _, log := range r.action.Reports {
		if lineage.Generated(log) {
			name := lineage.LogAt(log).Name()
			b.put(bucketMade, []byte(log), name[:], r.Account[:8], []byte{r.rank()}, newestFirst[:])
		}
	}
}

// namesOf returns the keys under which the index lists the outputs of the result m, each with its output's path. Every
// file has its digest as a key. If several files have the same digest, the first path is used. An output of Bazel has a
// second key, from lineage.Output.Name. Each whole output has its names too. m may be nil.
func namesOf(m *build.Manifest) map[lineage.Sum]string {
	paths := map[lineage.Sum]string{}
	if m == nil {
		return paths
	}
	for _, o := range m.Outputs {
		if o.Type == build.OutputFile && paths[o.Digest] == "" {
			paths[o.Digest] = o.Path
		}
		if path, generated := lineage.GeneratedPath(o.Path); generated {
			paths[(lineage.Output{Path: path, Sum: o.Digest}).Name()] = o.Path
		}
	}
	for _, whole := range lineage.Wholes(m) {
		for _, name := range whole.Names() {
			paths[name] = whole.Path
		}
	}
	return paths
}
