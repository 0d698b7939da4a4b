package overview

import (
	"cmp"
	"slices"
	"strings"

	"geodns/internal/base/plain"
	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/internal/dns/zonefile"
)

// This file covers the primary of fleet.servers.

// hasOwnIncident reports whether noPrimary describes a problem.
func hasOwnIncident(p problem.Problem) bool {
	return slices.Contains([]problem.Code{problem.NoPrimary, problem.PrimarySilent, problem.PrimaryWaiting}, p.Code)
}

// noPrimary reports why no server accepts changes.
func noPrimary(s *survey) []control.Incident {
	problems, r := where(s.Status.Problems, hasOwnIncident), s.Status.Role
	if len(problems) == 0 || r == nil {
		return nil
	}
	x := control.Incident{Kind: kindPrimary}
	answers := users("Not by itself.", "Queries are answered, but zones cannot be changed.")
	switch p := problems[0]; p.Code {
	case problem.NoPrimary:
		x.Headline = "There is no primary yet. This fleet waits for geodns promote."
		x.Advice = []control.Advice{
			users("Yes, if a zone is delegated here.", "A new server has no zones until there is a primary."),
			todo("Choose the primary.",
				"If another server is the primary already, repair the link to it. Otherwise run this on one server:",
				s.CLI.Command("promote")),
		}
		if r.Takeover != nil && r.Takeover.BuiltIn {
			x.Headline = "There is no primary yet. This fleet waits until all its servers hear each other."
			x.Advice[1] = todo(sentence(p.Remedy), "")
		}
	case problem.PrimaryWaiting:
		x.Headline, x.Since = "Changes on this primary are waiting.", r.Since
		x.Advice = []control.Advice{answers, done("It waits.", sentence(p.Text)), todo(sentence(p.Remedy), "")}
	default:
		x.Headline, x.Since = "The primary is lost: "+r.Primary+" is silent.", r.LastHeard
		x.Subjects, x.Runbook = []string{r.Primary}, lostPrimary
		x.Advice = []control.Advice{answers, done("It serves its copies.", "It never promotes a server by itself."), promoteAdvice(s)}
		if r.Takeover != nil {
			x.Advice = []control.Advice{answers, done("It serves its copies.", sentence(p.Text)), todo(sentence(p.Remedy), "")}
		}
	}
	return []control.Incident{x}
}

// mentionTakeover names the new primary if the former one has been silent since it was replaced. That goes into
// a headline too, because notifications omit what geodns did.
func mentionTakeover(s *survey, list []finding) {
	r := s.Status.Role
	i := slices.IndexFunc(list, func(x finding) bool { return x.Kind == kindSilent })
	replaced := func(x control.FleetServer) bool {
		return x.Name == r.Former && x.LastHeard.Before(r.Replaced) && slices.Contains(x.Problems, control.FleetSilent)
	}
	hearsNewPrimary := r != nil && r.Takeover != nil && r.Heard
	if i < 0 || !hearsNewPrimary || !slices.ContainsFunc(s.Status.Fleet.Servers, replaced) {
		return
	}
	list[i].Headline += " " + r.Primary + " has replaced " + r.Former + " as the primary."
	for _, x := range list {
		if did := x.Answer(control.DoneQuestion); did != nil && x.ID == cmp.Or(list[i].Cause, list[i].ID) {
			did.Long = sentences(did.Long, r.Primary+" took over as the primary.")
		}
	}
}

// etcdDown reports that this server cannot use etcd, or one of its servers.
func etcdDown(s *survey) []finding {
	problems := s.problems.listed(problem.EtcdUnusable)
	if r := s.Status.Role; r != nil && r.Takeover != nil && !r.Takeover.Etcd {
		return problemIncident(kindEtcd, "etcd does not answer.", "No. But no server can take over if the primary fails.", problems)
	}
	if r := s.Status.Role; r != nil && r.Takeover != nil && r.Takeover.EtcdRefuses {
		return problemIncident(kindEtcd, "etcd refuses writes.", "No. But the loss of a server can stop changes.", problems)
	}
	return problemIncident(kindEtcdMember, "An etcd server cannot be used.", "No. The others still answer.", problems)
}

// sentence keeps the case of a leading name, such as etcd or a key, and does not double the dot of a zone's name.
func sentence(text string) string {
	if word, _, _ := strings.Cut(text, " "); !strings.Contains(word, ".") && !strings.HasPrefix(word, "etcd") {
		text = strings.ToUpper(text[:1]) + text[1:]
	}
	return strings.TrimSuffix(text, ".") + "."
}

