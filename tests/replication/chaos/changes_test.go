package chaos

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"
)

const (
	updateZone = "update.example."
	fileZone   = "file.example."
	// Version n of a zone has the entries n to n+window-1. Each change adds one and removes one, so
	// the size stays the same, and a lost or partial change leaves a set that is not a version.
	window = 8
)

func zoneFile(zone string) string { return "zones/" + zone + "zone" }
func entryAddress(n int) string   { return fmt.Sprintf("240.%d.%d.%d", byte(n>>16), byte(n>>8), byte(n)) }

// entry returns an entry's records. The padding makes the store need new blocks on a full disk.
func entry(n int) string {
	return fmt.Sprintf("entry%d 60 TXT %0250[1]d\nlog 60 A %s\n", n, entryAddress(n))
}

func logValue(version int) string {
	var list []string
	for i := range window {
		list = append(list, entryAddress(version+i))
	}
	return sorted(list)
}

func zoneText(zone string, version int) string {
	text := "@ 60 SOA ns1 hostmaster 1 3600 600 604800 60\n@ 60 NS ns1\nns1 60 A 10.0.0.10\n"
	for i := range window {
		text += entry(version + i)
	}
	if zone == updateZone {
		return text
	}
	for site := range sites {
		text += fmt.Sprintf("s%d._site 60 TXT \"v=site1; net=%[3]s/24\"\nwww 60 A %[2]s\ndb 60 A %[2]s\n", site, nodeAddress(site), addressAt(site, 0))
		text += fmt.Sprintf("p%d._node 60 TXT \"v=node2; addr=%s\"\npool 60 A %[2]s\n", site, poolAddress(site))
	}
	// The checker counts probes, so both names share theirs, and packet loss must not keep a node out.
	return text + fmt.Sprintf(`web._check 60 TXT "v=check2; type=http; port=80; host=www; every=%v; timeout=%[1]v; fall=3; rise=1; flaky=report"
pool._steer 60 TXT "v=steer2; check=none; policy=all"
www._steer 60 TXT "v=steer2; check=web; empty=none"
db._steer 60 TXT "v=steer2; policy=failover; order=s0,s1,s2; failback=manual; lead=self; check=web"
`, every)
}

// The pool has addresses of its own, so that drains and health are judged separately.
func poolAddress(site int) string { return addressAt(site, 12) }

func poolBut(site int) string {
	return strings.TrimSpace(strings.ReplaceAll(nodesBut(site)+" ", ".11 ", ".12 "))
}

func records(zone, text string) (list []dns.RR) {
	p := dns.NewZoneParser(strings.NewReader(text), zone, "")
	for rr, ok := p.Next(); ok; rr, ok = p.Next() {
		list = append(list, rr)
	}
	return list
}

// sameZone compares a transfer with a version, apart from the SOA and the commands in force.
func sameZone(zone string, version int, transfer []dns.RR) error {
	text := func(all []dns.RR) string {
		var lines []string
		for _, rr := range all {
			if h := rr.Header(); h.Rrtype != dns.TypeSOA && !dns.IsSubDomain("_state."+zone, h.Name) && h.Name != "_term._sigs."+zone {
				lines = append(lines, rr.String()+"\n")
			}
		}
		return sorted(lines)
	}
	if got, want := text(transfer), text(records(zone, zoneText(zone, version))); got != want {
		return fmt.Errorf("got\n%swant\n%s", got, want)
	}
	return nil
}

func (s *server) transfer(zone string) (all []dns.RR, err error) {
	t := dns.Transfer{TsigSecret: map[string]string{key: secret}}
	m := new(dns.Msg).SetAxfr(zone).SetEdns0(1232, false)
	m.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_LOCAL{Code: 65300}} // asks for the steering records
	parts, err := t.In(m.SetTsig(key, dns.HmacSHA256, 300, time.Now().Unix()), s.address())
	if err != nil {
		return nil, err
	}
	for part := range parts {
		all, err = slices.Concat(all, part.RR), errors.Join(err, part.Error)
	}
	return all, err
}

