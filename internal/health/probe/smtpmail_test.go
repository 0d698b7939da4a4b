package probe

import (
	"bufio"
	"context"
	"io"
	"net"
	"testing"
	"time"
)

func TestNoReplyToATriedMailFailsTheProbe(t *testing.T) {
	conf := newAuthority(t).config(t, 24*time.Hour)
	greeted := []turn{{"", "220 mx\r\n"}, {"EHLO ", "250-mx\r\n250 STARTTLS\r\n"}}
	secured := append(greeted[:2:2], turn{"STARTTLS\r\n", "220 go\r\n"}, turn{"", "TLS"}, greeted[1])
	for reply, want := range map[string]MailOutcome{
		"250 2.1.0 Ok":                                 MailAccepted,
		"452 4.3.1 Insufficient system storage":        MailFull,
		"452 Space shortage":                           MailFull,
		"421 4.3.1 No room":                            MailFull,
		"451 4.7.1 Service unavailable":                MailFailed,
		"450 4.7.1 Too much mail from 192.0.2.53":      MailRefused,
		"452 4.7.0 Too many messages from this client": MailRefused,
		"530 5.7.0 Must issue a STARTTLS command":      MailRefused,
		"530 5.7.0 Authentication required":            MailRefused,
		"nonsense":                                     MailRefused,
	} {
		for _, triesTLS := range []bool{false, true} {
			turns := greeted
			if triesTLS {
				turns = secured
			}
			last := make(chan string, 1)
			turns = append(turns[:len(turns):len(turns)], turn{mailFrom + "\r\n", reply + "\r\n"})
			to := target(t, serve(t, loopbacks(t)[0], script(conf, turns, last)), "type=smtp")
			to.Check.TriesMail, to.Check.TriesTLS = true, triesTLS
			if res := ask(t, to, plenty); !res.OK || res.Mail == nil || res.Mail.Outcome != want {
				t.Errorf("%s, with TLS %t: Probe = %+v with %+v, want a success with the outcome %d", reply, triesTLS, res, res.Mail, want)
			}
			if got := await(t, last); got != "QUIT\r\n" {
				t.Errorf("%s: the probe's last line is %q, want QUIT", reply, got)
			}
		}
	}
}

func TestProbePassesIfATriedMailGetsNoReply(t *testing.T) {
	turns := []turn{{"", "220 mx\r\n"}, {"EHLO ", "250 mx\r\n"}} // the server then reads one line, and disconnects
	to := target(t, serve(t, loopbacks(t)[0], script(nil, turns, nil)), "type=smtp")
	to.Check.TriesMail = true
	if res := ask(t, to, plenty); !res.OK || res.Mail == nil || res.Mail.Outcome != MailRefused {
		t.Errorf("Probe = %+v with %+v, want a success with a refused MAIL", res, res.Mail)
	}
}

func TestSlowReplyToMailIsNoRefusal(t *testing.T) {
	ctx, timeOut := context.WithCancel(t.Context())
	defer timeOut()
	silentAtMail := func(c net.Conn) {
		lines := bufio.NewScanner(c)
		for _, reply := range []string{"220 mx\r\n", "250 mx\r\n"} {
			io.WriteString(c, reply)
			lines.Scan()
		}
		timeOut()
		lines.Scan()
	}
	to := target(t, serve(t, loopback4, silentAtMail), "type=smtp")
	to.Check.TriesMail = true
	if res := askUntil(ctx, t, to); !res.OK || res.Mail == nil || res.Mail.Outcome != MailSlow {
		t.Errorf("Probe = %+v with %+v, want a success with a slow MAIL", res, res.Mail)
	}
}
