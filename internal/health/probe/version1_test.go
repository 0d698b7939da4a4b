package probe

import (
	"os"
	"testing"
	"time"
)

// This file tests where checks of version 1 probe differently.

func TestVersion1FollowsNoRedirect(t *testing.T) {
	n := serveRedirects(t, time.Hour)
	wantFail(t, ask(t, targetOfVersion(t, "v=check1", n.plain, "type=http; path=/moved/up"), plenty), "(to HTTPS): redirects are not followed")
	wantFail(t, ask(t, targetOfVersion(t, "v=check1", n.plain, "type=http; path=/to?up"), plenty), "Permanently: redirects are not followed")
	wantOK(t, ask(t, targetOfVersion(t, "v=check1", n.plain, "type=http; path=/moved/broken; status=200-399"), plenty), "301")
}

func TestVersion1AcceptsAnyCertificate(t *testing.T) {
	for _, validFor := range []time.Duration{time.Hour, -time.Hour} {
		n := serveRedirects(t, validFor)
		for _, tags := range []string{"type=https; host=www", "type=https; http2=yes", "type=tcp; tls=yes"} {
			if res := ask(t, targetOfVersion(t, "v=check1", n.secure, tags), plenty); !res.OK || res.Expired || res.Grade != Ungraded {
				t.Errorf("%s, valid for %s: Probe = %+v, want a success without a grade", tags, validFor, res)
			}
		}
	}
}

func TestVersion1GreetsWithAShortHostname(t *testing.T) {
	to := targetOfVersion(t, "v=check1", serve(t, loopback4, block), "type=smtp")
	if !fitsHelo("ns1", to.Check) {
		t.Error("a machine named ns1 sends an address literal, want its name")
	}
	r := begin(t.Context(), to, false)
	defer r.close()
	c, err := r.dial(1)
	if err != nil {
		t.Fatal(err)
	}
	name, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	if got := r.heloName(c); got != name {
		t.Errorf("heloName = %s, want the machine's name, %s", got, name)
	}
}
