package demo

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"time"
)

// farm runs the nodes, and stops, starts and hides them on request.
type farm struct {
	port         uint16 // the DNS port, from which the others are derived
	commands     net.Listener
	stopCommands func()

	mu      sync.Mutex
	running map[node]func() // the stop function of each running node
	blind   map[sight]bool
}

// sight is the path from a name server's address to a node.
type sight struct {
	from netip.Addr
	to   node
}

// openFarm starts all nodes, and opens the Unix socket for commands.
func openFarm(port uint16, socket string) (*farm, error) {
	l, err := net.Listen("unix", socket)
	if err != nil {
		return nil, fmt.Errorf("cannot open the demo socket: %w; if the path is too long, set XDG_CACHE_HOME to a shorter path", err)
	}
	f := &farm{port: port, commands: l, stopCommands: func() { _ = l.Close() }, running: map[node]func(){}, blind: map[sight]bool{}}
	if err := f.set(nodes(), true); err != nil {
		f.close()
		return nil, err
	}
	return f, nil
}

// acceptCommands starts handling commands. Call it once the name servers are ready; clients that
// connect earlier block until then.
func (f *farm) acceptCommands() { f.stopCommands = serveHTTP(f.commands, f.command) }

func (f *farm) close() {
	f.stopCommands()
	_ = f.set(nodes(), false) // stopping nodes can't fail
}

// command starts or stops nodes, or with a server, shows or hides them from that one. The response
// has a line for each name server and node that it cannot see, and one for each running node.
func (f *farm) command(w http.ResponseWriter, r *http.Request) {
	list, err := nodesOf(r.FormValue("name"))
	up := r.FormValue("up") == "true"
	if s, unknown := nameServerOf(r.FormValue("server")); unknown == nil {
		f.show(s, list, up)
	} else if err == nil {
		err = f.set(list, up)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusConflict)
		return
	}
	for _, s := range nameServers() {
		for _, n := range nodes() {
			if f.hides(sight{s.Addr, n}) {
				fmt.Fprintln(w, s.Name, n.Name)
			}
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for n := range f.running {
		fmt.Fprintln(w, "running", n.Name)
	}
}

func (f *farm) show(s nameServer, list []node, visible bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, n := range list {
		f.blind[sight{s.Addr, n}] = !visible
	}
}

func (f *farm) hides(s sight) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.blind[s]
}

// set starts or stops the listed nodes. It is idempotent.
func (f *farm) set(list []node, up bool) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, n := range list {
		switch stop, running := f.running[n]; {
		case running && !up:
			stop()
			delete(f.running, n)
		case !running && up:
			stop, err := f.startNode(n)
			if err != nil {
				return fmt.Errorf("cannot start node %s: %w", n.Name, err)
			}
			f.running[n] = stop
		}
	}
	return nil
}

// startNode starts a node's servers. They never reply to a blinded name server, so its probes time out as behind a firewall.
func (f *farm) startNode(n node) (stop func(), err error) {
	isBlinded := func(client string) bool {
		from, _ := netip.ParseAddrPort(client)
		return f.hides(sight{from.Addr(), n})
	}
	web, err := net.Listen("tcp", netip.AddrPortFrom(n.Addr, f.port+webOffset).String())
	if err != nil {
		return nil, err
	}
	stopWeb := serveHTTP(web, func(w http.ResponseWriter, r *http.Request) {
		if isBlinded(r.RemoteAddr) {
			<-r.Context().Done()
			return
		}
		fmt.Fprintln(w, n.greeting())
	})
	if !n.Mail {
		return stopWeb, nil
	}
	mail, err := net.Listen("tcp", netip.AddrPortFrom(n.Addr, f.port+mailOffset).String())
	if err != nil {
		stopWeb()
		return nil, err
	}
	stopMail := serveTCP(mail, func(conn net.Conn) {
		if isBlinded(conn.RemoteAddr().String()) {
			_, _ = io.Copy(io.Discard, conn)
			return
		}
		speakSMTP(conn, n)
	})
	return func() {
		stopWeb()
		stopMail()
	}, nil
}

// serveHTTP serves HTTP on l in the background. stop closes the listener and all connections.
func serveHTTP(l net.Listener, h http.HandlerFunc) (stop func()) {
	s := &http.Server{Handler: h, ReadTimeout: 10 * time.Second}
	var serving sync.WaitGroup
	serving.Go(func() { _ = s.Serve(l) })
	return func() {
		_ = s.Close()
		serving.Wait()
	}
}
