package placeoutputs

import (
	"bytes"

	"gavel/internal/base/gitcheckout"
	"gavel/internal/project/upload"
)

// needsCopy reports whether the file at a result's path must be saved before the result replaces it.
func (pl *placer) needsCopy(m upload.Made) bool {
	before := pl.baseline[m.Path]
	if before == "" || sameContent(before, fingerprint(m.Entry)) {
		return false
	}
	return !pl.gavelWrote(m.Path) && !pl.buildGot(m.Path)
}

// gavelWrote reports whether the file at p has the bytes of an earlier result.
func (pl *placer) gavelWrote(p string) bool { return sameContent(pl.baseline[p], pl.written[p]) }

// buildGot reports whether the file at p has the bytes that the build got, apart from line ends that git has converted.
func (pl *placer) buildGot(p string) bool {
	got := pl.input(p)
	if sameContent(got, pl.baseline[p]) {
		return true
	}
	if got == "" || !pl.inGit(p).CRLF {
		return false
	}
	text, err := pl.root.ReadFile(p)
	if err != nil || !sameContent(fingerprintOf(text), pl.baseline[p]) {
		return false
	}
	return sameContent(got, fingerprintOf(bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))))
}

// staysUsers reports whether the file at a result's path still belongs to the user after the result is written. A
// formatted source does: it holds the user's work, which the result of another build may lack.
func (pl *placer) staysUsers(m upload.Made) bool {
	before := pl.baseline[m.Path]
	if before == "" || pl.gavelWrote(m.Path) {
		return false
	}
	return sameContent(before, fingerprint(m.Entry)) || pl.isInput(m.Path)
}

// isInput reports whether the build got any version of the file at p. If the inputs are unknown, they are assumed to be
// the files that git tracks.
func (pl *placer) isInput(p string) bool {
	if pl.inputs == nil {
		return pl.inGit(p).Tracked
	}
	return pl.input(p) != ""
}

func (pl *placer) inGit(p string) gitcheckout.File {
	f, _ := pl.git().Lookup(pl.resolved(p))
	return f
}
