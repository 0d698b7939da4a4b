package check

import (
	"fmt"
	"strings"
	"testing"
)

const adviceTop = "$TTL 3600\n@ SOA ns1.example.net. hostmaster.example.net. 1 3600 600 604800 60\n@ NS ns1.example.net.\n@ NS ns2.example.net.\n"

// Regression: the advised PTR record pointed to a steered name, and so caused another warning.
func TestAdvisedPTRsPass(t *testing.T) {
	const steered = "www 30 A 192.0.2.10\nwww 30 A 192.0.2.11\nwww._steer TXT \"v=steer2; check=smtp\"\n"
	const named = "zed1 A 192.0.2.10\nzed2 A 192.0.2.11\n"
	for records, want := range map[string]int{steered: 0, steered + named: 2, steered + "@ MX 10 www\n": 0, "* A 192.0.2.12\n": 0} {
		check := func(ptrs ...string) Report {
			return Files([]string{
				write(t, "example.org.zone", adviceTop+records), write(t, "2.0.192.in-addr.arpa.zone", adviceTop+strings.Join(ptrs, "")),
			}, Options{})
		}
		var ptrs []string
		before := check().Findings
		for _, f := range before {
			if record, ok := strings.CutPrefix(f.Remedy, "add one: "); ok {
				ptrs = append(ptrs, record+"\n")
			}
		}
		if after := check(ptrs...).Findings; len(ptrs) != want || len(after) != len(before)-want {
			t.Errorf("%q: got the advice %q and then %v, want %d records that end their warnings", records, ptrs, after, want)
		}
	}
}

// Providers point CNAMEs from their reverse zones to such records (RFC 2317 5.2).
func TestForwardPTRsGetOneNote(t *testing.T) {
	files := []string{write(t, "example.org.zone", adviceTop+"$GENERATE 1-37 $.rev PTR host$.example.net.\n")}
	for want, o := range []Options{{Ignore: []string{"ptr-forward"}}, {}} {
		if r := Files(files, o); strings.Count(fmt.Sprint(r.Notes), "PTR record at") != want || len(r.Findings) > 0 {
			t.Errorf("ignoring %v: got the notes %q and the findings %v, want %d notes and no finding", o.Ignore, r.Notes, r.Findings, want)
		}
	}
}
