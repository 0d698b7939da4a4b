package aliases

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

var (
	errSilent  = errors.New("no response")
	errUnknown = errors.New("NXDOMAIN")
)

// question is an ALIAS at one server.
type question struct {
	server *harness.Machine
	name   string
}

// watcher keeps asking all servers for all ALIASes. At every moment:
//
//   - a response has addresses, and in the signed domain a valid signature;
//   - an outside secondary does not give the address in empty=;
//   - an outside secondary loses no node that only the primary cannot reach;
//   - no server gives a standby's mailboxes.
type watcher struct {
	test   *testing.T
	client string
	keys   []*dns.DNSKEY
	// verified spares the CPU: it has the text of each signed answer that was valid.
	verified sync.Map
	judged   atomic.Int64

	mu    sync.Mutex
	names []string
	// mailboxes has the addresses that a question may get. A question without an entry may get any.
	mailboxes map[question][]string
	// required has the addresses that a question must get.
	required map[question][]string
	// pending has the names that an edit has added, and that a server may not know yet.
	pending map[string]bool
}

func newWatcher(t *testing.T, client string) *watcher {
	return &watcher{
		test: t, client: client, mailboxes: map[question][]string{}, required: map[question][]string{}, pending: map[string]bool{},
	}
}

func (w *watcher) exchange(m *harness.Machine, client, name string, t uint16) (*dns.Msg, error) {
	c := dns.Client{Dialer: &net.Dialer{LocalAddr: &net.UDPAddr{IP: net.ParseIP(client)}}, ReadTimeout: time.Second}
	r, _, err := c.Exchange(new(dns.Msg).SetQuestion(name+".", t).SetEdns0(1232, true), m.Addr+":53")
	if err != nil || r.Truncated {
		return nil, fmt.Errorf("%s gives %w for %s (error: %v)", m, errSilent, name, err)
	}
	return r, nil
}

// trustKeys notes the signed domain's keys, as a resolver's cache would.
func (w *watcher) trustKeys(m *harness.Machine) error {
	r, err := w.exchange(m, w.client, signed, dns.TypeDNSKEY)
	if err != nil {
		return err
	}
	for _, rr := range r.Answer {
		if key, ok := rr.(*dns.DNSKEY); ok {
			w.keys = append(w.keys, key)
		}
	}
	if w.keys == nil {
		return fmt.Errorf("%s gives %v, want the keys of %s", m, r.Answer, signed)
	}
	return nil
}

// lookUp returns the sorted addresses that a client gets. It is an error if there are none, or if they are bogus.
func (w *watcher) lookUp(m *harness.Machine, client, name string) (addresses []string, err error) {
	r, err := w.exchange(m, client, name, dns.TypeA)
	if err != nil {
		return nil, err
	}
	if r.Rcode == dns.RcodeNameError {
		return nil, fmt.Errorf("%s gives %w for %s, want addresses", m, errUnknown, name)
	}
	var set []dns.RR
	for _, rr := range r.Answer {
		if a, ok := rr.(*dns.A); ok {
			set = append(set, a)
			addresses = append(addresses, a.A.String())
		}
	}
	if set == nil {
		return nil, fmt.Errorf("%s gives an empty %s for %s, want addresses", m, dns.RcodeToString[r.Rcode], name)
	}
	slices.Sort(addresses)
	isValid := func(rr dns.RR) bool { return w.verify(rr, set, addresses) }
	if dns.IsSubDomain(signed+".", name+".") && !dns.IsSubDomain(subzone+".", name+".") && !slices.ContainsFunc(r.Answer, isValid) {
		return nil, fmt.Errorf("%s gives %v, want a valid signature", m, r.Answer)
	}
	return addresses, nil
}

func (w *watcher) verify(rr dns.RR, set []dns.RR, addresses []string) bool {
	signature, ok := rr.(*dns.RRSIG)
	if !ok || !signature.ValidityPeriod(time.Now()) {
		return false
	}
	text := fmt.Sprint(signature, addresses)
	if _, known := w.verified.Load(text); known {
		return true
	}
	valid := slices.ContainsFunc(w.keys, func(key *dns.DNSKEY) bool { return signature.Verify(key, set) == nil })
	if valid {
		w.verified.Store(text, true)
	}
	return valid
}

// watch judges the answers of all servers, also of those that are stopped now, until the test ends.
func (e *estate) watch() {
	for _, a := range e.aliases {
		e.names = append(e.names, a.name)
	}
	e.t.Cleanup(func() {
		e.t.Logf("judged %d answers between the settled states", e.judged.Load())
		if e.judged.Load() == 0 {
			e.t.Error("got no answers, want some to judge")
		}
	})
	for _, m := range slices.Concat(e.Members, e.outside) {
		isOutside := slices.Contains(e.outside, m)
		harness.Repeat(e.t, 15*time.Millisecond, func(i int) {
			if err := e.judgeAnswer(m, isOutside, i); err != nil && !e.t.Failed() {
				e.t.Errorf("at %s, %v", time.Now().Format("15:04:05.000"), err)
			}
		})
	}
}

func (w *watcher) judgeAnswer(m *harness.Machine, isOutside bool, turn int) error {
	w.mu.Lock()
	q := question{m, w.names[turn%len(w.names)]}
	before, pending := w.mailboxes[q], w.pending[q.name]
	w.mu.Unlock()
	got, err := w.lookUp(m, w.client, q.name)
	if errors.Is(err, errSilent) || (pending && errors.Is(err, errUnknown)) {
		return nil
	}
	if err != nil {
		return err
	}
	w.judged.Add(1)
	if isOutside && slices.Contains(got, apology) {
		return fmt.Errorf("%s gives %q for %s, want no outside secondary to have the address in empty=", m, got, q.name)
	}
	w.mu.Lock()
	allowed := slices.Concat(before, w.mailboxes[q]) // a command can come during the query
	required := w.required[q]
	w.mu.Unlock()
	if !isSubset(required, got) {
		return fmt.Errorf("%s gives %q for %s, want all of %q, which the other members reach", m, got, q.name, required)
	}
	if before != nil && !isSubset(got, allowed) {
		return fmt.Errorf("%s gives %q for %s, want only the active mailboxes at %q", m, got, q.name, before)
	}
	return nil
}

func isSubset(part, whole []string) bool {
	return !slices.ContainsFunc(part, func(s string) bool { return !slices.Contains(whole, s) })
}

// allowAlso lets all servers give an ALIAS another address. Call it before the command that moves the mailboxes.
func (w *watcher) allowAlso(name, address string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for q, addresses := range w.mailboxes {
		if q.name == name && !slices.Contains(addresses, address) {
			w.mailboxes[q] = slices.Concat(addresses, []string{address})
		}
	}
}

// allowOnly restricts what some servers may give an ALIAS from now on.
func (w *watcher) allowOnly(servers []*harness.Machine, name string, addresses ...string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, m := range servers {
		w.mailboxes[question{m, name}] = addresses
	}
}

func (w *watcher) require(q question, addresses []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.required[q] = addresses
}

func (w *watcher) requireNothing() {
	w.mu.Lock()
	defer w.mu.Unlock()
	clear(w.required)
}

// watchNew adds a name that does not exist yet.
func (w *watcher) watchNew(name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.names = append(w.names, name)
	w.pending[name] = true
}

// requireNewNames ends the time in which a server may deny the names of watchNew.
func (w *watcher) requireNewNames() {
	w.mu.Lock()
	defer w.mu.Unlock()
	clear(w.pending)
}
