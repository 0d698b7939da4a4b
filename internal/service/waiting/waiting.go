// Package waiting lets a member of fleet.servers drain and undrain while its primary is lost. Such a command acts on
// this server at once, and goes to the primary when there is one again. Package conditions holds the commands.
//
// Invariant: the primary gets only ordinary requests without --force, before any later command from this server.
// Commands with --local and requests to the API never come here.
package waiting

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/control"
	"geodns/internal/health"
	"geodns/internal/steer/conditions"
)

// lostAfter is how long the primary must be silent before a command stops allowing for a restart.
const lostAfter = 30 * time.Second

// Commands carries out commands on this server.
type Commands interface {
	Drain(control.DrainRequest) (control.DrainResult, error)
	Undrain(control.UndrainRequest) (control.DrainResult, error)
}

// Queue is a control.Relay that keeps the drains and undrains that another Relay cannot deliver.
type Queue struct {
	// Relay and Commands must be set before Run and Pass.
	control.Relay
	Commands Commands

	log        *slog.Logger
	conditions *conditions.SnapshotKeeper
	member     interface{ Role() *control.Role }
	changed    due.Signal
	outcomes   outcomes

	delivering sync.Mutex // keeps a command from changing the waiting ones while they are delivered
}

// New returns a Queue for the commands that wait in k.
func New(log *slog.Logger, k *conditions.SnapshotKeeper, member interface{ Role() *control.Role }) *Queue {
	q := &Queue{log: log, conditions: k, member: member, changed: due.NewSignal()}
	q.outcomes.accepted = map[health.Cancellation]uint64{}
	q.outcomes.kept = map[health.Drain]string{}
	q.outcomes.postponed = map[health.Drain]bool{}
	q.outcomes.dropped = map[health.Cancellation]dropping{}
	return q
}

// Pass implements control.Relay. If this server has carried out the command, primary is "".
func (q *Queue) Pass(ctx context.Context, req control.RelayedRequest) (primary string, res control.RelayedResponse, err error) {
	if strings.HasPrefix(req.URI, control.PathSwitchOff) {
		// geodns drain --wait gives up if the primary lacks the drain.
		if err := q.deliver(ctx, false); err != nil {
			return "", res, err
		}
	}
	changesDrains := req.Method == http.MethodPost && (req.URI == control.PathDrain || req.URI == control.PathUndrain)
	if !changesDrains {
		return q.Relay.Pass(ctx, req)
	}
	defer q.changed.Wake()
	primary, res, err = q.passInOrder(ctx, req)
	failure, ok := errors.AsType[*control.RelayError](err)
	if !ok || !failure.Unreachable || ctx.Err() != nil {
		return primary, res, err
	}
	return q.actHere(req, failure)
}

// passInOrder passes a command after those that wait.
func (q *Queue) passInOrder(ctx context.Context, req control.RelayedRequest) (primary string, res control.RelayedResponse, err error) {
	if r := q.member.Role(); r.Primary != "" && !r.Heard && time.Since(r.LastHeard) > lostAfter {
		return "", res, &control.RelayError{Text: "this server does not hear the primary, " + r.Primary, Unreachable: true}
	}
	if failure, ok := errors.AsType[*control.RelayError](q.deliver(ctx, false)); ok {
		return "", res, &control.RelayError{Text: failure.Text, Unreachable: failure.Unreachable} // this command was not sent
	}
	var o control.UndrainRequest
	if req.URI != control.PathUndrain || json.Unmarshal(req.Body, &o) != nil {
		return q.Relay.Pass(ctx, req)
	}
	withdrawn, found := q.withdraw(o)
	if !found {
		return q.Relay.Pass(ctx, req)
	}
	// Without such a drain, the primary would cancel a scheduled one, or that of a single name.
	isAlike := func(d control.Drain) bool { return d.Active && d.Owner == withdrawn.Drains[0].Owner }
	preview, err := q.previewUndrain(ctx, o)
	if err != nil || slices.ContainsFunc(preview.Drains, isAlike) {
		return q.Relay.Pass(ctx, req)
	}
	res.Status = http.StatusOK
	res.Body, err = json.Marshal(withdrawn)
	return "", res, err
}

// withdraw ends the postponed drains that an undrain is meant for, or they would reach the primary after it.
func (q *Queue) withdraw(o control.UndrainRequest) (result control.DrainResult, found bool) {
	q.delivering.Lock()
	defer q.delivering.Unlock()
	waiting := slices.DeleteFunc(q.conditions.Waiting().Drains, func(d health.Drain) bool { return !q.outcomes.isPostponed(d) })
	if len(waiting) == 0 {
		return result, false
	}
	preview := o
	preview.DryRun = true
	result, _ = q.Commands.Undrain(preview) // after an error, it lists no drains
	waiting = slices.DeleteFunc(waiting, func(d health.Drain) bool {
		return !slices.ContainsFunc(result.Drains, func(chosen control.Drain) bool { return chosen.Waiting && isSame(chosen, &d) })
	})
	if len(waiting) == 0 {
		return result, false
	}
	if !o.DryRun {
		q.conditions.DropWaiting(conditions.Waiting{Drains: waiting})
		q.log.Info("waiting drain cancelled", "event", "drain-cancelled", "name", waiting[0].Name, "zone", waiting[0].Zone)
	}
	result.Drains = slices.DeleteFunc(result.Drains, func(d control.Drain) bool { return !d.Waiting })
	result.DryRun = o.DryRun
	result.Primaries = nil // that would call the undrain local
	result.Primary = ""
	result.Withheld = nil
	return result, true
}

func isSame(shown control.Drain, d *health.Drain) bool {
	return shown.Name == d.Name && shown.Zone == d.Zone && shown.Owner == d.Owner && shown.From.Equal(d.From)
}

// actHere carries out a drain or undrain that has not reached the primary, or may not have.
func (q *Queue) actHere(req control.RelayedRequest, failure *control.RelayError) (primary string, res control.RelayedResponse, err error) {
	q.delivering.Lock()
	defer q.delivering.Unlock()
	result, err := q.carryOut(req, &control.Absence{Sent: failure.MayBeDone})
	switch {
	case failure.MayBeDone && (err != nil || result.Refused):
		return "", res, failure // the primary may have judged otherwise
	case err != nil:
		refusal, ok := errors.AsType[*control.Refusal](err)
		if !ok {
			refusal = &control.Refusal{Status: http.StatusBadRequest, Text: err.Error()}
		}
		res.Status = refusal.Status
		res.Body, err = json.Marshal(refusal)
	default:
		res.Status = http.StatusOK
		res.Body, err = json.Marshal(result)
	}
	return "", res, err
}

func (q *Queue) carryOut(req control.RelayedRequest, absence *control.Absence) (control.DrainResult, error) {
	d := json.NewDecoder(bytes.NewReader(req.Body))
	d.DisallowUnknownFields()
	if req.URI == control.PathDrain {
		o := control.DrainRequest{Absence: absence}
		if err := d.Decode(&o); err != nil {
			return control.DrainResult{}, err
		}
		return q.Commands.Drain(o)
	}
	o := control.UndrainRequest{Absence: absence}
	if err := d.Decode(&o); err != nil {
		return control.DrainResult{}, err
	}
	return q.Commands.Undrain(o)
}
