package remedies

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/tests/harness"
)

const (
	// patience allows for the minute that a problem may stay listed after its last sign.
	patience = 100 * time.Second

	origin  = "shop.example."
	keyName = "key."
	secret  = "MDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDE="

	// acceptsUpdates is a line of geodns.yaml.
	acceptsUpdates = "zone: {shop.example: {updates: [{key: key.}]}}"
)

// lab is the machines of one case. It has the addresses 127.ID.0.0/16 and 10.ID.0.0/16.
type lab struct {
	*testing.T
	remedy   remedy
	id       int
	dir      string // for files that the machines share; their commands have it as HOME
	parent   string // the directory for the machines that are added from now on
	servers  []*server
	followed bool // the case has read a remedy
	ignored  bool // the case ends the problem without its remedy
}

func newLab(t *testing.T, c remedy) *lab {
	if target.Kind != harness.Geodns {
		t.Skip("only geodns has a status")
	}
	harness.NeedsNamespaces(t)
	l := &lab{T: t, remedy: c, id: harness.NewNetwork(), dir: t.TempDir(), parent: os.TempDir()}
	l.must(harness.NoteSources())
	return l
}

func (l *lab) must(err error) {
	l.Helper()
	if err != nil {
		l.Fatal(err)
	}
}

func (l *lab) await(what string, try func() error) {
	l.Helper()
	l.awaitFor(patience, what, try)
}

func (l *lab) awaitFor(limit time.Duration, what string, try func() error) {
	l.Helper()
	pause := time.Second / 2
	if l.remedy.quick {
		pause = time.Second / 20
	}
	if err := harness.Retry(limit, pause, try); err != nil {
		l.Fatalf("timed out waiting until %s: %v", what, err)
	}
}

// node returns the address of a node, which is down until the case listens on it.
func (l *lab) node(number int) string { return fmt.Sprintf("127.%d.9.%d", l.id, number) }

// endpoints returns a list in YAML of the addresses with a port.
func endpoints(port int, addresses ...string) string {
	var quoted []string
	for _, a := range addresses {
		quoted = append(quoted, fmt.Sprintf(`"%s:%d"`, a, port))
	}
	return "[" + strings.Join(quoted, ", ") + "]"
}

// listen runs a mail server until stop is called. With a certificate, it offers STARTTLS.
func (l *lab) listen(address, certificate string) (stop func()) {
	l.Helper()
	var listener net.Listener
	// A command that another case is just starting holds a copy of a closed listener for a moment.
	l.await(address+" is free", func() (err error) {
		listener, err = net.Listen("tcp", address)
		return err
	})
	secure := new(tls.Config)
	if certificate != "" {
		pair, err := tls.X509KeyPair([]byte(certificate), []byte(certificate))
		l.must(err)
		secure.Certificates = []tls.Certificate{pair}
	}
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go greet(conn, secure)
		}
	}()
	stop = func() { _ = listener.Close() }
	l.Cleanup(stop)
	return stop
}

// greet speaks just enough SMTP for a probe, which sends one command at a time.
func greet(conn net.Conn, secure *tls.Config) {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(patience))
	_, _ = io.WriteString(conn, "220 mail\r\n")
	for {
		command, err := bufio.NewReader(conn).ReadString('\n')
		switch {
		case err != nil:
			return
		case command == "STARTTLS\r\n":
			_, _ = io.WriteString(conn, "220 ready\r\n")
			conn = tls.Server(conn, secure)
		default:
			_, _ = io.WriteString(conn, "250-mail\r\n250 STARTTLS\r\n")
		}
	}
}

// server is a machine with geodns. It has a small zone, shop.example, and loads files only on a reload.
type server struct {
	*harness.Machine
	lab     *lab
	control *control.Client

	reported []problem.Code // the problems that the case has read here
	before   editable       // the files when it read the first
}

// server prepares a server. Each setting is a top-level key of geodns.yaml with its value, in one line.
func (l *lab) server(settings ...string) *server {
	number := len(l.servers) + 1
	s := &server{lab: l, Machine: harness.NewMachineBelow(l, l.parent, fmt.Sprint("ns", number), target.Binary)}
	s.Addr = fmt.Sprintf("127.%d.%d.10", l.id, number)
	s.PipesLog = true
	s.control = control.NewClient(s.Socket)
	s.control.Timeout = patience
	l.servers = append(l.servers, s)
	harness.WriteTinyDatabase(l, s.Path("world.mmdb")) // the built-in data would dominate the startup time
	s.Write("fleet.key", secret+"\n")
	s.zone()
	s.Set("listen: "+endpoints(53, s.Addr), "workers: 1", `http: ""`, "watch: off", "start-wait: 0s",
		"store: state/geodns.db", "control: socket", "geo: {database: world.mmdb}", "dnssec: {resolver: off}",
		"probe-allow: [127.0.0.0/8, 10.0.0.0/8]", "identity: {id-server: "+s.Name+"}",
		"keys: [{name: "+keyName+", algorithm: hmac-sha256, secret: "+secret+"}]")
	s.Set(settings...)
	return s
}

