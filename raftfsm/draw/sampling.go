package draw

import "gavel/raftfsm/wire"

// PPM is a probability of 1, in parts per million.
const PPM = 1_000_000

// Sampled decides whether a build is validated at all, with probability ratePPM / PPM. At a rate of PPM or
// more, every build is validated. The same seed is also used to draw the validators. To keep the two draws
// independent, Sampled uses H("sample": seed) instead of the seed itself.
func Sampled(seed [32]byte, ratePPM uint64) bool {
	stream := NewStream(wire.NewHasher("sample").Fixed(seed).Sum())
	return stream.Below(PPM) < ratePPM
}
