package farmtest

import (
	"path/filepath"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/farmdir/newfarm"
	"gavel/worker"
)

// This file computes the amounts of a spot pool by hand. It shares no arithmetic with the farm.

// These are the prices of a new farm, in micro-credits.
const (
	ValidatorRate = 20_000 // of a core-second
	AuctioneerFee = 10_000
)

// RunPay returns the pay for a run on one core. Each run is paid for 20 ms beside its time.
func RunPay(rate, paidMillis int64) int64 { return rate * (paidMillis + 20) / 1000 }

// Rate returns the price of a core-second in a worker's configuration.
func (f *Farm) Rate(name string) int64 {
	f.T.Helper()
	c, err := worker.ReadConfig(filepath.Join(f.Dir, name, newfarm.ConfigName(name)))
	if err != nil || c.Rate == nil {
		f.T.Fatalf("%s has no rate: %v", name, err)
	}
	return int64(*c.Rate)
}

// Record returns the farm's record of a build, which has all attempts and transfers.
func (f *Farm) Record(build string) *gavelv1.Build {
	f.T.Helper()
	ctx := f.T.Context()
	farm, err := client.Connect(ctx, f.Dir)
	if err != nil {
		f.T.Fatal(err)
	}
	defer farm.Close()
	id, err := farm.Build(ctx, build)
	if err != nil {
		f.T.Fatal(err)
	}
	b, err := farm.Farm().GetBuild(ctx, &gavelv1.GetBuildRequest{Build: id[:]})
	if err != nil {
		f.T.Fatal(err)
	}
	return b
}

// Line returns the line of a build's bill for a worker's first run.
func (f *Farm) Line(r *client.Report, name string) client.BillLine {
	f.T.Helper()
	if r.Bill != nil {
		for _, l := range r.Bill.Lines {
			if l.Worker == name {
				return l
			}
		}
	}
	f.T.Fatalf("%s is not in the bill %+v of %+v", name, r.Bill, r)
	return client.BillLine{}
}

// CheckBuilderPay wants that the winner was paid for its time at the rate of the worker `second`, and for the
// validations that it gave up. parties is the number of operators that could bid.
func (f *Farm) CheckBuilderPay(r *client.Report, second string, parties int64) {
	f.T.Helper()
	price, others := f.Rate(second), parties-1
	forgone := (min(others, validatorRuns(r)*int64(len(r.Validators)))*(ValidatorRate-price) + others - 1) / others
	l := f.Line(r, r.Winner)
	if pay := RunPay(price+forgone, l.PaidMillis); l.Rate != price+forgone || l.ForgoneRate != forgone || l.Paid != pay || *r.Payment != pay {
		f.T.Errorf("the builder was paid %d for %+v, want %d at a rate of %d + %d", *r.Payment, l, pay, price, forgone)
	}
}

// CheckBill wants that a build without a dispute has paid its builder, two validators and its auctioneer, and nobody else.
// It returns the sum.
func (f *Farm) CheckBill(r *client.Report) (cost int64) {
	f.T.Helper()
	builder := f.Line(r, r.Winner)
	cost = AuctioneerFee + RunPay(builder.Rate, builder.PaidMillis)
	if builder.Rate < f.Rate(r.Winner) || builder.Rate > ValidatorRate || *r.Payment != cost-AuctioneerFee {
		f.T.Errorf("the builder asks %d, and was paid %d for %+v", f.Rate(r.Winner), *r.Payment, builder)
	}
	for _, v := range r.Validators {
		l := f.Line(r, v.Worker)
		pay := validatorRuns(r) * RunPay(ValidatorRate, l.PaidMillis)
		if l.Rate != ValidatorRate || l.Paid != pay {
			f.T.Errorf("a validator has %+v, want a pay of %d", l, pay)
		}
		cost += pay
	}
	if len(r.Validators) != 2 || r.Bill.Total != cost {
		f.T.Errorf("the bill is %+v, want two validators and a total of %d", r.Bill, cost)
	}
	return cost
}

// validatorRuns returns for how many runs each validator of a build is paid.
func validatorRuns(r *client.Report) int64 {
	if len(r.Varied) > 0 {
		return 2
	}
	return 1
}
