package fakefarm

import (
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/cas"
	"gavel/internal/protocol/sideoutputs"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// left stores what a job leaves beside its result. A priced pool encrypts the streams to key. f.mu is held.
func (f *Farm) left(j *Job, took time.Duration, files []build.Output, key build.ID) sideoutputs.Run {
	stream := func(plain []byte) sideoutputs.Stream {
		s := sideoutputs.Stream{Plain: sideoutputs.BlobOf(cas.Of(plain))}
		if f.set.Price == 0 || len(plain) == 0 {
			f.Add(plain)
			return s
		}
		sealed, err := seal.Stream(key, s.Plain.Sum, plain)
		if err != nil {
			f.t.Error(err)
		}
		if j.Garbled && j.runs == 1 {
			clear(sealed)
		}
		s.Sealed = sideoutputs.BlobOf(f.Add(sealed))
		return s
	}
	run := sideoutputs.Run{Stdout: stream(Printed(j.Name)), Stderr: stream([]byte(j.Warns)), Files: files, TookMillis: uint64(max(1, took.Milliseconds()))}
	if j.Refused {
		run.Remarks = stream([]byte(j.Lacks))
	}
	return run
}

// showAnnex stores the annex of a build that has one, and names it in a view.
func (f *Farm) showAnnex(b *Build, v *gavelv1.Build, w *work) {
	if b.annexed {
		d := f.Add(wire.Encode(&w.annex))
		sum := d.Sum()
		v.Annex, v.AnnexBytes = sum[:], uint64(d.Size)
	}
}
