package lab

import "testing"

func TestQuickWeb(t *testing.T) {
	t.Parallel()
	compare(t, scenario{
		name:     "dead nodes",
		zones:    []source{recipe("docs/steering.md", "Leave out dead nodes")},
		variants: []variant{{}, {signed: true, dual: true}},
		quick:    true,
		setUp:    func(r *run) { r.serveWeb(r.hostsOf("pool")...) },
		play: func(r *run) {
			r.browse("healthy", r.url("pool"), 4)
			r.slow(r.hostsOf("pool")[0])
			r.settle()
			r.browse("slow host", r.url("pool"), 8)
		},
		better: []string{"slow host"},
	})
}
