package explain

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"geodns/internal/base/humanize"
)

// maxListed is the maximum number of items per list in text output. JSON output is not truncated.
const maxListed = 20

// Text writes the report as its verdict and a tree, optionally in colour.
func (r *Report) Text(w io.Writer, colour bool) error {
	asked := "answered by the running server"
	if r.Source == "files" {
		asked = "answered from files, without health data (--socket asks the server)"
	} else if r.Source == "test" {
		asked = "answered from files"
	}
	client := r.Question.Client
	if r.Question.ECS != "" {
		client += " for " + r.Question.ECS
	}
	root := branch{text: fmt.Sprintf("%s %s asked by %s, %s", r.Question.Name, r.Question.Type, client, asked), style: bold}
	root.add(r.zoneBranch())
	root.add(r.clientBranch())
	root.add(branch{key: "why", text: r.Why, children: r.pathBranches()})
	for i := range r.Aliases {
		root.add(r.Aliases[i].branch())
	}
	for i := range r.Choices {
		root.add(r.Choices[i].branch(r.Draw))
	}
	root.add(branch{key: "scope", text: cmp.Or(r.Scope.Prefix, "/"+strconv.Itoa(r.Scope.Length)) + ": " + r.Scope.Why})
	root.add(r.Answer.branch())
	p := painter{on: colour}
	if r.Conclusion != "" {
		p.paint(bold, humanize.Text(r.Conclusion))
		p.out.WriteString("\n\n")
	}
	p.tree(&root, "")
	_, err := io.WriteString(w, p.out.String())
	return err
}

func (r *Report) zoneBranch() branch {
	b := branch{key: "zone"}
	switch {
	case r.Zone == nil:
		b.text, b.style = "no zone contains the name", red
	case r.Zone.State != serving:
		b.text, b.style = r.Zone.Name+": not loaded", red
	default:
		b.text = fmt.Sprintf("%s serial %d", r.Zone.Name, r.Zone.Serial)
		if r.Zone.Signed {
			b.text += ", signed"
		}
		if !r.Zone.Steered {
			b.text += ", no steering"
		}
		if r.Zone.Signing != "" {
			b.add(branch{key: "dnssec", text: r.Zone.Signing})
		}
	}
	return b
}

func (r *Report) clientBranch() branch {
	b := branch{key: "client", text: r.Client.Address + ": " + r.Client.Why}
	p := r.Client.Place
	if p == nil {
		return b
	}
	if !p.Known {
		b.add(branch{key: "place", text: "unknown: no geolocation data for " + p.Network, style: yellow})
		if p.Note != "" {
			b.add(branch{key: "note", text: p.Note})
		}
		return b
	}
	where := slices.DeleteFunc([]string{cmp.Or(p.Subdivision, p.Country), p.City, p.Continent}, func(s string) bool { return s == "" })
	if p.At != nil {
		where = append(where, fmt.Sprintf("at %.2f,%.2f", p.At[0], p.At[1]))
	}
	if p.ASN != 0 {
		where = append(where, "AS"+strconv.FormatUint(uint64(p.ASN), 10))
	}
	b.add(branch{key: "place", text: strings.Join(where, ", ")})
	if p.At != nil {
		b.add(branch{key: "point", text: p.Point.Describe()})
	}
	source := p.Source
	if p.Database != "" {
		source += ", " + p.Database
	}
	if p.Date != "" {
		source += " of " + p.Date
	}
	b.add(branch{key: "source", text: source + ", for all of " + p.Network})
	return b
}

// pathBranches lists the names looked up, if there were several.
func (r *Report) pathBranches() []branch {
	if len(r.Path) < 2 {
		return nil
	}
	var children []branch
	for i := range r.Path {
		l := &r.Path[i]
		text := l.Found
		if l.At != l.Name {
			text += " " + l.At
		}
		children = append(children, branch{key: l.Name, text: text + ": " + cmp.Or(strings.Join(l.Types, " "), "no records")})
	}
	return children
}

// distance describes the route to a site whose distance is known.
func (k *Ranked) distance() string {
	text := fmt.Sprintf("%.0f km", *k.Km)
	if k.Via != "" {
		text += fmt.Sprintf(", about %.0f km by cable via %s", *k.RouteKm, k.Via)
	} else if *k.RouteKm != *k.Km {
		text += fmt.Sprintf(", on average %.0f km from the country's population", *k.RouteKm)
	}
	if k.Home {
		text += ", in the client's country"
	}
	return text
}

