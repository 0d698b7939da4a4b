package probe

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"geodns/tests/harness/suite"
)

// turn is a line that a scripted server expects, and its reply. The reply "TLS" starts a handshake.
type turn struct{ hear, say string }

// script returns a scripted server that reports unexpected or final client input on last.
func script(conf *tls.Config, turns []turn, last chan<- string) func(net.Conn) {
	return func(c net.Conn) {
		br := bufio.NewReader(c)
		for _, tn := range turns {
			if tn.hear != "" {
				line, err := br.ReadString('\n')
				if err != nil {
					return
				}
				if !strings.HasPrefix(line, tn.hear) || !strings.HasSuffix(line, "\r\n") {
					fmt.Fprintf(c, "999 unexpected %q\r\n", line)
					return
				}
			}
			if tn.say == "TLS" {
				tc := tls.Server(c, conf)
				defer tc.Close()
				c, br = tc, bufio.NewReader(tc)
				continue
			}
			io.WriteString(c, tn.say)
		}
		line, _ := br.ReadString('\n')
		if last != nil {
			last <- line
		}
	}
}

func TestMail(t *testing.T) {
	a := newAuthority(t)
	conf := a.config(t, 100*24*time.Hour+time.Hour)
	const mail = "MAIL FROM:<>\r\n"
	ehlo := "250-mx at your service\r\n250-SIZE 100\r\n250 STARTTLS\r\n"
	tests := []struct {
		name, check string
		turns       []turn
		ok          bool
		says, last  string
	}{
		{"smtp", "type=smtp", []turn{{"", "220 mx ESMTP\r\n"}, {"EHLO ", ehlo}}, true, "220 mx ESMTP", "QUIT\r\n"},
		{"smtp, long banner", "type=smtp; helo=ns1", []turn{{"", "220-wait\r\n220 mx\r\n"}, {"EHLO ns1.example\r\n", ehlo}}, true, "220-wait", "QUIT\r\n"},
		{"smtp, expected", "type=smtp; expect=ESMTP", []turn{{"", "220 mx ESMTP\r\n"}, {"EHLO ", ehlo}}, true, "220", "QUIT\r\n"},
		{"smtp, not expected", "type=smtp; expect=Postfix", []turn{{"", "220 mx ESMTP\r\n"}}, false, `does not contain the expected text "Postfix"`, ""},
		{"smtp, busy", "type=smtp", []turn{{"", "421 too busy\r\n"}}, false, `received "421 too busy" while waiting for the greeting`, ""},
		{"smtp, no greeting", "type=smtp", []turn{{"", "hello\r\n"}}, false, `invalid SMTP reply "hello"`, ""},
		{"smtp, mixed codes", "type=smtp", []turn{{"", "220-mx\r\n221 mx\r\n"}}, false, `received "221 mx"`, ""},
		{"smtp, refused by postscreen", "type=smtp", []turn{{"", "220-mx\r\n521 blocked\r\n"}}, false, `received "521 blocked"`, ""},
		{"smtp, expected after postscreen", "type=smtp; expect=Postfix", []turn{{"", "220-wait\r\n220 mx Postfix\r\n"}, {"EHLO ", ehlo}}, true, "Postfix", "QUIT\r\n"},
		{"smtp, only HELO", "type=smtp", []turn{{"", "220 mx\r\n"}, {"EHLO ", "502 what\r\n"}, {"HELO ", "250 mx\r\n"}}, true, "220 mx", "QUIT\r\n"},
		{"smtp, EHLO refused", "type=smtp", []turn{{"", "220 mx\r\n"}, {"EHLO ", "550 go away\r\n"}}, false, "550 go away", ""},
		{"smtp, STARTTLS", "type=smtp; tls=starttls", []turn{{"", "220 mx\r\n"}, {"EHLO ", ehlo}, {"STARTTLS\r\n", "220 go\r\n"}, {"", "TLS"}, {"EHLO ", ehlo}}, true, "220 mx", "QUIT\r\n"},
		{"smtp, no STARTTLS", "type=smtp; tls=starttls", []turn{{"", "220 mx\r\n"}, {"EHLO ", ehlo}, {"STARTTLS\r\n", "502 no\r\n"}}, false, `"502 no" while waiting for the reply to STARTTLS`, ""},
		{"smtp, injected", "type=smtp; tls=starttls", []turn{{"", "220 mx\r\n"}, {"EHLO ", ehlo}, {"STARTTLS\r\n", "220 go\r\n250 mx\r\n"}, {"", "TLS"}}, false, "in plain text", ""},
		{"smtp, mail", "type=smtp; mail=yes", []turn{{"", "220 mx\r\n"}, {"EHLO ", ehlo}, {mail, "250 ok\r\n"}}, true, "220 mx", "QUIT\r\n"},
		{"smtp, mail deferred", "type=smtp; mail=yes", []turn{{"", "220 mx\r\n"}, {"EHLO ", ehlo}, {mail, "452 full\r\n"}}, false, `"452 full" while waiting for the reply to MAIL FROM`, "QUIT\r\n"},
		{"smtp, mail refused", "type=smtp; mail=yes", []turn{{"", "220 mx\r\n"}, {"EHLO ", ehlo}, {mail, "530 use TLS\r\n"}}, false, "530 use TLS", "QUIT\r\n"},
		{"smtp, mail after STARTTLS", "type=smtp; tls=starttls; mail=yes", []turn{{"", "220 mx\r\n"}, {"EHLO ", ehlo}, {"STARTTLS\r\n", "220 go\r\n"}, {"", "TLS"}, {"EHLO ", ehlo}, {mail, "250 ok\r\n"}}, true, "220 mx", "QUIT\r\n"},
		{"smtps", "type=smtp; tls=yes", []turn{{"", "TLS"}, {"", "220 mx\r\n"}, {"EHLO ", ehlo}}, true, "220 mx", "QUIT\r\n"},

		{"imap", "type=imap", []turn{{"", "* OK ready\r\n"}}, true, "* OK ready", "a2 LOGOUT\r\n"},
		{"imap, known already", "type=imap", []turn{{"", "* PREAUTH ready\r\n"}}, true, "PREAUTH", "a2 LOGOUT\r\n"},
		{"imap, bye", "type=imap", []turn{{"", "* BYE too many\r\n"}}, false, `unexpected greeting "* BYE too many"`, ""},
		{"imap, OKAY", "type=imap", []turn{{"", "* OKAY\r\n"}}, false, "unexpected greeting", ""},
		{"imap, not expected", "type=imap; expect=Dovecot", []turn{{"", "* OK ready\r\n"}}, false, "expect", ""},
		{"imap, STARTTLS", "type=imap; tls=starttls", []turn{{"", "* OK ready\r\n"}, {"a1 STARTTLS\r\n", "* CAPABILITY IMAP4rev1\r\na1 OK go\r\n"}, {"", "TLS"}}, true, "* OK", "a2 LOGOUT\r\n"},
		{"imap, no STARTTLS", "type=imap; tls=starttls", []turn{{"", "* OK ready\r\n"}, {"a1 STARTTLS\r\n", "a1 BAD what\r\n"}}, false, "a1 BAD what", ""},
		{"imap, bye instead", "type=imap; tls=starttls", []turn{{"", "* OK ready\r\n"}, {"a1 STARTTLS\r\n", "* BYE\r\n"}}, false, "* BYE", ""},
		{"imap, injected", "type=imap; tls=starttls", []turn{{"", "* OK ready\r\n"}, {"a1 STARTTLS\r\n", "a1 OK go\r\n* OK\r\n"}, {"", "TLS"}}, false, "in plain text", ""},
		{"imaps", "type=imap; tls=yes", []turn{{"", "TLS"}, {"", "* OK ready\r\n"}}, true, "* OK", "a2 LOGOUT\r\n"},

		{"pop3", "type=pop3", []turn{{"", "+OK ready\r\n"}}, true, "+OK ready", "QUIT\r\n"},
		{"pop3, error", "type=pop3", []turn{{"", "-ERR locked\r\n"}}, false, `received "-ERR locked"`, ""},
		{"pop3, not expected", "type=pop3; expect=Dovecot", []turn{{"", "+OK ready\r\n"}}, false, "expect", ""},
		{"pop3, STLS", "type=pop3; tls=starttls", []turn{{"", "+OK ready\r\n"}, {"STLS\r\n", "+OK go\r\n"}, {"", "TLS"}}, true, "+OK", "QUIT\r\n"},
		{"pop3, no STLS", "type=pop3; tls=starttls", []turn{{"", "+OK ready\r\n"}, {"STLS\r\n", "-ERR no\r\n"}}, false, "-ERR no", ""},
		{"pop3s", "type=pop3; tls=yes", []turn{{"", "TLS"}, {"", "+OK ready\r\n"}}, true, "+OK", "QUIT\r\n"},
	}
	for _, at := range loopbacks(t) {
		for _, tt := range tests {
			last := make(chan string, 1)
			res := ask(t, target(t, serve(t, at, script(conf, tt.turns, last)), tt.check), plenty)
			if res.OK != tt.ok || !strings.Contains(res.Reason, tt.says) {
				t.Errorf("%s: Probe = %+v, want OK %t and reason %q", tt.name, res, tt.ok, tt.says)
			}
			if tt.last != "" {
				if got := await(t, last); got != tt.last {
					t.Errorf("%s: the probe's last line is %q, want %q", tt.name, got, tt.last)
				}
				if strings.Contains(tt.check, "tls=") != (res.CertDays == 100) {
					t.Errorf("%s: the certificate lasts for %d days", tt.name, res.CertDays)
				}
			}
		}
	}
}

