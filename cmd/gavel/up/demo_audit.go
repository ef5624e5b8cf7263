package up

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"gavel/cmd/gavel/proof"
	"gavel/internal/base/retry"
	"gavel/verify/audit"
)

// demoAuditTimeout limits the wait until the transparency log contains the last build. The log publishes an epoch two
// seconds of farm time after it began.
const demoAuditTimeout = 15 * time.Second

// audit audits the farm's transparency log as an outsider would. It retries until the log contains the given number of
// builds.
func (d *demonstration) audit(ctx context.Context, builds int) (*audit.Report, error) {
	d.screen.heading("An audit, from the transparency log alone")
	d.screen.showActivity("replaying the log …")
	for deadline := time.Now().Add(demoAuditTimeout); ; {
		r := audit.Request{Genesis: d.place.farm.Genesis(), Fresh: true, Out: io.Discard}
		if err := proof.FindLog(ctx, d.place.farm, "", &r); err != nil {
			return nil, err
		}
		report, err := r.Audit(ctx)
		if errors.Is(err, audit.ErrUnusable) && time.Now().Before(deadline) {
			report, err = new(audit.Report), nil // the log is still empty
		}
		if err != nil {
			return nil, fmt.Errorf("auditing the log: %w", err)
		}
		complete := report.Builds+report.Undelivered >= uint64(builds) && report.Auctions >= uint64(builds) && report.Newer.Leaves == 0
		if complete || !report.Clean() {
			d.showAudit(report)
			return report, nil
		}
		if time.Now().After(deadline) {
			return nil, fmt.Errorf("after %v the audit has replayed only %d of %d builds. Not replayed: %v", demoAuditTimeout, report.Builds+report.Undelivered, builds, &report.Newer)
		}
		if !retry.Pause(ctx, 250*time.Millisecond) {
			return nil, errors.Join(errors.New("the audit was interrupted"), ctx.Err())
		}
	}
}

func (d *demonstration) showAudit(r *audit.Report) {
	d.screen.step("log", "%d leaves under a checkpoint that %d coordinators signed", r.Leaves, len(r.Cosigners))
	d.screen.step("replayed", "%d commands; %d auctions, %d draws and %d transfers computed again", r.Commands, r.Auctions, r.Draws, r.Transfers)
	for i := range r.Deviations {
		d.screen.warn("difference: %v", r.Deviations[i])
	}
	if r.Clean() {
		d.screen.because("There is no difference. If one byte of the log changed, the audit would name the entry and the field.")
	}
}
