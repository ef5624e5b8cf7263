package service

import (
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/protocol/buildsize"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// showSize fills in the declared size, and, in a pool that pays by time, the values from which the bill is computed.
func showSize(v *gavelv1.Build, b *build.Build, pool *build.Pool) {
	s := b.Terms.Size
	v.LimitMillis = pool.LimitMillis(&b.Terms)
	if s.Declared() {
		v.Size = &gavelv1.Size{Millis: s.Millis, CpuMillis: s.CPUMillis, MemoryBytes: s.MemoryBytes, Rows: s.Rows}
	}
	if !pool.PaysByTime() {
		return
	}
	if b.Builder() != nil {
		pay := b.BuilderPay(pool)
		v.Rate = int64(pay.Rate())
		v.ForgoneRate = int64(pay.Forgone)
		v.FlatPay = int64(pay.Flat)
	}
	v.ValidatorRate = int64(pool.Rate.ValidatorRate)
	v.FixedMillis, v.PaidCpuMillis = pool.Rate.FixedMillis, pool.Rate.PaidCPUMillis(s)
	if b.Stopped(pool) {
		v.Status, v.Terms = buildsize.Stopped, wire.Encode(&b.Terms)
	}
}

// showWork fills in how long an attempt ran, and for how much of that time the worker is paid. It is called only
// after the verdict.
func showWork(s *gavelv1.Attempt, b *build.Build, a *build.Attempt, d directory) {
	if a.State == build.AttemptOpened {
		s.WorkedMillis = int64(a.Opening.Work.Millis)
	}
	if pool := d.PoolOf(b); pool != nil && pool.PaysByTime() {
		s.PaidMillis = b.PaidMillis(pool, a)
	}
}
