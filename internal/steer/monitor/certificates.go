package monitor

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/problem"
)

// CertificateProblems lists the nodes whose last probe saw a certificate that has expired, or soon will.
func (m *Monitor) CertificateProblems(now time.Time) (list []problem.Problem) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for t := range m.targets.all {
		if !t.last.Certificate.Due(now) {
			continue
		}
		ends := t.last.Certificate.NotAfter
		p := problem.Problem{Code: problem.CertificateExpiring, Zone: t.zone, Remedy: "renew it on the node, and reload its service"}
		p.Node = t.key.Node()
		verb := "expires"
		if now.After(ends) {
			p.Code = problem.CertificateExpired
			verb = "expired"
		}
		p.Text = fmt.Sprintf("the certificate of %s (check %s in %s) %s on %s",
			t.subject(), t.name, t.zone, verb, ends.UTC().Format("2006-01-02 15:04 UTC"))
		if t.check.SNI == "" && t.check.Type.Knows("sni") {
			p.Remedy += "; if clients get another certificate, give the check their server name with sni="
		}
		list = append(list, p)
	}
	slices.SortFunc(list, func(a, b problem.Problem) int { return strings.Compare(a.Text, b.Text) })
	return slices.Compact(list)
}
