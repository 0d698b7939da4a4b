package lab

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"sync"
	"time"

	"github.com/miekg/dns"
)

// This file has many users behind caches of different ages. Their requests are made in this
// process, because starting curl for each would take more CPU time than all the servers.

// defaultTTL is the TTL of a steered answer without ttl=.
const defaultTTL = 30 * time.Second

// caches returns n separate copies of unbound.
func caches(n int) (kinds []*resolverKind) {
	for i := range n {
		kinds = append(kinds, unbound.with(strconv.Itoa(i), "outgoing-range: 64\nnum-queries-per-thread: 32"))
	}
	return kinds
}

// crowd requests a page of www through every client's resolver, however long the replies take.
// Its times count from the moment when start returns.
type crowd struct {
	r *run
	// trusted has the nodes' certificates, as PEM.
	trusted string
	// patience is how long a user waits for the page.
	patience time.Duration
	// ttl is the TTL of the steered answer.
	ttl    time.Duration
	length time.Duration
	// pause returns the time between two requests of one client.
	pause func(at time.Duration) time.Duration

	transport *http.Transport
	running   sync.WaitGroup
	mu        sync.Mutex // guards visits
	visits    []visit
}

type visit struct {
	at      time.Duration
	outcome string
}

// start lets the clients begin one after the other. When it returns, the ages of their cached
// answers are spread evenly over the TTL.
func (c *crowd) start() {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(c.trusted))
	c.transport = &http.Transport{
		// Like curl, a user gives one address half of the time.
		DialContext:     (&net.Dialer{Timeout: c.patience / 2}).DialContext,
		TLSClientConfig: &tls.Config{RootCAs: roots, ServerName: "www." + c.r.origin, CurvePreferences: []tls.CurveID{tls.X25519}},
		// Enough for a full backlog, so that a stall is not followed by a storm of handshakes.
		MaxIdleConnsPerHost: 256,
	}
	// unbound still serves an answer during the second in which its TTL is 0.
	life := c.ttl + time.Second
	zero := time.Now().Add(life)
	for i, user := range c.r.clients {
		first := life*time.Duration(i)/time.Duration(len(c.r.clients)) - life
		c.running.Go(func() {
			for at := first; at < c.length; at += c.pause(at) {
				time.Sleep(time.Until(zero.Add(at))) // paces the requests
				c.running.Go(func() { c.record(visit{at, c.request(user)}) })
			}
		})
	}
	time.Sleep(time.Until(zero)) // the caches age
}

func (c *crowd) record(v visit) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.visits = append(c.visits, v)
}

// request tries the addresses in the resolver's order, until one accepts the connection.
func (c *crowd) request(user *client) (outcome string) {
	ctx, cancel := context.WithTimeout(context.Background(), c.patience)
	defer cancel()
	reply, err := exchange(user.addr, c.r.absolute("www"), dns.TypeA)
	if err != nil {
		return "failed: " + err.Error()
	}
	err = fmt.Errorf("%s without an address", dns.RcodeToString[reply.Rcode])
	for _, addr := range addressesOf(reply.Answer) {
		if outcome, err = c.fetchPage(ctx, addr); err == nil {
			return outcome
		}
		if failure, ok := errors.AsType[*net.OpError](err); !ok || failure.Op != "dial" {
			break
		}
	}
	return "failed: " + err.Error()
}

func (c *crowd) fetchPage(ctx context.Context, addr netip.Addr) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+addr.String()+usersPath, nil)
	if err != nil {
		return "", err
	}
	request.Host = "www." + c.r.origin
	response, err := c.transport.RoundTrip(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return "", errors.New(response.Status)
	}
	return string(body), err
}

// finish waits for the last reply, and counts the phase "healthy", which ended when start returned. It
// reports when requests failed, because failures long after a fault may come from a busy machine.
func (c *crowd) finish() {
	c.running.Wait()
	c.count("healthy", -c.ttl, 0)
	const step = 10 * time.Second
	failures := make([]int, (c.length+step-1)/step)
	for _, v := range c.visits {
		if _, ok := servedBy(v.outcome); !ok && v.at >= 0 {
			failures[v.at/step]++
		}
	}
	if c.r.steered {
		c.r.report("%s: failed requests in each %v: %v", c.r.scenario.name, step, failures)
	}
}

// count makes one row of all requests that began between two times. It must follow finish.
func (c *crowd) count(phase string, from, to time.Duration) {
	var outcomes []string
	for _, v := range c.visits {
		if from <= v.at && v.at < to {
			outcomes = append(outcomes, v.outcome)
		}
	}
	c.r.countOutcomes(phase, "all users", outcomes)
}
