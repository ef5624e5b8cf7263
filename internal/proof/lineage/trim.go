package lineage

import (
	"crypto/sha256"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Trim removes the blobs that no step needs. A checker would reject such blobs, and they could disclose unrelated
// actions.
func (p *Proof) Trim() {
	needed := p.Needed(NewBlobs(p.Blobs))
	p.Blobs = slices.DeleteFunc(slices.Clone(p.Blobs), func(raw []byte) bool { return !needed[sha256.Sum256(raw)] })
}

// Needed returns the digests of the blobs that the proof's steps need. blobs must be the proof's own blobs.
func (p *Proof) Needed(blobs Blobs) map[Sum]bool {
	needed, listed := map[Sum]bool{}, map[Sum]bool{}
	var directories []Digest
	for i := range p.Builds {
		b := &p.Builds[i]
		var t build.Transcript
		rows := slices.ContainsFunc(b.Actions, func(a Action) bool { return a.Row != Alone && len(a.Refuted) == 0 })
		if rows && wire.Decode(b.Transcript, &t) == nil && len(t.Build.DeliveredRows()) == 0 {
			if s, err := blobs.WholeShift(t.Build.Terms.ActionDigest); err == nil {
				for _, sum := range s.Blobs {
					needed[sum] = true
				}
			}
		}
		for _, a := range b.Actions {
			if r, err := ParseAction(blobs[a.Digest]); err == nil && len(a.Refuted) == 0 {
				needed[a.Digest], needed[r.Command.SHA256] = true, true
				directories = append(directories, r.InputRoot)
				if config, ok := r.ImageConfig(); ok {
					needed[config] = true
				}
			}
		}
	}
	for i := 0; i < len(directories); i++ {
		d := directories[i]
		if listed[d.SHA256] {
			continue
		}
		listed[d.SHA256], needed[d.SHA256] = true, true
		if dir, err := blobs.Directory(d); err == nil {
			for _, sub := range dir.Directories {
				directories = append(directories, sub.Digest)
			}
		}
	}
	return needed
}
