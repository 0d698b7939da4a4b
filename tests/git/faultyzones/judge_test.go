package faultyzones

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/base/lists"
	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/tests/harness"
)

func (f *firm) listFaulty() []string {
	return lists.Filter(f.zones, func(zone string) bool { return f.inGit[zone].fault != "" })
}

// pull runs geodns pull, which must reach the newest commit. On the primary, it must fail for a fault, and name a faulty zone.
func (f *firm) pull(m *harness.Machine) {
	f.t.Helper()
	out, err := m.RunWithConfig("pull")
	faulty := f.listFaulty()
	namesOne := slices.ContainsFunc(faulty, func(zone string) bool { return strings.Contains(out, zone) })
	if mustFail := m == f.primary && len(faulty) > 0; (err != nil) != mustFail || (mustFail && !namesOne) {
		f.t.Fatalf("the pull on %s printed %q (error: %v); the primary is %s, and the faulty zones are %v", m, out, err, f.primary, faulty)
	}
	if got, want := m.MustShell("git rev-parse HEAD"), f.Clone.MustShell("git rev-parse HEAD"); got != want {
		f.t.Fatalf("%s has the commit %s, want %s", m, got, want)
	}
}

// checkWeb resolves a zone's web name as a resolver does, which asks again for the target of a CNAME into another zone.
func checkWeb(m *harness.Machine, zone string) error {
	findHost := func() string {
		r, _ := dns.Exchange(new(dns.Msg).SetQuestion("www."+zone+".", dns.TypeCNAME), m.Addr+":53")
		if r == nil || len(r.Answer) == 0 {
			return "www." + zone
		}
		return r.Answer[0].(*dns.CNAME).Target
	}
	host := findHost()
	if err := m.Expect(host, "192.0.2.80"); err != nil && findHost() == host { // otherwise both have changed between the queries
		return err
	}
	return nil
}

// watchNames asks the primary for each served web name, until the returned function is called.
func (f *firm) watchNames() (stop func()) {
	zones, primary := slices.Sorted(maps.Keys(f.served)), f.primary
	done := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		for i := 0; ; i++ {
			if err := checkWeb(primary, zones[i%len(zones)]); err != nil {
				f.t.Errorf("during a pull: %v", err)
				return
			}
			select {
			case <-done:
				return
			case <-time.After(2 * time.Millisecond): // paces the queries
			}
		}
	})
	return func() {
		close(done)
		wg.Wait()
	}
}

// judge compares the servers with the model. The primary must agree at once, because its pull has ended.
func (f *firm) judge() {
	f.t.Helper()
	if err := f.checkAnswers(f.primary); err != nil {
		f.t.Fatalf("%v\nin git: %v\nthe model serves: %v", err, f.inGit, f.served)
	}
	for _, m := range f.Members {
		f.await(func() error { return errors.Join(f.checkAnswers(m), f.checkStatus(m)) })
	}
}

func (f *firm) checkAnswers(m *harness.Machine) (err error) {
	for _, zone := range f.zones {
		if v, served := f.served[zone]; served {
			err = errors.Join(err, m.Expect("version."+zone, addressOf(v)), checkWeb(m, zone))
		} else {
			err = errors.Join(err, m.Expect("version."+zone, "REFUSED"))
		}
	}
	return err
}

// checkStatus requires that the primary reports exactly the zones that do not follow git, and that nobody blames a
// pull or a checkout for them.
func (f *firm) checkStatus(m *harness.Machine) error {
	body, err := m.Get("status")
	var status control.Status
	if err = errors.Join(err, json.Unmarshal(body, &status)); err != nil {
		return err
	}
	want := lists.Filter(f.zones, func(zone string) bool { return m == f.primary && f.served[zone] != f.inGit[zone] })
	got := lists.Map(status.Broken, func(z control.Zone) string { return strings.TrimSuffix(z.Name, ".") })
	if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		return fmt.Errorf("%s refuses the files of %v, want %v", m, got, want)
	}
	for _, z := range status.Broken {
		if _, served := f.served[strings.TrimSuffix(z.Name, ".")]; z.New == served {
			return fmt.Errorf("%s calls %s new: %t, want %t", m, z.Name, z.New, !served)
		}
	}
	blame := []problem.Code{problem.PullFailed, problem.MemberPullFailed, problem.CheckoutDiffers, problem.FileHeld, problem.FileMissing}
	if i := slices.IndexFunc(status.Problems, func(p problem.Problem) bool { return slices.Contains(blame, p.Code) }); i >= 0 {
		return fmt.Errorf("%s has the problem %v, want none about its checkout", m, status.Problems[i])
	}
	return nil
}
