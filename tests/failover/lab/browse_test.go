package lab

import (
	"fmt"
	"net/netip"
	"net/url"
	"strings"
)

// This file makes web requests. The outcome of a request is the address of the node that served it
// in time, or else a text that begins with "slow" or "failed".

// agent makes n requests from a client, and returns their outcomes.
type agent func(c *client, address string, n int) []string

// url returns the address of a name's web page.
func (r *run) url(name string) string {
	return "http://" + strings.TrimSuffix(r.absolute(name), ".") + "/"
}

// curl makes n requests one after the other, each with its own look-up.
func (c *client) curl(address string, n int) []string {
	parsed, _ := url.Parse(address)
	forget := fmt.Sprintf("-%s:80", parsed.Hostname())
	words := []string{
		"curl", "--disable", "--silent", "--fail", "--noproxy", "*", "--max-time", "30",
		"--resolve", forget,
		// If IPv6 seemed slow during a stall, curl would use IPv4.
		"--happy-eyeballs-timeout-ms", "20000",
		"--write-out", "|%{errormsg}\n",
		fmt.Sprintf("%s?[1-%d]", address, n),
	}
	// A sample can have AAAA records of its own.
	if !c.r.dual {
		words = append(words, "--ipv4")
	}
	return c.outcomes(c.output(words...), n)
}

// outcomes reads a line BODY|ERROR for each of n requests.
func (c *client) outcomes(output string, n int) (outcomes []string) {
	for line := range strings.Lines(output) {
		body, problem, _ := strings.Cut(strings.TrimSpace(line), "|")
		if problem != "" {
			body = "failed: " + problem
		}
		outcomes = append(outcomes, body)
	}
	if len(outcomes) != n {
		c.r.Errorf("%s: got %d outcomes, want %d:\n%s", c.name, len(outcomes), n, output)
	}
	return outcomes
}

// servedBy returns the address of the node that served a request in time.
func servedBy(outcome string) (addr netip.Addr, ok bool) {
	addr, err := netip.ParseAddr(outcome)
	return addr, err == nil
}

// countOutcomes counts the requests that were served in time, and notes the first other outcome.
func (r *run) countOutcomes(phase, client string, outcomes []string) {
	for _, outcome := range outcomes {
		if _, ok := servedBy(outcome); ok {
			r.count(phase, client, 1, 1)
		} else {
			r.countWithNote(phase, client, 0, 1, outcome)
		}
	}
}

// browse makes n requests with curl from every client, and counts them.
func (r *run) browse(phase, address string, n int) {
	r.eachClient(func(c *client) { r.countOutcomes(phase, c.name, c.curl(address, n)) })
}