func TestHeloName(t *testing.T) {
	for _, at := range loopbacks(t) {
		to := target(t, serve(t, at, block), "type=smtp")
		r := begin(t.Context(), to, false)
		c, err := r.dial(1)
		if err != nil {
			t.Fatal(err)
		}
		name, err := os.Hostname()
		if err != nil {
			t.Fatal(err)
		}
		want := "[127.0.0.1]"
		if at.Is6() {
			want = "[IPv6:::1]"
		}
		if got := literal(c); got != want {
			t.Errorf("%s, want %s", got, want)
		}
		if fitsHelo(name, to.Check) {
			want = name
		}
		if got := r.heloName(c); got != want {
			t.Errorf("a machine named %s sends %s, want %s", name, got, want)
		}
		r.t.ServerName = func() string { return "ns1.example.org" }
		if !fitsHelo(name, to.Check) {
			want = "ns1.example.org"
		}
		if got := r.heloName(c); got != want {
			t.Errorf("a machine named %s, which an NS record names, sends %s, want %s", name, got, want)
		}
		r.close()
	}
}

func TestTCP(t *testing.T) {
	tests := []struct {
		check, banner string
		ok            bool
		says          string
	}{
		{"type=tcp", "", true, "connected"},
		{"type=tcp; expect=SSH-2", "SSH-2.0-x\r\n", true, "banner SSH-2.0-x"},
		{"type=tcp; expect=SSH-2", "no\nSSH-2.0-x\r\n", false, `the banner "no" does not contain the expected text "SSH-2"`},
		{"type=tcp; expect=SSH-2", "SSH-2.0-x", true, "banner SSH-2.0-x"},
		{"type=tcp; expect=SSH-2", "no", false, `the banner "no" does not contain`},
		{"type=tcp; expect=SSH-2", "", false, "connection closed while waiting for the banner"},
		{"type=pop3", "+OK", true, "+OK"},
		{"type=imap", "* OK ready", true, "* OK ready"},
		{"type=smtp", "421 busy", false, `received "421 busy"`},
		{"type=tcp; expect=SSH-2", strings.Repeat("x", maxLine) + "SSH-2\n", false, "a line of more than 4096 bytes"},
	}
	for _, at := range loopbacks(t) {
		for _, tt := range tests {
			ap := serve(t, at, func(c net.Conn) { io.WriteString(c, tt.banner) })
			res := ask(t, target(t, ap, tt.check), plenty)
			if res.OK != tt.ok || !strings.Contains(res.Reason, tt.says) {
				t.Errorf("%s: banner %q gives %+v, want OK %t and reason %q", tt.check, tt.banner, res, tt.ok, tt.says)
			}
		}
	}
}

