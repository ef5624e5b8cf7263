package client

import (
	"context"
	"encoding/hex"
	"fmt"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cas"
	"gavel/internal/bazel/resultcheck"
	"gavel/internal/proof/lineage"
)

// UsedUpload is a result that a client uploaded to the action cache. The checked account either uploaded the result
// itself, or later got it from the cache.
type UsedUpload struct {
	Uploader string   `json:"uploader"`      // the name of the uploader's account
	Action   string   `json:"action_digest"` // the action digest that the client sent, as HASH/SIZE
	Instance string   `json:"instance,omitempty"`
	Outputs  []string `json:"outputs"` // only the first few outputs
	// Made is true if the run of Bazel that is being checked uploaded this result itself. Made and Target are set only if
	// the check is for particular runs of Bazel.
	Made   bool   `json:"made,omitempty"`
	Target string `json:"target,omitempty"`
}

// WithdrawnUpload is a result that a client uploaded to the action cache, and that a verified build contradicts. See UsedUpload for its fields.
type WithdrawnUpload struct {
	Uploader string `json:"uploader"`
	Action   string `json:"action_digest"`
	Instance string `json:"instance,omitempty"`
	Why      string `json:"why"` // the first difference between the upload and the build's result
}

func usedUpload(u *gavelv1.UploadedResult) UsedUpload {
	return UsedUpload{Uploader: u.UploaderName, Action: u.Action, Instance: u.Instance, Outputs: append([]string{}, u.Outputs...), Made: u.Made, Target: u.Target}
}

func withdrawnUpload(u *gavelv1.UploadedResult) Fallen {
	return Fallen{
		Build: hex.EncodeToString(u.Build), Action: int(u.Row), Command: append([]string{}, u.Command...), Outputs: append([]string{}, u.Outputs...),
		Verdict: "contradicted", Upload: &WithdrawnUpload{u.UploaderName, u.Action, u.Instance, u.Differs}, Target: u.Target,
	}
}

// addUploads adds to the list the results that clients uploaded to the cache and that no verified build has confirmed.
func (l *checkList) addUploads(all []*gavelv1.UploadedResult) error {
	for _, u := range all {
		wrong := map[lineage.Sum]string{}
		for _, f := range u.Wrong {
			d, err := cas.ParseDigest(f.Digest)
			if err != nil {
				return fmt.Errorf("reading a file digest in an upload by %s: %w", u.UploaderName, err)
			}
			wrong[d.Sum()] = f.Path
		}
		l.Uploads = append(l.Uploads, resultcheck.Upload{Target: u.Target, Outputs: u.Outputs, Withdrawn: u.Differs != "", Wrong: wrong})
		l.uploads = append(l.uploads, u)
	}
	return nil
}

// WithdrawnUploads lists the uploads of this account and its team that were withdrawn in the given recent period.
// For the admin, it lists the withdrawn uploads of all accounts, but omits the commands.
func (f *Farm) WithdrawnUploads(ctx context.Context, since time.Duration) ([]Fallen, error) {
	list, err := f.Given(ctx, &gavelv1.GivenRequest{WindowMillis: since.Milliseconds(), Withdrawn: true})
	if err != nil {
		return nil, refusal.Plain(err)
	}
	withdrawn := []Fallen{}
	for _, u := range list.Uploads {
		if u.Differs != "" {
			withdrawn = append(withdrawn, withdrawnUpload(u))
		}
	}
	return withdrawn, nil
}
