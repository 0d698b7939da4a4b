package overview

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"geodns/internal/control"
)

func TestVersion1GetsAdviceToSetAHost(t *testing.T) {
	const records = `old A 10.0.9.1
old A 10.0.9.2
old._steer TXT "v=steer1; check=old"
old._check TXT "v=check1; type=http"
`
	notFound := control.Target{Verdict: "down", Since: onset(), Address: "10.0.9.1", HTTPStatus: 404}
	got := fmt.Sprint(scene{records: records, down: "10.0.9.", after: time.Hour, edit: func(in *Input) {
		in.Target = func(uint32) control.Target { return notFound }
	}}.overview(t).Incidents)
	if want := "The probe sends the address as its Host"; !strings.Contains(got, want) || strings.Contains(got, "CDN") {
		t.Errorf("got %s\nwant %q and no CDN", got, want)
	}
}
