package steertxt

import (
	"slices"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
)

// checkRows gives each tag of a check a value other than its default, after the tags that it needs.
var checkRows = []string{
	"port=8443", "every=7s", "timeout=3s", "fall=5", "rise=7", "hold=yes", "path=/up", "host=www", "method=HEAD", "status=404",
	"body=ok", "http2=yes", "tls=yes", "tls=starttls", "sni=www", "tls=yes; sni=www", "verify=yes", "sni=www; verify=yes",
	"tls=yes; sni=www; verify=yes", "cert-days=7", "tls=yes; cert-days=7", "expect=ok", "helo=www", "name=www", "qtype=A",
	"rcode=REFUSED", "qtype=A; answer=192.0.2.1", "transport=tcp", "use=other", "role=replica", "lag=5s", "service=api", "must=hold",
	"header=X-A:1", "send=PING", "vote=no", "flaky=report", "flaky=10/10/20", "tls=yes; use=other", "mail=yes",
}

// With every check type, a tag is reported, or it changes what the probe is told to do. Each tag
// works with all the types that its documentation lists, and with no other.
func TestEveryCheckTagWorksOrIsReported(t *testing.T) {
	for _, doc := range Tags() {
		if doc.Record != check || doc.Tag == "v" || doc.Tag == "type" {
			continue
		}
		rows := slices.DeleteFunc(slices.Clone(checkRows), func(row string) bool {
			return !strings.HasPrefix(row[strings.LastIndex(row, " ")+1:], doc.Tag+"=")
		})
		if len(rows) == 0 {
			t.Errorf("%s= has no row in checkRows", doc.Tag)
		}
		for _, p := range protocols {
			works := false
			for _, row := range rows {
				before, _ := checkOf("check2", p.name, row[:strings.LastIndex(row, " ")+1])
				after, problems := checkOf("check2", p.name, row)
				if works = works || len(problems) == 0; len(problems) == 0 && gocmp.Equal(before, after, cmpopts.IgnoreFields(Check{}, "Tags", "Must")) {
					t.Errorf("type=%s: %s is accepted and ignored", p.name, row)
				}
			}
			if want := doc.Tag != "must" && (doc.Types == nil || slices.Contains(doc.Types, p.name)); works != want {
				t.Errorf("type=%s: %s= works: %t, want %t", p.name, doc.Tag, works, want)
			}
		}
	}
}

// checkOf parses a check, adding the tags that its type requires.
func checkOf(version string, ct CheckType, tags string) (Check, []Problem) {
	for key, value := range map[string]string{"port": "1", "use": "entry"} {
		if ct.Knows(key) && (key != "use" || ct.NeedsEntry()) && !strings.HasPrefix(tags, key+"=") {
			tags += "; " + key + "=" + value
		}
	}
	return ParseCheck([]byte("v="+version+"; type="+string(ct)+"; "+tags), Origin{Apex: apex})
}
