package zones

import (
	"bytes"
	"testing"
	"time"

	"geodns/cmd/geodns/internal/term"
	"geodns/internal/control"
)

func TestZonesText(t *testing.T) {
	var out bytes.Buffer
	now := time.Unix(1800000000, 0)
	zonesText(term.NewPrinter(&out), []control.Zone{kept(), bad(), copied(), waiting()}, false, now)
	want := `ZONE        SERIAL  RECORDS  READ                  FROM                  STATE
a.example.  7       3        2026-09-21T14:13:20Z  zones/a.example.zone  kept
-           0       0        never                 zones/?[31m.zone      broken
b.example.  12      4        2027-01-15T07:59:00Z  192.0.2.53:53         serving
c.example.  0       0        never                 -                     waiting
zones/a.example.zone:3:4: warning: odd
a.example.: broken, serial 7 stays in service
zones/x.zone:1:2: bad; mend it
and 2 more findings: see geodns check
zones/?[31m.zone: broken, no zone loaded
c.example.: not transferred yet; refreshing now
c.example.: 192.0.2.53:53 does not answer
`
	if out.String() != want {
		t.Errorf("got\n%swant\n%s", &out, want)
	}
	out.Reset()
	zonesText(term.NewPrinter(&out), []control.Zone{copied()}, true, now)
	want = `ZONE        SERIAL  RECORDS  READ                  FROM           STATE
b.example.  12      4        2027-01-15T07:59:00Z  192.0.2.53:53  serving
b.example.: confirmed by 192.0.2.53:53 1m0s ago, transferred by IXFR; serial 13 is available; next refresh in 59m0s; expires in 7d0h
198.51.100.53:53: acknowledged serial 12 at 2027-01-15T07:59:30Z
198.51.100.54:53: notified of serial 12, no response after 2 attempts
198.51.100.55:53: did not acknowledge serial 12 after 5 attempts: REFUSED
`
	if out.String() != want {
		t.Errorf("got\n%swant\n%s", &out, want)
	}
}

// copied returns the status of a secondary zone that notifies further secondaries.
func copied() control.Zone {
	at := time.Unix(1800000000, 0)
	return control.Zone{
		Name: "b.example.", State: control.StateServing, Serial: 12, Records: 4,
		Copy: &control.TransferStatus{
			Primary: "192.0.2.53:53", Kind: "IXFR", Confirmed: at.Add(-time.Minute), LastAttempt: at.Add(-time.Minute),
			Next: at.Add(59 * time.Minute), Expires: at.Add(7 * 24 * time.Hour), Behind: true, Seen: 13,
		},
		Notified: []control.NotifyStatus{
			{Server: "198.51.100.53:53", Serial: 12, Known: true, Acknowledged: 12, At: at.Add(-30 * time.Second), Attempts: 1},
			{Server: "198.51.100.54:53", Serial: 12, Known: true, Acknowledged: 11, Attempts: 2, Pending: true},
			{Server: "198.51.100.55:53", Serial: 12, Attempts: 5, Error: "REFUSED"},
		},
	}
}

func waiting() control.Zone {
	return control.Zone{Name: "c.example.", State: control.StateWaiting, Copy: &control.TransferStatus{Error: "192.0.2.53:53 does not answer"}}
}
