package lab

import (
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"geodns/tests/harness"
)

// mailPatience is how long a batch may make no progress. It is longer than any of the resolvers remembers a failure.
const mailPatience = 150 * time.Second

const mailRetryInterval = 2 * time.Second

// mailMessage is the history of one message, from the logs of all instances.
type mailMessage struct {
	recipient string
	sender    mailSender

	deferred  bool
	delivered bool
	bounced   bool
	// looped is set if an instance got the message twice. Between caches that disagree, it would
	// circle until it bounces for its number of hops.
	looped bool
	// holders lists the instances that the message was handed to.
	holders []*postfix
	// tried lists the addresses that any instance connected to for this message.
	tried []netip.Addr
	// unlogged counts for each instance how often it got the message, less the attempts that it has logged.
	// An instance may write its line after the next one has.
	unlogged map[*postfix]int
	// trouble is the latest reason to defer or bounce the message.
	trouble string
}

func (m *mailMessage) finished() bool { return m.delivered || m.bounced }
func (m *mailMessage) arrived() bool  { return m.delivered }
func (m *mailMessage) atOnce() bool   { return m.delivered && !m.deferred }

// atRest reports whether the first attempts of all instances are over and logged.
func (m *mailMessage) atRest() bool {
	for _, count := range m.unlogged {
		if count != 0 {
			return false
		}
	}
	return m.finished() || m.deferred
}

// touched reports whether a server tried to hand the message to one of the hosts.
func (m *mailMessage) touched(hosts []*host) bool {
	return slices.ContainsFunc(hosts, func(h *host) bool {
		return slices.ContainsFunc(h.addrs, func(addr netip.Addr) bool { return slices.Contains(m.tried, addr) })
	})
}

// mailBatch is the messages of one phase.
type mailBatch []*mailMessage

func (b mailBatch) where(matches func(*mailMessage) bool) mailBatch {
	return slices.DeleteFunc(slices.Clone(b), func(m *mailMessage) bool { return !matches(m) })
}

func (b mailBatch) all(matches func(*mailMessage) bool) bool { return len(b.where(matches)) == len(b) }

// outcome says what became of the messages.
func (b mailBatch) outcome() string {
	var atOnce, afterRepair, bounced, lost int
	for _, m := range b {
		switch {
		case m.bounced:
			bounced++
		case m.atOnce():
			atOnce++
		case m.delivered:
			afterRepair++
		default:
			lost++
		}
	}
	text := fmt.Sprintf("%d delivered at once, %d after the repair, %d bounced, %d lost or still queued",
		atOnce, afterRepair, bounced, lost)
	if missing := b.where(func(m *mailMessage) bool { return !m.arrived() }); len(missing) > 0 {
		text += fmt.Sprintf(", such as one from behind %s: %s", missing[0].sender.client.name, missing[0].trouble)
	}
	return text
}

// send shares n messages among the senders, and waits until each is delivered, bounced or deferred.
func (m *mailSystem) send(n int) mailBatch {
	m.r.Helper()
	var batch mailBatch
	shares := make([][]string, len(m.senders))
	for i := range n {
		turn := i % len(m.senders)
		sender := m.senders[turn]
		message := &mailMessage{recipient: m.newRecipient(), sender: sender, unlogged: map[*postfix]int{sender.postfix: 1}}
		m.messages[message.recipient] = message
		shares[turn] = append(shares[turn], message.recipient)
		batch = append(batch, message)
	}
	var submissions sync.WaitGroup
	for i, sender := range m.senders {
		submissions.Go(func() {
			if err := sender.submit(shares[i]); err != nil {
				m.r.Errorf("the sender behind %s refuses mail: %v\n%s", sender.client.name, err, sender.logTail())
			}
		})
	}
	submissions.Wait()
	if !m.awaitAll(batch, (*mailMessage).atRest, func() {}) {
		m.r.Fatalf("Postfix logged a result for %d messages, want all %d\n%s",
			len(batch.where((*mailMessage).atRest)), n, m.logTails())
	}
	return batch
}

