package commandrelay

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"geodns/internal/cluster/fleet"
	"geodns/internal/cluster/role"
)

// ticket admits one command.
type ticket struct {
	number uint64
	issued time.Time
	used   bool
}

func (t ticket) expired() bool { return time.Since(t.issued) > patience }

// refusal returns why this server does not take such a command from another now, or nil.
func (r *Relay) refusal(l message) error {
	switch phase := r.o.Settings.Role().Phase; {
	case !r.fleet().RelayCommands:
		return errors.New(`its configuration has "relay-commands: false"; run the command there`)
	case r.detached.Load():
		return errors.New("it is being upgraded or restarted; try again")
	case !phase.Leads() && !l.ForDrill: // in the other phases, each command decides as it does for the control socket
		return fmt.Errorf("it does not act as the primary now (%s); try again, or see geodns status", phase)
	}
	return nil
}

// Detach refuses further commands, and waits for those in flight until ctx is done. r may be nil.
func (r *Relay) Detach(ctx context.Context) {
	if r == nil {
		return
	}
	r.detached.Store(true)
	for r.inFlight.Load() > 0 && ctx.Err() == nil {
		time.Sleep(time.Millisecond)
	}
}

// Reattach undoes Detach. r may be nil.
func (r *Relay) Reattach() {
	if r != nil {
		r.detached.Store(false)
	}
}

// offerTicket answers a request for a ticket. The secondary asks again if the answer is lost.
func (r *Relay) offerTicket(x exchange, ask message) {
	if err := r.refusal(ask); err != nil {
		_ = r.send(x, message{Kind: kindRefused, Why: err.Error()})
		return
	}
	_ = r.send(x, message{Kind: kindTicket, Ticket: r.issue(x)})
}

func (r *Relay) issue(x exchange) (number uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.tickets, func(_ exchange, t ticket) bool { return t.expired() })
	if _, issued := r.tickets[x]; !issued {
		r.tickets[x] = ticket{number: role.NewID(), issued: time.Now()}
	}
	return r.tickets[x].number
}

// redeem uses up a ticket, and reports whether it was valid.
func (r *Relay) redeem(x exchange, number uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	t := r.tickets[x]
	if t.number != number || t.used || t.expired() {
		return false
	}
	t.used = true
	r.tickets[x] = t
	return true
}

// serve carries out a command, and sends signs of life until it can send the result.
func (r *Relay) serve(ctx context.Context, x exchange, command message) {
	if !r.redeem(x, command.Ticket) {
		return // a refusal would say that nothing was done, but this may be a copy of a command that was
	}
	done := make(chan message, 1)
	go func() { done <- r.carryOut(ctx, x.server, command) }()
	for tick := time.Tick(repeatEvery); ; {
		select {
		case <-tick:
			_ = r.send(x, message{Kind: kindWorking, Ticket: command.Ticket}) // the next one repairs a loss
		case result := <-done:
			result.Ticket = command.Ticket
			if errors.Is(r.send(x, result), fleet.ErrDirectMessageTooLarge) { // after another error, the secondary reports the silence
				_ = r.send(x, message{Kind: kindTooLarge, Ticket: command.Ticket})
			}
			return
		}
	}
}

func (r *Relay) carryOut(ctx context.Context, from string, command message) message {
	r.inFlight.Add(1) // before the check, so that Detach misses no command
	defer r.inFlight.Add(-1)
	result := message{Kind: kindResult}
	err := r.refusal(command)
	switch {
	case err != nil:
	case command.ForDrill:
		result.Drill, err = r.o.Drills.ServeMember(ctx, from, command.Drill)
	default:
		result.Response, err = r.o.Handlers.ServeRelayed(ctx, from, command.Request, r.reloadObstacle(from, command.Commit))
	}
	if err != nil {
		return message{Kind: kindRefused, Why: err.Error()}
	}
	return result
}

// reloadObstacle returns an error unless a reload would load the commit that the operator sees on a secondary.
func (r *Relay) reloadObstacle(secondary, theirs string) error {
	if r.o.Settings.Role().Phase != role.Writing {
		return errors.New("it loads no zone files now; try again, or see geodns status")
	}
	self := r.fleet().Self
	switch own := r.commit(); {
	case own == "" || theirs == "":
		return fmt.Errorf("%s or %s has no git checkout, so their files may differ; run the command on %[1]s", self, secondary)
	case own != theirs:
		return fmt.Errorf("%s has commit %.12s, but %s has %.12s; run geodns pull on both, and then repeat the command",
			self, own, secondary, theirs)
	}
	return nil
}
