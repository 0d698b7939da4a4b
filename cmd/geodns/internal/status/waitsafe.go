package status

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/base/due"
	"geodns/internal/base/problem"
	"geodns/internal/cluster/role"
	"geodns/internal/control"
)

// steadyFor is how long the fleet must look well. A server that has just failed is still heard for role.HeardFor,
// and etcd's members are checked about as often.
const steadyFor = 2 * role.HeardFor

const waitSafeHelp = `With --wait-safe it only waits until one server of fleet.servers can be stopped: all
servers are heard and in sync, the primary accepts changes, and with fleet.etcd the fleet is
protected and a successor has pulled the primary's commit. If that takes too long, it prints
the reason and exits with 1. It also waits for a server that is still starting.`

// runWaitSafe implements status --wait-safe.
func runWaitSafe(cmd *cobra.Command, r *cli.Remote, limit string) error {
	wait, err := cli.ParseDuration(limit)
	if err != nil {
		return cli.Usagef("--wait-safe=%q is not a valid duration: use a value such as 90s or 10m", limit)
	}
	fetch := func(ctx context.Context) (control.Status, error) { return r.Server.Status(ctx, false) }
	s, err := awaitSafe(cmd.Context(), wait, fetch, func(why error) {
		if r.Output == "text" {
			term.Notef(cmd.ErrOrStderr(), "waiting: %v\n", why)
		}
	})
	return r.Show(cmd, s, err, func(w *term.Printer) { w.Printf("It is safe to stop one server.\n") })
}

// awaitSafe returns the first status that proves it safe to stop a server. It calls note with each new reason to wait.
// A fleet that looks well when the time is up still gets steadyFor to prove it.
func awaitSafe(
	ctx context.Context, wait time.Duration, fetch func(context.Context) (control.Status, error), note func(error),
) (control.Status, error) {
	end := time.Now().Add(wait)
	var wellSince time.Time
	noted := ""
	for {
		// The last question gets some time too, so that the result names a fact and not a timeout.
		request, cancel := context.WithTimeout(ctx, max(0, time.Until(end))+10*time.Second)
		s, why := fetch(request)
		cancel()
		switch refusal, refused := errors.AsType[*control.Refusal](why); {
		case refused && refusal.Status < http.StatusInternalServerError:
			return s, why
		case why == nil && s.Role == nil:
			return s, errors.New("--wait-safe requires fleet.servers, which this server does not have")
		case why == nil:
			why = fleetFault(&s)
		}

		if why != nil {
			wellSince = time.Time{}
		} else if wellSince.IsZero() {
			wellSince = time.Now()
		}
		// Every change puts the members out of sync for a moment, so that does not restart steadyFor.
		if why == nil && time.Since(wellSince) >= steadyFor {
			if why = cmp.Or(outOfSync(s.Role), noSuccessor(s.Role)); why == nil {
				return s, nil
			}
		}

		if why != nil && !time.Now().Before(end) {
			return s, fmt.Errorf("timed out, and it is not safe to stop a server: %w", why)
		}
		if why != nil && why.Error() != noted {
			noted = why.Error()
			note(why)
		}
		if !due.Sleep(ctx, cli.WaitPoll) {
			return s, ctx.Err()
		}
	}
}

// fleetFault returns why no server should be stopped, apart from outOfSync and noSuccessor, or nil. s has a Role.
func fleetFault(s *control.Status) error {
	r := s.Role
	switch {
	case s.Draining:
		return fmt.Errorf("%s is shutting down", r.Self)
	case s.Fleet != nil && len(s.Fleet.Stopped) > 0:
		return fmt.Errorf("%s was stopped, and is not back yet", s.Fleet.Stopped[0].Name)
	case r.Term == 0:
		return errors.New("there is no primary yet; run geodns promote on one server")
	case len(r.Servers) == 1:
		return fmt.Errorf("%s is the only server", r.Self)
	}
	for _, m := range r.Servers {
		switch {
		case !m.Heard:
			return fmt.Errorf("%s is not heard", m.Name)
		case m.Name == r.Primary && m.Phase != string(role.Writing):
			return fmt.Errorf("the primary %s does not accept changes", m.Name)
		case m.Name != r.Primary && m.Phase != string(role.Following):
			return fmt.Errorf("%s does not follow the primary %s", m.Name, r.Primary)
		}
	}
	if s.Fleet != nil {
		for _, x := range s.Fleet.Servers {
			if slices.Contains(x.Problems, control.FleetDeaf) {
				return fmt.Errorf("%s does not hear %s", x.Name, r.Self)
			}
		}
	}
	for _, p := range s.Problems {
		if slices.Contains([]problem.Code{problem.NotServing, problem.PrimaryWaiting, problem.StoreRefusesChanges}, p.Code) {
			return fmt.Errorf("%s: %s", r.Self, p.Text)
		}
	}
	if t := r.Takeover; t != nil && !t.Protected {
		return fmt.Errorf("the fleet is not protected: %s", t.WhyNot)
	}
	return nil
}

// outOfSync names a member that lacks the primary's zones or has keys to send, or returns nil.
func outOfSync(r *control.Role) error {
	for _, m := range r.Servers {
		if !m.InSync {
			return fmt.Errorf("%s is not in sync; see geodns status --peers on %s", m.Name, r.Primary)
		}
		if m.SendsKeys {
			return fmt.Errorf("%s has DNSSEC keys or states that another signer has not stored yet; "+
				"if that lasts, see the signers' logs, and check that TCP reaches the fleet's port", m.Name)
		}
	}
	return nil
}

// noSuccessor returns an error if a stopping primary could not hand over its role until a member has pulled. It hands over
// only with fleet.etcd, and only to a member with the same files. Other differences do not count, because it may take
// this very restart to end them.
func noSuccessor(r *control.Role) error {
	at := slices.IndexFunc(r.Servers, func(m control.RoleServer) bool { return m.Name == r.Primary })
	if r.Takeover == nil || at < 0 {
		return nil
	}
	primary := r.Servers[at]
	var reasons []string
	for _, m := range r.Servers {
		otherCommit := m.Commit != "" && primary.Commit != "" && m.Commit != primary.Commit
		switch {
		case m.Name == primary.Name:
		case m.Ready == control.ReadyYes:
			return nil
		case otherCommit:
			reasons = append(reasons, fmt.Sprintf("%s has commit %.8s, but %s has %.8s", m.Name, m.Commit, primary.Name, primary.Commit))
		}
	}
	if reasons == nil {
		return nil
	}
	const remedy = "wait for the next pull, or run geodns pull on each server"
	return fmt.Errorf("the primary %s could not hand over its role yet: %s; %s", primary.Name, strings.Join(reasons, "; "), remedy)
}
