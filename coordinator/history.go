package coordinator

import (
	"errors"
	"fmt"
	"time"

	"gavel/cas/remote"
	"gavel/coordinator/storage"
	"gavel/internal/base/userinput"
	"gavel/internal/proof/logarchive"
)

// historyStore returns the bucket for old log bundles (nil if none is configured) and the age at which
// a bundle moves to the bucket. An age of 0 means never.
func (c *Config) historyStore() (*remote.Address, time.Duration, error) {
	if c.HistoryStore == "" && c.HistoryAfter != "" {
		return nil, 0, userinput.At("history_after", `needs a bucket in "history_store"`)
	}
	if c.HistoryStore == "" {
		return nil, 0, nil
	}
	at, err := remote.Parse(c.HistoryStore)
	if err != nil || at.Scheme != "s3" { // the error omits the value, which may contain a password
		return nil, 0, userinput.At("history_store", "is invalid: want s3://BUCKET[/PREFIX]?endpoint=https://HOST[&region=REGION], without credentials")
	}
	after, err := storage.ParseRetention(c.HistoryAfter)
	if err != nil {
		return nil, 0, userinput.At("history_after", "is %q, want forever, days such as 30d, or hours such as 36h, at least %v", c.HistoryAfter, storage.MinRetention)
	}
	return &at, after, nil
}

// openHistoryStore opens the bucket for old log bundles, if a bucket is configured.
func (n *node) openHistoryStore() (logarchive.Bucket, time.Duration, error) {
	at, after, err := n.config.historyStore()
	if at == nil {
		return nil, 0, err
	}
	if n.in.OpenBucket == nil {
		return nil, 0, errors.New("this program has no S3 client for history_store; see Surroundings.OpenBucket")
	}
	service, err := n.in.OpenBucket(*at, 0)
	if err != nil {
		return nil, 0, fmt.Errorf("opening history_store %s: %w", at, err)
	}
	n.onStop(service.Close)
	bucket, ok := service.(logarchive.Bucket)
	if !ok {
		return nil, 0, fmt.Errorf("opening history_store %s: Surroundings.OpenBucket returned a %T, which can store only blobs", at, service)
	}
	return bucket, after, nil
}