// update makes version n of the update zone. The prerequisites make it safe to repeat.
func (r *run) update(n int) error {
	at := func(i int) []dns.RR { return records(updateZone, entry(i)) }
	m := new(dns.Msg).SetUpdate(updateZone)
	m.NameNotUsed(at(n + window - 1)[:1])
	m.NameUsed(at(n - 1)[:1])
	m.Remove(at(n - 1))
	m.Insert(at(n + window - 1))
	client := dns.Client{Net: "tcp", Timeout: patience, TsigSecret: map[string]string{key: secret}}
	reply, _, err := client.Exchange(m.SetTsig(key, dns.HmacSHA256, 300, time.Now().Unix()), r.current().address())
	if err == nil && reply.Rcode != dns.RcodeSuccess && reply.Rcode != dns.RcodeYXDomain {
		r.count("updates answered " + dns.RcodeToString[reply.Rcode])
		return errors.New(dns.RcodeToString[reply.Rcode])
	}
	return err
}

// edit writes version n of the file zone, unless a fault holds the file.
func (r *run) edit(n int) (err error) {
	if !r.file.TryLock() {
		return errors.New("the file is broken")
	}
	defer r.file.Unlock()
	for _, s := range r.checkouts() {
		err = errors.Join(err, s.TryWrite(zoneFile(fileZone), zoneText(fileZone, n)))
	}
	return err
}

// drainedIn returns the pool member that is drained in version n, or -1.
func drainedIn(n int) int {
	if n%2 == 0 {
		return -1
	}
	return n / 2 % sites
}

// drain makes version n of the pool. It is safe to repeat.
func (r *run) drain(n int) error {
	url, site := "http://geodns/v1/drain", drainedIn(n)
	if site < 0 {
		url, site = "http://geodns/v1/undrain", drainedIn(n-1)
	}
	text, err := body(r.current().control.Post(url, "application/json", strings.NewReader(fmt.Sprintf(`{"name": "p%d"}`, site))))
	if err != nil {
		if strings.Contains(text, "not drained") {
			return nil
		}
		return err
	}
	var result struct{ Unstored string }
	if err = json.Unmarshal([]byte(text), &result); result.Unstored != "" {
		r.count("drains not stored")
		r.excuseAll(older, drained)
	}
	return err
}

// change makes the next version of a subject. It retries until the primary accepts it.
func (r *run) change(subject int) {
	r.versions[subject]++
	n := r.versions[subject]
	r.submit(subject, []string{logValue(n), logValue(n), poolBut(drainedIn(n))}[subject])
	what, send := []string{"updates", "edits", "drain commands"}[subject], []func(int) error{r.update, r.edit, r.drain}[subject]
	for err := send(n); err != nil; err = send(n) {
		r.refusal.Store(fmt.Sprint(what, ": ", err))
		if !pause(r.t.Context(), 200*time.Millisecond) {
			return
		}
	}
	if r.count(what); subject != edited { // an edit is binding once it has been served
		r.acknowledge(subject)
	}
}

// startChanges keeps changing the given subjects, or else all. finish waits until the last changes are accepted.
func (r *run) startChanges(only ...int) (finish func()) {
	ctx, cancel := context.WithCancel(r.t.Context())
	var done atomic.Int32
	for subject, ms := range []time.Duration{190, 830, 470} {
		if len(only) > 0 && !slices.Contains(only, subject) {
			done.Add(1)
			continue
		}
		// Sometimes make only one change, because the next would hide a lost drain or a missed transfer.
		gap := pick(r, ms*time.Millisecond, ms*time.Millisecond, time.Hour)
		r.background.Go(func() {
			for r.change(subject); pause(ctx, gap); {
				r.change(subject)
			}
			done.Add(1)
		})
	}
	return func() {
		cancel()
		r.await("changes are accepted", func() error { return unless(done.Load() == probed, r.refusal.Load()) })
	}
}
