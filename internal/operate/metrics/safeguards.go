package metrics

var (
	routableDesc = desc("routable", "1 if /routez passes.")
	trialsDesc   = desc("check_edits_failing", "Edited checks that no node passes, although some did before the edit.")
	tlsaDesc     = desc("tlsa_mismatches", "Mail servers whose certificate matches none of their TLSA records.")
)

func (c *collector) safeguards(s sink) {
	s.gauge(routableDesc, boolValue(c.Unroutable() == nil))
	s.gauge(trialsDesc, float64(len(c.Monitor.Trials())))
	s.gauge(tlsaDesc, float64(len(c.Monitor.TLSAProblems(c.World.Load()))))
}
