package monitor

import (
	"log/slog"
	"time"

	"geodns/internal/health"
	"geodns/internal/health/probe"
)

// Some probes of a mail server also send MAIL, to find a full queue. Healthy servers count, limit or refuse that
// command, so it is sent seldom, only where an answer can lack a second address, and never changes a verdict.

// The pauses between two MAIL commands, in intervals of the check.
const (
	mailPause = 5
	// The pause doubles up to deferringPause while mail is deferred, because Postfix mails its postmaster about each session.
	deferringPause = 40
	// refusedPause outlasts greylisting, and the ten minutes in which fail2ban counts refusals.
	refusedPause = 110
)

const (
	// maxRefusals in a row end the MAIL commands. A server that has once accepted one gets another after rareMailPause.
	maxRefusals   = 3
	rareMailPause = 24 * time.Hour
	// lastingFailures is how many local errors in a row are reported. A rate limit causes fewer.
	lastingFailures = 3
)

// mailState is what a mail server has replied to MAIL.
type mailState struct {
	dueAt    time.Time
	accepted bool // at least once
	// deferrals and refusals count the replies in a row. Only deferrals concern other senders.
	deferrals, refusals int
	// timeouts counts the MAIL commands without a reply, since the server last accepted or deferred one.
	timeouts int
	last     probe.MailReply
}

// mail returns the state of the target's mail server, which its names share.
func (t *target) mail() *mailState {
	if group := t.turn.probeGroup; group != nil {
		return &group.mail
	}
	return &t.standing.mail
}

func (t *target) mayTryMail() bool { return t.check.MayTryMail() }

// needsMail reports whether some policy would use the replies to MAIL.
func (t *target) needsMail() bool {
	for c := range t.standing.cohorts {
		if c.triesMail {
			return true
		}
	}
	return false
}

// takeMailTurn reports whether the probe that begins now sends MAIL.
func (t *target) takeMailTurn(now time.Time) bool {
	// A slow reply must not delay a first verdict, nor the probes of a failing server.
	if !t.mayTryMail() || !t.last.OK || !t.needsMail() {
		return false
	}
	s := t.mail()
	neverAccepts := s.refusals >= maxRefusals && !s.accepted
	if neverAccepts || now.Before(s.dueAt) {
		return false
	}
	s.pause(mailPause, t.check.Every, now) // also for the other names, while this probe is in flight
	return true
}

// pause skips MAIL for some intervals. Half an interval less allows for the jitter of probes.
func (s *mailState) pause(intervals int, every time.Duration, now time.Time) {
	s.dueAt = now.Add(time.Duration(intervals)*every - every/2)
}

// noteMail records a reply to MAIL, which is nil if the probe sent none.
func (t *target) noteMail(log *slog.Logger, reply *probe.MailReply, now time.Time) {
	if reply == nil {
		return
	}
	s := t.mail()
	if reply.Outcome == probe.MailSlow && s.excuseTimeout(t.check.Every, now) {
		return
	}
	wasDeferring := s.deferrals > 0
	s.note(reply, t.check.Every, now)
	log = log.With("address", t.key.Node(), "check", t.name, "zone", t.zone)
	switch {
	case s.deferrals == 1:
		log.Info("mail server defers mail: senders also get the next server, if there is one", "event", "mail-deferred", "reason", reply.Reason)
	case s.deferrals == 0 && wasDeferring:
		log.Info("mail server no longer defers mail", "event", "mail-deferred-ended")
	case s.refusals == maxRefusals:
		log.Info("mail server refuses the probes' MAIL command: a full queue there will not be noticed", "event", "mail-refused", "reason", reply.Reason)
	}
}

// backOff skips MAIL for twice as long after each failure in a row.
func (s *mailState) backOff(earlierFailures int, every time.Duration, now time.Time) {
	s.pause(min(mailPause<<min(earlierFailures, 8), deferringPause), every, now)
}

// excuseTimeout records a MAIL without a reply, and reports whether it is no refusal. A server that is short of room
// may delay MAIL before it defers it. But one that has never accepted or deferred MAIL may always delay this client.
func (s *mailState) excuseTimeout(every time.Duration, now time.Time) bool {
	if hasReplied := s.accepted || s.deferrals > 0; !hasReplied && s.timeouts > 0 {
		return false
	}
	s.backOff(s.timeouts, every, now)
	s.timeouts++
	return true
}

func (s *mailState) note(reply *probe.MailReply, every time.Duration, now time.Time) {
	s.last = *reply
	switch {
	case reply.Outcome == probe.MailAccepted:
		s.accepted = true
		s.deferrals, s.refusals, s.timeouts = 0, 0, 0
	// A server that has never accepted MAIL may greylist it with the code of a local error.
	case reply.Outcome == probe.MailFull, reply.Outcome == probe.MailFailed && s.accepted:
		s.backOff(s.deferrals, every, now)
		s.deferrals++
		s.refusals, s.timeouts = 0, 0
	default:
		s.deferrals = 0
		s.refusals++
		s.pause(refusedPause, every, now)
		if s.refusals >= maxRefusals {
			s.dueAt = now.Add(rareMailPause)
		}
	}
}

// defersMail reports whether this server's last MAIL was deferred, and another will be sent.
func (t *target) defersMail() bool { return t.mayTryMail() && t.mail().deferrals > 0 && t.needsMail() }

// deferringBallot never votes against the sign, because the other servers' last MAIL may be older.
func (t *target) deferringBallot(time.Time) health.State {
	if t.defersMail() {
		return health.Up
	}
	return health.Unknown
}

// describeDeferring returns the fault for the status, or "" unless it surely concerns all senders.
func (t *target) describeDeferring() string {
	s := t.mail()
	if !t.defersMail() || (s.last.Outcome != probe.MailFull && s.deferrals < lastingFailures) {
		return ""
	}
	return "it defers mail, so senders also get the next server, if there is one: " + s.last.Reason
}
