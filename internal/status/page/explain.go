package page

import (
	"cmp"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/base/limit"
	"geodns/internal/base/lists"
	"geodns/internal/control"
	"geodns/internal/resolver/explain"
)

// explained returns a handler that serves one explain request at a time, subject to the CPU budget.
func (h *Handler) explained(build func(control.Question, *view) *response) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		s, _, ok := h.snapshots.get(r.Context())
		if !ok {
			return
		}
		var res *response
		h.explaining.do(r.Context(), func() {
			if h.explainBudget.wait() == 0 {
				res = charged(h.explainBudget, func() *response { return build(questionOf(r), s.view) })
			}
		})
		if res == nil {
			h.src.Reached.Add(limit.PageCPU)
			seconds := strconv.Itoa(int(h.explainBudget.wait().Seconds()) + 1)
			w.Header().Set("Retry-After", seconds)
			http.Error(w, "too many explain requests; try again in "+seconds+" s, or run geodns explain", http.StatusTooManyRequests)
			return
		}
		res.write(w, r)
	}
}

func questionOf(r *http.Request) control.Question {
	get := func(key string) string { return strings.TrimSpace(r.FormValue(key)) }
	q := control.Question{
		Name: get("name"), Type: strings.ToUpper(cmp.Or(get("type"), "A")),
		Client: cmp.Or(get("example"), get("client"), peerOf(r).String()), ECS: get("ecs"), Draw: get("draw"),
	}
	if p, err := netip.ParsePrefix(q.Client); err == nil && q.ECS == "" {
		q.Client, q.ECS = p.Addr().String(), q.Client
	}
	return q
}

func (h *Handler) explainJSON(q control.Question, _ *view) *response {
	r, err := h.src.Explain(q)
	if err != nil {
		return jsonError(http.StatusBadRequest, err)
	}
	return jsonResponse(http.StatusOK, r)
}

// form is the state of the explain form.
type form struct {
	control.Question
	Names []control.NameView // autocomplete suggestions
}

func (f form) Types() []string {
	types := []string{"A", "AAAA", "CNAME", "HTTPS", "MX", "NS", "SRV", "TXT"}
	return lists.AppendNew(types, f.Type)
}

// explanation wraps a Report for use in templates.
type explanation struct {
	*explain.Report  // nil if the query is missing or invalid
	View             *view
	Form             form
	At               time.Time
	Headline, Detail string
	Diagrams         []diagram
	Similar          []control.Question // steered names, if the name was not found
}

func (h *Handler) explainPage(q control.Question, v *view) *response {
	q.Name = hostOf(q.Name)
	e, status := &explanation{View: v, Form: form{q, v.Names}, At: time.Now()}, http.StatusOK
	if q.Name == "" {
		e.Headline, e.Detail = "Which answer does a client get, and why?", "Enter a name and the address of a client or its resolver."
	} else if r, err := h.src.Explain(q); err != nil {
		// Drop the hint about --ecs, because the form's client field accepts a prefix.
		e.Headline, e.Detail = "This query is not valid.", sentence(humanize.WithoutRemedy(err).Error())
		status = http.StatusBadRequest
	} else {
		e.describe(r)
		if notFound := r.Answer.Rcode == "NXDOMAIN" && len(r.Path) == 1; notFound || r.Zone == nil {
			e.Similar = h.src.Similar(q)
		}
	}
	return newResponse(status, typeHTML, []byte(h.renderer().render("explain", e)))
}

// hostOf returns the host of a pasted URL, which may lack its scheme. It returns other text unchanged.
func hostOf(text string) string {
	address := text
	if !strings.Contains(text, "://") {
		address = "//" + text
	}
	u, err := url.Parse(address)
	// Names in classless reverse zones have a slash too (RFC 2317).
	if err != nil || u.Hostname() == "" || strings.HasSuffix(strings.ToLower(strings.TrimSuffix(text, ".")), ".arpa") {
		return text
	}
	return u.Hostname()
}

func (e *explanation) describe(r *explain.Report) {
	e.Report = r
	e.Headline = strings.ReplaceAll(r.Conclusion, " %", "\u00a0%") // keeps a percentage on one line
	e.Detail = sentence(r.Why)
	if len(r.Choices) == 0 {
		return
	}
	for i := range r.Choices {
		e.Diagrams = append(e.Diagrams, diagram{r.Choices[i].Diagram()})
	}
	e.Detail = "The location of " + r.Client.Address + " is unknown."
	if place := e.Place(); place != "" {
		e.Detail = r.Client.Address + " is in " + place + "."
	}
	if len(r.Path) > 1 || r.Choices[0].Hint {
		e.Detail += " " + sentence(r.Why)
	}
}

// Place returns the client's location, or "" if it is unknown.
func (e *explanation) Place() string {
	if p := e.Client.Place; p != nil {
		return strings.Trim(p.City+", "+cmp.Or(p.Subdivision, p.Country, p.Continent), ", ")
	}
	return ""
}

func (e *explanation) Records() folded[explain.RR] { return fold(e.Answer.Answer, shownRows) }

func (e *explanation) Command() string {
	q := e.Question
	args := []string{q.Type, "--client", q.Client}
	if q.ECS != "" {
		args = append(args, "--ecs", q.ECS)
	}
	return e.View.CLI.CommandOn("explain", q.Name, args...)
}

// Trace returns the output of geodns explain.
func (e *explanation) Trace() (string, error) {
	var b strings.Builder
	err := e.Text(&b, false)
	return b.String(), err
}

// Map draws the client and the sites in the first steering decision. It returns nil if no site has
// a location.
func (e *explanation) Map() *worldMap {
	if len(e.Diagrams) == 0 {
		return nil
	}
	m := &worldMap{}
	for _, l := range e.Diagrams[0].Rows().Shown {
		if l.At != nil {
			m.Pins = append(m.Pins, pin{Point: Project(*l.At), Name: shorten(l.Name, 16), Class: l.End})
		}
	}
	if len(m.Pins) == 0 {
		return nil
	}
	if p := e.Client.Place; p != nil && p.At != nil {
		client := pin{Point: Project(*p.At), Name: "client", Class: "client"}
		for _, site := range m.Pins {
			if d := client.Sub(site.Point); max(d.X, -d.X, d.Y, -d.Y) < pinRadius {
				client.X = site.X - 2*pinRadius // offset the pin so that the site does not hide it
			}
		}
		for _, to := range m.Pins {
			if to.Class == explain.Chosen {
				m.Arcs = append(m.Arcs, newArc(client.Point, to.Point, explain.Chosen, 5))
			}
		}
		m.Pins = append(m.Pins, client)
	}
	m.placeLabels()
	return m
}
