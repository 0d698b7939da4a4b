package answersummary

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"net/netip"
	"slices"
	"strings"

	"geodns/internal/analyze/forecast"
	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/dns/wire"
	"geodns/internal/geo/country"
	"geodns/internal/geo/coverage"
	"geodns/internal/resolver/explain"
)

// Group is the clients that can get the same records.
type Group struct {
	// Clients describes them, as in "in Europe and most of Asia". It is empty if they are all clients.
	Clients string `json:"clients"`
	// Share is their percentage of the world's Internet users.
	Share float64  `json:"share"`
	Sites []string `json:"sites"`
	// Records holds the data of each record, or a word such as NODATA.
	Records []string `json:"records"`

	clients []*forecast.Client
}

// maxSamples limits the clients that are asked for notes. Notes differ only where sites are full, or with only=yes.
const maxSamples = 32

// survey adds to out who gets which records of a steered type.
func (s *summariser) survey(t wire.Type, out *Type) {
	var alike []*forecast.Group
	var answers []forecast.Answer
	var everyone []*forecast.Client
	question := forecast.Question{Name: string(wire.AppendLower(nil, s.asked.Name)), Type: t}
	s.Cells.Use(s.Model, func(clientSets *forecast.ClientSetCache) {
		everyone = clientSets.Cells
		alike, answers = s.Model.Answers(forecast.NewPopulation(everyone, s.Model), question)
	})
	out.Notes = []string{}
	partial := false
	for i, g := range alike {
		out.add(g, answers[i], t)
		partial = partial || slices.ContainsFunc(answers[i].Records, func(r forecast.Record) bool { return r.Maybe })
		if i < maxSamples {
			for _, note := range s.report(s.asked.Name, t, g.Clients[0].Prefix.Addr()).Notes() {
				out.Notes = lists.AppendNew(out.Notes, note)
			}
		}
	}
	if partial {
		out.Notes = slices.Insert(out.Notes, 0, "Each answer has only some of these records.")
	}
	slices.SortStableFunc(out.Groups, func(a, b Group) int { return cmp.Compare(b.Share, a.Share) })
	policy := &out.Report.Choices[0]
	if len(out.Groups) > 1 {
		world := weightsOf(everyone)
		for i := range out.Groups {
			out.Groups[i].Clients = describeClients(out.Groups[i].clients, world, policy.MapName != "")
		}
		out.Notes = append(out.Notes, describeSplits(out.Groups)...)
	}
	out.Headline = headline(policy, out.Type)
	out.Report = s.report(s.asked.Name, t, out.Groups[0].clients[0].Prefix.Addr())
}

// describeSplits returns a sentence for each large country whose clients get different sites.
func describeSplits(groups []Group) []string {
	ofGroups := lists.Map(groups, func(g Group) weights { return weightsOf(g.clients) })
	splits := coverage.DescribeSplits(func(code string) map[string]float64 {
		bySite := map[string]float64{}
		for i, g := range groups {
			bySite[cmp.Or(strings.Join(g.Sites, "+"), "no site")] += ofGroups[i].countries[code]
		}
		return bySite
	})
	return lists.Map(splits, func(text string) string { return text + "." })
}

// add merges clients into the group with the same answer, or begins a new group.
func (t *Type) add(clients *forecast.Group, a forecast.Answer, typ wire.Type) {
	records := recordsOf(a, typ)
	i := slices.IndexFunc(t.Groups, func(g Group) bool { return slices.Equal(g.Records, records) })
	if i < 0 {
		i = len(t.Groups)
		sites := forecast.Distinct(lists.Map(a.Records, func(r forecast.Record) string { return r.Site }))
		t.Groups = append(t.Groups, Group{Sites: sites, Records: records})
	}
	t.Groups[i].Share += 100 * clients.Weight
	t.Groups[i].clients = append(t.Groups[i].clients, clients.Clients...)
}

// recordsOf returns the data of an answer's records, with their shares if these differ.
func recordsOf(a forecast.Answer, t wire.Type) (list []string) {
	shares := a.Shares(func(r *forecast.Record) string { return r.Data })
	uneven := slices.ContainsFunc(a.Records, func(r forecast.Record) bool {
		return math.Abs(shares[r.Data]-shares[a.Records[0].Data]) > forecast.Tiny
	})
	showsItsPriority := t == wire.TypeMX || t == wire.TypeSRV
	for i := range a.Records {
		text := a.Records[i].Data
		if uneven && !showsItsPriority {
			text += fmt.Sprintf(" (%.3g %%)", 100*shares[text])
		}
		list = lists.AppendNew(list, text)
	}
	return list
}