// remoteServer is like server, but in a network namespace whose links can be cut.
func (l *lab) remoteServer(settings ...string) *server {
	s := l.server()
	number := len(l.servers)
	s.Site = harness.NewRoutedSite(l, l.id, number)
	s.Addr = fmt.Sprintf("10.%d.%d.10", l.id, number)
	s.Set("listen: " + endpoints(53, s.Addr))
	s.Set(settings...)
	return s
}

// setLink connects or disconnects a remote server.
func (s *server) setLink(state string) {
	s.lab.Helper()
	harness.MustRun(s.lab, "ip", "link", "set", fmt.Sprintf("c%d%s", s.lab.id, s.Name), state)
}

func zoneText(serial string, records ...string) string {
	const head = "$TTL 60\n@ SOA ns1 hostmaster %s 3600 600 604800 60\n@ NS ns1\nns1 A 192.0.2.53\n"
	return fmt.Sprintf(head, serial) + strings.Join(records, "\n") + "\n"
}

// zone writes the file of shop.example, with the given records besides SOA and NS.
func (s *server) zone(records ...string) *server { return s.otherZone("shop.example", records...) }

func (s *server) otherZone(name string, records ...string) *server {
	s.Write("zones/"+name+".zone", zoneText("1", records...))
	return s
}

// edit is zone, followed by a reload.
func (s *server) edit(records ...string) {
	s.lab.Helper()
	s.zone(records...).reload()
}

// reload changes any settings, and reloads the server.
func (s *server) reload(settings ...string) {
	s.lab.Helper()
	s.Set(settings...)
	s.sh("geodns reload")
}

// start is Start for chains of calls.
func (s *server) start() *server {
	s.lab.Helper()
	s.Start()
	return s
}

// restart changes any settings, and restarts the server.
func (s *server) restart(settings ...string) {
	s.lab.Helper()
	s.Stop()
	s.Set(settings...)
	s.start()
}

func (s *server) status() (control.Status, error) { return s.control.Status(s.lab.Context(), false) }

// try runs a shell command in the machine's directory, where geodns finds this server's configuration.
func (s *server) try(command string) (output string, err error) {
	const define = `program=$0 config=$1; geodns() { "$program" "$@" --config "$config"; }; `
	cmd := s.Command("sh", "-ec", define+command, target.Binary, s.Config)
	cmd.Env = append(cmd.Env, "HOME="+s.lab.dir)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// sh is like try, for a command that must succeed.
func (s *server) sh(command string) string {
	s.lab.Helper()
	out, err := s.try(command)
	if err != nil {
		s.lab.Fatalf("%s on %s: %v, want success:\n%s", command, s.Name, err, out)
	}
	return out
}

// eventually repeats a command until it succeeds.
func (s *server) eventually(command string) {
	s.lab.Helper()
	s.lab.await(command+" succeeds on "+s.Name, func() error {
		if out, err := s.try(command); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
}

func (s *server) records(lines []string) (list []dns.RR) {
	for _, line := range lines {
		rr, err := dns.NewRR("$ORIGIN " + origin + "\n$TTL 60\n" + line)
		s.lab.must(err)
		list = append(list, rr)
	}
	return list
}

// add sends a dynamic update for shop.example, and returns nil if it was acknowledged.
func (s *server) add(records ...string) error {
	m := new(dns.Msg).SetUpdate(origin)
	m.Insert(s.records(records))
	return s.send(m)
}

// remove is the opposite of add.
func (s *server) remove(records ...string) error {
	m := new(dns.Msg).SetUpdate(origin)
	m.Remove(s.records(records))
	return s.send(m)
}

func (s *server) send(m *dns.Msg) error {
	return harness.SendUpdate(m, "tcp", s.Addr+":53", keyName, secret)
}

// awaitName waits until a name in shop.example has an address.
func (s *server) awaitName(label string) {
	s.lab.Helper()
	s.lab.await(s.Name+" answers for "+label, func() error {
		r, err := dns.Exchange(new(dns.Msg).SetQuestion(label+"."+origin, dns.TypeA), s.Addr+":53")
		if err == nil && len(r.Answer) == 0 {
			return fmt.Errorf("got %s without an answer", dns.RcodeToString[r.Rcode])
		}
		return err
	})
}

// checkOut makes the zones directories checkouts of one repository, which has the first server's files.
// It returns a function that pushes other records for shop.example.
func (l *lab) checkOut(servers ...*server) (push func(records ...string)) {
	l.Helper()
	harness.MustRun(l, "git", "--version")
	const commit = "git add .; git commit -qm change; git push -qu origin main"
	author := servers[0]
	author.sh("git init -qb main --bare ~/remote; cp -r zones work; cd work; git init -qb main; git remote add origin ~/remote; " + commit)
	for _, s := range servers {
		s.sh("rm -r zones; git clone -q ~/remote zones")
	}
	return func(records ...string) {
		author.Write("work/shop.example.zone", zoneText("1", records...))
		author.sh("cd work; " + commit)
	}
}
