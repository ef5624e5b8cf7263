package policy

const (
	// MaxFileBytes limits the size of a policy file. It is enough for about ten thousand keys and images.
	MaxFileBytes = 1 << 20
	// maxListed limits each list of keys, images or repositories.
	maxListed = 10_000
	// maxCount limits how many parties and signatures a policy may require. Real panels, clusters and lists of witnesses are
	// far smaller.
	maxCount = 10_000
	// maxAgeMillis limits max_age: a hundred years.
	maxAgeMillis = 100 * 366 * 24 * 3_600_000
)