// deliverQueued retries the deferred messages until none is left.
func (m *mailSystem) deliverQueued(batch mailBatch) {
	m.r.Helper()
	var lastFlush time.Time
	m.awaitAll(batch, (*mailMessage).finished, func() {
		if time.Since(lastFlush) < mailRetryInterval {
			return
		}
		for _, p := range m.instances {
			p.flush()
		}
		lastFlush = time.Now()
	})
}

// awaitAll reports whether all messages reach a state. It calls push while it waits, and gives up
// only when their number has stopped growing.
func (m *mailSystem) awaitAll(batch mailBatch, state func(*mailMessage) bool, push func()) bool {
	m.r.Helper()
	reached := 0
	progressed := func() bool {
		push()
		m.readLogs()
		before := reached
		reached = len(batch.where(state))
		return reached > before
	}
	for reached < len(batch) {
		if !harness.Within(mailPatience, 50*time.Millisecond, progressed) {
			return false
		}
	}
	return true
}

// readLogs adds the new log lines to the messages.
func (m *mailSystem) readLogs() {
	m.r.Helper()
	for _, p := range m.instances {
		attempts, err := p.log.read()
		m.r.must(err)
		for _, attempt := range attempts {
			m.note(p, attempt)
		}
	}
}

func (m *mailSystem) note(p *postfix, attempt postfixAttempt) {
	m.r.Helper()
	message := m.messages[attempt.recipient]
	if message == nil {
		m.r.Fatalf("Postfix logged a message that the test did not send: %s", attempt.recipient)
	}
	message.unlogged[p]--
	message.tried = append(message.tried, attempt.tried...)
	switch attempt.status {
	case postfixRelayed:
		next := m.instanceAt(attempt.tried[len(attempt.tried)-1])
		message.unlogged[next]++
		message.looped = message.looped || slices.Contains(message.holders, next)
		message.holders = append(message.holders, next)
	case postfixDelivered:
		message.delivered = true
	case postfixDeferred:
		message.deferred = true
		message.trouble = attempt.result
	case postfixBounced:
		message.bounced = true
		message.trouble = attempt.result
	default:
		m.r.Fatalf("Postfix logged an unknown status: %s", attempt.result)
	}
}

func (m *mailSystem) logTails() string {
	var text string
	for _, p := range m.instances {
		text += p.logTail()
	}
	return text
}

// The prefixes of the phases say what counts as a success.
const (
	mailAtOnce  = "at once: "
	mailArrived = "arrived: "
	// mailDirect messages are delivered without an attempt at a dead, slow or drained host.
	mailDirect = "direct: "
)

// count adds a row for each sender, with the messages that succeeded.
func (m *mailSystem) count(phase string, batch mailBatch, succeeded func(*mailMessage) bool) {
	for _, sender := range m.senders {
		own := batch.where(func(message *mailMessage) bool { return message.sender == sender })
		ok := len(own.where(succeeded))
		var note string
		if failed := own.where(func(message *mailMessage) bool { return !succeeded(message) }); len(failed) > 0 {
			note = failed[0].trouble
		}
		m.r.countWithNote(phase, sender.client.name, ok, len(own), note)
	}
}

// account counts a batch after the repair, and notes any harm.
func (m *mailSystem) account(phase string, batch mailBatch) {
	m.r.Helper()
	m.count(mailAtOnce+phase, batch, (*mailMessage).atOnce)
	m.count(mailArrived+phase, batch, (*mailMessage).arrived)
	if !batch.all((*mailMessage).arrived) {
		m.harm = append(m.harm, phase+": "+batch.outcome())
	}
	if looped := batch.where(func(message *mailMessage) bool { return message.looped }); len(looped) > 0 {
		m.harm = append(m.harm, fmt.Sprintf("%s: %d of %d came back to a server that had forwarded them", phase, len(looped), len(batch)))
	}
}
