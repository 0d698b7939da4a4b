package steer_test

import (
	"slices"
	"strings"
	"testing"

	"geodns/internal/steer"
)

// An address waits for its first verdict only if it is added next to existing ones.
func TestArrivals(t *testing.T) {
	const (
		web    = "www A 192.0.2.1\nwww A 192.0.2.2\n"
		check  = "web._check TXT \"v=check2; type=tcp; port=80\"\n"
		steers = "www._steer TXT \"v=steer2; check=web\"\n"
		mail   = "@ MX 10 mx1\nmx1 A 192.0.2.1\nmx2 A 192.0.2.2\n_steer TXT \"v=steer2; type=MX; check=web\"\n"
	)
	tests := []struct {
		name, before, after string
		down                []string
		want                []steer.Arrival // by address
	}{
		{"a check for what was served", web, web + check + steers, nil, []steer.Arrival{steer.Served, steer.Served}},
		{"one more", "www A 192.0.2.1\n", web + check + steers, nil, []steer.Arrival{steer.Served, steer.Joins}},
		{"the first of another family", "www A 192.0.2.1\n", "www A 192.0.2.1\nwww AAAA 2001:db8::1\n" + check + steers, nil, []steer.Arrival{steer.Served, steer.Joins}},
		{"a new name", "", web + check + steers, nil, []steer.Arrival{steer.New, steer.New}},
		{"all others", "www A 192.0.2.9\n", web + check + steers, nil, []steer.Arrival{steer.New, steer.New}},
		{"one was down", web + check + steers, web + check + steers, []string{"192.0.2.2"}, []steer.Arrival{steer.Served, steer.Joins}},
		{"all were down", web + check + steers, web + check + steers, []string{"192.0.2.1", "192.0.2.2"}, []steer.Arrival{steer.New, steer.New}},
		{"a mail server more", mail + check, mail + "@ MX 20 mx2\n" + check, nil, []steer.Arrival{steer.Served, steer.Joins}},
	}
	for _, tt := range tests {
		before := &cluster{zone: zoneOf(t, top+tt.before)}
		if strings.Contains(tt.before, "_steer") {
			before = serve(t, top+tt.before, noWorld(t))
			before.down(tt.down...)
		}
		after := serve(t, top+tt.after, noWorld(t))
		if got := after.program.Arrivals(before.zone, &before.moment); !slices.Equal(got, tt.want) {
			t.Errorf("%s: %v, want %v", tt.name, got, tt.want)
		}
		if got := after.program.Arrivals(nil, nil); slices.ContainsFunc(got, func(p steer.Arrival) bool { return p != steer.New }) {
			t.Errorf("%s: without a previous version, Arrivals = %v, want only New", tt.name, got)
		}
	}
}
