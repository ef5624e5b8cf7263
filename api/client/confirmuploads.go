package client

import (
	"context"
	"encoding/hex"
	"fmt"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
)

// UsedUpload is a result that a client uploaded to the action cache, and that the account later got from the cache.
type UsedUpload struct {
	Uploader string   `json:"uploader"`      // the name of the uploader's account
	Action   string   `json:"action_digest"` // the action digest that the client sent, as HASH/SIZE
	Instance string   `json:"instance,omitempty"`
	Outputs  []string `json:"outputs"` // only the first few outputs
}

// WithdrawnUpload is a result that a client uploaded to the action cache, and that a verified build contradicts. See UsedUpload for its fields.
type WithdrawnUpload struct {
	Uploader string `json:"uploader"`
	Action   string `json:"action_digest"`
	Instance string `json:"instance,omitempty"`
	Why      string `json:"why"` // the first difference between the upload and the build's result
}

// sortUploads splits uploaded results into those that a verified build contradicted (withdrawn) and the others (used).
func sortUploads(all []*gavelv1.UploadedResult) (withdrawn []Fallen, used []UsedUpload) {
	withdrawn = []Fallen{}
	for _, u := range all {
		outputs := append([]string{}, u.Outputs...)
		if u.Differs == "" {
			used = append(used, UsedUpload{u.UploaderName, u.Action, u.Instance, outputs})
			continue
		}
		withdrawn = append(withdrawn, Fallen{
			Build: hex.EncodeToString(u.Build), Action: int(u.Row), Command: append([]string{}, u.Command...), Outputs: outputs, Verdict: "contradicted",
			Upload: &WithdrawnUpload{u.UploaderName, u.Action, u.Instance, u.Differs},
		})
	}
	return withdrawn, used
}

// spoilUploads marks the files of withdrawn uploads as wrong, so that c.look finds the results that were built
// from those files.
func (c *confirmation) spoilUploads(all []*gavelv1.UploadedResult) error {
	for _, u := range all {
		for _, f := range u.Wrong {
			d, err := cas.ParseDigest(f.Digest)
			if err != nil {
				return fmt.Errorf("reading a file digest in an upload by %s: %w", u.UploaderName, err)
			}
			c.wrong[d] = f.Path
		}
	}
	return nil
}

// WithdrawnUploads lists the uploads of this account and its team that were withdrawn in the given recent period.
// For the admin, it lists the withdrawn uploads of all accounts, but omits the commands.
func (f *Farm) WithdrawnUploads(ctx context.Context, since time.Duration) ([]Fallen, error) {
	list, err := f.Given(ctx, &gavelv1.GivenRequest{WindowMillis: since.Milliseconds(), Withdrawn: true})
	if err != nil {
		return nil, withoutTeams(err)
	}
	withdrawn, _ := sortUploads(list.Uploads)
	return withdrawn, nil
}