// A prompt has no line ending, and the server waits after it.
func TestPrompt(t *testing.T) {
	ap := serve(t, loopback4, func(c net.Conn) { io.WriteString(c, "login: "); block(c) })
	wantOK(t, Probe(t.Context(), target(t, ap, "type=tcp; expect=login:")), "banner login:")
}

// pausing starts a scheduled smtp probe of a server that pauses in its greeting, like postscreen,
// until resume is closed. It returns once the probe has outlived its timeout.
func pausing(t *testing.T, resume <-chan struct{}) (result <-chan Result, stop func()) {
	to := target(t, serve(t, loopback4, func(c net.Conn) {
		io.WriteString(c, "220-mx\r\n")
		<-resume
		script(nil, []turn{{"", "220 mx\r\n"}, {"EHLO ", "250 mx\r\n"}}, nil)(c)
	}), "type=smtp")
	results, overdue := make(chan Result, 1), make(chan struct{})
	s := NewSchedule(1)
	s.Add(&Task{Every: time.Hour, Timeout: 3 * time.Second, Report: func(Result, time.Time) {}, Probe: func(ctx context.Context) Result {
		context.AfterFunc(ctx, func() { close(overdue) })
		results <- Probe(ctx, to)
		return Result{}
	}})
	ctx, stop := context.WithCancel(t.Context())
	go s.Run(ctx)
	await(t, overdue)
	return results, stop
}

func TestGreetingPause(t *testing.T) {
	suite.Slow(t)
	t.Parallel()
	resume := make(chan struct{})
	result, stop := pausing(t, resume)
	defer stop()
	close(resume)
	wantOK(t, await(t, result), "220 mx")
}

func TestGreetingNeverEnds(t *testing.T) {
	suite.Slow(t)
	t.Parallel()
	resume := make(chan struct{})
	defer close(resume)
	result, stop := pausing(t, resume)
	defer stop()
	wantFail(t, await(t, result), "while waiting for the rest of the greeting")
}

func TestGreetingPauseIsCancelled(t *testing.T) {
	suite.Slow(t)
	t.Parallel()
	resume := make(chan struct{})
	defer close(resume)
	result, stop := pausing(t, resume)
	stop()
	if res := await(t, result); res.OK || res.RTT >= 3*time.Second+greetPause-time.Second {
		t.Errorf("a probe cancelled during the greeting = %+v, want a failure before the pause ends", res)
	}
}
