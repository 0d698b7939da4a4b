package probe

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"geodns/internal/dns/steertxt"
)

// greetPause is how long Postfix's postscreen pauses in its greeting by default
// (postscreen_greet_wait). It lets a client skip the pause for a day, but only one that has waited.
const greetPause = 6 * time.Second

// SMTP reads the greeting, sends EHLO and upgrades to TLS if the check requires it (RFC 5321 3.1,
// RFC 3207). With mail=yes, it then begins a mail transaction.
func (r *attempt) SMTP() (string, error) {
	d, err := r.openDialog()
	if err != nil {
		return "", err
	}
	greeting, cancel, err := r.smtpGreeting(d)
	defer cancel()
	if err == nil {
		err = d.expect(greeting)
	}
	if err != nil {
		return "", err
	}
	ehlo := "EHLO " + r.heloName(d.c)
	reply, err := d.command(ehlo, "250", "waiting for the reply to EHLO")
	// RFC 5321 3.2: fall back to HELO if the server does not know EHLO.
	unknownCommand := strings.HasPrefix(reply, "500") || strings.HasPrefix(reply, "502")
	if unknownCommand && r.c.TLS != steertxt.TLSStart { // STARTTLS needs EHLO
		_, err = d.command("HELO "+r.heloName(d.c), "250", "waiting for the reply to HELO")
	}
	if err != nil {
		return "", err
	}
	if r.c.TLS == steertxt.TLSStart {
		if err := d.upgradeSMTP(ehlo); err != nil {
			return "", err
		}
	}
	// This precedes the optional STARTTLS, so that all probes of a check ask the same question.
	if r.c.Mail {
		if err := d.offerMail(); err != nil {
			return "", err
		}
	}
	if r.c.TriesTLS {
		r.recordRTT()                 // the probe has passed, whatever follows
		defer r.extend(r.c.Timeout)() // a slow greeting must not look like a lack of TLS
		if d.upgradeSMTP(ehlo) != nil {
			r.res.Grade = NoTLS
			r.noHoldReason = "STARTTLS has failed"
		}
	}
	// This follows STARTTLS, which some servers require first. After a failed handshake, the session is of no use.
	if r.c.TriesMail && r.res.Grade != NoTLS {
		r.recordRTT()
		defer r.extend(r.c.Timeout)()
		r.res.Mail = d.tryMail()
	}
	d.logout("QUIT")
	return greeting, nil
}

// offerMail begins a mail transaction with the null sender, and abandons it.
func (d *dialog) offerMail() error {
	reply, err := d.command(mailFrom, "250", awaitingMail)
	if refused := err != nil && reply != ""; refused {
		_ = d.send("QUIT", "logging out") // fail2ban can count lost connections
		d.awaitFarewell()
	}
	if err != nil {
		return err
	}
	// Otherwise QUIT follows at once, and aborts the transaction (RFC 5321 4.1.1.10).
	if d.r.hold || d.r.c.TriesTLS {
		_, err = d.command("RSET", "250", "waiting for the reply to RSET")
	}
	return err
}

// upgradeSMTP switches a session to TLS.
func (d *dialog) upgradeSMTP(ehlo string) error {
	if _, err := d.command("STARTTLS", "220", "waiting for the reply to STARTTLS"); err != nil {
		return err
	}
	if err := d.startTLS(); err != nil {
		return err
	}
	// RFC 3207 4.2: the session state is reset after the handshake.
	_, err := d.command(ehlo, "250", "waiting for the reply to EHLO over TLS")
	return err
}

// smtpGreeting reads the greeting. If it has several lines, as that of postscreen does, the probe gets
// greetPause more time. Call cancel when the probe ends, to release the new deadline.
func (r *attempt) smtpGreeting(d *dialog) (greeting string, cancel func(), err error) {
	const doing = "waiting for the greeting"
	cancel = func() {}
	r.listenFor(doing)
	start, err := d.br.Peek(len("220-"))
	if err != nil && len(start) == 0 {
		return "", cancel, r.failed(doing, err)
	}
	if string(start) != "220-" {
		greeting, err = d.command("", "220", doing)
		return greeting, cancel, err
	}
	cancel = r.extend(greetPause)
	greeting, err = d.command("", "220", "waiting for the rest of the greeting")
	if timedOut(err) {
		err = fmt.Errorf("%w; if postscreen pauses for over %s, raise timeout=", err, greetPause)
	}
	return greeting, cancel, err
}

// command sends line unless it is empty, verifies the code of the reply's last line, and returns
// the whole reply.
func (d *dialog) command(line, code, doing string) (string, error) {
	if line != "" {
		if err := d.send(line, doing); err != nil {
			return "", err
		}
	}
	var lines []string
	for {
		l, err := d.line(doing)
		if err != nil {
			return "", err
		}
		lines = append(lines, l)
		// RFC 5321 4.2.1: all lines of a reply but the last have a hyphen after
		// the code.
		hasCode := len(l) >= 3 && strings.Trim(l[:3], "0123456789") == ""
		continues := len(l) > 3 && l[3] == '-'
		isLast := len(l) == 3 || (len(l) > 3 && l[3] == ' ')
		if !hasCode || (!continues && !isLast) {
			return "", fmt.Errorf("invalid SMTP reply %q while %s", l, doing)
		}
		if continues {
			continue
		}
		if l[:3] != code {
			err = fmt.Errorf("received %q while %s", l, doing)
		}
		if transient := l[0] == '4'; transient { // RFC 5321 4.2.1
			err = &describedError{err.Error(), errShed}
		}
		return strings.Join(lines, " "), err
	}
}

func (r *attempt) heloName(c net.Conn) string {
	if r.c.Helo != "" {
		return r.c.Helo
	}
	if name, err := os.Hostname(); err == nil && fitsHelo(name, r.c) {
		return name
	}
	// Some servers delay a client that gives only its address.
	if r.t.ServerName != nil {
		if name := r.t.ServerName(); fitsHelo(name, r.c) {
			return name
		}
	}
	return literal(c)
}

// fitsHelo reports whether a check may send this machine's name in EHLO. Strict servers refuse a name
// without a domain (RFC 5321 2.3.5), and fail2ban then blocks the name server.
func fitsHelo(name string, c *steertxt.Check) bool {
	name = strings.ToLower(name)
	if name == "" || strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789.-") != "" {
		return false
	}
	labels := strings.Split(name, ".")
	top := labels[len(labels)-1]
	hasDomain := len(labels) > 1 && top != "local" && top != "localdomain" && strings.Trim(top, "0123456789") != ""
	return !c.SendsFullHelo() || (hasDomain && !slices.Contains(labels, ""))
}

// literal formats the local address as an SMTP address literal, for use in EHLO when there is no
// hostname (RFC 5321 4.1.3).
func literal(c net.Conn) string {
	ap, err := netip.ParseAddrPort(c.LocalAddr().String())
	if err != nil {
		return "localhost"
	}
	a := ap.Addr().Unmap().WithZone("")
	if a.Is4() {
		return "[" + a.String() + "]"
	}
	return "[IPv6:" + a.String() + "]"
}
