package python

const (
	// maxManifestBytes limits a pyproject.toml. The time of TOML's parser grows with the square of the number of keys.
	maxManifestBytes = 256 << 10
	// maxRequirementBytes limits one requirement, and so the nesting of its marker. Real ones have a few hundred bytes.
	maxRequirementBytes = 2048
	// maxClauses limits the alternatives of a marker, whose number can double with each "and".
	maxClauses = 64
	// maxDependencies limits the alternatives of all requirements in a file. The largest real packages have a few thousand.
	maxDependencies = 20_000
	// maxEggInfoDirs limits how many .egg-info folders are read as metadata, because their requirements stay in memory. An
	// sdist normally has one. Further folders are treated as ordinary members.
	maxEggInfoDirs = 2
)
