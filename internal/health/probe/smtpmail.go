package probe

import "strings"

const (
	mailFrom     = "MAIL FROM:<>"
	awaitingMail = "waiting for the reply to MAIL FROM"
)

// MailReply is what a mail server made of a probe's MAIL.
type MailReply struct {
	Outcome MailOutcome
	Reason  string // one printable line; "" if the server accepted
}

// MailOutcome sorts the replies to MAIL by whom they concern.
type MailOutcome uint8

// Values of MailOutcome.
const (
	MailAccepted MailOutcome = iota
	// MailFull means that the server has no room for anyone's mail.
	MailFull
	// MailFailed is a local error, such as a dead mail filter. Some servers reply the same to greylist a client.
	MailFailed
	// MailRefused says nothing about other senders. The server may limit this client, or require a login.
	MailRefused
	// MailSlow means that no reply came in time. The server may be overloaded, or delay only this client.
	MailSlow
)

// tryMail begins a mail transaction with the null sender, which the logout aborts. No reply fails the probe.
func (d *dialog) tryMail() *MailReply {
	reply, err := d.command(mailFrom, "250", awaitingMail)
	if d.r.hold && (err != nil || !d.reset()) {
		d.r.noHoldReason = "MAIL has failed" // the server may be about to disconnect
	}
	if err == nil {
		return &MailReply{Outcome: MailAccepted}
	}
	if timedOut(err) {
		return &MailReply{Outcome: MailSlow, Reason: clean(err.Error())}
	}
	return &MailReply{Outcome: sortMailFailure(reply), Reason: clean(err.Error())}
}

// reset aborts a mail transaction, and reports whether the server has agreed.
func (d *dialog) reset() bool {
	_, err := d.command("RSET", "250", "waiting for the reply to RSET")
	return err == nil
}

// sortMailFailure sorts a reply other than 250, or "" for none, by its code (RFC 5321 4.2.3) and status (RFC 3463 3).
func sortMailFailure(reply string) MailOutcome {
	code := reply[:min(len(reply), len("452"))]
	status := strings.TrimLeft(reply[len(code):], " -")
	byPolicy := strings.HasPrefix(status, "4.7.")
	switch {
	case code == "452" && !byPolicy, strings.HasPrefix(status, "4.3.1 "):
		return MailFull
	case code == "451": // Postfix gives a dead milter the status 4.7.1
		return MailFailed
	}
	return MailRefused
}
