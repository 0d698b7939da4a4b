package steertxt

import (
	"reflect"
	"testing"
	"time"
)

// version1Rows has a record for each field of the table of defaults, and what holds for it only in version 1.
var version1Rows = map[string]func(version string) bool{
	"needsCheck":    steerRow("", func(*Steer) bool { return true }),
	"builtinChecks": steerRow("check=http", func(s *Steer) bool { return !s.BuiltinChecks }),
	"mailNeedsType": steerRow("check=mail", func(s *Steer) bool { return !s.MailNeedsType }),
	"maxTTL":        steerRow("check=web", func(s *Steer) bool { return s.AnswerTTL(86400, false) == 86400 }),
	"pickedAnswers": steerRow("check=web; pick=sticky", func(s *Steer) bool { return s.AddressAnswers() == 0 }),
	"ignoresNoMail": steerRow("check=mail; type=MX; empty=none", func(s *Steer) bool { return s.Backup == BackupForwards }),
	"widens":        steerRow("check=web", func(s *Steer) bool { return !s.Widens }),

	"probeAddr": func(version string) bool {
		n, problems := ParseNode([]byte("v=node"+version+"; addr=192.0.2.1; probe=10.0.0.1"), Origin{Apex: apex})
		return !Failed(problems) && n.TriesAddr
	},

	"timings": func(version string) bool {
		for _, p := range protocols {
			c, _ := checkOf("check"+version, p.name, "")
			if c.Every != 10*time.Second || c.Timeout != 2*time.Second || c.Fall != 3 || c.Rise != 2 {
				return false
			}
		}
		return true
	},
	"longTimeouts": func(version string) bool {
		_, problems := checkOf("check"+version, CheckHTTP, "every=1s; timeout=2s")
		return Failed(problems)
	},
	"flakyOut":       checkRow(CheckHTTP, func(c *Check) bool { return !c.Flaky.Out }),
	"comparesNodes":  checkRow(CheckHTTP, func(c *Check) bool { return !c.ComparesSites() }),
	"fullHelo":       checkRow(CheckSMTP, func(c *Check) bool { return !c.SendsFullHelo() }),
	"sendsName":      checkRow(CheckHTTPS, func(c *Check) bool { return !c.SendsName }),
	"follows":        checkRow(CheckHTTP, func(c *Check) bool { return !c.Follows }),
	"demotesExpired": checkRow(CheckHTTPS, func(c *Check) bool { return !c.DemotesExpired }),
	"comeback":       checkRow(CheckHTTP, func(c *Check) bool { return c.Comeback == 0 }),
	"feelsLoad":      checkRow(CheckHTTP, func(c *Check) bool { return !c.FeelsLoad }),
}

func steerRow(tags string, holds func(*Steer) bool) func(string) bool {
	return func(version string) bool {
		s, problems := ParseSteer([]byte("v=steer"+version+"; "+tags), Origin{Apex: apex})
		return !Failed(problems) && holds(&s)
	}
}

func checkRow(ct CheckType, holds func(*Check) bool) func(string) bool {
	return func(version string) bool {
		c, problems := checkOf("check"+version, ct, "")
		return !Failed(problems) && holds(&c)
	}
}

// Stored and transferred zones have records of version 1, which must keep their meaning.
func TestVersion1Defaults(t *testing.T) {
	for _, field := range reflect.VisibleFields(reflect.TypeFor[defaults]()) {
		holds := version1Rows[field.Name]
		if holds == nil {
			t.Errorf("%s has no row in version1Rows", field.Name)
		} else if first, second := holds("1"), holds("2"); !first || second {
			t.Errorf("the row of %s holds in version 1: %t, in version 2: %t; want it only in version 1", field.Name, first, second)
		}
	}
}

func TestVersion1Problems(t *testing.T) {
	for _, c := range [][3]string{
		{steer, "check=web; v=steer1", "11 v: v= is not the first tag; begin the record with v=steer1"},
		{steer, "v=steer1; check=none,web", ""},
		{steer, "v=steer1; type=MX; empty=none", ""},
		{check, "v=check1; type=http; every=1s; timeout=2s", "39 timeout: timeout=2s exceeds every=1s; lower timeout=, or raise every="},
		{check, "v=check1; type=http; timeout=11s", "29 timeout: timeout=11s exceeds every=10s; lower timeout=, or raise every="},
		{check, "v=check1; type=https; cert-days=0", `32 cert-days: cert-days="0" is not a number from 1 to 3650; use a whole number, without a sign or unit`},
	} {
		if got := show(problemsOf(c[0], c[1], Origin{Apex: apex})); got != c[2] {
			t.Errorf("%s gives %q, want %q", c[1], got, c[2])
		}
	}
	for _, ct := range []CheckType{CheckHTTP, CheckSMTP} {
		if _, problems := checkOf("check1", ct, "verify=no"); !Failed(problems) {
			t.Errorf("type=%s with verify=no gives %q, want an error", ct, show(problems))
		}
	}
}