// headline says how a policy chooses.
func headline(c *explain.Choice, typ string) string {
	how := "among its live records"
	switch {
	case c.Order != nil:
		how = "by failover, in the order " + strings.Join(c.Order, ", ")
	case c.MapName != "":
		how = "by the map " + c.MapName
	case c.Policy == "nearest":
		how = "to the nearest site"
	}
	return strings.TrimSuffix(c.Owner, ".") + " " + typ + " is steered " + how + "."
}

// weights holds the weight of some clients by country and by continent. The own networks and net= do not count.
type weights struct {
	countries, continents map[string]float64
}

func weightsOf(clients []*forecast.Client) weights {
	w := weights{countries: map[string]float64{}, continents: map[string]float64{}}
	for _, c := range clients {
		if x, ok := country.Lookup(c.Country); ok && c.Networks == nil && c.Weight > 0 {
			w.countries[x.Code] += c.Weight
			w.continents[x.Continent] += c.Weight
		}
	}
	return w
}

// The fractions of a continent's users from which it is named as a whole, as "most of" and as "part of".
const (
	whole = 0.95
	most  = 0.5
	part  = 0.05
)

// maxNamed limits the countries and the networks that describe a group.
const maxNamed = 3

// describeClients returns a phrase such as "in Europe and most of Asia".
func describeClients(clients []*forecast.Client, world weights, mapped bool) string {
	var networks []netip.Prefix
	unknown := false
	for _, c := range clients {
		networks = append(networks, c.Networks...)
		unknown = unknown || (c.Networks == nil && c.Country == "" && c.Continent == "")
	}
	places := describePlaces(weightsOf(clients), world)
	// Without a map, the networks are only those of other names' maps, or own networks that follow their location.
	if mapped || (places == nil && !unknown) {
		places = append(places, firstOf(lists.Strings(networks), "more networks")...)
	}
	switch {
	case len(places) > 0 && unknown:
		return "in " + humanize.Join(places, "and") + ", or of unknown location,"
	case len(places) > 0:
		return "in " + humanize.Join(places, "and")
	case unknown:
		return "of unknown location"
	}
	return "in a few networks, such as " + clients[0].Prefix.String() + ","
}

// describePlaces names the continents of a group. Where the group is too small for that, it names the countries.
func describePlaces(group, world weights) (places []string) {
	fraction := func(continent string) float64 { return group.continents[continent] / world.continents[continent] }
	// Rounding keeps the order of whole continents from depending on the order of a sum.
	byFraction := func(a, b string) int {
		return cmp.Or(cmp.Compare(math.Round(100*min(fraction(b), whole)), math.Round(100*min(fraction(a), whole))), cmp.Compare(a, b))
	}
	for _, code := range slices.SortedFunc(maps.Keys(group.continents), byFraction) {
		switch name := country.ContinentName(code); {
		case fraction(code) >= whole:
			places = append(places, name)
		case fraction(code) > most:
			places = append(places, "most of "+name)
		case fraction(code) >= part:
			places = append(places, "part of "+name)
		}
	}
	var countries []string
	byWeight := func(a, b string) int {
		return cmp.Or(cmp.Compare(group.countries[b], group.countries[a]), cmp.Compare(a, b))
	}
	for _, code := range slices.SortedFunc(maps.Keys(group.countries), byWeight) {
		switch x, _ := country.Lookup(code); {
		case fraction(x.Continent) >= part:
		case group.countries[code] > most*world.countries[code]:
			countries = append(countries, x.Name)
		case places == nil:
			countries = append(countries, "part of "+x.Name)
		}
	}
	return append(places, firstOf(countries, "more countries")...)
}

// firstOf shortens a list of names, and counts the rest.
func firstOf(names []string, rest string) []string {
	if len(names) <= maxNamed+1 {
		return names
	}
	return append(names[:maxNamed:maxNamed], fmt.Sprintf("%d %s", len(names)-maxNamed, rest))
}
