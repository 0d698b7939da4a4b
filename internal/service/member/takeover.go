package member

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/humanize"
	"geodns/internal/base/problem"
	"geodns/internal/cluster/builtinetcd"
	"geodns/internal/cluster/etcd"
	"geodns/internal/cluster/role"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
)

const (
	unprotectedAfter = 10 * time.Minute
	aloneAfter       = time.Minute
	manyTakeovers    = 3
	// takeoverWithin is how long a takeover may take before the status asks for a person.
	takeoverWithin = 20 * time.Second
)

// takeover owns the connection to etcd, and tells people whether the fleet is protected. It is nil without fleet.etcd.
type takeover struct {
	auto      *role.Auto
	client    *etcd.Client
	voter     *builtinetcd.Voter // nil unless etcd is built in
	diagnosis atomic.Pointer[etcd.Diagnosis]
	protected atomic.Pointer[time.Time] // when the fleet last was, or else when this server started
	store     storeProof
	// failingVoter is called only if there is a voter.
	failingVoter func() error
}

func (t *takeover) run(ctx context.Context) {
	for pause := time.Duration(0); due.Rest(ctx, pause); pause = role.RehearseEvery {
		if first := pause == 0; first || t.protection().WhyNot == nil {
			t.protected.Store(new(time.Now()))
		}
		t.diagnosis.Store(new(t.client.Diagnose(ctx)))
	}
}

func (t *takeover) lastDiagnosis() *etcd.Diagnosis {
	return cmp.Or(t.diagnosis.Load(), &etcd.Diagnosis{Fragile: errors.New("etcd's members have not been asked yet")})
}

// protection also considers etcd's own members, since a site usually takes one with it.
func (t *takeover) protection() role.Protection {
	p := t.auto.Protection()
	switch d := t.lastDiagnosis(); {
	case t.voter != nil && len(t.voter.Awaited()) > 0:
		p.WhyNot = notSetUp(t.voter.Awaited())
	case t.voter != nil && !p.EtcdAnswers:
		p.WhyNot = errors.New("this server reaches no majority of the servers that decide on a takeover")
	case p.WhyNot == nil && t.voter != nil:
		p.WhyNot = cmp.Or(d.Fragile, t.failingVoter())
	case p.WhyNot == nil:
		p.WhyNot = d.Fragile
	case p.EtcdAnswers:
		p.WhyNot = errors.Join(p.WhyNot, cmp.Or(d.Refusal, d.Fragile))
	}
	return p
}

// flaw implements role.Replica.Flaw.
func (t *takeover) flaw(clockErr error) role.Flaw {
	switch d := t.lastDiagnosis(); {
	case !t.store.proven():
		return role.FlawStore
	case !d.Answers || d.Refusal != nil:
		return role.FlawEtcd
	case clockErr != nil:
		return role.FlawClock
	case d.Fragile != nil:
		return role.FlawQuorum
	}
	return ""
}

// markUnable corrects the readiness of the members that would not take over by themselves. Once the primary is
// lost, readiness is about promotions by hand.
func (t *takeover) markUnable(r *control.Role) {
	if t == nil || !r.Heard {
		return
	}
	p := t.protection()
	for i := range r.Servers {
		if s := &r.Servers[i]; s.Ready == control.ReadyYes && p.Unable[s.Name] != "" {
			s.Ready = control.ReadyNo
			s.Why = "it " + p.Unable[s.Name] + "; see geodns status there"
		}
	}
}

// Close ends the connections to etcd.
func (m *Member) Close() {
	if m != nil && m.takeover != nil {
		m.takeover.auto.Close()
		m.takeover.voter.Close()
		m.takeover.client.Close()
	}
}

// Carry returns what the next process needs for fleet.etcd, or nil. The work from Start must have ended.
func (m *Member) Carry() *role.Carried {
	if m == nil || m.takeover == nil {
		return nil
	}
	return m.takeover.auto.Carry()
}

// BeginUpdate implements primary.Members.
func (m *Member) BeginUpdate(zone wire.Domain) (acknowledge func() error) {
	return m.takeover.auto.BeginUpdate(zone.String())
}

// Confirm implements transfer.Members.
func (m *Member) Confirm(request []byte) error {
	var r role.Request
	if m.takeover == nil {
		return errors.New("this server runs without fleet.etcd")
	} else if err := json.Unmarshal(request, &r); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(m.alive, role.LateAfter)
	defer cancel()
	return m.takeover.auto.Confirm(ctx, r)
}

