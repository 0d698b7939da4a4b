package page

import (
	"embed"
	"fmt"
	"hash/crc32"
	"html/template"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"

	"geodns/internal/base/humanize"
	"geodns/internal/control"
)

//go:embed assets
var files embed.FS

// renderer holds the parsed templates and the static files.
type renderer struct {
	templates *template.Template
	assets    map[string]*response
	// revision is a hash of the embedded files. Browsers reload the page when it changes.
	revision string
}

func newRenderer() *renderer {
	r := &renderer{assets: map[string]*response{}}
	r.templates = template.New("").Funcs(template.FuncMap{
		"number": number, "rate": rate, "percent": percent, "mark": mark, "look": lookOf, "word": wordOf, "response": responseTime,
		"count": humanize.Count, "list": humanize.List, "revision": func() string { return r.revision },
	})
	types := map[string]string{".css": "text/css; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".svg": "image/svg+xml"}
	hash, indentation := crc32.NewIEEE(), regexp.MustCompile(`\n\s*`)
	entries, _ := files.ReadDir("assets") // reading embedded files cannot fail
	for _, e := range entries {
		data, _ := files.ReadFile("assets/" + e.Name())
		_, _ = hash.Write(data)
		if contentType, static := types[path.Ext(e.Name())]; static {
			r.assets[e.Name()] = newResponse(http.StatusOK, contentType, data)
		} else {
			template.Must(r.templates.New(e.Name()).Parse(indentation.ReplaceAllString(string(data), "")))
		}
	}
	r.revision = fmt.Sprintf("%08x", hash.Sum32())
	return r
}

// render executes a template. It escapes newlines, so that data cannot inject a server-sent event.
// It replaces other control characters, some of which reverse the text around them.
func (r *renderer) render(name string, data any) template.HTML {
	var b strings.Builder
	if err := r.templates.ExecuteTemplate(&b, name, data); err != nil {
		return template.HTML(fmt.Sprintf(`<p id="%s">Internal error: cannot render this section: %s</p>`,
			name, template.HTMLEscapeString(humanize.Text(err.Error()))))
	}
	return template.HTML(humanize.Text(strings.NewReplacer("\r", "", "\n", "&#10;", "\t", "&#9;").Replace(b.String())))
}

// snapshot holds an Overview and its HTML and JSON forms, each rendered at most once.
type snapshot struct {
	view        *view
	index, wall layout
	json        func() *response
}

// layout is an HTML page with sections that are updated live. The id of each section's root element
// must match its template name.
type layout struct {
	sections func() map[string]template.HTML
	document func() *response
}

func (h *Handler) snapshot() *snapshot {
	v := newView(h.src.Overview())
	return &snapshot{
		view: v,
		index: h.layout(v, "index", "clock", "verdict", "lost", "outages", "uptime", "changes", "next", "servers",
			"sites", "map", "names", "graphs", "zones"),
		wall: h.layout(v, "wall", "clock", "wall-verdict", "lost", "wall-sites", "wall-map", "wall-foot"),
		json: lazy(h.snapshots.budget, func() *response { return jsonResponse(http.StatusOK, v.Overview) }),
	}
}

func (h *Handler) layout(v *view, name string, sectionNames ...string) layout {
	sections := lazy(h.snapshots.budget, func() map[string]template.HTML {
		all := map[string]template.HTML{}
		for _, section := range sectionNames {
			all[section] = h.renderer().render(section, v)
		}
		return all
	})
	document := lazy(h.snapshots.budget, func() *response {
		f := form{Question: control.Question{Type: "A"}, Names: v.Names}
		if len(v.Names) > 0 {
			// Prefer a name whose answer depends on the client.
			n := v.Names[max(0, slices.IndexFunc(v.Names, func(n control.NameView) bool { return len(n.Routes) > 1 }))]
			f.Name, f.Type = n.Name, n.Type
		}
		data := map[string]any{"View": v, "Sections": sections(), "Form": f}
		return newResponse(http.StatusOK, typeHTML, []byte(h.renderer().render(name, data)))
	})
	return layout{sections, func() *response {
		sections() // render outside document, or the CPU time would be counted twice
		return document()
	}}
}

// mark returns the icon for a control.Level or control.Health, if it has one.
func mark(state any) template.HTML {
	icon := icons[fmt.Sprint(state)]
	if icon == "" {
		return ""
	}
	return template.HTML(`<svg class="mark" aria-hidden="true"><use href="#i-` + icon + `"/></svg>`)
}

// icons names the icon of each control.Level and control.Health that has one.
var icons = map[string]string{
	"critical": "down", "down": "down",
	"warning": "warning", "notice": "warning",
	"planned": "drained", "drained": "drained",
	"ok": "ok", "unknown": "unknown",
}
