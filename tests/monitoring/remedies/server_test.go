package remedies

import (
	"fmt"
	"net"
	"os"
	"runtime"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"geodns/internal/base/problem"
	"geodns/tests/harness"
)

const (
	day = 24 * time.Hour

	// plainQuery asks for the root's SOA. proxyHeader is that of a balancer's own request.
	plainQuery  = "\x00\x01\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x06\x00\x01"
	proxyHeader = "\r\n\r\n\x00\r\nQUIT\n\x20\x00\x00\x00"
)

var serverCases = []remedy{
	{code: problem.NotServing, play: func(l *lab) {
		s := l.server().start()
		s.stallResponses()
		l.must(unix.Kill(s.Group, unix.SIGTERM))
		s.reports().says("restart the server")
		s.Signal(unix.SIGTERM) // Stop requires exit code 0, but a second signal drops the connections
		l.must(harness.AwaitGroup(s.Group))
		s.Kill()
		s.start()
	}},
	{code: problem.UpgradeFailed, quick: true, play: func(l *lab) {
		s := l.server().start()
		s.Set("workers: many")
		s.sh("! geodns upgrade")
		r := s.reports()
		s.Set("workers: 1")
		r.run("geodns upgrade")
	}},
	{code: problem.ResumeFailed, play: func(l *lab) {
		s := l.server()
		s.Set(`http: "` + s.Addr + `:8053"`)
		release := s.start().takeStoreNext()
		s.sh("! geodns upgrade")
		s.unready("cannot resume").says("the log")
		release()
		s.reportsOther(problem.UpgradeFailed).run("geodns upgrade")
	}},
	{code: problem.ReloadFailed, quick: true, play: func(l *lab) {
		s := l.server().start()
		s.Set("workers: many")
		s.sh("! geodns reload")
		r := s.reports()
		s.Set("workers: 1")
		r.run("geodns reload")
	}},
	{code: problem.Isolated, play: func(l *lab) {
		s, other := l.remoteServer(), l.remoteServer()
		l.listen(s.router()+":80", "")
		l.listen(other.router()+":80", "")
		s.Set(fmt.Sprintf(`anchors: ["tcp://%s:80", "tcp://%s:80"]`, s.router(), other.router()))
		s.zone("www A "+other.router(), tcpCheck, checked).start()
		s.setLink("down")
		s.reports().says("check this server's network")
		s.setLink("up")
	}},
	{code: problem.QueryLogFailed, play: func(l *lab) {
		s := l.server("dnstap: {file: queries}").start()
		free := s.FailWrites()
		harness.Repeat(l, time.Second/2, func(int) { _ = s.datagram(plainQuery) })
		s.reports().says("disk")
		free()
	}},
	{code: problem.XDPUnavailable, play: func(l *lab) {
		s := l.remoteServer("xdp: {interfaces: [uplnk]}").start()
		s.reports().says("xdp.interfaces")
		s.restart("xdp: {interfaces: [uplink]}")
	}},
	{code: problem.ProxyHeaderInvalid, quick: true, play: func(l *lab) {
		s := l.server("proxy-allow: [127.0.0.0/8]").start()
		l.must(s.datagram(plainQuery))
		s.reports().says("remove its address from proxy-allow")
		s.reload("proxy-allow: []")
	}},
	{code: problem.ProxyUnlisted, quick: true, play: func(l *lab) {
		s := l.server("proxy-allow: [192.0.2.1]").start()
		l.must(s.datagram(proxyHeader + plainQuery))
		balancer := s.reports().find(`from ([\d.]+);.* add its address to proxy-allow`)
		s.reload("proxy-allow: [192.0.2.1, " + balancer + "]")
	}},
	{code: problem.TLSReloadFailed, play: func(l *lab) {
		s := l.server().withTLS(30 * day).start()
		s.Write("tls.pem", "truncated")
		_, _ = s.try("geodns reload")
		r := s.reports()
		s.withTLS(60 * day)
		r.run("geodns reload")
	}},
	{code: problem.TLSInvalid, quick: true, play: func(l *lab) {
		s := l.server().withTLS(-day).start()
		r := s.reports()
		s.withTLS(30 * day)
		r.run("geodns reload")
	}},
	{code: problem.APIListenFailed, play: func(l *lab) {
		free := l.listen(l.node(1)+":8443", "")
		r := l.server("api: {listen: " + endpoints(8443, l.node(1)) + "}").start().reports()
		free()
		r.run("geodns reload")
	}},
	{code: problem.MountReplaced, quick: true, play: func(l *lab) {
		s := l.server("geo: {database: world.mmdb, networks: networks.csv}", "cookies: {secret-file: link}").zone("$INCLUDE hosts.inc")
		s.Write("zones/hosts.inc", "www A 192.0.2.1\n")
		s.Write("networks.csv", "10.1.0.0/16,DE,,,\n")
		s.Write("cookie", strings.Repeat("0123", 8))
		s.sh("ln -s cookie link; touch zones/unused")
		used := []string{"zones/shop.example.zone", "zones/hosts.inc", "geodns.yaml", "networks.csv", "cookie"}
		s.startWithMounts(append(used, "zones/unused")...)
		l.awaitNoProblems()

		s.sh("for f in host/*; do cp -p $f new; mv new $f; done")
		s.reports().says("mount the directory")
		said := s.sh("geodns reload")
		for _, file := range used {
			if strings.Count(said, file+" is mounted") != 1 || strings.Contains(said, "unused") {
				l.Errorf("geodns reload says %q, want one warning about %s, and none about the unused file", said, file)
			}
		}
		s.Launcher = nil
		s.restart()
	}},
	{code: problem.MountReplaced, variant: "directory", play: func(l *lab) {
		s := l.server().startWithMounts("zones")
		s.sh("rm -r host/zones; cp -rp zones host")
		s.reports().says("mount its parent directory")
		s.Launcher = nil
		s.restart()
	}},
	{code: problem.SecretExposed, quick: true, play: func(l *lab) {
		l.parent = "/tmp" // a private TMPDIR would hide the file from other users
		s := l.server()
		s.sh("chmod o+rx .. . geodns.yaml")
		s.start().reports().run("chmod")
	}},
	{code: problem.NotificationFailed, play: func(l *lab) {
		s := l.server()
		s.Set("notifications: {receivers: [{name: mail, command: [" + s.Path("send") + "]}]}")
		s.sh("cp /bin/false send")
		s.start().sh("! geodns notifications test")
		r := s.reports()
		s.sh("rm send; cp /bin/true send")
		r.run("geodns notifications test")
	}},
	{code: problem.RouteWithdrawn, quick: true, play: func(l *lab) {
		s := l.server().start()
		s.sh("geodns route out")
		s.reports().run("geodns route in")
	}},
	{code: problem.RouteNone, play: func(l *lab) {
		s := l.server().joins().start()
		s.sh("geodns route out --force")
		s.reports().run("geodns route in")
	}},
}

