package cli

// WorkerTimeoutUsage describes --worker-timeout.
const WorkerTimeoutUsage = "the `TIME` after which a silent worker loses its work to another, 2s to 10m"

// PublicLogUsage describes --public-log.
const PublicLogUsage = "show the entries of a private farm's transparency log to all who reach it, and not only to its members"

// KeylessUsage describes --keyless.
const KeylessUsage = "with --private: let all users of this machine build without a key, also if other machines reach the farm; a load balancer or tunnel here then lets everybody build"

// TreasurerUsage describes --treasurer.
const TreasurerUsage = "make credits money: only this `KEY` books deposits and payouts, and nobody mints. Give a file KEY.pub, or new to make keys/treasurer"
