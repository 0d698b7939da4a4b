package recipes

import (
	"fmt"
	"net"
	"net/http"
	"net/textproto"
	"regexp"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

func logQueries(o operator) {
	o.applyChange(o.readSection("log.md", "The query log").findBlock("dnstap:"))
	o.awaitDig("-b "+o.Web[0]+" logged.example.org", "NXDOMAIN")
	search := o.readSection("log.md", "Which site did a customer get, and why?").findCode("geodns log --client")
	for _, m := range o.Members {
		o.awaitOutput(m, logIn+search, "logged.example.org. A")
	}
}

func shareStatusPage(o operator) {
	o.applyChange(o.readSection("page.md", "Access").findBlock("http:"))
	const curl = "curl -s --noproxy '*' -o /dev/null -w '%{http_code}' "
	for _, m := range o.Members {
		o.awaitOutput(o.Clone, curl+m.Addr+":8053 -H 'Host: ns1.example.org' --interface "+o.Web[0], "200")
		o.awaitOutput(o.Clone, curl+m.Addr+":8053 --interface "+o.Web[1], "403")
		o.awaitOutput(m, curl+"127.0.0.1:8053", "200") // the guide's tunnel
	}
}

func exemptFromRateLimit(o operator) {
	o.applyChange(o.readSection("floods.md", "Floods").findBlock("rrl:"), "rrl: {small-responses-per-second: 1}")
	for _, m := range o.Members {
		if exempt, other := o.isLimited(m, o.Web[0]), o.isLimited(m, o.Web[1]); exempt || !other {
			o.Errorf("%s limits the exempt client: %t, and another client: %t; want only the other", m, exempt, other)
		}
	}
	o.Clone.Set("rrl:")
	o.applyChange()
}

// isLimited reports whether a member truncates one of 500 equal responses.
func (o operator) isLimited(m *harness.Machine, source string) bool {
	client := dns.Client{Timeout: harness.Patience, Dialer: &net.Dialer{LocalAddr: &net.UDPAddr{IP: net.ParseIP(source)}}}
	for range 500 {
		response, _, err := client.Exchange(new(dns.Msg).SetQuestion("example.org.", dns.TypeNS), m.Addr+":53")
		o.must(err)
		if response.Truncated {
			return true
		}
	}
	return false
}

// A member returns a fresh cookie unchanged only if it has the secret that made the cookie.
func shareCookieSecret(o operator) {
	page := o.readSection("floods.md", "Cookies and verified clients")
	o.runInClone(page.findBlock("openssl"))
	o.applyChange(page.findBlock("cookies:"))
	query := "-b " + o.Web[0] + " example.org SOA +cookie"
	response := o.runInClone("dig @" + o.Members[0].Addr + " " + query)
	o.expectText("the response", response, "COOKIE: ")
	cookie := regexp.MustCompile(`COOKIE: (\w*)`).FindStringSubmatch(response)[1]
	o.awaitDig(query+"="+cookie, "COOKIE: "+cookie)
}

func notifyByMail(o operator) {
	listener, err := net.Listen("tcp", o.Web[0]+":25")
	o.must(err)
	defer listener.Close()
	var mailbox harness.Output
	go receiveMail(listener, &mailbox)

	page := o.readSection("notifications.md", "Mail and other commands")
	o.Clone.Write("../mail-on-call", strings.ReplaceAll(page.findBlock("#!"), "127.0.0.1", o.Web[0]))
	o.applyChange(page.findBlock("receivers:"))
	for _, m := range o.Members {
		mailbox.Reset()
		o.runOn(m, page.findCode("geodns notifications test"))
		o.expectText("the mail", mailbox.String(), m.Name)
	}
}

// receiveMail accepts every command of SMTP, and records the messages.
func receiveMail(listener net.Listener, mailbox *harness.Output) {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		session := textproto.NewConn(conn)
		fmt.Fprint(conn, "220 ready\r\n")
		for command, err := session.ReadLine(); err == nil; command, err = session.ReadLine() {
			if command == "DATA" {
				fmt.Fprint(conn, "354 go on\r\n")
				message, _ := session.ReadDotBytes() // a cut message fails the test
				fmt.Fprintf(mailbox, "%s", message)
			}
			fmt.Fprint(conn, "250 ok\r\n")
		}
		_ = conn.Close()
	}
}

func probeWithSecretHeaders(o operator) {
	o.runInClone(strings.ReplaceAll(o.readSection("replication.md", "A private CA").findBlock("openssl"), "ns1.", "api."))
	var requests harness.Output
	node := &http.Server{Addr: o.Web[0] + ":443", ReadHeaderTimeout: harness.Patience}
	node.Handler = http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		fmt.Fprintln(&requests, r.Header.Get("Authorization"), "from", r.RemoteAddr)
	})
	go func() {
		fmt.Fprintln(&requests, node.ListenAndServeTLS(o.Clone.Path("cert.pem"), o.Clone.Path("key.pem")))
	}()
	defer node.Close()

	page := o.readSection("health.md", "Headers, a private CA and `send=`")
	o.Clone.Write("headers.secret", "Authorization: Bearer 123\n")
	o.runInClone(page.findCode("geodns seal"))
	o.Clone.Append(o.ZoneFile, page.findBlock("_check"), "api A "+o.Web[0], `api._steer TXT "v=steer2; check=api"`)
	o.applyChange(strings.ReplaceAll(page.findBlock("checks:"), "10.1.0.0", o.Address(1, 0)))
	for _, m := range o.Members {
		harness.Await(o.T, "a probe with the secret header from "+m.Name, func() bool {
			return strings.Contains(requests.String(), "Bearer 123 from "+m.Addr)
		}, requests.String)
	}
}

// pushForRestart pushes settings, and requires that each pull asks for geodns upgrade. It returns the members, the primary last.
func (o operator) pushForRestart(settings string) []*harness.Machine {
	o.addSettings(settings)
	o.pushChange()
	for _, m := range o.Members {
		_, err := m.RunWithConfig("pull")
		o.expectText("the pull's error", fmt.Sprint(err), "run geodns upgrade")
	}
	primary := o.AwaitProtected()
	return append(slices.DeleteFunc(slices.Clone(o.Members), func(m *harness.Machine) bool { return m == primary }), primary)
}

func applyWithRestart(o operator) {
	for _, m := range o.pushForRestart("identity: {version: restarted}") {
		o.runOn(m, o.readSection("apply.md", "Settings that need a restart").findBlock("upgrade"))
	}
	o.awaitDig("+short version.bind CH TXT", "restarted")
}
