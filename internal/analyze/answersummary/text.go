package answersummary

import (
	"cmp"
	"slices"
	"strings"

	"geodns/internal/analyze/forecast"
	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/resolver/explain"
)

// maxRecords limits the records in one line.
const maxRecords = 8

// Paragraphs returns the short form.
func (s *Summary) Paragraphs() (list []explain.Paragraph) {
	for _, rr := range s.CNAMEs {
		list = append(list, explain.Paragraph{Headline: bare(rr.Name) + " is a CNAME for " + bare(rr.Data) + "."})
	}
	if slices.ContainsFunc(s.Types, func(t Type) bool { return len(t.Report.Choices) > 0 }) {
		list = append(list, lists.Map(s.Types, s.paragraphOf)...)
	} else {
		list = append(list, s.unsteered())
	}
	if s.Private {
		last := &list[len(list)-1]
		last.Notes = slices.Insert(last.Notes, 0, "The zone exists only for the clients in its query-allow.")
	}
	return list
}

func bare(name string) string { return cmp.Or(strings.TrimSuffix(name, "."), name) }

func (s *Summary) paragraphOf(t Type) explain.Paragraph {
	if len(t.Groups) > 0 {
		return explain.Paragraph{Headline: t.Headline, Lines: lists.Map(t.Groups, Group.sentence), Notes: t.Notes}
	}
	p := t.Report.Short()
	label := t.Type
	if s.Client == "" && len(t.Report.Choices) > 0 {
		label += ", for the sample client " + t.Report.Question.Client
	}
	p.Headline = label + ": " + p.Headline
	return p
}

func (g Group) sentence() string {
	text := "Every client gets "
	if g.Clients != "" {
		text = "Clients " + g.Clients + " get "
	}
	if len(g.Sites) > 0 {
		text += humanize.Join(g.Sites, "and") + ": "
	}
	if g.Records[0] == forecast.NoData && len(g.Records) == 1 {
		return text + "an empty answer."
	}
	return text + humanize.List(g.Records, maxRecords)
}

// unsteered lists the records of all types in one paragraph, or says why there are none.
func (s *Summary) unsteered() explain.Paragraph {
	first := s.Types[0].Report
	subject := bare(first.Question.Name)
	if len(s.Types) == 1 {
		subject += " " + s.Types[0].Type // the name's other types may be steered
	}
	p := explain.Paragraph{Headline: subject + " is not steered. Every client gets these records:"}
	for _, t := range s.Types {
		p.Lines = append(p.Lines, lists.Map(t.Report.Answer.Answer, explain.RR.String)...)
	}
	if p.Lines == nil || (s.Private && s.Client != "") {
		short := first.Short()
		short.Lines = lists.AppendNew(p.Lines, explain.Sentence(first.Why))
		return short
	}
	p.Notes = first.Notes()
	if len(first.Path) > 1 { // the CNAME records could not be followed to their end
		p.Notes = append(p.Notes, explain.Sentence(first.Why))
	}
	return p
}
