package onename

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/dnstree"
)

// visitors look up the company's names all the time, with one attempt each. Their resolver obeys all TTLs, so each
// change meets the cached delegations, keys and denials from before it.
type visitors struct {
	t         *testing.T
	resolver  *dnstree.Resolver
	questions []question

	cache   sync.Mutex // keeps look-ups away while the test changes the cache
	lookUps atomic.Int64
}

// The answer to a question must have some of the allowed values, and no others.
type question struct {
	name    string
	qtype   uint16
	allowed []string
}

func startVisitors(t *testing.T, resolver *dnstree.Resolver, web []string) *visitors {
	v := &visitors{t: t, resolver: resolver, questions: []question{
		{"www.example.org", dns.TypeA, web},
		{"www.example.org", dns.TypeHTTPS, nil}, // browsers ask, so resolvers have the signed denial
		{"example.org", dns.TypeA, web},
		{"example.org", dns.TypeMX, []string{"mail.example.org."}},
		{"vpn-paris.example.org", dns.TypeA, []string{"192.0.2.99"}},
	}}
	v.lookUpAll()
	harness.Repeat(t, 50*time.Millisecond, func(int) { v.lookUpAll() })
	return v
}

func (v *visitors) lookUpAll() {
	v.cache.Lock()
	defer v.cache.Unlock()
	if v.t.Failed() {
		return
	}
	for _, q := range v.questions {
		v.lookUps.Add(1)
		got, err := v.resolve(q.name, q.qtype)
		missing := len(got) == 0 && len(q.allowed) > 0
		wrong := slices.ContainsFunc(got, func(value string) bool { return !slices.Contains(q.allowed, value) })
		if err != nil || missing || wrong {
			v.t.Errorf("%s %s: got %q (%v), want some of %q", q.name, dns.Type(q.qtype), got, err, q.allowed)
		}
	}
}

// resolve returns the last field of each record, sorted.
func (v *visitors) resolve(name string, qtype uint16) (values []string, err error) {
	response, err := v.resolver.Query(name, qtype)
	if err != nil {
		return nil, err
	}
	if response.Rcode != dns.RcodeSuccess {
		return nil, fmt.Errorf("the response is %s", dns.RcodeToString[response.Rcode])
	}
	for _, rr := range response.Answer {
		if rr.Header().Rrtype == qtype {
			values = append(values, dns.Field(rr, dns.NumField(rr)))
		}
	}
	slices.Sort(values)
	return values, nil
}

// awaitAnswer waits until the resolver gives exactly the wanted values.
func (v *visitors) awaitAnswer(name string, qtype uint16, want ...string) {
	v.t.Helper()
	await(v.t, func() error {
		if got, err := v.resolve(name, qtype); !slices.Equal(got, want) {
			return fmt.Errorf("%s %s: got %q (%v), want %q", name, dns.Type(qtype), got, err, want)
		}
		return nil
	})
}

func (v *visitors) expectValidation() {
	v.t.Helper()
	if got, err := v.resolver.Query("example.org", dns.TypeMX); err != nil || !got.AuthenticatedData {
		v.t.Fatalf("example.org MX: got %v (%v), want a validated answer", got, err)
	}
}

// expireCache stands for the guide's waits. First the answers expire, and then all other records.
func (v *visitors) expireCache() {
	v.changeCache(func() {
		for _, q := range v.questions {
			v.resolver.Forget(q.name, q.qtype)
		}
	})
	v.lookUpAll()
	v.changeCache(func() {
		v.resolver.Stop()
		v.resolver.Start()
	})
	v.lookUpAll()
}

func (v *visitors) changeCache(change func()) {
	v.cache.Lock()
	defer v.cache.Unlock()
	change()
}
