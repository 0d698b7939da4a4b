package publish

import (
	"fmt"
	"slices"

	"geodns/internal/dns/alias"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

// expansion is the outcome of expanding a version's aliases, and the source of what it read.
type expansion struct {
	*alias.Outcome
	p        *Publisher
	apex     wire.Domain
	contents map[wire.Domain]*zone.Zone // the zones that are published together with this one
	// seen holds the version of each zone that was asked for, or nil if there was none.
	seen map[wire.Domain]*zone.Zone
	// serviceView is set once a service has been read.
	serviceView serviceView
	// previews counts the nested previews for which this expansion is made.
	previews int
}

// Zone implements alias.Sources.
func (x *expansion) Zone(apex wire.Domain) (s alias.Source, ok bool) {
	served := x.p.conditions.Snapshot().Zones.Named(apex)
	if s.Zone = x.contents[apex]; s.Zone == nil && served != nil {
		s.Zone = served.Zone
	}
	x.seen[apex] = s.Zone
	theirs := x.p.o.Rules.ZoneSettings(apex)
	s.Copy = theirs.Copy
	s.Private = apex != x.apex && !x.audienceOf(apex).Covers(x.audienceOf(x.apex))
	return s, s.Zone != nil || served != nil || s.Copy
}

// audienceOf returns who may query a zone. That differs from the configuration while an opening or a closing is held.
func (x *expansion) audienceOf(apex wire.Domain) *snapshot.Access {
	configured := x.p.o.Rules.ZoneSettings(apex).Access
	if next := x.contents[apex]; next != nil {
		return configured.Within(CarriedList(next))
	}
	if served := x.p.conditions.Snapshot().Zones.Named(apex); served != nil {
		return served.Access
	}
	return configured
}

// Answer implements alias.Sources.
func (x *expansion) Answer(host wire.Domain) (alias.Answer, bool) {
	if x.p.o.Offline {
		return alias.StandIns(host), true
	}
	a, ok := x.p.Aliases.Answer(host)
	if a.Pending && a.Gone.IsZero() && x.p.Aliases.current(x.apex) == nil {
		return a, false // the zone's last version has not been read yet, and may have addresses for the host
	}
	return a, ok
}

// expand works out the records of z's aliases. last is the previous version, or nil.
func (p *Publisher) expand(z, last *zone.Zone, owners []string, contents map[wire.Domain]*zone.Zone) *expansion {
	x := &expansion{p: p, apex: z.Domain(), contents: contents, seen: map[wire.Domain]*zone.Zone{}}
	x.Outcome = alias.Expand(z, last, owners, x)
	x.contents = nil
	return x
}

// expandFile adds the records of its aliases to a version from a file.
func (p *Publisher) expandFile(d *draft, contents map[wire.Domain]*zone.Zone) error {
	if !alias.Present(d.zone) {
		return nil
	}
	if d.cur == nil && d.kept.whole {
		d.cur = p.Storage.loadNewest(d.apex) // it has the last addresses
	}
	d.aliases = p.expand(d.zone, d.cur, alias.Owners(d.zone), contents)
	if err := Failure(steer.AliasProblems(d.aliases.Problems)); err != nil {
		return err
	}
	return d.apply(d.aliases.Changes)
}

// expandInstalled adds the records of its aliases to a restored version. A name with an error stays as it is.
func (p *Publisher) expandInstalled(d *draft) error {
	if !alias.Present(d.zone) {
		return nil
	}
	d.aliases = p.expand(d.zone, d.cur, alias.Owners(d.zone), nil)
	return d.apply(d.aliases.Changes)
}

// CompileFile is like Compile for a zone whose aliases have not been expanded. last is the version that
// it would replace, or nil.
func (p *Publisher) CompileFile(z, last *zone.Zone, others map[wire.Domain]*zone.Zone) (*steer.Program, []steer.Problem) {
	if !alias.Present(z) {
		return p.Programs.Compile(z, others)
	}
	z, problems := steer.Expanded(z, p.expand(z, last, alias.Owners(z), others).Outcome)
	if z == nil {
		return nil, problems
	}
	program, more := p.Programs.Compile(z, others)
	return program, append(problems, more...)
}

// expandEdited adds what its aliases need to the last of an update's or rollback's versions. It fails only
// on errors that the zone did not have before. Aliases that follow a service need this in generated versions too,
// or the first version after a takeover would still have the nodes of the lost site.
func (p *Publisher) expandEdited(d *draft, editions []Version) error {
	last := &editions[len(editions)-1]
	d.aliases = last.aliases
	mayChange := d.edited || (d.rules.Aliases != alias.KeepAll && d.aliases == nil)
	if !mayChange || (!alias.Present(d.cur) && !alias.Present(last.Zone)) {
		return nil
	}
	before := p.Aliases.current(d.apex)
	if before == nil {
		before = p.expand(d.cur, d.cur, alias.Owners(d.cur), nil)
	}
	x := p.expand(last.Zone, d.cur, ownersAfter(before.Owners, editions), nil)
	problems := append(steer.AliasProblems(newErrors(x, before)), forbiddenCopies(x, before, editions)...)
	if err := Failure(problems); err != nil && d.edited {
		return err
	}
	d.aliases = x
	if x.Changes.Empty() {
		return nil
	}
	next, err := last.Zone.Apply(x.Changes)
	if err == nil {
		last.Zone = next
		last.Changes = combineChanges(last.Changes, x.Changes)
	}
	return err
}

// ownersAfter returns the owners of aliases, sorted, with those that the editions add. It spares a search of the whole zone.
func ownersAfter(before []string, editions []Version) []string {
	owners := slices.Clone(before)
	z := editions[len(editions)-1].Zone
	for _, e := range editions {
		for i := range e.Changes.Add {
			if owner, ok := alias.Declaration(z, &e.Changes.Add[i]); ok {
				owners = append(owners, string(owner))
			}
		}
	}
	slices.Sort(owners)
	return slices.Compact(owners)
}

// newErrors returns the errors of x that before did not have.
func newErrors(x, before *expansion) []alias.Problem {
	return slices.DeleteFunc(slices.Clone(x.Problems), func(now alias.Problem) bool {
		return now.Warning || slices.ContainsFunc(before.Problems, func(old alias.Problem) bool {
			return old.Rule == now.Rule && string(old.Owner) == string(now.Owner) && string(old.Data) == string(now.Data)
		})
	})
}

// forbiddenCopies returns an error for each name that starts to copy a policy which an author of the
// versions may not see.
func forbiddenCopies(x, before *expansion, editions []Version) (list []steer.Problem) {
	for owner, lender := range x.Lenders {
		forbids := func(e Version) bool { return e.MayBorrow != nil && !e.MayBorrow(lender) }
		if before.Lenders[owner] != lender && slices.ContainsFunc(editions, forbids) {
			list = append(list, steer.Problem{
				Owner: slices.Concat([]byte(owner), []byte(x.apex)), Rule: steer.RuleWith,
				Text:   fmt.Sprintf("the ALIAS would copy a policy from %s, but the key has no permission to read it", lender),
				Remedy: `to let all zones use it, set "shared: true" for that zone in geodns.yaml`,
			})
		}
	}
	return list
}