// startWithMounts starts the server as in a container: each file is mounted from a copy in the directory "host".
func (s *server) startWithMounts(files ...string) *server {
	s.lab.Helper()
	if out, err := s.try("unshare --mount mount --bind zones zones"); err != nil {
		s.lab.Skipf("cannot mount in a namespace: %v: %s", err, out)
	}
	list := strings.Join(files, " ")
	s.sh("mkdir host; cp -rp " + list + " host")
	s.Launcher = []string{"unshare", "--mount", "sh", "-ec", "for f in " + list + `; do mount --bind host/${f##*/} $f; done; exec "$@"`, "sh"}
	return s.start()
}

// unready is like reports, for a state in which the control socket does not respond. It reads /readyz.
func (s *server) unready(reason string) report {
	s.lab.Helper()
	r := report{from: s}
	s.lab.await("/readyz reports "+reason, func() error {
		r.line = s.sh("curl -s http://" + s.Addr + ":8053/readyz")
		if !strings.Contains(r.line, reason) {
			return fmt.Errorf("it reports %q", r.line)
		}
		return nil
	})
	return r
}

// router returns the test's own address on the link to a remote server.
func (s *server) router() string { return s.Addr[:len(s.Addr)-1] }

// withTLS writes a certificate that expires after the given time.
func (s *server) withTLS(left time.Duration) *server {
	s.Write("tls.pem", harness.SelfSigned(s.lab, "ns1.shop.example", time.Now().Add(left)))
	s.Set("tls: {listen: " + endpoints(853, s.Addr) + ", certificate: tls.pem, key: tls.pem}")
	return s
}

func (s *server) datagram(data string) error {
	conn, err := net.Dial("udp", s.Addr+":53")
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = conn.Write([]byte(data))
	return err
}

// stallResponses sends queries over TCP and reads no response, until the server stops reading too. A shutdown then waits.
func (s *server) stallResponses() {
	conn, err := net.Dial("tcp", s.Addr+":53")
	s.lab.must(err)
	s.lab.Cleanup(func() { _ = conn.Close() })
	queries := []byte(strings.Repeat("\x00\x11"+plainQuery, 1000))
	for range 5000 {
		s.lab.must(conn.SetWriteDeadline(time.Now().Add(time.Second)))
		if _, err := conn.Write(queries); err != nil {
			return
		}
	}
}

// takeStoreNext locks the store as soon as the server lets go of it, as another program might.
func (s *server) takeStoreNext() (release func()) {
	f, err := os.Open(s.Path("state/geodns.db"))
	s.lab.must(err)
	fd := int(f.Fd())
	go func() {
		// Linux only wakes a waiter, which must then run before the next server tries the lock. Real-time priority
		// ensures that on a busy machine, where it is permitted. The thread ends with the goroutine.
		runtime.LockOSThread()
		_ = unix.SchedSetAttr(0, &unix.SchedAttr{Policy: unix.SCHED_FIFO, Priority: 1}, 0)
		_ = unix.Flock(fd, unix.LOCK_EX)
	}()
	s.eventually(`grep -q -e "-> FLOCK.*:$(stat -c %i state/geodns.db) " /proc/locks`)
	return func() { s.lab.must(f.Close()) }
}
