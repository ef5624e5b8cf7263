package lineage

import (
	"crypto/sha256"
	"path"
	"slices"

	"gavel/raftfsm/build"
)

// withheldSalt begins the salt of an action whose requester withholds the command, as api/action writes it.
const withheldSalt = "gavel/v1/withheld\x00"

// Public returns a copy of the proof that lacks the commands of withheld actions. Each action keeps its command's digest.
// A command stays if a step that is not withheld has run it too.
func (p *Proof) Public() *Proof {
	blobs, hidden := NewBlobs(p.Blobs), map[Sum]bool{}
	for _, b := range p.Builds {
		for _, a := range b.Actions {
			r, err := ParseAction(blobs[a.Digest])
			if err != nil {
				continue
			}
			soFar, seen := hidden[r.Command.SHA256]
			hidden[r.Command.SHA256] = r.Withheld && (soFar || !seen)
		}
	}
	out := *p
	out.Blobs = slices.DeleteFunc(slices.Clone(p.Blobs), func(raw []byte) bool { return hidden[sha256.Sum256(raw)] })
	return &out
}

// LacksCommand reports whether the action's command is withheld, and was not among the blobs.
func (r *Recipe) LacksCommand() bool { return r.Withheld && len(r.Argv) == 0 }

// TakeOutputs sets the outputs of an action that lacks its command to those of its result.
func (r *Recipe) TakeOutputs(result *build.Manifest) {
	isDir := map[string]bool{}
	for _, o := range result.Outputs { // a directory sorts before its entries
		isDir[o.Path] = o.Type == build.OutputDir
		if dir := path.Dir(o.Path); !isDir[dir] || dir == o.Path {
			r.Outputs = append(r.Outputs, o.Path)
		}
	}
}
