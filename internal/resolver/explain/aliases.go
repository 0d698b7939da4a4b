package explain

import (
	"slices"
	"strings"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/dns/alias"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/resolver"
)

// Alias describes where a name with ALIAS records has its addresses from.
type Alias struct {
	Name string `json:"name"`
	// PolicyFrom is the name whose policy it has copied, or empty.
	PolicyFrom string      `json:"policy-from,omitempty"`
	Hosts      []AliasHost `json:"hosts"`
}

// AliasHost is a host that gives addresses to an alias.
type AliasHost struct {
	// Path leads from the target of the ALIAS to the host.
	Path []string `json:"path"`
	// Addresses is empty for an outside host in offline mode.
	Addresses []string `json:"addresses"`
	Outside   bool     `json:"outside"`
	// Kept is true if the host has never had an address, so that Addresses are the name's earlier ones.
	Kept bool `json:"kept"`
	// Confirmed is when this server's resolver last answered, and Error why it has given no address since.
	Confirmed time.Time `json:"confirmed,omitzero"`
	Error     string    `json:"error,omitempty"`
	// Note says where the addresses come from, and how old they are.
	Note string `json:"note"`
	// InServiceOf is the steered name whose addresses in service other software gets, or empty. Service says why it lacks some.
	InServiceOf string   `json:"in-service-of,omitempty"`
	Service     []string `json:"service,omitempty"`
}

// aliases describes the aliases among the names on the query's path.
func (e *explainer) aliases() (list []Alias) {
	for i := range e.trace.Path {
		step := &e.trace.Path[i]
		if step.Found == resolver.FoundNothing {
			continue
		}
		found, copies := alias.Notes(e.trace.Zone.Zone, step.Node.Rel())
		if found == nil {
			continue
		}
		a := Alias{Name: wire.Domain(step.At).String()}
		if copies != nil {
			a.PolicyFrom = copies[0].From.String()
		}
		for i := range found {
			a.Hosts = append(a.Hosts, e.aliasHost(&found[i], alias.IsNarrowed(e.trace.Zone.Zone, step.Node.Rel())))
		}
		list = append(list, a)
	}
	return list
}

func (e *explainer) aliasHost(f *steertxt.Found, isNarrowed bool) AliasHost {
	h := AliasHost{Addresses: []string{}, Outside: f.Outside, Kept: f.Pending && f.Addrs != nil}
	for _, name := range f.Path {
		h.Path = append(h.Path, name.String())
	}
	if f.Outside && slices.ContainsFunc(f.Addrs, alias.IsStandIn) {
		e.standIns = append(e.standIns, f.Host())
		h.Note = "only a running server looks it up"
		return h
	}
	addrs := f.Published()
	if isNarrowed {
		addrs = f.Addrs
	}
	for _, a := range addrs {
		h.Addresses = append(h.Addresses, a.String())
	}
	here := false
	if f.Outside && e.asked.LookedUp != nil && !e.trace.Zone.Steering.Copy {
		h.Confirmed, h.Error, here = e.asked.LookedUp(f.Host())
	}
	switch {
	case !f.Outside:
		h.Note = "read from its zone"
	case !here:
		h.Note = "looked up by the primary"
	case h.Confirmed.IsZero():
		h.Note = "not confirmed by this server yet"
	default:
		h.Note = "looked up " + humanize.Age(time.Since(h.Confirmed)) + " ago"
	}
	if h.Error == "" && !f.Gone.IsZero() {
		h.Error = "it has had no address since " + f.Gone.UTC().Format(time.RFC3339)
	}
	if f.Steered != "" {
		e.describeService(f, &h)
	}
	return h
}

// nameStandIns shows each of the hosts in place of the addresses that stand for it.
func (r *Report) nameStandIns(hosts []wire.Domain) {
	if hosts == nil {
		return
	}
	names := alias.Namer(hosts)
	for i := range r.Answer.Answer {
		r.Answer.Answer[i].Data = names.Replace(r.Answer.Answer[i].Data)
	}
	for _, c := range r.Choices {
		for _, step := range c.Steps {
			for _, items := range [...][]Item{step.In, step.Out} {
				for i := range items {
					it := &items[i]
					it.Name = names.Replace(it.Name)
					it.Why = names.Replace(it.Why)
					it.After = names.Replace(it.After)
				}
			}
		}
	}
}

func (a *Alias) branch() branch {
	b := branch{key: "alias", text: a.Name}
	if a.PolicyFrom != "" {
		b.text += ", with the policy of " + a.PolicyFrom
	}
	for _, h := range a.Hosts {
		line := branch{key: "target", text: strings.Join(h.Path, " -> ") + ": "}
		if len(h.Addresses) > 0 {
			line.text += strings.Join(h.Addresses, " ") + "; "
		}
		if h.Kept {
			line.text += "these are the name's earlier addresses; "
		}
		line.text += h.Note
		if h.Error != "" {
			line.add(branch{key: "error", text: h.Error, style: yellow})
		}
		for _, text := range h.Service {
			line.add(branch{key: "service", text: text, style: yellow})
		}
		b.add(line)
	}
	return b
}
