package cargo

const (
	// maxTextBytes limits the size of a lock file, a settings file, or a crate's Cargo.toml. The largest lock files list a
	// few thousand crates, at 300 bytes each.
	maxTextBytes = 8 << 20
	// maxIndexConfigBytes limits the size of a registry's config.json. Real files are far smaller.
	maxIndexConfigBytes = 1 << 20
	// maxUnpackedBytes limits how much of a crate is unpacked to find its Cargo.toml. Cargo itself unpacks no more than
	// this.
	maxUnpackedBytes = 512 << 20
	// maxIncludes limits the nesting depth of settings files that include each other.
	maxIncludes = 16
)
