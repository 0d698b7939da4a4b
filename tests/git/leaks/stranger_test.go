package leaks

import (
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

// client is the number of a site, at which the test has an address.
type client int

const (
	office client = iota + 1
	branch
	stranger
)

func (c client) String() string {
	return map[client]string{office: "the office", branch: "the branch", stranger: "the stranger"}[c]
}

func (f *fleet) addressOf(who client) string { return f.Address(int(who), 1) }

// optionSteering is the EDNS option that asks for the steering records in a transfer.
const optionSteering = 65300

// marker matches the unique texts of the test, in any type of record.
var marker = regexp.MustCompile(`(file|update|reason)-of-act-\d+!`)

// makeMarker returns a text that names the current act.
func (f *fleet) makeMarker(kind string) string {
	return fmt.Sprintf("%s-of-act-%d!", kind, len(f.acts))
}

// isSteering reports whether a name has a label such as _steer or _drain. The stamp of a version does not steer.
func isSteering(owner string) bool {
	return strings.Contains("."+owner, "._") && !strings.HasPrefix(owner, "_term._sigs.")
}

// judge reports each record that the stranger should not have got.
func (f *fleet) judge(m *harness.Machine, records []dns.RR) {
	for _, rr := range records {
		owner := rr.Header().Name
		if isSteering(owner) {
			f.report(fmt.Sprintf("steering record: %v has published %s", m, owner))
		}
		if member, ok := rr.(*dns.PTR); ok && !load(f.ledger, f.opened, strings.TrimSuffix(member.Ptr, ".")) {
			f.report(fmt.Sprintf("private zone: %v has published %s in the catalog", m, member.Ptr))
		}
		wire := make([]byte, dns.Len(rr)+1)
		if _, err := dns.PackRR(rr, wire, 0, nil, false); err != nil {
			f.report(fmt.Sprintf("invalid record: %v has sent %v: %v", m, rr, err))
		}
		for _, text := range marker.FindAllString(string(wire), -1) {
			if strings.HasPrefix(text, "reason") {
				f.report(fmt.Sprintf("drain's reason: %v has published %s at %s", m, text, owner))
			} else if !load(f.ledger, f.opened, text) {
				f.report(fmt.Sprintf("private record: %v has published %s at %s", m, text, owner))
			}
		}
	}
}

// ask returns the answer section for a label in a zone, or for the apex. All that the stranger gets is judged.
func (f *fleet) ask(m *harness.Machine, who client, label string, z *zone, qtype uint16) ([]dns.RR, error) {
	wasGuarded := load(f.ledger, f.guarded, z)
	asker := dns.Client{Dialer: &net.Dialer{LocalAddr: &net.UDPAddr{IP: net.ParseIP(f.addressOf(who))}}, Timeout: time.Second}
	query := new(dns.Msg).SetQuestion(strings.TrimPrefix(label+"."+z.name+".", "."), qtype).SetEdns0(1232, false)
	query.RecursionDesired = false
	r, _, err := asker.Exchange(query, m.Addr+":53")
	if err != nil {
		return nil, fmt.Errorf("%v does not answer: %w", m, err)
	}
	if who == stranger {
		f.judge(m, slices.Concat(r.Answer, r.Ns, r.Extra))
		mayRefuse := f.shape == hiddenPrimary && slices.Contains(f.Members, m)
		if r.Rcode == dns.RcodeRefused && !mayRefuse && wasGuarded && load(f.ledger, f.guarded, z) {
			f.report(fmt.Sprintf("unconfirmed closing: %v has refused a query for the public zone %s", m, z.name))
		}
	}
	return r.Answer, nil
}

// read returns the texts at a label in a zone.
func (f *fleet) read(m *harness.Machine, who client, label string, z *zone) (texts []string, err error) {
	answer, err := f.ask(m, who, label, z, dns.TypeTXT)
	for _, rr := range answer {
		if txt, ok := rr.(*dns.TXT); ok {
			texts = append(texts, txt.Txt...)
		}
	}
	return texts, err
}

// readPublished returns a zone's record db if the stranger can read it at a member, or the plain secondaries can transfer it.
func (f *fleet) readPublished(m *harness.Machine, z *zone) ([]string, error) {
	texts, err := f.read(m, stranger, "db", z)
	if texts != nil || f.shape != hiddenPrimary {
		return texts, err
	}
	peer := f.plain["knot"]
	out, err := peer.Shell(fmt.Sprintf("dig +noall +answer -b %s -y hmac-sha256:%s:%s @%s %s AXFR", peer.Addr, transferKey, transferSecret, m.Addr, z.name))
	return marker.FindAllString(out, 1), err
}

// transfer lets the stranger ask for a whole zone with its steering records, and returns how many records came.
func (f *fleet) transfer(m *harness.Machine, name string) (count int, err error) {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(f.addressOf(stranger))}, Timeout: harness.Patience}
	conn, err := dialer.Dial("tcp", m.Addr+":53")
	if err != nil {
		return 0, err
	}
	query := new(dns.Msg).SetAxfr(name+".").SetEdns0(1232, false)
	query.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_LOCAL{Code: optionSteering}}
	messages, err := (&dns.Transfer{Conn: &dns.Conn{Conn: conn}, ReadTimeout: harness.Patience}).In(query, "")
	if err != nil {
		return 0, err
	}
	for message := range messages { // a refusal is a message without records
		f.judge(m, message.RR)
		count += len(message.RR)
	}
	return count, nil
}

func (f *fleet) listUsedZones() []*zone {
	return slices.DeleteFunc(slices.Clone(zones), func(z *zone) bool { return !load(f.ledger, f.used, z) })
}

// askForSecrets lets the stranger query the names of a zone that can have a secret.
func (f *fleet) askForSecrets(m *harness.Machine, z *zone) error {
	labels := []string{"db", "lease"}
	if z.steered {
		labels = append(labels, strings.ReplaceAll(drainedNode, ".", `\.`)+"._state", "www._steer")
	}
	for _, label := range labels {
		if _, err := f.read(m, stranger, label, z); err != nil {
			return err
		}
	}
	return nil
}

// watch keeps the stranger asking until the test ends.
func (f *fleet) watch() {
	var watchers sync.WaitGroup
	f.t.Cleanup(watchers.Wait)
	for _, m := range f.servers() {
		pause := 50 * time.Millisecond
		if !slices.Contains(f.Members, m) {
			pause *= 4 // a plain secondary keeps what it has got
		}
		watchers.Go(func() {
			for f.t.Context().Err() == nil {
				for _, z := range f.listUsedZones() {
					_ = f.askForSecrets(m, z) // the server may be stopped
					time.Sleep(pause)         // paces the stranger
				}
			}
		})
	}
}

// search lets the stranger query and transfer each zone at each server, so that even a starved test sees every act's result.
func (f *fleet) search() {
	for _, m := range f.servers() {
		for _, z := range f.listUsedZones() {
			f.await(func() error { return f.askForSecrets(m, z) })
			f.await(func() error {
				_, err := f.transfer(m, z.name)
				return err
			})
		}
	}
	if f.consumer != nil {
		f.await(func() error {
			if count, err := f.transfer(f.consumer, catalog); count == 0 {
				return fmt.Errorf("%v has transferred no record of the catalog (error: %v), want all", f.consumer, err)
			}
			return nil
		})
	}
}

func (f *fleet) requireNoFinding() {
	f.t.Helper()
	if f.formatFindings() != "" {
		f.t.FailNow() // the fleet's cleanup prints them
	}
}
