package upgrade

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"geodns/tests/harness"
)

func TestStatusShowsFailedUpgrade(t *testing.T) {
	t.Parallel()
	s := start(t)
	expect := func(reason, metric string) {
		t.Helper()
		out, err := s.Run("status")
		s.must(err)
		if _, rest, failed := strings.Cut(out, "the last upgrade failed"); failed != (reason != "") || !strings.Contains(rest, reason) {
			t.Errorf("want the reason %q in:\n%s", reason, out)
		}
		c := http.Client{Timeout: harness.Patience, Transport: &http.Transport{DisableKeepAlives: true}}
		res, err := c.Get("http://" + s.http + "/metrics")
		s.must(err)
		defer res.Body.Close()
		if text, _ := io.ReadAll(res.Body); !strings.Contains(string(text), "geodns_last_upgrade_success "+metric) {
			t.Errorf("geodns_last_upgrade_success is not %s", metric)
		}
	}
	expect("", "1")
	s.InstallBinary("missing")
	s.failUpgrade("no such file")
	expect("no such file", "0")
	s.installFaulty("crash") // the server resumes as a new instance
	s.failUpgrade("process exited")
	expect("process exited", "0")
	s.InstallBinary(target.Binary)
	s.upgrade()
	expect("", "1")
}
