package monitor

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/base/problem"
	"geodns/internal/dns/steertxt"
	"geodns/internal/health/probe"
)

// The warning must not end on the day on which cert-days= begins to fail the probes.
func TestCertificateIsReportedWhateverTheVerdict(t *testing.T) {
	for _, passes := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			due := probe.Validity{NotBefore: time.Now().AddDate(0, -3, 0), NotAfter: time.Now().Add(time.Hour)}
			b := run(t, nil, func(_ *bench, o *options) {
				o.Probe = func(context.Context, Key, *steertxt.Check) probe.Result {
					return probe.Result{OK: passes, Certificate: due}
				}
			})
			b.m.Bind(program(t, webCheck, addr(1)), nil)
			b.serve()
			if got := b.m.CertificateProblems(time.Now()); len(got) != 1 || got[0].Code != problem.CertificateExpiring {
				t.Errorf("when the probe passes (%t), the problems are %+v, want one of %s", passes, got, problem.CertificateExpiring)
			}
		})
	}
}
