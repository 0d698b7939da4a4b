package lab

import (
	"fmt"
	"net/netip"
	"os/exec"
	"runtime"
	"strings"
	"sync"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"
)

// place is a network of clients.
type place struct {
	name string
	net  netip.Prefix
	// location has the other columns of networks.csv.
	location string
}

var (
	london  = place{"london", netip.MustParsePrefix("198.18.44.0/24"), "GB,,London,51.51,-0.13"}
	newYork = place{"new-york", netip.MustParsePrefix("198.18.1.0/24"), "US,NY,New York,40.71,-74.01"}
	berlin  = place{"berlin", netip.MustParsePrefix("198.18.49.0/24"), "DE,,Berlin,52.52,13.40"}
	tokyo   = place{"tokyo", netip.MustParsePrefix("198.18.81.0/24"), "JP,,Tokyo,35.68,139.69"}
	sydney  = place{"sydney", netip.MustParsePrefix("198.18.61.0/24"), "AU,NSW,Sydney,-33.87,151.21"}
	beijing = place{"beijing", netip.MustParsePrefix("198.18.86.0/24"), "CN,,Beijing,39.90,116.41"}
	// nowhere has the resolvers that send subnets. It has no location, so a lost subnet changes the answer.
	nowhere = place{net: netip.MustParsePrefix("198.18.200.0/24")}
)

// address returns the nth address that the laboratory uses at a place. The lower ones are free for scenarios.
func (p place) address(n int) netip.Addr {
	octets := p.net.Addr().As4()
	octets[3] += byte(100 + n)
	return netip.AddrFrom4(octets)
}

// client is a machine at a place that uses one resolver.
type client struct {
	r        *run
	name     string
	place    place
	resolver *resolverKind
	// addr is the resolver's address at this place. Queries to it have the same source address.
	addr       netip.Addr
	instance   *instance
	resolvConf string
}

// placeClients creates a client for each resolver and place.
func (r *run) placeClients() {
	var addrs []netip.Addr
	for n, kind := range r.scenario.resolvers {
		shared := &instance{kind: kind, name: kind.name, source: nowhere.address(n)}
		for _, p := range r.scenario.places {
			c := &client{r: r, name: kind.name + "/" + p.name, place: p, resolver: kind, addr: p.address(n)}
			c.instance = shared
			if !kind.subnets {
				c.instance = &instance{kind: kind, name: kind.name + "-" + p.name, source: c.addr}
			}
			c.instance.listen = append(c.instance.listen, c.addr)
			c.resolvConf = r.write("resolv.conf."+c.addr.String(), fmt.Sprintf("nameserver %s\noptions edns0 timeout:10 attempts:3\n", c.addr))
			r.clients = append(r.clients, c)
			addrs = append(addrs, c.addr, c.instance.source)
		}
	}
	r.addAddress(addrs...)
	r.must(r.clients[0].useResolver())

	networks := "prefix,country,subdivision,city,lat,lon\n"
	for _, p := range r.scenario.places {
		networks += fmt.Sprintf("%s,%s\n", p.net, p.location)
	}
	r.write("networks.csv", networks)
}

func (c *client) useResolver() error {
	return unix.Mount(c.resolvConf, "/etc/resolv.conf", "", unix.MS_BIND, "")
}

// start starts a program that uses the client's resolver.
func (c *client) start(cmd *exec.Cmd) {
	c.r.Helper()
	c.r.must(c.tryStart(cmd))
}

func (c *client) tryStart(cmd *exec.Cmd) error {
	return startOrdinary(cmd, func() error {
		if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
			return err
		}
		return c.useResolver()
	})
}

// startOrdinary starts a program without the raised priority that geodns and the web nodes have in
// make test, so that it cannot starve the probes. The program inherits what prepare does to the thread.
func startOrdinary(cmd *exec.Cmd, prepare func() error) error {
	result := make(chan error)
	go func() {
		// The thread stays locked, and so ends with the goroutine.
		runtime.LockOSThread()
		_ = unix.Setpriority(unix.PRIO_PROCESS, unix.Gettid(), 0)
		err := prepare()
		if err == nil {
			err = cmd.Start()
		}
		result <- err
	}()
	return <-result
}

// output runs a program that uses the client's resolver, and returns its standard output. Clients
// report failed requests in their exit code, so that is ignored.
func (c *client) output(words ...string) string {
	return c.outputOf(exec.Command(words[0], words[1:]...))
}

func (c *client) outputOf(cmd *exec.Cmd) string {
	var output strings.Builder
	cmd.Dir = c.r.dir
	cmd.Stdout = &output
	if err := c.tryStart(cmd); err != nil {
		c.r.Errorf("%s: cannot start %s: %v", c.name, cmd.Args[0], err)
		return ""
	}
	_ = cmd.Wait()
	return output.String()
}

// lookup queries the client's resolver.
func (c *client) lookup(name string, qtype uint16) *dns.Msg {
	c.r.Helper()
	reply, err := exchange(c.addr, c.r.absolute(name), qtype)
	if err != nil {
		c.r.Fatalf("%s: no response for %s: %v", c.name, name, err)
	}
	return reply
}

// eachClient calls do for all clients at once.
func (r *run) eachClient(do func(c *client)) {
	var all sync.WaitGroup
	for _, c := range r.clients {
		all.Go(func() { do(c) })
	}
	all.Wait()
}