// promoteAdvice says which server should replace a lost primary.
func promoteAdvice(s *survey) control.Advice {
	r := s.Status.Role
	next, cli := s.adviser.nextPrimary()
	fix := todo("Restart "+r.Primary+", or promote another server.", "Run this on "+next+":", cli.Command("promote"))
	if next == r.Self {
		fix.Long = "Run this here, on " + next + ":"
	} else if slices.ContainsFunc(r.Servers, func(x control.RoleServer) bool { return x.Name == next && x.Keys == control.KeysAll }) {
		fix.Long = "Run this on " + next + ", which has the signing keys:"
	}
	risk := "If " + r.Primary + " still runs, the updates that it accepts meanwhile will be set aside. "
	fix.Long = cmp.Or(cutOffWarning(s), risk) + unreadyWarning(r, next) + fix.Long
	return s.adviser.checkOtherHalf(fix)
}

// unreadyWarning returns a sentence and a space if the server to promote is not ready, or else "".
func unreadyWarning(r *control.Role, next string) string {
	for _, x := range r.Servers {
		if x.Name == next && x.Ready == control.ReadyNo {
			return "The best choice is " + next + ", but " + x.Why + ". "
		}
	}
	return ""
}

// ifOthersAreLost returns a space and the step for the last site, or "" if it needs none.
func ifOthersAreLost(s *survey) string {
	r := s.Status.Role
	if r == nil {
		return ""
	}
	primarySilent := s.problems.listed(problem.PrimarySilent) != nil
	next := r.Primary
	if primarySilent {
		next, _ = s.adviser.nextPrimary()
	}
	// The built-in etcd has lost its majority with the other sites. A plain promotion would accept no changes.
	if t := r.Takeover; t != nil && t.BuiltIn && !t.Etcd && next != "" {
		return " " + strings.TrimSpace("If they are permanently lost, run geodns promote --new-etcd --force on "+next+". "+unreadyWarning(r, next))
	}
	if !primarySilent {
		return ""
	}
	return " " + strings.TrimSpace("If they are lost, run geodns promote on "+next+". "+unreadyWarning(r, next))
}

// nextPrimary returns the server that should replace a lost primary, and the command line for it.
func (ad *adviser) nextPrimary() (name string, cli control.CLI) {
	r := ad.Status.Role
	if name = successor(r, func(x control.RoleServer) bool { return x.Name != r.Primary }); name != "" && name != r.Self {
		return name, control.OnPrimary()
	}
	return r.Self, ad.CLI
}

// successor returns the most ready of the eligible servers that are heard. Keys count most, because a pull or
// reload cannot bring them. Ties go by name, so that all servers suggest the same one.
func successor(r *control.Role, eligible func(control.RoleServer) bool) string {
	heard := where(r.Servers, func(x control.RoleServer) bool { return x.Heard && eligible(x) })
	if len(heard) == 0 {
		return ""
	}
	return slices.MinFunc(heard, func(a, b control.RoleServer) int {
		return cmp.Or(
			trueFirst(a.Keys == control.KeysAll, b.Keys == control.KeysAll),
			trueFirst(a.Ready == control.ReadyYes, b.Ready == control.ReadyYes),
			trueFirst(a.Config != control.MatchDiffers, b.Config != control.MatchDiffers),
			trueFirst(a.Checkout != control.MatchDiffers, b.Checkout != control.MatchDiffers),
			trueFirst(a.PullFailure == "", b.PullFailure == ""),
			cmp.Compare(a.Name, b.Name),
		)
	}).Name
}

// roleWarnings returns a sentence each if the primary, or the only copy of a key, is in a drained site.
func roleWarnings(s *survey, d *control.Drain) (notes []string) {
	r := s.Status.Role
	if r == nil || d.Owner != "" {
		return nil
	}
	elsewhere := func(x control.RoleServer) bool { return !strings.EqualFold(x.Site, d.Name) }
	if strings.EqualFold(r.PrimarySite, d.Name) {
		remedy := "no server at another site is heard"
		if next := successor(r, elsewhere); next != "" {
			remedy = "first run geodns promote on " + next
		}
		notes = append(notes, "The primary, "+r.Primary+", is in this site: "+remedy+".")
	}
	holders := where(r.Servers, func(x control.RoleServer) bool { return x.Keys == control.KeysAll })
	if len(holders) > 0 && !slices.ContainsFunc(holders, elsewhere) {
		notes = append(notes,
			"The only known copy of a signing key is in this site: another site needs a running server with signer: true.")
	}
	return notes
}

// onPrimary returns the words that send the operator to the primary of a zone, by name if that is known.
func (ad *adviser) onPrimary(zones ...string) string {
	if len(zones) == 0 || ad.PrimaryOf == nil {
		return " on the primary"
	}
	return " on the primary" + plain.Aside(ad.PrimaryOf([]byte(zonefile.Apex(zones[0]))))
}
