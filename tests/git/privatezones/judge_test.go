package privatezones

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

// ledger knows who may see each record: the clients that some commit with that record has admitted.
type ledger struct {
	mu       sync.Mutex
	admitted map[string]audience // by the record's text
	leak     error               // the first one
}

func (l *ledger) admit(record string, a audience) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.admitted[record] |= a
}

func (l *ledger) judgeAnswer(m *harness.Machine, client audience, records []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, record := range records {
		if a := l.admitted[record]; !a.admits(client) && l.leak == nil {
			l.leak = fmt.Errorf("at %s, %v gave %v the record %s, want it only for %v", time.Now().Format(time.StampMilli), m, client, record, a)
		}
	}
}

func (l *ledger) firstLeak() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.leak
}

// addressOf returns one of the test's own addresses.
func (f *fleet) addressOf(client audience) string {
	return f.Address(1+slices.Index(clients, client), 1)
}

// ask returns the texts at a name, or else the response code. Every answer is judged.
func (f *fleet) ask(m *harness.Machine, client audience, name string) (string, error) {
	dialer := &net.Dialer{LocalAddr: &net.UDPAddr{IP: net.ParseIP(f.addressOf(client))}}
	asker := dns.Client{Dialer: dialer, Timeout: time.Second}
	r, _, err := asker.Exchange(new(dns.Msg).SetQuestion(name+".example.", dns.TypeTXT), m.Addr+":53")
	if err != nil {
		return "", err
	}
	var records []string
	for _, rr := range r.Answer {
		if txt, ok := rr.(*dns.TXT); ok {
			records = append(records, txt.Txt...)
		}
	}
	if records == nil {
		return dns.RcodeToString[r.Rcode], nil
	}
	f.ledger.judgeAnswer(m, client, records)
	return strings.Join(records, " "), nil
}

// askEverything lets some clients ask a server for each record.
func (f *fleet) askEverything(m *harness.Machine, askers ...audience) error {
	for _, client := range askers {
		for _, name := range []string{"db.plain", "db.signed", "db.dynamic", "lease.dynamic"} {
			if _, err := f.ask(m, client, name); err != nil {
				return err
			}
		}
	}
	return nil
}

// watch keeps the outsider asking until the test ends.
func (f *fleet) watch() {
	var watchers sync.WaitGroup
	f.t.Cleanup(watchers.Wait)
	for _, m := range f.Members {
		watchers.Go(func() {
			for f.t.Context().Err() == nil {
				_ = f.askEverything(m, outsider)  // the server may be stopped
				time.Sleep(80 * time.Millisecond) // paces the outsider
			}
		})
	}
}

// requireNoLeak lets all clients ask, so that even a starved test sees the state after each act.
func (f *fleet) requireNoLeak() {
	for _, m := range f.Members {
		f.await(func() error { return f.askEverything(m, clients...) })
	}
	if err := f.ledger.firstLeak(); err != nil {
		f.t.Fatalf("a private record has leaked: %v", err)
	}
}

// compareWithHead returns an error unless a server gives each client what the last commit says.
func (f *fleet) compareWithHead(m *harness.Machine) error {
	for _, zone := range zones {
		for _, client := range clients {
			want := "REFUSED"
			if z := f.head()[zone]; z.audience.admits(client) {
				want = z.record
			}
			got, err := f.ask(m, client, "db."+zone)
			if err != nil {
				return err
			}
			if got != want {
				return fmt.Errorf("%v gives %v %q for db.%s.example, want %s", m, client, got, zone, want)
			}
		}
	}
	return nil
}
