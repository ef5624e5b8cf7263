package npm

const (
	// maxLockBytes limits the size of an npm lock file. It is more than ten times the size of the largest lock files of
	// monorepos.
	maxLockBytes = 128 << 20
	// maxSettingsBytes limits the size of a .npmrc file. Real files are far smaller, even with certificates.
	maxSettingsBytes = 4 << 20
	// maxDocumentBytes limits the size of a package's metadata from a registry. Packages with thousands of versions have
	// about 20 MB.
	maxDocumentBytes = 128 << 20
	// maxManifestBytes limits the size of a package.json in a tarball.
	maxManifestBytes = 16 << 20
	// maxDepth limits how deep a lock file nests packages. npm itself stays below 100.
	maxDepth = 1000
	// maxNamed is the maximum number of packages that an error message names. A few are enough to show the kind of mistake.
	maxNamed = 3
	// unpacking is how many tarballs are unpacked at the same time. Each keeps one processor busy.
	unpacking = 4
)