func (t *takeover) status() *control.Takeover {
	if t == nil {
		return nil
	}
	p := t.protection()
	s := &control.Takeover{
		BuiltIn: t.voter != nil, Etcd: p.EtcdAnswers, Set: p.Set, Protected: p.WhyNot == nil, Alone: !p.AloneSince.IsZero(),
		Awaited: append([]string{}, p.Awaited...), Takeovers: p.Takeovers, EtcdRefuses: t.lastDiagnosis().Refusal != nil,
	}
	if p.WhyNot != nil {
		s.WhyNot = oneLine(p.WhyNot)
	}
	return s
}

// problems returns the problems of the role as they are with fleet.etcd, and adds its own.
func (t *takeover) problems(r *control.Role, ofRole []problem.Problem) []problem.Problem {
	if t == nil {
		return ofRole
	}
	p := t.protection()
	for i := range ofRole {
		explainWait(&ofRole[i], p.Obstacle, time.Since(r.LastHeard))
		t.explainFounding(&ofRole[i])
	}
	unprotected := time.Since(*cmp.Or(t.protected.Load(), new(time.Now())))
	ofEtcd := t.lastDiagnosis().Problems
	if t.voter != nil {
		ofEtcd = t.voter.Problems()
	}
	return slices.Concat(ofRole, ofEtcd, protectionProblems(p, r, unprotected, t.voter != nil))
}

// explainWait says why no server has taken over.
func explainWait(p *problem.Problem, obstacle error, silence time.Duration) {
	const lastResort = "repair that, and changes resume; only if you cannot, and accept that updates may be lost, run"
	switch {
	case p.Code == problem.PrimaryWaiting && obstacle != nil:
		p.Text = "this primary makes no changes until it has a new term: " + oneLine(obstacle)
		*p = p.Advise(lastResort, "geodns promote --force")
	case p.Code == problem.PrimarySilent && obstacle != nil:
		p.Text += ", and this server cannot take over: " + oneLine(obstacle)
		*p = p.Advise(lastResort, "geodns promote --force")
	case p.Code == problem.PrimarySilent && silence < takeoverWithin:
		p.Remedy, p.Command = "wait a few seconds for another server to take over", ""
	}
}

// protectionProblems lists the risks that have lasted long enough to need a person.
func protectionProblems(p role.Protection, r *control.Role, unprotected time.Duration, builtIn bool) (list []problem.Problem) {
	diagnose, command := "to find the cause, run", "geodns check --etcd"
	if builtIn {
		diagnose, command = "to find the cause, on each server, run", "geodns status"
	}
	if p.Stalled && p.WhyNot != nil {
		list = append(list, problem.Problem{
			Code: problem.PrimaryWaiting,
			Text: "updates fail while this primary waits for " + strings.Join(append(p.Awaited, "etcd"), " or ") + ": " + oneLine(p.WhyNot),
		}.Advise(diagnose, command))
	}
	if alone := time.Since(p.AloneSince); !p.AloneSince.IsZero() && alone >= aloneAfter {
		list = append(list, problem.Problem{
			Code:   problem.PrimaryAlone,
			Text:   fmt.Sprintf("this primary has had no standby for %s, so it may have the only copy of acknowledged updates", humanize.Age(alone)),
			Remedy: "start or reconnect another server with fleet.etcd",
		})
	}
	if p.WhyNot != nil && unprotected >= unprotectedAfter {
		list = append(list, problem.Problem{
			Code: problem.Unprotected,
			Text: fmt.Sprintf("the fleet has not been protected for %s: %s", humanize.Age(unprotected), oneLine(p.WhyNot)),
		}.Advise("another fault can stop changes; "+diagnose, command))
	}
	if p.Loss != nil {
		force := strings.Join(append([]string{"geodns reload --force"}, r.LocalFlags()...), " ")
		list = append(list, problem.Problem{
			Code: problem.UpdatesUnrecovered,
			Text: fmt.Sprintf("%s came back with an empty or older store at %s, so the updates that it had acknowledged without a standby are lost",
				p.Loss.Member, p.Loss.At.UTC().Format(time.RFC3339)),
		}.Advise("repeat those updates; then, to end this warning, run", force))
	}
	if p.Takeovers >= manyTakeovers {
		remedy := "check the disks and the network to etcd"
		if builtIn {
			remedy = "check the former primaries for crashes and slow disks, and check the network between the name servers"
		}
		list = append(list, problem.Problem{
			Code: problem.ManyTakeovers, Text: fmt.Sprintf("there have been %d takeovers in the last hour", p.Takeovers),
			Remedy: "unless you know why, " + remedy,
		})
	}
	return list
}
