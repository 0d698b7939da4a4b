package live

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/analyze/review"
	"geodns/internal/dns/dnsclient"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
)

const (
	// inFlight limits the load on a server that belongs to somebody else.
	inFlight = 4
	// A datagram counts as lost after lostAfter. Without TCP, it is repeated until patience ends.
	lostAfter = time.Second
	patience  = 8 * time.Second
	// maxFailures is the number of failed names in a row after which the rest of a zone is not asked.
	maxFailures = 12
)

var (
	errNoAuthority = errors.New("the response is not authoritative")
	errGaveUp      = errors.New("too many queries have failed")
)

// client asks one server.
type client struct {
	address  netip.AddrPort
	lines    [inFlight]line
	failures atomic.Int32
}

// line carries one query at a time. It changes from UDP to TCP at the first loss, because rate limits spare TCP.
type line struct {
	address netip.AddrPort
	tcp     review.Server
	lossy   bool
}

// reply is what the server has at one name.
type reply struct {
	// records holds the name's own records. After a referral, these are its NS records or its glue.
	records []wire.RR
	// cut is the delegation at or above the name, or "".
	cut string
	// types lists the types that the reply covers.
	types []wire.Type
	err   error
}

// connect returns a client for the first address that responds. This machine may lack IPv4 or IPv6.
func connect(ctx context.Context, addresses []netip.AddrPort, apex []byte) (*client, error) {
	var failures []string
	for _, address := range addresses {
		c := &client{address: address}
		for i := range c.lines {
			c.lines[i] = line{address: address, tcp: review.Server{Addr: address.String()}}
		}
		_, err := c.lines[0].exchange(ctx, string(apex), wire.TypeSOA)
		if err == nil {
			return c, nil
		}
		failures = append(failures, fmt.Sprintf("%s (%v)", address, err))
	}
	return nil, fmt.Errorf("no response from %s; check the address, and that no firewall blocks DNS", strings.Join(failures, " or "))
}

func (c *client) close() {
	for i := range c.lines {
		c.lines[i].tcp.Close()
	}
}

// askKeys returns the server's DNSKEY records for a zone.
func (c *client) askKeys(ctx context.Context, apex string) ([]wire.RR, error) {
	r := reply{types: []wire.Type{wire.TypeDNSKEY}}
	err := c.lines[0].fillReply(ctx, []byte(apex), apex, &r)
	return ofType(r.records, wire.TypeDNSKEY), err
}

// checkAuthority returns an error unless the server answers for the names of a zone. The server need not have
// the SOA record: until a subdomain is delegated, its names are part of the parent.
func (c *client) checkAuthority(ctx context.Context, apex string) error {
	c.failures.Store(0)
	res, err := c.lines[0].query(ctx, apex, wire.TypeSOA)
	remedy := fmt.Sprintf("specify a server that \"dig NS %s\" lists, or only the files of the other zones", nameText(apex))
	switch {
	case res == nil:
		return fmt.Errorf("%w; try again", err)
	case err == nil && res.Authoritative:
		return nil
	case res.RecursionAvailable:
		return fmt.Errorf("it is a resolver, whose answers may be outdated; %s", remedy)
	case err == nil:
		return fmt.Errorf("it refers to other name servers; %s", remedy)
	}
	return fmt.Errorf("it does not serve the zone (%w); %s", err, remedy)
}

// askAll returns a reply for each name. The names are in the zone apex.
func (c *client) askAll(ctx context.Context, apex []byte, list questions, countName func()) map[string]*reply {
	replies := make(map[string]*reply, len(list))
	queue := make(chan string, len(list))
	for _, name := range sortedNames(list) {
		replies[name] = &reply{types: list[name], err: errGaveUp}
		queue <- name
	}
	close(queue)
	var counting sync.Mutex
	var work sync.WaitGroup
	for i := range c.lines {
		work.Go(func() {
			for name := range queue {
				if c.failures.Load() >= maxFailures {
					return
				}
				r := replies[name]
				if r.err = c.lines[i].fillReply(ctx, apex, name, r); r.err != nil {
					c.failures.Add(1)
				} else {
					c.failures.Store(0)
				}
				counting.Lock()
				countName()
				counting.Unlock()
			}
		})
	}
	work.Wait()
	return replies
}

// fillReply asks for each of r.types. NXDOMAIN does not end that, because some servers send it for a missing type.
func (l *line) fillReply(ctx context.Context, apex []byte, name string, r *reply) error {
	for _, t := range r.types {
		res, err := l.query(ctx, name, t)
		if err == nil {
			err = r.addResponse(apex, name, res)
		}
		if err != nil {
			return fmt.Errorf("type %s: %w", wire.TypeString(t), err)
		}
	}
	return nil
}

// addResponse adds the records that a response has for name.
func (r *reply) addResponse(apex []byte, name string, res *dns.Msg) error {
	section := res.Answer
	if !res.Authoritative {
		i := slices.IndexFunc(res.Ns, func(rr dns.RR) bool { return rr.Header().Rrtype == dns.TypeNS })
		if i < 0 || len(res.Answer) > 0 {
			return errNoAuthority
		}
		cut := string(zonefile.Apex(res.Ns[i].Header().Name))
		if len(cut) <= len(apex) || !wire.HasSuffix([]byte(name), []byte(cut)) {
			return errNoAuthority
		}
		r.cut = cut
		section = slices.Concat(res.Ns, res.Extra)
	}
	for _, rr := range section {
		h := rr.Header()
		if string(zonefile.Apex(h.Name)) != name {
			continue // the target of a CNAME is compared under its own name
		}
		data, ok := review.DataOf(rr)
		if !ok {
			return errors.New("the response has an invalid record")
		}
		record := wire.RR{Owner: []byte(name), Type: h.Rrtype, TTL: h.Ttl, Data: data}
		r.records = append(r.records, without([]wire.RR{record}, r.records)...)
	}
	return nil
}

// query is like exchange, but also returns an error for an error code. Some rate limits send one, so it tries twice.
func (l *line) query(ctx context.Context, name string, t wire.Type) (*dns.Msg, error) {
	res, err := l.exchange(ctx, name, t)
	if err == nil && isFailure(res) {
		time.Sleep(lostAfter)
		res, err = l.exchange(ctx, name, t)
	}
	switch {
	case err != nil:
		return nil, err
	case isFailure(res):
		return res, fmt.Errorf("the response is %s", dns.RcodeToString[res.Rcode])
	case res.Truncated:
		return nil, errors.New("the response is truncated, even over TCP")
	case len(res.Question) != 1 || res.Question[0].Qtype != t || string(zonefile.Apex(res.Question[0].Name)) != name:
		return nil, errors.New("the response is for another question")
	}
	return res, nil
}

func isFailure(res *dns.Msg) bool {
	return res.Rcode != dns.RcodeSuccess && res.Rcode != dns.RcodeNameError
}

func (l *line) exchange(ctx context.Context, name string, t wire.Type) (*dns.Msg, error) {
	q := new(dns.Msg).SetQuestion(nameText(name), t).SetEdns0(dnsclient.UDPSize, false)
	q.RecursionDesired = false
	if !l.lossy {
		if res, err := (dnsclient.Client{Timeout: lostAfter}).Exchange(ctx, l.address, q); err == nil {
			return res, nil
		}
		l.lossy = true
	}
	if res := l.tcp.Exchange(q); res != nil {
		return res, nil
	}
	return dnsclient.Client{Timeout: patience, Resend: lostAfter}.Exchange(ctx, l.address, q)
}