func (c *Choice) branch(draw string) branch {
	b := branch{text: c.Owner + " " + c.Type + " by " + c.Record, style: bold}
	if c.Hint {
		b.text = "address hints for " + b.text
	} else if c.Fallback {
		b.text = "fallback " + b.text
	}
	b.add(branch{key: "policy", text: c.Text})
	if a := c.Active; a != nil {
		b.add(branch{key: "active", text: fmt.Sprintf("%s (since %s, %s); %s", a.Step, a.Since.Format(time.RFC3339), a.Why, a.Next)})
	}
	if m := c.Map; m != nil {
		text := m.Record + " matches " + cmp.Or(m.Selector, "by default") + ": order=" + m.Order
		if m.Only {
			text += "; only=yes"
		}
		b.add(branch{key: "map", text: text})
	}
	ranking := branch{key: "ranking", text: c.RankingWhy}
	ranking.addList(len(c.Ranking), func(i int) branch {
		k := &c.Ranking[i]
		how := []string{}
		if k.By != "distance" && k.By != "nothing" {
			how = append(how, k.By)
		}
		if k.Km != nil {
			how = append(how, k.distance())
		}
		return branch{key: fmt.Sprintf("%d %s", cmp.Or(k.Step, i+1), k.Site), text: cmp.Or(strings.Join(how, ", "), "location unknown")}
	})
	b.add(ranking)
	if c.VotesAll > 0 {
		votes := branch{key: "votes", text: "one for each site with a name server"}
		for _, v := range c.Votes {
			votes.add(branch{key: v.Address, text: "check " + v.Check + " is " + v.Text})
		}
		if more := c.VotesAll - len(c.Votes); more > 0 {
			votes.add(branch{text: fmt.Sprintf("and %d more", more)})
		}
		b.add(votes)
	}
	for i := range c.Steps {
		step := c.Steps[i].branch()
		if c.Drawn && c.Steps[i].Step == "order" {
			step.text += ", random seed " + draw + " (--draw)"
		}
		b.add(step)
	}
	if c.TTL.Sent {
		b.add(branch{key: "TTL", text: fmt.Sprintf("%d s: %s", c.TTL.Seconds, c.TTL.Why)})
	} else {
		b.add(branch{key: "TTL", text: c.TTL.Why})
	}
	if !c.Scope.Sent && c.Scope.Prefix != "" {
		b.add(branch{key: "scope", text: c.Scope.Prefix + " with a client subnet: " + c.Scope.Why})
	}
	return b
}

func (s *Step) branch() branch {
	n, all := len(s.In), len(s.In)+len(s.Out)
	b := branch{key: strings.ReplaceAll(s.Step, "-", " "), text: fmt.Sprintf("%d of %d", n, all)}
	if s.Step == "members" || s.Step == "pick" || s.Step == "order" {
		b.text = strconv.Itoa(n)
	}
	if s.Note != "" {
		b.text += ", " + s.Note
	}
	if all == 0 {
		b.text = s.Note
	}
	// Omit items that would only repeat an earlier list.
	shown := s.In
	switch s.Step {
	case "not-drained", "live", "answers":
		shown = slices.DeleteFunc(slices.Clone(s.In), func(it Item) bool { return it.Why == "" })
	case "pick":
		shown = slices.DeleteFunc(slices.Clone(s.In), func(it Item) bool { return it.Share == nil })
	}
	items(&b, shown, "+", green)
	items(&b, s.Out, "-", red)
	return b
}

func items(b *branch, list []Item, mark, style string) {
	b.addList(len(list), func(i int) branch {
		return branch{mark: mark, markStyle: style, key: cmp.Or(list[i].Name, "(no site)"), text: list[i].text()}
	})
}

func (it *Item) text() string {
	var parts []string
	if it.Site != "" {
		parts = append(parts, it.Site)
	}
	if it.Node != "" {
		parts = append(parts, "node "+it.Node)
	}
	if f := it.Floor; f != nil {
		parts = append(parts, fmt.Sprintf("%d of %d live, minimum %d", f.Live, f.Of, f.Need))
	}
	if it.Share != nil {
		parts = append(parts, strconv.FormatFloat(*it.Share, 'f', 1, 64)+" %")
	}
	if it.Why != "" {
		parts = append(parts, it.Why)
	}
	return strings.Join(parts, ", ")
}

// addList adds a child for each of n items, up to maxListed.
func (b *branch) addList(n int, item func(i int) branch) {
	for i := range min(n, maxListed) {
		b.add(item(i))
	}
	if n > maxListed {
		b.add(branch{text: fmt.Sprintf("and %d more: use -o json for the full list", n-maxListed)})
	}
}

func (a *Answer) branch() branch {
	b := branch{key: "answer", text: a.Rcode, style: green}
	if a.Rcode != "NOERROR" {
		b.style = red
	}
	if a.AA {
		b.text += ", authoritative"
	}
	b.text += fmt.Sprintf(", %d bytes", a.Octets)
	if a.Truncated {
		b.text += ", over TCP (the UDP response was truncated)"
	}
	if a.Error != "" {
		b.text += ", extended error " + a.Error
	}
	for _, s := range []struct {
		name string
		list []RR
	}{{"answer", a.Answer}, {"authority", a.Authority}, {"additional", a.Additional}} {
		if len(s.list) == 0 {
			continue
		}
		section := branch{text: s.name}
		section.addList(len(s.list), func(i int) branch {
			rr := &s.list[i]
			return branch{key: rr.Name, text: fmt.Sprintf("%d %s %s", rr.TTL, rr.Type, rr.dataText())}
		})
		b.add(section)
	}
	return b
}
